/* The leader replaces the tasks of services and system jobs: outdated ones in a rollout, and those of a service on a
 * draining node. Both share the job's `max_parallel`. It also restarts a group that `job scale` has made larger.
 *
 * Where there is capacity, the replacement starts first, and the old allocation is stopped when the new one has been
 * healthy for `min_healthy` ("proven"). Otherwise, and for groups, system jobs, fenced jobs and jobs with `stop_first`,
 * the old one is stopped first, but only if its replacement will then fit (replacements.c).
 *
 * Until the promotion, an old task that ends beside a canary starts again beside it, in the previous version.
 *
 * While an update is paused or has failed, a task whose templates have changed ("stale") is replaced in its own version.
 *
 * Each decision is derived from the catalog, so a new leader simply continues. A job is not examined again until the
 * last decision about it has been applied. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"

#include <assert.h>
#include <stdio.h>

#define POLL_MS 100       /* for capacity, health and time */
#define SLOW_POLL_MS 1000 /* when no rollout is making progress */

struct updates_state {
	TAILQ_HEAD(, known_job) jobs; /* These have `updating` set. A turn examines no others. */
	msec due;
	uint64_t last_update; /* the stamp of the last command that was proposed for any job */
};

static inline struct updates_state *state_of(const struct placing *placing)
{
	return placing->states[PART_UPDATES];
}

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

	struct rollout_progress progress;
	uint32_t busy;                         /* tasks that are being replaced, or are unavailable */
	uint32_t warming;                      /* first attempts that are healthy, but not proven */
	uint32_t leaving;                      /* outdated ones that were told to stop, and have no replacement yet */
	bool in_flux;                          /* a task has two allocations, or one on a draining node */
	bool any_stale;
	bool any_new;                          /* this rollout has started an allocation that has not ended */
	bool is_failing;                       /* the exit of such an allocation is proposed, and may fail the rollout */
	bool any_candidate[TURNS];             /* to be replaced */
	const struct allocation *candidate[TURNS]; /* the first of each after known->passed */
};

static bool is_proven(const struct node *node, const struct review *review, const struct allocation *allocation)
{
	msec since = allocation->checked ? allocation->checked_ms : allocation->started_ms;
	bool joined = !allocation->definition->job->group || allocation->registered;
	const struct rollout *rollout = &review->job->rollout;
	bool replaces = allocation->id >= rollout->first_allocation &&
	                (rollout->kind == ROLLOUT_KIND_UPDATE || review->job->verdict.secrets != NULL || review->progress.outdated > 0);
	msec least = verdict_proof_time(allocation->definition->job, review->policy, replaces);
	return joined && task_health(node, allocation) == HEALTH_GOOD &&
	       (least == 0 || review->time - since >= least);
}

static bool is_draining(const struct review *review, const struct allocation *allocation)
{
	const struct job *job = allocation->job;
	return allocation->use->drain == DRAIN_UNDER_WAY && job_kind(job) == JOB_SERVICE &&
	       !homes_is_bound(review->node, allocation);
}

/* A task has at most two allocations, so a canary and the old allocation beside it wait for the promotion or revert. */
static bool is_stale(const struct review *review, const struct allocation *allocation)
{
	const struct allocation *other = allocation_partner(allocation);
	return !review->rolling && (other == NULL || other->definition == allocation->definition) &&
	       templates_need_restart(review->placing, allocation);
}

/* The canary of an earlier attempt, which a new canary replaces before any task of the version that serves. */
static bool is_earlier_canary(const struct review *review, const struct allocation *allocation)
{
	const struct definition *previous = review->job->rollout.previous, *own = allocation->definition;
	return review->progress.canaries > 0 && previous != NULL && own->version > previous->version && own->job->update.canary > 0;
}

/* A drain stops all tasks of a group at once. Otherwise the end of the first one stops the others. */
static void stop(const struct review *review, const struct allocation *allocation, const char *reason)
{
	bool stops_group = review->job->definition->job->group && is_draining(review, allocation);
	struct ids ids = {0};
	assert(!allocation->stopping);
	for (const struct allocation *one = review->job->allocations; stops_group && one != NULL; one = allocation_next(one)) {
		if (one != allocation && !one->stopping)
			ids_add(&ids, one->id);
	}
	ids_add(&ids, allocation->id);
	placing_note_stop(review->placing, allocation->id);
	updates_await(review->placing, review->known, placing_propose_stop(review->node, &ids, slice_of(reason)));
	ids_finish(&ids);
}

static void stop_old(const struct review *review, const struct allocation *old)
{
	if (!review->is_failing)
		stop(review, old, is_draining(review, old) ? STOPPED_BY_DRAIN : is_stale(review, old) ? STOPPED_BY_TEMPLATE : "");
}

static bool is_needed(const struct review *review, const struct allocation *old, const struct allocation *new)
{
	const struct job *job = review->job;
	if (new->use->drain != DRAIN_NONE || is_stale(review, new))
		return false;
	if (is_stale(review, old) && !is_draining(review, old))
		return true;
	if (is_draining(review, old) && new->definition == job_placed_definition(job))
		return true;
	return allocation_is_outdated(old) && !allocation_is_outdated(new) && job->rollout.state != ROLLOUT_FAILED;
}

static void note_candidate(struct review *review, const struct allocation *allocation, bool healthy)
{
	bool is_unstable = verdict_is_unstable(allocation->failures, review->time - allocation->started_ms) ||
	                   is_earlier_canary(review, allocation);
	enum turn turn = allocation->serving ? TURN_SERVING : !healthy ? TURN_UNHEALTHY : is_unstable ? TURN_UNSTABLE : TURN_HEALTHY;
	review->any_candidate[turn] = true;
	if (review->candidate[turn] == NULL && allocation->id > review->known->passed)
		review->candidate[turn] = allocation;
}

/* A task with two allocations: stops one of them when it is time. A proven canary stays next to the old allocation.
 * `old` is the later of the two if it has started again beside its canary. */
static void review_pair(struct review *review, const struct allocation *old, const struct allocation *new)
{
	bool fresh = !allocation_is_outdated(new) && !new->stopping;
	bool proven = is_proven(review->node, review, new);
	bool is_canary = review->progress.canaries > 0 && !is_stale(review, old) && !is_earlier_canary(review, old);
	assert(old->task == new->task && allocation_partner(old) == new);
	review->in_flux = true;
	review->progress.fresh += fresh;
	review->progress.proven += fresh && proven;
	review->busy++;
	if (old->stopping || new->stopping)
		return;
	if (!is_needed(review, old, new)) {
		if (old->id < new->id)
			stop(review, new, "this replacement is no longer needed");
		else if (is_proven(review->node, review, old))
			stop_old(review, new);
	} else if (proven && is_canary && (!is_draining(review, old) || canary_keeps_old_task(review->node, new))) {
		review->busy--;
		if (is_draining(review, old) && placing_stays(review->placing, old))
			note_candidate(review, old, task_health(review->node, old) == HEALTH_GOOD);
	} else if (proven) {
		stop_old(review, old);
	}
}

/* Whether the allocation's replacement goes back to the version that served before the update. */
static bool has_older_replacement(const struct allocation *one)
{
	const struct job *job = one->job;
	return job_mixes_versions(job) && one->replacement->definition == job->rollout.previous &&
	       one->definition->version > job->rollout.previous->version;
}

static void review_single(struct review *review, const struct allocation *allocation)
{
	const struct node_use *use = allocation->use;
	bool outdated = allocation_is_outdated(allocation);
	bool healthy = task_health(review->node, allocation) == HEALTH_GOOD;
	bool proven = !outdated && is_proven(review->node, review, allocation);
	review->progress.fresh += !outdated;
	review->progress.proven += proven;
	review->leaving += outdated && allocation->stopping;
	review->progress.stranded += outdated && job_kind(review->job) == JOB_SYSTEM &&
	                    (!use->eligible || use->drain != DRAIN_NONE);
	review->in_flux = review->in_flux || is_draining(review, allocation);
	/* A task on an unreachable node is not replaced, because that node could not keep room for its successor. */
	if (!placing_stays(review->placing, allocation) || !use->alive || !contact_has(review->node, use->id))
		review->busy++;
	else if ((outdated && review->rolling) || is_draining(review, allocation) || is_stale(review, allocation) ||
	         group_awaits_room(review->job))
		note_candidate(review, allocation, healthy);
	else if (review->any_stale)
		review->busy += !is_proven(review->node, review, allocation);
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

/* No task is stopped before its replacement's image is there. A pull has its own timeout. If it fails, only a drain
 * goes on, because its task has to leave in any case. */
static bool has_image(const struct review *review, const struct allocation *old)
{
	struct error error;
	enum image_state state = pulls_prepare(review->node, old, &error);
	struct rollout_progress progress = review->progress;
	progress.is_excused = true;
	progress.failure = state == IMAGE_FAILED ? slice_of(error.text) : SLICE("");
	if (state != IMAGE_READY)
		verdicts_advance(review->node, review->job, &progress, NULL);
	return state == IMAGE_READY || (state == IMAGE_FAILED && is_draining(review, old) && !allocation_is_outdated(old));
}

/* Whether the job can rely on this allocation while `old` is down. A new one may yet fail. */
static bool covers_for(const struct review *review, const struct allocation *one, const struct allocation *old)
{
	if (one == old || task_health(review->node, one) != HEALTH_GOOD)
		return false;
	return allocation_is_outdated(one) || is_proven(review->node, review, one);
}

static enum replacement_step replace(const struct review *review, const struct allocation *old)
{
	const struct job *job = review->job;
	bool keeps_version = is_stale(review, old) && !is_draining(review, old);
	bool has_canary = allocation_partner(old) != NULL;
	struct replacement_facts facts = {
		.old = old,
		.version = keeps_version || has_canary ? old->definition : job_placed_definition(job),
		.is_draining = is_draining(review, old),
		.is_canary = review->rolling && !has_canary && review->progress.canaries > 0 && allocation_is_outdated(old),
		.is_last_healthy = task_health(review->node, old) >= HEALTH_UNCONFIRMED,
		.is_last_old = true,
	};
	if (job_lacks_secrets(review->node, job) || job_awaits_others(review->node, job, NULL))
		return REPLACE_LACKS_ROOM;
	for (const struct allocation *one = job->allocations; one != NULL && facts.is_last_old; one = allocation_next(one)) {
		if (covers_for(review, one, old)) {
			facts.is_last_healthy = false;
			facts.is_last_old = !allocation_is_outdated(one);
		}
	}
	enum replacement_step step = replacement_decide(review->node, &facts, &review->known->replacement);
	if (keeps_version)
		templates_note_restart(review->placing, old);
	if ((step != REPLACE_AFTER_STOP && step != REPLACE_WITH_WARNING) || !has_image(review, old) || review->is_failing)
		return step;
	if (step == REPLACE_WITH_WARNING)
		stop(review, old, STOPPED_FOR_ROOM);
	else
		stop_old(review, old);
	return step;
}

/* Unhealthy tasks go first, and no healthy one goes while there are any: it may be all that serves. If the replacement
 * of one does not fit, the next one is tried in the next pass. */
static void replace_next(const struct review *review)
{
	enum turn turn = TURN_UNHEALTHY;
	while (turn < TURN_SERVING && !review->any_candidate[turn])
		turn++;
	const struct allocation *next = review->candidate[turn];
	bool trial = review->rolling && review->progress.outdated > 0; /* the new version still has to prove itself */
	bool is_serial = review->job->definition->job->group || review->any_stale || rebalance_is_under_way(review->node, review->job);
	uint32_t limit = is_serial ? 1 : review->policy->max_parallel;
	/* The replicas that are left may be just enough for a quorum. A group gets its missing tasks only by restarting. */
	bool counts_missing = review->job->definition->job->serves.kind != JOB_CHECK_NONE && turn != TURN_UNHEALTHY &&
	                      !review->job->definition->job->group;
	uint32_t down = review->busy + (counts_missing ? job_missing(review->job) : 0);
	if (down + (trial ? review->warming : 0) >= limit || review->now < review->known->retry_at)
		return;
	if (trial && review->progress.canaries > 0 &&
	    (review->progress.fresh + review->leaving >= review->progress.canaries ||
	     job_has_all_canaries(review->node->machine, review->job)))
		return;
	struct known_job *known = review->known;
	known->step = next != NULL ? replace(review, next) : REPLACE_NOTHING;
	if (next != NULL)
		known->lacks_room = known->step == REPLACE_LACKS_ROOM;
	/* A request that is in the queue stays with its task. */
	if (next == NULL || known->lacks_room)
		known->passed = next != NULL ? next->id : 0;
}

/* Returns whether a task of the previous version is missing beside a canary, and could start. */
static bool restart_old_task(const struct review *review)
{
	const struct job *job = review->job;
	struct known_job *known = review->known;
	const struct allocation *canary = job_lone_canary(review->node, job, &review->placing->stops);
	if (canary == NULL || canary->use->drain != DRAIN_NONE || review->now < known->old_task_at ||
	    job_lacks_secrets(review->node, job))
		return false;
	const struct replacement_facts facts = {.old = canary, .version = job->rollout.previous, .adds_old_task = true};
	known->step = replacement_decide(review->node, &facts, &known->replacement);
	return known->step != REPLACE_LACKS_ROOM;
}

bool job_awaits_absent_nodes(const struct node *node, const struct job *job, struct buffer *left)
{
	const struct job_settings *settings = job->definition->job;
	const struct known_job *known = job_known(node->placing, job->id);
	const struct review review = {
		.placing = node->placing, .job = job, .policy = &settings->update, .time = node_time(node)};
	if (job_kind(job) != JOB_SERVICE || settings->volume_count == 0 || known == NULL ||
	    (job->rollout.state != ROLLOUT_RUNNING && job->rollout.state != ROLLOUT_COMPLETED) ||
	    job_as_need(node, job, false) != NEED_MET)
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

/* An update that waits for a failed job would keep the old version from restarting a task. Returns that job, if so. */
static struct slice blocks_restart(const struct review *review)
{
	const struct job *job = review->job;
	bool waits = job->rollout.state == ROLLOUT_RUNNING && job->rollout.kind == ROLLOUT_KIND_UPDATE &&
	             job->rollout.previous != NULL && job->waiting != NULL;
	return waits ? job_failed_need(review->node, job) : SLICE("");
}

/* Completes the counts, and has the rollout judged. Returns whether it still has to be watched. */
static bool judge(struct review *review)
{
	const struct job *job = review->job;
	struct rollout_progress *progress = &review->progress;
	struct slice failed = blocks_restart(review);
	char reason[256];
	bool is_open;
	progress->purpose = job->rollout.revision;
	progress->tasks = HASH_CNT(by_task, job->allocations);
	progress->missing = job_missing(job);
	/* Tasks of the previous version may keep crashing, which must not fail its successor. */
	progress->lacks_tasks = lacks_tasks(review->placing, review->known, job) && !job_has_all_canaries(review->node->machine, job);
	progress->is_excused = progress->is_excused || review->known->step == REPLACE_IS_PATIENT;
	progress->is_excused = progress->is_excused || job_awaits_others(review->node, job, NULL) || is_left_for_later(review);
	progress->awaited = progress->fresh > progress->proven ? "became healthy" : "could be placed";
	snprintf(reason, sizeof reason, "a task had to restart while the update waited for job %.*s, which has failed",
	         SLICE_ARGS(failed));
	struct rollout_progress judged = *progress;
	judged.failure = failed.size != 0 ? slice_of(reason) : failed;
	verdicts_advance(review->node, job, &judged, &is_open);
	return is_open;
}

/* A return to the tasks from before an unfinished update may replace nothing, and then there is nothing to promote.
 * It either runs the old version again, or a new one with the same tasks, as the revert of a project does. */
static bool needs_promotion(const struct review *review)
{
	const struct job *job = review->job;
	const struct definition *previous = job->rollout.previous;
	if (previous == NULL || job->rollout.state == ROLLOUT_PAUSED)
		return review->any_new || job->rollout.state == ROLLOUT_PAUSED;
	return !job_same_tasks(review->node->machine, previous->job, job->definition->job) ||
	       (review->any_new && review->progress.outdated > 0);
}

/* Returns whether the job must be examined again. */
static bool update_job(struct node *node, struct known_job *known, const struct job *job, msec now)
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
		review.any_stale = review.any_stale || is_stale(&review, one);
		review.progress.is_moving |= one->stopping || is_draining(&review, one) || review.any_stale;
		review.any_new = review.any_new || one->id >= rollout->first_allocation;
		review.is_failing = review.is_failing || (undecided && one->id >= rollout->first_allocation &&
		                                          placing_is_ending(node->placing, one->id));
		review.progress.outdated += allocation_is_outdated(one);
		/* within its stop_grace */
		review.progress.is_excused |= allocation_is_outdated(one) && one->stopping;
	}
	if (undecided && rollout->kind == ROLLOUT_KIND_UPDATE && !rollout->promoted && needs_promotion(&review))
		review.progress.canaries = policy->canary;
	for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next) {
		if (one->replacement == NULL)
			review_single(&review, one);
		else if (has_older_replacement(one))
			review_pair(&review, one->replacement, one);
		else
			review_pair(&review, one, one->replacement);
	}
	known->lacks_room = known->lacks_room && (review.progress.outdated > 0 || group_awaits_room(job));
	bool watched = judge(&review);
	known->step = REPLACE_NOTHING;
	if (known->awaited == awaited && !restart_old_task(&review) && !review.progress.lacks_tasks)
		replace_next(&review);
	if (known->step == REPLACE_NOTHING || known->step == REPLACE_LACKS_ROOM || known->awaited != awaited)
		scheduler_withdraw_replacement(node->placing->scheduler, job->id);
	known->update_at = known->awaited != awaited ? 0 : now + (review.rolling ? POLL_MS : SLOW_POLL_MS);
	return watched || review.in_flux || job_awaits_promotion(job) || review.any_stale || group_awaits_room(job) ||
	       (review.rolling && review.progress.outdated > 0);
}

static void examine_soon(struct placing *placing, struct known_job *known)
{
	if (!known->updating)
		TAILQ_INSERT_TAIL(&state_of(placing)->jobs, known, update_link);
	known->updating = true;
	known->update_at = 0;
}

void updates_remove(struct placing *placing, struct known_job *known)
{
	if (known->updating)
		TAILQ_REMOVE(&state_of(placing)->jobs, known, update_link);
	known->updating = false;
}

void updates_await(struct placing *placing, struct known_job *known, uint64_t stamp)
{
	known->awaited = state_of(placing)->last_update = stamp;
}

void updates_add(struct placing *placing, struct known_job *known)
{
	known->awaited = state_of(placing)->last_update;
	examine_soon(placing, known);
}

void updates_note_failure(const struct node *node, struct known_job *known, const struct job *job,
                          const struct allocation *partner)
{
	msec now = node->host->clock.now(node->context);
	known->retry_at = now + job->definition->job->backoff;
	if (partner != NULL && canary_keeps_old_task(node, partner))
		known->old_task_at = now + job_backoff(job->rollout.previous->job, ++known->old_task_failures);
}

void updates_wake(struct placing *placing, uint64_t job)
{
	struct known_job *known = job_known(placing, job);
	if (known != NULL)
		examine_soon(placing, known);
}

void updates_turn(struct node *node)
{
	struct placing *placing = node->placing;
	msec now = node->host->clock.now(node->context);
	state_of(placing)->due = MSEC_NEVER;
	for (struct known_job *known = TAILQ_FIRST(&state_of(placing)->jobs), *next; known != NULL; known = next) {
		const struct job *job = machine_job(node->machine, known->id);
		bool stays = job != NULL && job_kind(job) != JOB_BATCH;
		if (stays && known->update_at <= now && machine_last_stamp(node->machine) >= known->awaited)
			stays = update_job(node, known, job, now);
		next = TAILQ_NEXT(known, update_link);
		if (!stays)
			updates_remove(placing, known);
		else if (known->update_at > now)
			state_of(placing)->due = msec_earlier(state_of(placing)->due, known->update_at);
	}
}

void *updates_create(void)
{
	struct updates_state *state = mem_zero(sizeof *state);
	TAILQ_INIT(&state->jobs);
	return state;
}

msec updates_deadline(const struct node *node)
{
	return state_of(node->placing)->due;
}
