/* Tells the scheduler which nodes a step with resources or an array avoids. For a step, the dispatcher ranks the nodes,
 * as for any other step. For an array, failure_streaks.h does. Disks, failures and the nodes that could fit a task all
 * change while it waits, so the choice is repeated. */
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
