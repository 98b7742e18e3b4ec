/* What would be decided: it is decided, and undone; and what never could be. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>

/* In the opposite order, so that each node looks for ports where it did before. */
static void undo(struct scheduler *scheduler, const uint32_t *slots, size_t count)
{
	while (count-- > 0) {
		const struct allocation *allocation = &scheduler->allocations[slots[count]];
		scheduler->nodes[allocation->node]->port_next = allocation->port_next_before;
		if (allocation->eviction != NULL)
			eviction_undo(scheduler, slots[count]);
		placement_unmake(scheduler, slots[count]);
	}
}

/* What comes next, at the end of the outbox. */
static bool decide(struct scheduler *scheduler, struct job *job)
{
	uint64_t missing;
	uint32_t notice;
	if (!job_wants(job) || !place_job(scheduler, job, &notice, &missing))
		return false;
	if (notice != NO_SLOT)
		outbox_add(scheduler, notice);
	return true;
}

size_t scheduler_plan(struct scheduler *scheduler, const struct job_settings *settings, uint32_t tasks,
                      struct scheduler_placement *ret_placements, size_t count, struct buffer *ret_why)
{
	struct random random = scheduler->random;
	uint64_t placements = scheduler->placements;
	size_t written = 0, begin = scheduler->outbox_count;
	struct job *job = job_open(scheduler, PLANNED_JOB);
	/* No task may stop for room on a node that its replacement avoids. */
	const struct job *real = scheduler->planned_for;
	const struct job *request = real != NULL ? scheduler_job_find(scheduler, real->id | REPLACEMENT_JOB) : NULL;
	if (request != NULL)
		buffer_append_slice(&job->avoided, buffer_slice(&request->avoided));
	job_take_settings(scheduler, job, settings);
	if (!job_is_system(job))
		tasks_add(scheduler, job, 0, tasks);
	job->whole = tasks;
	while (scheduler->outbox_count - begin < count && decide(scheduler, job))
		;
	for (size_t i = begin; i < scheduler->outbox_count && written < count; i++) {
		const struct eviction *eviction = scheduler->allocations[scheduler->outbox[i]].eviction;
		placement_tell(scheduler, scheduler->outbox[i], &ret_placements[written]);
		ret_placements[written++].victim_count = eviction != NULL ? eviction->victim_count : 0;
	}
	if (ret_why != NULL)
		scheduler_explain(scheduler, PLANNED_JOB, ret_why);
	undo(scheduler, scheduler->outbox + begin, scheduler->outbox_count - begin);
	scheduler->outbox_count = begin;
	scheduler->random = random;
	scheduler->placements = placements;
	job_close(scheduler, job);
	job_let_go(scheduler, job);
	return written;
}

/* Plans further tasks of a job that keeps its allocations. Returns whether the first of them has a place. */
static bool plan_beside(struct scheduler *scheduler, const struct job *job, const struct job_settings *settings,
                        uint32_t tasks, struct scheduler_placement *ret_place)
{
	scheduler->planned_for = job;
	bool found = scheduler_plan(scheduler, settings, tasks, ret_place, 1, NULL) == 1;
	scheduler->planned_for = NULL;
	return found;
}

/* How many nodes have room for one, and none of the job. */
static uint32_t nodes_without(struct scheduler *scheduler, uint64_t id, const struct job_settings *settings)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	struct shape *shape = shape_hold(scheduler, settings);
	uint32_t count = 0, end = scheduler->slot_count;
	const uint64_t *bits = shape->class->bits;
	const struct claimant claimant = {id, id, NO_TASK, {shape->owner, settings->priority}};
	for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end))
		count += node_fits(scheduler, &shape->key.request, slot) && (job == NULL || tally(scheduler, job, slot) == 0) &&
		         reservations_quota(scheduler, &claimant, &shape->key.request, slot) > 0;
	shape_release(scheduler, shape);
	return count;
}

bool scheduler_can_move(struct scheduler *scheduler, uint64_t job, const struct job_settings *settings, uint32_t tasks)
{
	struct scheduler_placement place;
	if (settings->placement == JOB_PINNED)
		return false;
	if (settings->placement == JOB_RANDOM)
		return nodes_without(scheduler, job, settings) >= tasks;
	return plan_beside(scheduler, scheduler_job_find(scheduler, job), settings, tasks, &place) && place.victim_count == 0;
}

void scheduler_explain_move(struct scheduler *scheduler, uint64_t job, const struct job_settings *settings, struct buffer *out)
{
	struct scheduler_placement place;
	scheduler->planned_for = scheduler_job_find(scheduler, job);
	scheduler_plan(scheduler, settings, 1, &place, 1, out);
	scheduler->planned_for = NULL;
}

static uint32_t nodes_that_suit(const struct scheduler *scheduler, const struct shape *shape)
{
	const struct request *request = &shape->key.request;
	uint32_t count = 0, end = scheduler->slot_count;
	const uint64_t *bits = shape->class->bits;
	for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end)) {
		const struct node *node = scheduler->nodes[slot];
		count += node->cpu >= request->cpu && node->memory >= request->memory &&
		         resources_capacity(node, request, SUPPLY_TOTAL) > 0;
	}
	return count;
}

/* On the node that has it; one that the new version is not for loses it, when there are others. */
static bool system_finds_place(struct scheduler *scheduler, const struct job *job, const struct job_settings *settings, uint32_t slot)
{
	struct scheduler_placement place;
	struct job_settings here = *settings;
	struct shape *shape = shape_hold(scheduler, settings);
	bool suits = bit_get(shape->class->bits, slot);
	bool others = nodes_that_suit(scheduler, shape) > 0;
	shape_release(scheduler, shape);
	here.nodes = &scheduler->nodes[slot]->name;
	here.node_count = 1;
	return suits ? plan_beside(scheduler, job, &here, 1, &place) : others;
}

/* Once what has this slot is gone. */
static bool finds_place(struct scheduler *scheduler, uint32_t slot, const struct job_settings *settings, uint32_t tasks)
{
	const struct allocation *gone = &scheduler->allocations[slot];
	struct scheduler_placement place;
	struct job_settings asked = *settings;
	if (settings->type == JOB_SYSTEM)
		return system_finds_place(scheduler, scheduler->jobs[gone->job], settings, gone->node);
	if (settings->placement == JOB_RANDOM)
		return nodes_without(scheduler, scheduler->jobs[gone->job]->id, settings) >= tasks;
	if (settings->placement == JOB_PINNED && !settings->group) {
		if (gone->task >= settings->node_count)
			return true; /* it has to go */
		asked.nodes += gone->task;
		asked.node_count = 1;
	}
	return plan_beside(scheduler, scheduler->jobs[gone->job], &asked, tasks, &place);
}

size_t scheduler_plan_update(struct scheduler *scheduler, uint64_t id, const struct job_settings *settings, uint32_t tasks,
                             struct scheduler_placement *ret_placements, size_t count, struct buffer *ret_why)
{
	job_each_allocation(scheduler, id, allocation_set_aside);
	size_t written = scheduler_plan(scheduler, settings, tasks, ret_placements, count, ret_why);
	job_each_allocation(scheduler, id, allocation_put_back);
	return written;
}

/* Acts on the allocation, or on all of its group. */
static void each_that_goes(struct scheduler *scheduler, uint32_t slot, bool is_group, void (*act)(struct scheduler *, uint32_t))
{
	if (is_group)
		job_each_allocation(scheduler, scheduler->jobs[scheduler->allocations[slot].job]->id, act);
	else if (!scheduler->allocations[slot].leaving)
		act(scheduler, slot);
}

bool scheduler_can_replace(struct scheduler *scheduler, uint64_t allocation, const struct job_settings *settings, uint32_t tasks)
{
	uint32_t slot = table_get(&scheduler->allocation_slots, allocation, NO_SLOT);
	if (slot == NO_SLOT)
		return false;
	each_that_goes(scheduler, slot, settings->group, allocation_set_aside);
	const struct owner *owner = scheduler->jobs[scheduler->allocations[slot].job]->owner;
	bool can = owner_allows(scheduler, owner, settings, settings->group ? tasks : 1) &&
	           finds_place(scheduler, slot, settings, tasks);
	each_that_goes(scheduler, slot, settings->group, allocation_put_back);
	return can;
}

static bool is_known(const struct scheduler *scheduler, struct slice name)
{
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		const struct node *node = scheduler->nodes[slot];
		if (node != NULL && node->known && node_is_named(node, name))
			return true;
	}
	return false;
}

int scheduler_check(struct scheduler *scheduler, const struct job_settings *settings, uint32_t tasks,
                    struct error *error)
{
	if (settings->type == JOB_SYSTEM)
		return 0;
	for (uint32_t i = 0; settings->placement == JOB_PINNED && i < settings->node_count; i++) {
		if (!is_known(scheduler, settings->nodes[i]))
			return error_set(error, ERR_NOT_FOUND,
			                 "task %u is pinned to \"%.*s\", which is not a node of this cluster", i,
			                 SLICE_ARGS(settings->nodes[i]));
	}
	if (settings->placement != JOB_RANDOM)
		return 0;
	struct shape *shape = shape_hold(scheduler, settings);
	uint32_t suit = nodes_that_suit(scheduler, shape);
	shape_release(scheduler, shape);
	if (tasks <= suit)
		return 0;
	return error_set(error, ERR_CONFLICT,
	                 "%u tasks need a different node each, but only %u of the %u nodes of this cluster match; "
	                 "reduce the count or add nodes",
	                 tasks, suit, scheduler->known_nodes);
}
