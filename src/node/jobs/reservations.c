/* Tells the scheduler which lasting tasks keep their room: those that are stopping in order to start again, and those in
 * backoff. While an update to a smaller version can still be undone, each task also keeps what it would need to go back.
 * All of that follows from the catalog, so a new leader keeps the same room. */
#include "node/jobs/placing_internal.h"

#include "catalog/tables/jobs/job_history.h"
#include "node/jobs/verdicts.h"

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
		        (struct scheduler_reservation){.task = one->task, .node = one->node, .stopping = one->id});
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

/* --- room to go back --- */

/* The version to which the job's tasks may have to return, or NULL. */
static const struct definition *fallback_of(const struct job *job)
{
	if (job_mixes_versions(job))
		return job->rollout.previous;
	return job_is_reverting(job) ? job->definition : NULL;
}

/* Returns false if `less` has as much of everything. The remaining resources are stored in `amounts`. */
static bool subtract(struct job_settings *settings, const struct job_settings *less, struct resource_amount *amounts)
{
	const struct resource_request asked = settings->resources;
	settings->cpu = settings->cpu > less->cpu ? settings->cpu - less->cpu : 0;
	settings->memory = settings->memory > less->memory ? settings->memory - less->memory : 0;
	settings->port_count = 0;
	settings->resources = (struct resource_request){amounts, 0};
	for (uint32_t i = 0; i < asked.count; i++) {
		uint32_t has = resource_request_count(&less->resources, asked.items[i].name);
		if (asked.items[i].count > has)
			amounts[settings->resources.count++] = (struct resource_amount){asked.items[i].name,
			                                                                asked.items[i].count - has};
	}
	return settings->cpu > 0 || settings->memory > 0 || settings->resources.count > 0;
}

void reservations_keep_fallback(struct node *node, const struct job *job, uint32_t task, uint64_t last_node)
{
	const struct allocation *one;
	if (!keeps_room(node, job, task) || fallback_of(job) == NULL)
		return;
	HASH_FIND(by_task, job->allocations, &task, sizeof task, one);
	struct resource_amount amounts[RESOURCE_NAMES_MAX];
	struct job_settings difference = *fallback_of(job)->job;
	const struct scheduler_reservation reservation = {job->id, job->parent, task,
	                                                  one != NULL ? one->node : last_node, .is_fallback = true};
	scheduler_unreserve(node->placing->scheduler, job->id, task, true);
	if (subtract(&difference, (one != NULL ? one->definition : job_next_definition(node, job))->job, amounts))
		scheduler_reserve(node->placing->scheduler, &reservation, &difference);
}

void reservations_note_rollout(struct node *node, const struct job *job)
{
	struct known_job *known = job_known(node->placing, job->id);
	if (known->fallback == fallback_of(job))
		return;
	known->fallback = fallback_of(job);
	scheduler_unreserve_job(node->placing->scheduler, job->id, true);
	for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next)
		reservations_keep_fallback(node, job, one->task, one->node);
}

/* --- tasks that wait --- */

static void reserve_waiting(struct node *node, const struct job *job, uint32_t task, uint64_t last_node)
{
	bool awaits_group = job->definition->job->group && job->live > 0;
	reserve(node, job,
	        (struct scheduler_reservation){.task = task, .node = last_node, .awaits_group = awaits_group});
}

/* A newer version has made a replacement obsolete, and is about to ask for room itself. The task's next placement ends this. */
static void keep_room_of_replacement(struct node *node, const struct allocation *old, uint64_t member)
{
	const struct job *job = old->job;
	if (!job_mixes_versions(job) || !job_is_rolling_out(job) || !allocation_is_outdated(old))
		return;
	scheduler_unreserve(node->placing->scheduler, job->id, old->task, true);
	reserve(node, job, (struct scheduler_reservation){.task = old->task, .node = member, .is_fallback = true});
}

void reservations_note_end(struct node *node, const struct effect *effect)
{
	const struct job *job = machine_job(node->machine, effect->job);
	const struct job_task *waiting = NULL;
	uint32_t task = effect->task;
	const struct allocation *other = NULL; /* of a pair */
	if (keeps_room(node, job, task)) {
		HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
		HASH_FIND(by_task, job->allocations, &task, sizeof task, other);
	}
	reservations_keep_fallback(node, job, task, effect->node);
	if (other != NULL && other->stopping)
		reservations_note_stop(node, other);
	else if (other != NULL && other->replacement == NULL)
		keep_room_of_replacement(node, other, effect->node);
	else if (waiting == NULL || has_kept_crashing(node, job, waiting))
		scheduler_unreserve(node->placing->scheduler, effect->job, task, false);
	else
		reserve_waiting(node, job, task, effect->node);
}

static bool group_has_kept_crashing(const struct node *node, const struct job *job)
{
	const struct job_task *waiting = job->definition->job->group ? job->waiting : NULL;
	while (waiting != NULL && !has_kept_crashing(node, job, waiting))
		waiting = waiting->hh.next;
	return waiting != NULL;
}

void reservations_derive(struct node *node, const struct job *job)
{
	if (!keeps_room(node, job, 0) || group_has_kept_crashing(node, job))
		return;
	reservations_note_rollout(node, job);
	for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next) {
		if (one->stopping)
			reservations_note_stop(node, one);
	}
	for (const struct job_task *waiting = job->waiting; waiting != NULL; waiting = waiting->hh.next) {
		uint64_t last_node = 0;
		if (!keeps_room(node, job, waiting->task) || has_kept_crashing(node, job, waiting) ||
		    catalog_task_last_node(node->catalog, job->id, waiting->task, &last_node) != 0)
			continue;
		reserve_waiting(node, job, waiting->task, last_node);
		reservations_keep_fallback(node, job, waiting->task, last_node);
	}
}
