/* Tells the scheduler which lasting tasks keep their room: those that are stopping in order to start again, and those in
 * backoff. All of that follows from the catalog, so a new leader keeps the same room. */
#include "node/jobs/placing_internal.h"

#include "catalog/tables/jobs/job_history.h"

#define CRASHING_MS 600000 /* A task that has kept crashing for this long leaves its room to others. */

static bool keeps_room(const struct node *node, const struct job *job, uint32_t task)
{
	return job != NULL && job->state != JOB_STOPPING && job_known(node->placing, job->id) != NULL &&
	       (job_kind(job) == JOB_SYSTEM || (job_kind(job) == JOB_SERVICE && task < job->count));
}

static void reserve(struct node *node, const struct job *job, struct scheduler_reservation reservation)
{
	reservation.job = job->id;
	reservation.owner = job->parent;
	scheduler_reserve(node->placing->scheduler, &reservation, job_next_definition(node, job)->job);
}

void reservations_note_stop(struct node *node, const struct allocation *one)
{
	if (keeps_room(node, one->job, one->task) && one->replaces == NULL && one->replacement == NULL)
		reserve(node, one->job,
		        (struct scheduler_reservation){
				.task = one->task, .node = one->node, .stopping = one->id, .due = MSEC_NEVER});
}

/* If `retention` has deleted the earlier attempts, the crashes count from the first failure that the task remembers. */
static bool has_kept_crashing(const struct node *node, const struct job *job, const struct job_task *waiting)
{
	msec since = node_time(node) - CRASHING_MS;
	if (waiting->due_ms == 0 || waiting->failures < 2)
		return false;
	int found = catalog_task_crashes_since(node->catalog, job->id, waiting->task,
	                                       job_next_definition(node, job)->version, since, VERDICT_STABLE_MS);
	return found == ERR_NOT_FOUND ? waiting->window_ms <= since : found == 1;
}

void reservations_note_end(struct node *node, const struct effect *effect)
{
	const struct job *job = machine_job(node->machine, effect->job);
	const struct job_task *waiting = NULL;
	uint32_t task = effect->task;
	if (keeps_room(node, job, task))
		HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
	if (waiting == NULL || has_kept_crashing(node, job, waiting)) {
		scheduler_unreserve(node->placing->scheduler, effect->job, task);
		return;
	}
	msec due = job->definition->job->group ? MSEC_NEVER : placing_monotonic(node, waiting->due_ms);
	reserve(node, job, (struct scheduler_reservation){.task = task, .node = effect->node, .due = due});
}

/* A group starts when all its tasks have ended, and the last backoff is over. */
static msec group_due(const struct node *node, const struct job *job)
{
	msec due = 0;
	for (const struct job_task *waiting = job->waiting; waiting != NULL; waiting = waiting->hh.next) {
		if (has_kept_crashing(node, job, waiting))
			return 0;
		due = waiting->due_ms > due ? waiting->due_ms : due;
	}
	return job->live > 0 ? MSEC_NEVER : placing_monotonic(node, due);
}

void reservations_derive(struct node *node, const struct job *job, bool skips_backoff)
{
	if (!keeps_room(node, job, 0))
		return;
	bool is_group = job->definition->job->group;
	msec together = is_group ? group_due(node, job) : 0;
	for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next) {
		if (one->stopping)
			reservations_note_stop(node, one);
	}
	for (const struct job_task *waiting = job->waiting; waiting != NULL; waiting = waiting->hh.next) {
		struct scheduler_reservation reservation = {.task = waiting->task, .due = together};
		if (!is_group && !skips_backoff)
			reservation.due = placing_monotonic(node, waiting->due_ms);
		if (keeps_room(node, job, waiting->task) && !has_kept_crashing(node, job, waiting) &&
		    catalog_task_last_node(node->catalog, job->id, waiting->task, &reservation.node) == 0)
			reserve(node, job, reservation);
	}
}
