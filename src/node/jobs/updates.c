/* The leader replaces the tasks of services and system jobs: outdated ones in a rollout, and those of a service on a
 * draining node. Both share the job's `max_parallel`.
 *
 * Where there is capacity, the replacement starts first, and the old allocation is stopped when the new one has been
 * healthy for `min_healthy` ("proven"). Otherwise, and for groups, system jobs, fenced jobs and jobs with `stop_first`,
 * the old one is stopped first, but only if its replacement will then fit.
 *
 * Each decision is derived from the catalog, so a new leader simply continues. A job is not examined again until the
 * last decision about it has been applied. */
#include "node/jobs/placing_internal.h"

#include "node/jobs/verdicts.h"

#include <stdio.h>

#define POLL_MS 100       /* for capacity, health and time */
#define SLOW_POLL_MS 1000 /* when no rollout is making progress */

/* Tasks are replaced in this order. */
enum turn { TURN_UNHEALTHY, TURN_UNSTABLE, TURN_HEALTHY, TURN_SERVING, TURNS };

/* One pass over the tasks of a job. */
struct review {
	struct node *node;
	struct placing *placing;
	struct known_job *known;
	const struct job *job;
	const struct job_update *policy;
	msec now;
	msec time;         /* of stamps */
	bool rolling;      /* outdated tasks may be replaced */
	bool canary_phase; /* the rollout has to be promoted before it goes beyond its canaries */

	uint32_t outdated;                     /* allocations; after a revert, also replacements */
	uint32_t stranded;                     /* of those: tasks of a system job on a node that gets no new ones */
	uint32_t busy;                         /* tasks that are being replaced, or are unavailable */
	uint32_t warming;                      /* first attempts that are healthy, but not proven */
	uint32_t fresh;                        /* tasks that have an allocation of the new version */
	uint32_t leaving;                      /* outdated ones that were told to stop, and have no replacement yet */
	uint32_t proven;                       /* of the fresh ones */
	bool shutting_down;                    /* an outdated allocation is within its stop_grace */
	bool in_flux;                          /* a task has two allocations, or one on a draining node */
	bool moving;                           /* an allocation is stopping, or is about to leave a draining node */
	bool any_new;                          /* this rollout has started an allocation that has not ended */
	bool is_failing;                       /* the exit of such an allocation is proposed, and may fail the rollout */
	bool any_candidate[TURNS];             /* to be replaced */
	const struct allocation *candidate[TURNS]; /* the first of each after known->passed */
};

bool updates_is_healthy(const struct node *node, const struct allocation *allocation)
{
	return allocation_passes(allocation) && placing_stays(node->placing, allocation) && allocation->use->alive &&
	       contact_has(node, allocation->node);
}

static bool is_proven(const struct node *node, const struct review *review, const struct allocation *allocation)
{
	msec since = allocation->checked ? allocation->checked_ms : allocation->started_ms;
	bool joined = !allocation->definition->job->group || allocation->registered;
	const struct rollout *rollout = &review->job->rollout;
	bool replaces = allocation->id >= rollout->first_allocation &&
	                (rollout->kind == ROLLOUT_KIND_UPDATE || review->job->verdict.secrets != NULL || review->outdated > 0);
	msec least = verdict_proof_time(allocation->definition->job, review->policy, replaces);
	return joined && updates_is_healthy(node, allocation) && (least == 0 || review->time - since >= least);
}

static bool is_draining(const struct allocation *allocation)
{
	const struct job *job = allocation->job;
	return allocation->use->drain == DRAIN_UNDER_WAY && job_kind(job) == JOB_SERVICE &&
	       !job->definition->job->group && allocation->definition->job->volume_count == 0;
}

static void propose(const struct review *review, struct command *command)
{
	node_propose(review->node, command, true);
	review->known->awaited = review->placing->last_update = command->stamp;
}

static void stop(const struct review *review, const struct allocation *allocation, const char *reason)
{
	struct command command = {.kind = COMMAND_STOP_ALLOCATIONS};
	command.stop_allocations.ids = &allocation->id;
	command.stop_allocations.count = 1;
	command.stop_allocations.reason = slice_of(reason);
	placing_note_stop(review->placing, allocation->id);
	propose(review, &command);
}

static void stop_old(const struct review *review, const struct allocation *old)
{
	if (!review->is_failing)
		stop(review, old, is_draining(old) ? STOPPED_BY_DRAIN : "");
}

static void decide(const struct review *review, enum rollout_action action, const char *reason)
{
	struct command command = {.kind = COMMAND_ROLLOUT};
	command.rollout.job = review->job->id;
	command.rollout.action = action;
	command.rollout.revision = review->job->rollout.revision;
	command.rollout.reason = slice_of(reason);
	propose(review, &command);
}

static bool is_needed(const struct review *review, const struct allocation *old, const struct allocation *new)
{
	const struct job *job = review->job;
	if (new->use->drain != DRAIN_NONE)
		return false;
	if (is_draining(old) && new->definition == job_placed_definition(job))
		return true;
	return allocation_is_outdated(old) && !allocation_is_outdated(new) && job->rollout.state != ROLLOUT_FAILED;
}

/* A task with two allocations: stops one of them when it is time. A proven canary stays next to the old allocation. */
static void review_pair(struct review *review, const struct allocation *old, const struct allocation *new)
{
	bool fresh = !allocation_is_outdated(new) && !new->stopping;
	bool proven = is_proven(review->node, review, new);
	review->in_flux = true;
	review->fresh += fresh;
	review->proven += fresh && proven;
	review->busy++;
	if (old->stopping || new->stopping)
		return;
	if (!is_needed(review, old, new))
		stop(review, new, "this replacement is no longer needed");
	else if (proven && review->canary_phase && !is_draining(old))
		review->busy--;
	else if (proven)
		stop_old(review, old);
}

static void note_candidate(struct review *review, const struct allocation *allocation, bool healthy)
{
	bool is_unstable = verdict_is_unstable(allocation->failures, review->time - allocation->started_ms);
	enum turn turn = allocation->serving ? TURN_SERVING : !healthy ? TURN_UNHEALTHY : is_unstable ? TURN_UNSTABLE : TURN_HEALTHY;
	review->any_candidate[turn] = true;
	if (review->candidate[turn] == NULL && allocation->id > review->known->passed)
		review->candidate[turn] = allocation;
}

static void review_single(struct review *review, const struct allocation *allocation)
{
	const struct node_use *use = allocation->use;
	bool outdated = allocation_is_outdated(allocation);
	bool healthy = updates_is_healthy(review->node, allocation);
	bool proven = !outdated && is_proven(review->node, review, allocation);
	review->fresh += !outdated;
	review->proven += proven;
	review->leaving += outdated && allocation->stopping;
	review->stranded += outdated && job_kind(review->job) == JOB_SYSTEM &&
	                    (!use->eligible || use->drain != DRAIN_NONE);
	review->in_flux = review->in_flux || is_draining(allocation);
	if (!placing_stays(review->placing, allocation) || !use->alive)
		review->busy++;
	else if ((outdated && review->rolling) || is_draining(allocation))
		note_candidate(review, allocation, healthy);
	else if (!outdated && !proven && healthy && allocation->attempt == 1)
		review->warming++;
	else if (outdated ? !healthy : !proven)
		review->busy++;
}

/* What waits of a system job may be for nodes that are gone. Tasks of a service that had no place before the update do not hold it up while
 * they have none: it may be the old version that has their room. When there are more of them, others have taken what has come free, and
 * nothing else is to be lost to them. */
static bool lacks_tasks(const struct placing *placing, const struct known_job *known, const struct job *job)
{
	if (job_kind(job) == JOB_SYSTEM)
		return scheduler_system_is_missed(placing->scheduler, job->id);
	/* What a group has more in the new version is placed with all of it, once the old one has ended. */
	if (job->definition->job->group)
		return job->waiting != NULL;
	uint32_t missing = job_missing(job);
	return missing > known->missing || missing > scheduler_without_room(placing->scheduler, job->id);
}

static bool start_replacement(const struct review *review, const struct allocation *old)
{
	struct scheduler_placement found;
	uint32_t ports[JOB_PORTS_MAX];
	if (!scheduler_place_replacement(review->placing->scheduler, old->id, &found))
		return false;
	for (uint32_t i = 0; i < JOB_PORTS_MAX; i++)
		ports[i] = found.ports[i];
	const struct command_placement placement = {
		.job = found.job,
		.task = found.task,
		.node = found.node,
		.ports = ports,
		.port_count = job_placed_definition(review->job)->job->port_count,
		.replaces = old->id,
	};
	propose(review, &(struct command){.kind = COMMAND_PLACE, .place = {&placement, 1}});
	return true;
}

/* No task is stopped before its replacement's image is there. A pull has its own timeout. If it fails, only a drain
 * goes on, because its task has to leave in any case. */
static bool has_image(const struct review *review, const struct allocation *old)
{
	struct error error;
	enum image_state state = pulls_prepare(review->node, old, &error);
	enum rollout_state rollout = review->job->rollout.state;
	if (state == IMAGE_FAILED && (rollout == ROLLOUT_RUNNING || rollout == ROLLOUT_REVERTING))
		decide(review, ROLLOUT_FAIL, error.text);
	else if (state == IMAGE_PULLING)
		review->known->progress.at = review->now;
	return state == IMAGE_READY || (state == IMAGE_FAILED && is_draining(old) && !allocation_is_outdated(old));
}

/* False: there is no capacity for its replacement. */
static bool replace(const struct review *review, const struct allocation *old)
{
	const struct job *job = review->job;
	const struct job_settings *settings = job_placed_definition(job)->job;
	struct scheduler *scheduler = review->placing->scheduler;
	if (job_lacks_secrets(review->node, job) || job_awaits_others(review->node, job, NULL))
		return false;
	if (versions_current(review->node) >= FEATURE_ROLLOUTS && allocation_may_overlap(old) &&
	    !allocation_stops_first(old) && start_replacement(review, old))
		return true;
	if (homes_hold(review->node, old)) {
		if (!scheduler_can_stay(scheduler, old->id, settings))
			return false;
	} else if (is_draining(old)
	                   ? !scheduler_can_move(scheduler, job->id, settings, 1)
	                   : !scheduler_can_replace(scheduler, old->id, settings, settings->group ? job->count : 1)) {
		return false;
	}
	if (has_image(review, old))
		stop_old(review, old);
	return true;
}

/* Unhealthy tasks go first, and no healthy one goes while there are any: it may be all that serves. If the replacement
 * of one does not fit, the next one is tried in the next pass. */
static void replace_next(const struct review *review)
{
	enum turn turn = TURN_UNHEALTHY;
	while (turn < TURN_SERVING && !review->any_candidate[turn])
		turn++;
	const struct allocation *next = review->candidate[turn];
	bool trial = review->rolling && review->outdated > 0; /* the new version still has to prove itself */
	uint32_t limit = review->job->definition->job->group ? 1 : review->policy->max_parallel;
	/* The replicas that are left may be just enough for a quorum. */
	bool counts_missing = review->job->definition->job->serves.kind != JOB_CHECK_NONE && turn != TURN_UNHEALTHY;
	uint32_t down = review->busy + (counts_missing ? job_missing(review->job) : 0);
	if (down + (trial ? review->warming : 0) >= limit || review->now < review->known->retry_at)
		return;
	if (trial && review->canary_phase && review->fresh + review->leaving >= review->policy->canary)
		return;
	review->known->passed = next == NULL || replace(review, next) ? 0 : next->id;
	if (next != NULL)
		review->known->lacks_room = review->known->passed != 0;
}

static bool is_complete(const struct review *review)
{
	const struct job *job = review->job;
	bool enough = job_missing(job) == 0 || (job->rollout.kind != ROLLOUT_KIND_START && review->proven > 0);
	if (review->canary_phase && job->allocations != NULL)
		return false; /* even if the canaries are all of its tasks */
	return enough && review->outdated == review->stranded && review->proven == review->fresh &&
	       !lacks_tasks(review->placing, review->known, job);
}

static uint32_t canaries_wanted(const struct review *review)
{
	uint32_t replaceable = HASH_CNT(by_task, review->job->allocations) - review->stranded;
	return review->policy->canary < replaceable ? review->policy->canary : replaceable;
}

static bool canaries_are_ready(const struct review *review)
{
	return review->canary_phase && review->proven > 0 && review->proven >= canaries_wanted(review) &&
	       !lacks_tasks(review->placing, review->known, review->job);
}

/* Other tasks are put back first, while the pause still gives them the previous version. */
static bool canary_is_gone(const struct review *review)
{
	return review->fresh < canaries_wanted(review) && !review->moving &&
	       !lacks_tasks(review->placing, review->known, review->job) &&
	       versions_current(review->node) >= FEATURE_STOP_FIRST;
}

bool job_awaits_absent_nodes(const struct node *node, const struct job *job, struct buffer *left)
{
	const struct job_settings *settings = job->definition->job;
	const struct known_job *known = job_known(node->placing, job->id);
	const struct review review = {
		.placing = node->placing, .job = job, .policy = &settings->update, .time = node_time(node)};
	if (job_kind(job) != JOB_SERVICE || settings->volume_count == 0 || known == NULL ||
	    (job->rollout.state != ROLLOUT_RUNNING && job->rollout.state != ROLLOUT_COMPLETED) ||
	    !job_has_healthy_task(node, job))
		return false;
	struct buffer absent = BUFFER_EMPTY;
	uint32_t outdated = 0;
	uint32_t down = 0; /* as replace_next counts them */
	bool others_are_well = true;
	for (uint32_t task = 0; task < job->count && others_are_well; task++) {
		const struct allocation *one;
		struct volume_home home;
		HASH_FIND(by_task, job->allocations, &task, sizeof task, one);
		if (one != NULL && is_proven(node, &review, one)) {
			outdated += allocation_is_outdated(one);
		} else if ((others_are_well = homes_is_absent(node, job, task, one, &home))) {
			buffer_format(&absent, "%stask %u waits for %s", absent.size > 0 ? ", " : "", task, home.node);
			down += one != NULL || settings->serves.kind != JOB_CHECK_NONE;
		}
	}
	bool awaits = others_are_well && absent.size > 0 &&
	              (outdated == 0 || down >= settings->update.max_parallel || lacks_tasks(node->placing, known, job));
	if (awaits && left != NULL)
		buffer_append_slice(left, buffer_slice(&absent));
	if (awaits && left != NULL && outdated > 0)
		buffer_format(left, ", and %u running task%s updated only after that", outdated,
		              outdated == 1 ? " is" : "s are");
	buffer_finish(&absent);
	return awaits;
}

/* `compose up` has left the rest of such an update to the cluster, for whenever the node returns. */
static bool is_left_for_later(const struct review *review)
{
	return review->job->definition->job->project.size != 0 && job_awaits_absent_nodes(review->node, review->job, NULL);
}

static bool is_late(const struct review *review)
{
	struct known_job *known = review->known;
	if (known->progress.revision != review->job->rollout.revision || review->proven > known->progress.proven) {
		known->progress.revision = review->job->rollout.revision;
		known->progress.proven = review->proven;
		known->progress.at = review->now;
	}
	if (review->shutting_down || job_awaits_others(review->node, review->job, NULL) || is_left_for_later(review))
		known->progress.at = review->now;
	return review->now - known->progress.at >= review->policy->deadline;
}

/* An update that waits for a failed job would keep the old version from restarting a task. Returns that job, if so. */
static struct slice blocks_restart(const struct review *review)
{
	const struct job *job = review->job;
	bool waits = job->rollout.state == ROLLOUT_RUNNING && job->rollout.kind == ROLLOUT_KIND_UPDATE &&
	             job->rollout.previous != NULL && job->waiting != NULL;
	return waits ? job_failed_need(review->node, job) : SLICE("");
}

/* Proposes the next state of the rollout, if it has reached one. Returns whether it still has to be watched. */
static bool judge(const struct review *review)
{
	const struct job *job = review->job;
	enum rollout_state state = job->rollout.state;
	bool active = state == ROLLOUT_RUNNING || state == ROLLOUT_REVERTING;
	bool is_all_new = review->outdated == 0 && review->fresh > 0 && job_missing(job) == 0;
	bool may_recover = state == ROLLOUT_FAILED && (job_placed_definition(job) == job->definition ||
	    (is_all_new && verdict_accepts_late(job->definition->job, job->rollout.promoted)));
	struct slice failed = blocks_restart(review);
	char reason[256];
	if ((active || may_recover) && is_complete(review)) {
		decide(review, ROLLOUT_COMPLETE, "");
	} else if (state == ROLLOUT_RUNNING && canaries_are_ready(review)) {
		decide(review, ROLLOUT_PAUSE, "");
	} else if (state == ROLLOUT_PAUSED && canary_is_gone(review)) {
		decide(review, ROLLOUT_RESUME, "");
	} else if (failed.size != 0) {
		snprintf(reason, sizeof reason, "a task had to restart while the update waited for job %.*s, which has failed",
		         SLICE_ARGS(failed));
		decide(review, ROLLOUT_FAIL, reason);
	} else if (active && is_late(review)) {
		snprintf(reason, sizeof reason, "no new task of version %u %s within the deadline of %lld ms",
		         job->definition->version,
		         review->fresh > review->proven ? "became healthy" : "could be placed",
		         (long long)review->policy->deadline);
		review->known->awaited = review->placing->last_update = verdicts_fail_late(review->node, job, reason);
	}
	return active || may_recover || state == ROLLOUT_PAUSED;
}

static void update_job(struct node *node, struct known_job *known, const struct job *job, msec now)
{
	const struct rollout *rollout = &job->rollout;
	const struct job_update *policy = &job->definition->job->update;
	bool undecided = rollout->state == ROLLOUT_RUNNING || rollout->state == ROLLOUT_PAUSED;
	uint64_t awaited = known->awaited;
	struct review review = {
		.node = node,
		.placing = node->placing,
		.known = known,
		.job = job,
		.policy = policy,
		.now = now,
		.time = node_time(node),
		.rolling = rollout->state != ROLLOUT_FAILED && rollout->state != ROLLOUT_PAUSED,
	};
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		review.moving = review.moving || one->stopping || is_draining(one);
		review.any_new = review.any_new || one->id >= rollout->first_allocation;
		review.is_failing = review.is_failing || (undecided && one->id >= rollout->first_allocation &&
		                                          placing_is_ending(node->placing, one->id));
		review.outdated += allocation_is_outdated(one);
		review.shutting_down = review.shutting_down || (allocation_is_outdated(one) && one->stopping);
	}
	/* Running the old version again after a failed update replaces nothing, so there is nothing to promote. */
	review.canary_phase = undecided && rollout->kind == ROLLOUT_KIND_UPDATE && policy->canary > 0 &&
	                      !rollout->promoted && (rollout->previous != NULL || review.any_new);
	for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next) {
		if (one->replacement != NULL)
			review_pair(&review, one, one->replacement);
		else
			review_single(&review, one);
	}
	known->lacks_room = known->lacks_room && review.outdated > 0;
	bool watched = judge(&review);
	if (known->awaited == awaited && !lacks_tasks(review.placing, known, job))
		replace_next(&review);
	known->updating = watched || review.in_flux || (review.rolling && review.outdated > 0);
	known->update_at = known->awaited != awaited ? 0 : now + (review.rolling ? POLL_MS : SLOW_POLL_MS);
}

void updates_wake(struct placing *placing, uint64_t job)
{
	struct known_job *known = job_known(placing, job);
	if (known == NULL)
		return;
	known->updating = placing->updating = true;
	known->update_at = 0;
}

void updates_turn(struct node *node)
{
	struct placing *placing = node->placing;
	msec now = node->host->clock.now(node->context);
	placing->updates_at = MSEC_NEVER;
	if (!placing->updating)
		return;
	placing->updating = false;
	for (struct known_job *known = placing->jobs; known != NULL; known = known->hh.next) {
		const struct job *job = known->updating ? machine_job(node->machine, known->id) : NULL;
		if (job == NULL || job_kind(job) == JOB_BATCH)
			known->updating = false;
		else if (known->update_at <= now && machine_last_stamp(node->machine) >= known->awaited)
			update_job(node, known, job, now);
		placing->updating = placing->updating || known->updating;
		if (known->updating && known->update_at > now)
			placing->updates_at = msec_earlier(placing->updates_at, known->update_at);
	}
}
