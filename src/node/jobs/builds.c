/* The leader's decisions about the builds of worker jobs: how many tasks each has, when a rollout or check has succeeded or
 * failed, and when a build is released. Builds with tasks are reviewed twice a second. One without is reviewed only when
 * something changes, so it costs nothing while it sleeps. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "catalog/tables/jobs/builds.h"

#define REVIEW_MS 500
#define ROLLOUT_REVIEW_MS 100
#define RELEASE_MS 1000
#define PROMOTE_AGAIN_MS 2000 /* after the promotion of a job's first build has been refused */
#define OLD_IDLE_MS 10000     /* the longest `idle` of a build that is not the current one */

struct known_build {
	const struct definition *definition; /* the key */
	struct scaling scaling;
	uint64_t waiting; /* calls, as of this review */
	msec ready_since; /* MSEC_NEVER: no task is ready */
	struct verdict_deadline check_deadline;
	msec retry_at;
	bool relays;    /* A task of the build has relayed an outbox. */
	bool has_slept; /* The build had no task when `relays` was last read. */
	UT_hash_handle hh;
};

struct review {
	struct node *node;
	const struct build *build;
	struct known_build *known;
	const struct job *job;
	const struct job *child; /* NULL: none */
	struct scaling_load load;
	msec now;
};

static struct known_build *known_build(struct placing *placing, const void *definition)
{
	struct known_build *known;
	HASH_FIND_PTR(placing->builds.known, &definition, known);
	return known;
}

static void propose(struct node *node, Log__Entry *command)
{
	node_propose(node, command, true);
	node->placing->builds.awaited = command->stamp;
}

static void control(struct node *node, const struct build *build, Log__JobControl what)
{
	Log__Entry command = ENTRY_JOB_CONTROL();
	*command.job_control = what;
	command.job_control->job_name = to_bytes(build->definition->name);
	command.job_control->build = build->definition->version;
	propose(node, &command);
}

/* --- scaling --- */

/* Such a build expects no further call, so the backoff of its tasks is not worth keeping. */
static bool is_abandoned(const struct node *node, const struct build *build)
{
	return build->state == BUILD_OLD && !catalog_committing(node->catalog) &&
	       catalog_build_is_used(node->catalog, build->definition->name, build->definition->version) == 0 &&
	       !build_has_outside_callers(node->machine, build);
}

/* No call wakes a build for a row of an outbox, so a relay says in a key that its build needs a task. It may do so at any
 * time, even while its task is being stopped. */
static bool relays_outbox(const struct review *review)
{
	struct known_build *known = review->known;
	const struct definition *build = review->build->definition;
	bool has_tasks = review->child != NULL && review->child->allocations != NULL;
	if (!known->relays && (has_tasks ? !catalog_committing(review->node->catalog) : !known->has_slept)) {
		char *key = mem_format("%.*s" JOB_KEYS_PREFIX "%.*s/outbox/builds/%u",
		                       SLICE_ARGS(name_prefix(build->name)), SLICE_ARGS(name_short(build->name)),
		                       build->version);
		known->relays = catalog_key_stat(review->node->catalog, slice_of(key), &(struct catalog_key){}) == 1;
		mem_free(key);
	}
	known->has_slept = !has_tasks;
	return known->relays;
}

/* `job scale` sets the least number of tasks, and also the greatest if `count` is not a range. */
static struct scaling_policy policy_of(const struct review *review, bool on_trial)
{
	const struct job_settings *settings = review->build->definition->job;
	const struct job *job = review->job;
	struct scaling_policy policy = {settings->count, settings->worker.max, settings->worker.idle,
	                                settings->backoff_max};
	if (job->count != job->definition->job->count) {
		policy.max = policy.min == policy.max || job->count > policy.max ? job->count : policy.max;
		policy.min = job->count;
	}
	if (review->build->state != BUILD_CURRENT) {
		policy.min = 0;
		policy.idle = policy.idle < OLD_IDLE_MS ? policy.idle : OLD_IDLE_MS;
	} else if (policy.min == 0 && policy.max > 0 && relays_outbox(review)) {
		policy.min = 1;
	}
	if (review->load.crashing && is_abandoned(review->node, review->build))
		policy.backoff_max = 0;
	if (review->build->state == BUILD_CANDIDATE)
		policy.max = 0;
	if (on_trial) {
		policy.min = policy.min > 0 ? policy.min : 1;
		policy.max = policy.max > 0 ? policy.max : 1;
	}
	return policy;
}

static void scale(const struct review *review, bool on_trial)
{
	const struct scaling_policy policy = policy_of(review, on_trial);
	uint32_t tasks = scaling_decide(&review->known->scaling, &policy, &review->load, review->now);
	uint32_t before = review->child != NULL ? review->child->count : 0;
	uint32_t count = tasks != 0 ? before - review->load.tasks + tasks : 0;
	const struct allocation *one = review->child != NULL ? review->child->allocations : NULL;
	for (; one != NULL && review->load.retiring > 0; one = allocation_next(one))
		calls_relieve_task(review->node, one, scaling_has_successors(&policy, &review->load));
	if (count != before)
		control(review->node, review->build, LOG_JOB_CONTROL(.action = JOB_ACTION_SCALE_BUILD, .task = count));
}

/* --- rollouts and checks --- */

static bool advance(const struct review *review, const struct rollout_progress *progress)
{
	bool is_open;
	uint64_t stamp = verdicts_advance(review->node, review->job, progress, &is_open);
	if (stamp != 0)
		review->node->placing->builds.awaited = stamp;
	return is_open;
}

/* A task that has been placed is getting its files or its image, which has a timeout of its own. */
static struct rollout_progress progress_of(const struct review *review)
{
	const struct allocation *first = review->child != NULL ? review->child->allocations : NULL;
	return (struct rollout_progress){
		.purpose = review->job->rollout.revision + review->build->checked,
		.tasks = 1,
		.fresh = 1,
		.is_excused = review->load.ready > 0 || (first != NULL && first->phase == ALLOCATION_PLACED) ||
	                      job_awaits_others(review->node, review->child != NULL ? review->child : review->job,
	                                        NULL),
		.awaited = first == NULL                        ? "could be placed"
	                   : review->build->declaration == NULL ? "declared its steps and workflows"
	                                                        : "became healthy",
	};
}

/* Only a new build that would replace a working one has to prove itself. */
static void advance_candidate(const struct review *review)
{
	const struct rollout *rollout = &review->job->rollout;
	const struct job_update *policy = &review->build->definition->job->update;
	const struct build *current = machine_current_build(review->node->machine, review->build->definition->name);
	bool replaces = current != NULL && current != review->build;
	msec wait = replaces && review->build->promoted == 0 ? policy->min_healthy : 0;
	struct rollout_progress progress = progress_of(review);
	progress.proven = review->known->ready_since != MSEC_NEVER && review->now - review->known->ready_since >= wait;
	progress.canaries = replaces && policy->canary > 0 && rollout->kind <= ROLLOUT_KIND_UPDATE &&
	                    !rollout->promoted;
	if (review->now >= review->known->retry_at && advance(review, &progress) && progress.proven &&
	    rollout->state == ROLLOUT_FAILED)
		review->known->retry_at = review->now + PROMOTE_AGAIN_MS;
}

/* The rollout of a job whose version is already current waits only for the restarts of its builds. */
static bool advance_current(const struct review *review)
{
	const struct job *job = review->job;
	const struct job *child;
	struct rollout_progress progress = {.is_excused = true};
	if (job->definition != review->build->definition ||
	    (job->rollout.state != ROLLOUT_RUNNING && job->rollout.state != ROLLOUT_REVERTING))
		return false;
	LIST_FOREACH (child, &job->runs, of_periodic) {
		if (job->rollout.kind != ROLLOUT_KIND_RESTART || child->rollout.started_ms < job->rollout.started_ms)
			continue;
		progress.outdated += child->rollout.state != ROLLOUT_COMPLETED;
		if (child->rollout.state == ROLLOUT_FAILED)
			progress.failure = text_slice(child->rollout.reason);
	}
	return advance(review, &progress);
}

static void fail_check(struct node *node, const struct build *build, const char *reason)
{
	control(node, build,
	        LOG_JOB_CONTROL(.action = JOB_ACTION_FAIL_CHECK, .position = build->checked, .text = bytes_of(reason)));
}

static void advance_check(const struct review *review)
{
	struct buffer why = BUFFER_EMPTY;
	const struct rollout_progress progress = progress_of(review);
	if (verdict_is_late(review->build->definition, &progress, &review->known->check_deadline, review->now, &why))
		fail_check(review->node, review->build, buffer_string(&why));
	else if (review->load.ready > 0)
		calls_begin_check(review->node, review->build);
	buffer_finish(&why);
}

/* --- reviews --- */

/* Returns when to review it again. */
static msec review_build(struct review *review)
{
	struct node *node = review->node;
	const struct build *build = review->build;
	struct known_build *known = review->known;
	bool checking = build->check == BUILD_CHECK_RUNNING;
	bool rolling = build_is_rolling_out(node->machine, build);
	if (review->child != NULL)
		review->load = build_tasks_review(node, build, review->child, known->waiting, review->now);
	else
		review->load.waiting = known->waiting;
	known->ready_since = review->load.ready > 0 ? msec_earlier(known->ready_since, review->now) : MSEC_NEVER;
	bool lacks_secrets = review->child != NULL && review->child->count > 0 &&
	                     job_lacks_secrets(node, review->child);
	calls_set_build_failing(node, build->definition,
	                        (review->load.crashing || lacks_secrets) && review->load.ready == 0);
	scale(review, checking || rolling);
	if (checking)
		advance_check(review);
	if (rolling)
		advance_candidate(review);
	bool restarting = !rolling && build->state == BUILD_CURRENT && advance_current(review);
	if (checking || restarting || (rolling && review->job->rollout.state == ROLLOUT_RUNNING))
		return review->now + ROLLOUT_REVIEW_MS;
	return review->child != NULL && review->child->count > 0 ? review->now + REVIEW_MS : MSEC_NEVER;
}

static void add_backlog(void *placing, const void *group, size_t calls)
{
	struct known_build *known = known_build(placing, group);
	if (known != NULL)
		known->waiting += calls;
}

static void update_known(struct node *node)
{
	struct placing *placing = node->placing;
	struct known_build *known;
	struct known_build *next;
	HASH_ITER (hh, placing->builds.known, known, next) {
		known->waiting = 0;
		if (machine_build(node->machine, known->definition) != NULL)
			continue;
		calls_set_build_failing(node, known->definition, false);
		HASH_DELETE(hh, placing->builds.known, known);
		mem_free(known);
	}
	for (const struct build *build = machine_builds(node->machine); build != NULL; build = build->hh.next) {
		if (known_build(placing, build->definition) != NULL)
			continue;
		known = mem_zero(sizeof *known);
		*known = (struct known_build){.definition = build->definition, .ready_since = MSEC_NEVER};
		HASH_ADD_PTR(placing->builds.known, definition, known);
	}
	calls_backlogs(node, add_backlog, placing);
}

static void review_all(struct node *node, msec now)
{
	struct placing_builds *builds = &node->placing->builds;
	builds->review_at = MSEC_NEVER;
	update_known(node);
	for (const struct build *build = machine_builds(node->machine); build != NULL; build = build->hh.next) {
		struct review review = {.node = node,
		                        .build = build,
		                        .known = known_build(node->placing, build->definition),
		                        .job = build_worker_job(node->machine, build),
		                        .child = build_child_job(node->machine, build),
		                        .now = now};
		if (review.job != NULL)
			builds->review_at = msec_earlier(builds->review_at, review_build(&review));
		else if (build->check == BUILD_CHECK_RUNNING)
			fail_check(node, build, "the job has been stopped");
	}
}

/* --- releases --- */

/* Whether an instance needs a build can change with any command, so this looks again whenever there have been some. */
static bool releases_are_due(const struct node *node)
{
	const struct placing_builds *builds = &node->placing->builds;
	return builds->may_release && !calls_scanning(node) &&
	       builds->release_index != machine_applied_index(node->machine);
}

static void release_unused(struct node *node, msec now)
{
	struct placing_builds *builds = &node->placing->builds;
	builds->may_release = false;
	builds->release_at = now + RELEASE_MS;
	builds->release_index = machine_is_open(node->machine) ? 0 : machine_applied_index(node->machine);
	for (const struct build *build = machine_builds(node->machine); build != NULL; build = build->hh.next) {
		if (build->state == BUILD_CURRENT)
			continue;
		builds->may_release = true;
		int used = catalog_build_is_used(node->catalog, build->definition->name, build->definition->version);
		if (used == 0 && build_is_dispensable(node->machine, build) &&
		    !build_has_outside_callers(node->machine, build))
			control(node, build, LOG_JOB_CONTROL(.action = JOB_ACTION_RELEASE_BUILD));
	}
}

/* --- turns --- */

void worker_jobs_turn(struct node *node)
{
	struct placing_builds *builds = &node->placing->builds;
	msec now = node->host->clock.now(node->context);
	if (calls_take_build_news(node))
		builds->review_at = 0;
	if (builds->awaited > machine_last_stamp(node->machine))
		return;
	if (builds->review_at <= now)
		review_all(node, now);
	if (releases_are_due(node) && builds->release_at <= now && !catalog_committing(node->catalog))
		release_unused(node, now);
}

msec worker_jobs_deadline(const struct node *node)
{
	const struct placing_builds *builds = &node->placing->builds;
	if (builds->awaited > machine_last_stamp(node->machine))
		return MSEC_NEVER;
	bool releases = releases_are_due(node) && !catalog_committing(node->catalog);
	return msec_earlier(builds->review_at, releases ? builds->release_at : MSEC_NEVER);
}

void worker_jobs_effect(struct node *node, const struct effect *effect)
{
	const struct job *job = machine_job(node->machine, effect->job);
	calls_tasks_changed(node);
	if (effect->kind == EFFECT_ALLOCATION_ENDED)
		build_task_ended(node->placing, effect->allocation);
	if (machine_builds(node->machine) == NULL || (job != NULL && !job->definition->job->worker.enabled))
		return;
	node->placing->builds.review_at = 0;
	node->placing->builds.may_release = true;
}

void worker_jobs_clear(struct placing *placing)
{
	struct known_build *known;
	struct known_build *next;
	HASH_ITER (hh, placing->builds.known, known, next) {
		HASH_DELETE(hh, placing->builds.known, known);
		mem_free(known);
	}
	build_tasks_clear(placing);
	placing->builds = (struct placing_builds){.may_release = true};
}
