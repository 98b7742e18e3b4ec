/* Keeps a large request from starving while smaller ones take each bit of room that comes free.
 *
 * A job is overtaken when it fits nowhere, and other batch work is placed on a node that suits it. After
 * SCHEDULER_OVERTAKEN_MS it may hold one node on which it would fit if the batch tasks ended. There is one hold at a time, for
 * the job of the highest priority that was overtaken first. Work that yields may then use there only what the job does not
 * need, unless its timeout ends before the job could start anyway.
 *
 * A task that the job awaits may itself wait for restrained work. So after SCHEDULER_STALL_MS in which none has ended, the
 * hold restrains nothing until one does, and a job of the same priority may take it for another node. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

#define REVIEW_MS 1000

static bool has_higher_priority(const struct job *job, const struct job *other)
{
	if (job->priority != other->priority)
		return job->priority > other->priority;
	return job->role.instance != 0 && other->role.instance != 0 && job->role.priority > other->role.priority;
}

static bool is_restrainable(const struct scheduler *scheduler, const struct job *job)
{
	return job->shape->key.yields && (job->shape->key.has_resources || scheduler->hold.restrains_jobs);
}

/* --- restraining --- */

/* How many times `each` fits into what is left of `room` after `needed`, but at most `most`. */
static int64_t fitting(int64_t room, int64_t needed, int64_t each, int64_t most)
{
	if (each == 0 || needed == 0)
		return most;
	int64_t count = room > needed ? (room - needed) / each : 0;
	return count < most ? count : most;
}

static int32_t amount_of(const struct amounts *amounts, uint32_t kind)
{
	for (uint32_t i = 0; i < amounts->count; i++) {
		if (amounts->items[i].kind == kind)
			return amounts->items[i].number;
	}
	return 0;
}

static bool share_fixed_port(const struct request *one, const struct request *other)
{
	for (uint32_t i = 0; i < one->port_count; i++) {
		for (uint32_t k = 0; k < other->port_count; k++) {
			if (one->ports[i] != 0 && one->ports[i] == other->ports[k])
				return true;
		}
	}
	return false;
}

uint32_t hold_quota(const struct scheduler *scheduler, const struct job *job)
{
	const struct hold *hold = &scheduler->hold;
	if (hold->job == NULL || hold->job == job || hold->stalled || !is_restrainable(scheduler, job) ||
	    has_higher_priority(job, hold->job))
		return UINT32_MAX;
	if (job->settings->timeout != 0 && scheduler->now + job->settings->timeout < hold->fits_at)
		return UINT32_MAX;
	const struct request *needed = job_request(hold->job), *each = job_request(job);
	const struct room *room = &scheduler->rooms[hold->node];
	int64_t most = share_fixed_port(needed, each) ? 0 : UINT32_MAX;
	most = fitting(room->cpu, needed->cpu, each->cpu, most);
	most = fitting(room->memory, needed->memory, each->memory, most);
	most = fitting(scheduler->nodes[hold->node]->ports_free, needed->free_ports, each->free_ports, most);
	const struct amounts free = resources_supply(scheduler->nodes[hold->node], each, SUPPLY_FREE);
	for (uint32_t i = 0; i < free.count; i++)
		most = fitting(free.items[i].number, amount_of(&needed->resources, free.items[i].kind),
		               each->resources.items[i].number, most);
	return (uint32_t)most;
}

struct job *hold_choose(const struct scheduler *scheduler, struct job *first)
{
	struct job *job = scheduler->hold.job;
	if (job == NULL || !job_fits(scheduler, job, scheduler->hold.node))
		return first;
	if (first == NULL)
		return job;
	const struct shape *steps = heap_top(&scheduler->queues[true]); /* They may be behind a plain job. */
	if (steps != NULL && has_higher_priority(heap_top(&steps->jobs), job))
		return first;
	bool is_service_first = settings_last(first->settings) && first->priority == job->priority;
	return is_service_first || has_higher_priority(first, job) ? first : job;
}

/* --- events --- */

static void review_by(struct hold *hold, msec time)
{
	hold->review_at = msec_earlier(hold->review_at, time);
}

void hold_forget(struct scheduler *scheduler, struct job *job)
{
	job->overtaken_at = job->starving_at = 0;
	if (scheduler->hold.job != job)
		return;
	scheduler->hold.job = NULL;
	review_by(&scheduler->hold, 0);
}

void hold_note_placement(struct scheduler *scheduler, uint32_t placement)
{
	const struct allocation *placed = &scheduler->allocations[placement];
	struct job *job = scheduler->jobs[placed->job];
	msec now = scheduler->now > 0 ? scheduler->now : 1;
	hold_forget(scheduler, job);
	for (size_t i = 0; job->shape->key.yields && i < scheduler->blocked_count; i++) {
		const struct shape *shape = scheduler->blocked[i];
		struct job *passed = heap_top(&shape->jobs);
		if (passed == job || !bit_get(shape->class->bits, placed->node) || has_higher_priority(job, passed) ||
		    job_is_system(passed) || job_least(passed) > 1)
			continue;
		msec *since = is_restrainable(scheduler, job) ? &passed->overtaken_at : &passed->starving_at;
		*since = *since != 0 ? *since : now;
		if (since == &passed->starving_at)
			continue;
		msec due = passed->overtaken_at + SCHEDULER_OVERTAKEN_MS,
		     rested = scheduler->hold.reviewed_at + REVIEW_MS;
		review_by(&scheduler->hold, due > rested ? due : rested);
	}
}

void hold_note_end(struct scheduler *scheduler, const struct allocation *allocation)
{
	struct hold *hold = &scheduler->hold;
	if (hold->job == NULL || allocation->node != hold->node)
		return;
	if (allocation->awaited)
		hold->progress_at = 0;
	review_by(hold, 0);
}

void scheduler_restrain_jobs(struct scheduler *scheduler, bool restrain)
{
	struct hold *hold = &scheduler->hold;
	if (hold->restrains_jobs == restrain)
		return;
	hold->restrains_jobs = restrain;
	if (hold->job != NULL)
		node_gained(scheduler, hold->node);
}

/* --- supposing that batch tasks end --- */

struct ending {
	msec at;
	uint32_t slot;
};

static int by_time(const void *left, const void *right)
{
	const struct ending *one = left, *other = right;
	if (one->at != other->at)
		return one->at < other->at ? -1 : 1;
	return one->slot < other->slot ? -1 : 1;
}

/* Those of one node, or of all with NO_SLOT. The caller frees the list. */
static size_t list_batch_tasks(const struct scheduler *scheduler, uint32_t node, struct ending **ret_tasks)
{
	struct ending *tasks = NULL;
	size_t count = 0, capacity = 0;
	for (uint32_t slot = 0; slot < scheduler->allocation_count; slot++) {
		const struct allocation *allocation = &scheduler->allocations[slot];
		if (allocation->job == NO_SLOT || (allocation->lasts && !allocation->leaving) ||
		    (node != NO_SLOT && allocation->node != node))
			continue;
		mem_grow(tasks, capacity, count + 1);
		tasks[count++] = (struct ending){allocation->timeout_at != 0 ? allocation->timeout_at : MSEC_NEVER,
		                                 slot};
	}
	*ret_tasks = tasks;
	return count;
}

static void count_all(struct scheduler *scheduler, const struct ending *tasks, size_t count, int32_t sign)
{
	for (size_t i = 0; i < count; i++)
		allocation_count(scheduler, tasks[i].slot, sign);
}

static bool may_go_to(const struct scheduler *scheduler, struct job *job, uint32_t node)
{
	uint32_t task = tasks_first(job);
	bool required = false;
	if (!bit_get(job->shape->class->bits, node) || !node_fits(scheduler, job_request(job), node) ||
	    own_quota(scheduler, job, node) == 0)
		return false;
	if (job->settings->placement == JOB_RANDOM)
		return tally(scheduler, job, node) == 0;
	if (job_has_homes(job->settings))
		return home_slot(scheduler, job, task, &required) == node || !required;
	return job->settings->placement != JOB_PINNED ||
	       (task < job->settings->node_count && job_pins(scheduler, job)[task] == node);
}

/* Updates `fits_at`. Returns false if the job would not fit on its node even without the batch tasks. */
static bool forecast(struct scheduler *scheduler)
{
	struct hold *hold = &scheduler->hold;
	struct ending *tasks;
	size_t count = list_batch_tasks(scheduler, hold->node, &tasks), ended = 0;
	if (count > 1)
		qsort(tasks, count, sizeof *tasks, by_time);
	while (ended < count && !may_go_to(scheduler, hold->job, hold->node))
		allocation_count(scheduler, tasks[ended++].slot, -1);
	bool fits = may_go_to(scheduler, hold->job, hold->node);
	hold->fits_at = ended > 0 && tasks[ended - 1].at != MSEC_NEVER ? tasks[ended - 1].at : 0;
	count_all(scheduler, tasks, ended, 1);
	mem_free(tasks);
	return fits;
}

/* --- choosing --- */

static bool goes_before(const struct job *job, const struct job *other)
{
	if (has_higher_priority(job, other) || has_higher_priority(other, job))
		return has_higher_priority(job, other);
	return job->overtaken_at != other->overtaken_at ? job->overtaken_at < other->overtaken_at : job->id < other->id;
}

/* The job of the blocked shape, if it may have the hold now. */
static struct job *candidate_of(struct scheduler *scheduler, const struct shape *shape)
{
	struct job *job = heap_top(&shape->jobs);
	msec due = job->overtaken_at + SCHEDULER_OVERTAKEN_MS;
	if (job->overtaken_at == 0 || job_least(job) > 1)
		return NULL;
	if (due > scheduler->now)
		review_by(&scheduler->hold, due);
	const struct hold *hold = &scheduler->hold;
	bool is_free = hold->job == NULL || has_higher_priority(job, hold->job) ||
	               (hold->stalled && job != hold->job && !has_higher_priority(hold->job, job));
	return due <= scheduler->now && is_free ? job : NULL;
}

/* The larger of the parts of the request's cpu and memory that the node lacks now. */
static double lack(const struct room *room, const struct request *request)
{
	double cpu = request->cpu > room->cpu ? 1 - (double)room->cpu / (double)(request->cpu + 1) : 0;
	double memory = request->memory > room->memory ? 1 - (double)room->memory / (double)(request->memory + 1) : 0;
	return cpu > memory ? cpu : memory;
}

/* The node that lacks least, by the rooms as they really are; NO_SLOT if the job would fit on none. */
static uint32_t best_node(const struct scheduler *scheduler, struct job *job, const struct room *rooms)
{
	const struct hold *hold = &scheduler->hold;
	uint32_t best = NO_SLOT;
	uint32_t stalled = hold->job != NULL && !has_higher_priority(job, hold->job) ? hold->node : NO_SLOT;
	for (uint32_t node = 0; node < scheduler->slot_count; node++) {
		if (node != stalled && may_go_to(scheduler, job, node) &&
		    (best == NO_SLOT || lack(&rooms[node], job_request(job)) < lack(&rooms[best], job_request(job))))
			best = node;
	}
	return best;
}

static struct job *choose(struct scheduler *scheduler, uint32_t *ret_node)
{
	struct job *best = NULL;
	struct room *rooms = NULL;
	struct ending *tasks = NULL;
	size_t count = 0;
	for (size_t i = 0; i < scheduler->blocked_count; i++) {
		struct job *job = candidate_of(scheduler, scheduler->blocked[i]);
		if (job == NULL || (best != NULL && !goes_before(job, best)))
			continue;
		if (rooms == NULL) {
			rooms = mem_copy(scheduler->rooms, scheduler->slot_count * sizeof *rooms);
			count = list_batch_tasks(scheduler, NO_SLOT, &tasks);
			count_all(scheduler, tasks, count, -1);
		}
		uint32_t node = best_node(scheduler, job, rooms);
		if (node != NO_SLOT) {
			best = job;
			*ret_node = node;
		}
	}
	count_all(scheduler, tasks, count, 1);
	mem_free(tasks);
	mem_free(rooms);
	return best;
}

static void await_present_tasks(struct scheduler *scheduler)
{
	for (uint32_t slot = 0; slot < scheduler->allocation_count; slot++) {
		struct allocation *allocation = &scheduler->allocations[slot];
		allocation->awaited = allocation->node == scheduler->hold.node && !allocation->lasts;
	}
}

/* Returns whether the hold has just stalled. */
static bool review_progress(struct scheduler *scheduler)
{
	struct hold *hold = &scheduler->hold;
	bool was_stalled = hold->stalled;
	if (hold->progress_at == 0)
		hold->progress_at = scheduler->now > 0 ? scheduler->now : 1;
	hold->stalled = scheduler->now - hold->progress_at >= SCHEDULER_STALL_MS;
	if (hold->stalled != was_stalled)
		await_present_tasks(scheduler);
	return hold->stalled && !was_stalled;
}

void hold_review(struct scheduler *scheduler)
{
	struct hold *hold = &scheduler->hold;
	if (scheduler->now < hold->review_at)
		return;
	const struct job *before = hold->job;
	uint32_t node = hold->node, old_node = hold->node;
	hold->review_at = MSEC_NEVER;
	hold->reviewed_at = scheduler->now;
	if (hold->job != NULL && !forecast(scheduler))
		hold->job = NULL;
	struct job *chosen = choose(scheduler, &node);
	if (chosen != NULL) {
		hold->job = chosen;
		hold->node = node;
		hold->progress_at = 0;
		hold->stalled = false;
		await_present_tasks(scheduler);
		forecast(scheduler);
	}
	bool lets_go = before == NULL || hold->job != before || hold->node != old_node;
	if (hold->job == NULL) {
		hold->node = NO_SLOT;
	} else {
		lets_go = review_progress(scheduler) || lets_go;
		review_by(hold, scheduler->now + REVIEW_MS);
	}
	if (lets_go && old_node != NO_SLOT && scheduler->nodes[old_node] != NULL)
		node_gained(scheduler, old_node);
}

/* --- questions --- */

struct scheduler_hold scheduler_current_hold(const struct scheduler *scheduler)
{
	const struct hold *hold = &scheduler->hold;
	if (hold->job == NULL || scheduler->nodes[hold->node] == NULL)
		return (struct scheduler_hold){0};
	return (struct scheduler_hold){hold->job->id, scheduler->nodes[hold->node]->id, hold->stalled};
}

bool scheduler_is_starving(const struct scheduler *scheduler, uint64_t id)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	return job != NULL && job->starving_at != 0 && scheduler->now - job->starving_at >= SCHEDULER_OVERTAKEN_MS &&
	       !scheduler->hold.restrains_jobs && !scheduler_is_stuck(scheduler, id);
}

void hold_explain(const struct scheduler *scheduler, const struct job *job, struct buffer *out)
{
	const struct scheduler_hold hold = scheduler_current_hold(scheduler);
	if (hold.job == job->id)
		buffer_format(out, "It holds node %.*s, and starts when enough batch tasks have ended there.%s\n",
		              SLICE_ARGS(scheduler->nodes[scheduler->hold.node]->name),
		              hold.stalled ? " None has for ten minutes, so other work may start there again." : "");
	else if (hold.job != 0 && job->overtaken_at != 0 && !scheduler_is_stuck(scheduler, job->id))
		buffer_format(out, "Smaller work overtakes it, and it can hold a node only after job %" PRIu64 ".\n",
		              hold.job);
	if (scheduler_is_starving(scheduler, job->id))
		buffer_append_string(out, "Smaller jobs keep overtaking it. A hold restrains them only after "
		                          "`clusterctl setting set hold_jobs true`.\n");
}
