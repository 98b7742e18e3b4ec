/* Tells the scheduler which nodes a step with resources, an array or a service avoids. For a step, the dispatcher ranks the
 * nodes, as for any other step. For an array, failure_streaks.h does, and a service avoids the nodes that arrays have found to
 * fail. Disks, failures and the nodes that could fit a task all change while it waits, so the choice is repeated. */
#include "base/memory.h"
#include "node/cluster/cluster.h"
#include "node/jobs/placing_internal.h"

#define REVIEW_MS 1000
#define TASKS_EXAMINED 1000 /* The oldest tasks come first, and those are the ones that have not failed. */

struct ranking {
	const struct node *node;
	struct ready_options needs;
	struct slice process;
};

static msec *review_time(const struct node *node)
{
	return node->placing->states[PART_AVOIDED_NODES];
}

static void review_later(const struct node *node)
{
	*review_time(node) = msec_earlier(*review_time(node), node->host->clock.now(node->context) + REVIEW_MS);
}

static unsigned rank(void *context, uint64_t member)
{
	const struct ranking *ranking = context;
	return dispatch_site_rank(calls_site(ranking->node, member), &ranking->needs, ranking->process);
}

/* Returns false if the step must fail. */
static bool choose(struct node *node, const struct job *job, const struct call *call)
{
	struct ranking ranking = {node, calls_site_needs(node, call), job->definition->name};
	if (ranking.needs.input_bytes == 0 && call->attempts == 0)
		return true;
	review_later(node);
	return scheduler_avoid_nodes(node->placing->scheduler, job->id, rank, &ranking) ||
	       dispatch_site_rank(ranking.needs.before, &ranking.needs, ranking.process) != RANK_FORBIDDEN;
}

void avoided_nodes_tell(struct node *node, const struct job *job)
{
	avoided_nodes_tell_service(node, job);
	if (!job_is_step(job))
		return;
	const struct call *call = machine_call(node->machine, job->call.of.instance, (uint32_t)job->call.of.ref);
	if (call == NULL || !choose(node, job, call))
		*review_time(node) = 0;
}

/* --- arrays --- */

struct array {
	struct node *node;
	struct known_job *known;
};

static unsigned rank_for_array(void *context, uint64_t member)
{
	const struct array *array = context;
	return streaks_avoids(&array->known->streaks, member, array->node->host->clock.now(array->node->context)) ? 1
	                                                                                                          : 2;
}

static void choose_for_array(struct array *array)
{
	scheduler_avoid_nodes(array->node->placing->scheduler, array->known->id, rank_for_array, array);
	if (array->known->streaks.blamed > 0)
		review_later(array->node);
}

/* The tasks of other batch jobs need particular nodes, or a certain number of nodes. */
static bool is_array(const struct job *job)
{
	const struct job_settings *settings = job->definition->job;
	return job_kind(job) == JOB_BATCH && settings->count > 1 && !settings->group && settings->volume_count == 0 &&
	       settings->placement != JOB_PINNED && settings->placement != JOB_RANDOM;
}

static bool runs_elsewhere(const struct failure_streaks *streaks, const struct allocation *failed)
{
	const struct allocation *other = failed->job->allocations;
	for (unsigned seen = 0; other != NULL && seen < TASKS_EXAMINED; other = allocation_next(other), seen++) {
		if (other->node != failed->node && !streaks_has(streaks, other->node))
			return true;
	}
	return false;
}

/* Such a node has the only free room, so a new job may never get to run elsewhere. */
static bool has_failed_another_job(const struct node *node, uint64_t member)
{
	uint64_t members[SCHEDULER_FAILURES_MAX];
	size_t count = failing_nodes_avoided(node, members, SCHEDULER_FAILURES_MAX);
	while (count > 0 && members[count - 1] != member)
		count--;
	return count > 0;
}

static void report_failing(void *context, uint64_t member)
{
	const struct array *array = context;
	failing_nodes_note_avoided(array->node, member, array->known->id);
}

void avoided_nodes_note_end(struct node *node, const struct allocation *allocation, bool has_failed)
{
	struct array array = {node, job_known(node->placing, allocation->job->id)};
	if (array.known == NULL || !is_array(allocation->job))
		return;
	struct failure_streaks *streaks = &array.known->streaks;
	msec began = allocation->started_ms != 0 ? allocation->started_ms : allocation->placed_ms;
	const struct task_failure failure = {
		allocation->node, node_time(node) - began,
		has_failed && (runs_elsewhere(streaks, allocation) || has_failed_another_job(node, allocation->node))};
	/* The scheduler learns of it at once, before the task's room is free for the next task. */
	if (has_failed ? streaks_note_failure(streaks, failure, node->host->clock.now(node->context))
	               : streaks_note_success(streaks, allocation->node))
		choose_for_array(&array);
	streaks_each_confirmed(streaks, report_failing, &array);
}

/* --- services --- */

static unsigned rank_for_service(void *context, uint64_t member)
{
	return context != NULL && has_failed_another_job(context, member) ? 1 : 2;
}

/* A task that was stopped may have been promised room on a failing node, and must not stay down to avoid it. That ends
 * when a task of the job fails. */
static bool follows_stop(const struct job *job)
{
	bool has_run = false;
	for (const struct job_task *waiting = job->waiting; waiting != NULL; waiting = waiting->hh.next) {
		if (waiting->due_ms != 0 || (waiting->failures > 0 && job->definition->job->backoff == 0))
			return false;
		has_run |= waiting->attempts > 0;
	}
	return has_run;
}

void avoided_nodes_tell_service(struct node *node, const struct job *job)
{
	struct known_job *known = job_known(node->placing, job->id);
	uint64_t member;
	if (known == NULL || job_kind(job) != JOB_SERVICE)
		return;
	const struct job_settings *settings = known->definition->job;
	bool avoids = failing_nodes_avoided(node, &member, 1) > 0 && settings->placement != JOB_PINNED &&
	              settings->placement != JOB_RANDOM && !job_may_use_local_data(settings) && !follows_stop(job);
	if (avoids || known->avoids_nodes)
		scheduler_avoid_nodes(node->placing->scheduler, job->id, rank_for_service, avoids ? node : NULL);
	known->avoids_nodes = avoids;
	if (avoids)
		review_later(node);
}

/* --- reviews --- */

void avoided_nodes_turn(struct node *node)
{
	if (node->host->clock.now(node->context) < *review_time(node))
		return;
	*review_time(node) = MSEC_NEVER;
	for (struct known_job *known = node->placing->jobs; known != NULL; known = known->hh.next) {
		if (known->streaks.blamed > 0)
			choose_for_array(&(struct array){node, known});
	}
	for (const struct job *job = machine_jobs(node->machine); job != NULL && !node->failed; job = job->hh.next) {
		if (job_kind(job) == JOB_SERVICE && scheduler_waiting(node->placing->scheduler, job->id) > 0)
			avoided_nodes_tell_service(node, job);
		if (job_is_step(job) && job->live > 0) /* It waits again if its task is lost. */
			review_later(node);
		if (!job_is_step(job) || job->live > 0)
			continue;
		const struct call *call = node_calls_look(node, job->call.of.instance, (uint32_t)job->call.of.ref);
		if (call != NULL && !choose(node, job, call))
			calls_fail_for_disk(node, call, job->call.attempt);
	}
}

msec avoided_nodes_deadline(const struct node *node)
{
	return *review_time(node);
}

void *avoided_nodes_create(void)
{
	return mem_zero(sizeof(msec));
}
