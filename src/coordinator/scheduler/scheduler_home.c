/* Places tasks that have a home: the node of their volumes, which is the only one that they can use, or the node on
 * which they ran before they were stopped first, which they prefer. The caller knows the homes (scheduler_set_homes).
 * Such a job has a shape of its own, because it may have to wait while other jobs with the same needs fit. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

void scheduler_set_homes(struct scheduler *scheduler, scheduler_home_finder *find, void *context)
{
	scheduler->find_home = find;
	scheduler->home_context = context;
}

void scheduler_job_wake(struct scheduler *scheduler, uint64_t id)
{
	struct job *job = scheduler_job_find(scheduler, id);
	if (job != NULL && job->settings != NULL)
		queue_wake(scheduler, job);
}

static bool suits(const struct scheduler *scheduler, struct job *job, uint32_t task, uint32_t slot)
{
	const struct job_settings *settings = job->settings;
	if (slot == NO_SLOT || !bit_get(job->shape->class->bits, slot))
		return false;
	return settings->placement != JOB_PINNED ||
	       (task < settings->node_count && job_pins(scheduler, job)[task] == slot);
}

static bool has_emptier_node(const struct scheduler *scheduler, const struct job *job, uint32_t than)
{
	const uint64_t *bits = job->shape->class->bits;
	uint32_t end = scheduler->slot_count;
	for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end)) {
		if (tally(scheduler, job, slot) < tally(scheduler, job, than) && job_fits(scheduler, job, slot))
			return true;
	}
	return false;
}

uint32_t home_slot(const struct scheduler *scheduler, struct job *job, uint32_t task, bool *ret_required)
{
	struct scheduler_home home = {0};
	if (scheduler->find_home != NULL)
		home = scheduler->find_home(scheduler->home_context, job->id, task);
	uint32_t slot = home.node != 0 ? table_get(&scheduler->node_slots, home.node, NO_SLOT) : NO_SLOT;
	if (!home.required && job->settings->placement == JOB_PINNED) {
		slot = task < job->settings->node_count ? job_pins(scheduler, job)[task] : NO_SLOT;
		home.required = true;
	}
	if (home.yields && slot != NO_SLOT && has_emptier_node(scheduler, job, slot))
		slot = NO_SLOT;
	*ret_required = home.required;
	return suits(scheduler, job, task, slot) ? slot : NO_SLOT;
}

void homes_reserve(struct scheduler *scheduler, const struct job *job, int sign)
{
	if (!job_reserves_homes(job) || scheduler->find_home == NULL)
		return;
	for (uint32_t task = 0; task < job->whole; task++) {
		if (!task_is_ready(job, task) &&
		    table_get(&scheduler->singles, pair_key(job->slot, task), NO_SLOT) != SINGLE_DELAYED)
			continue;
		struct scheduler_home home = scheduler->find_home(scheduler->home_context, job->id, task);
		uint64_t node = home.required && home.node != 0 ? home.node : home.later;
		uint32_t slot = node != 0 ? table_get(&scheduler->node_slots, node, NO_SLOT) : NO_SLOT;
		if (slot != NO_SLOT)
			table_add(&scheduler->tallies, pair_key(job->slot, slot), sign);
	}
}

bool scheduler_can_take(struct scheduler *scheduler, uint64_t node, uint64_t job, const struct job_settings *settings,
                        uint32_t task, uint32_t count)
{
	uint32_t slot = table_get(&scheduler->node_slots, node, NO_SLOT);
	if (slot == NO_SLOT ||
	    (settings->placement == JOB_PINNED &&
	     (task >= settings->node_count || !node_is_named(scheduler->nodes[slot], settings->nodes[task]))))
		return false;
	struct shape *shape = shape_hold(scheduler, settings);
	const struct claimant claimant = {job, job, ALL_TASKS, {shape->owner, settings->priority}};
	bool fits = bit_get(shape->class->bits, slot) && node_capacity(scheduler, &shape->key.request, slot) >= count &&
	            (job == 0 || reservations_quota(scheduler, &claimant, &shape->key.request, slot) >= count);
	shape_release(scheduler, shape);
	return fits;
}

static bool is_large_enough(const struct node *node, const struct request *request)
{
	const struct amounts all = resources_supply(node, request, SUPPLY_TOTAL);
	bool enough = node->cpu >= request->cpu && node->memory >= request->memory;
	for (uint32_t i = 0; i < all.count; i++)
		enough = enough && all.items[i].number >= request->resources.items[i].number;
	return enough;
}

bool scheduler_needs_node(struct scheduler *scheduler, uint64_t node, const struct job_settings *settings)
{
	uint32_t own = table_get(&scheduler->node_slots, node, NO_SLOT), end = scheduler->slot_count;
	struct shape *shape = shape_hold(scheduler, settings);
	const uint64_t *bits = shape->class->bits;
	bool needs = own != NO_SLOT && bit_get(bits, own) &&
	             is_large_enough(scheduler->nodes[own], &shape->key.request);
	for (uint32_t slot = bits_next(bits, 0, end); needs && slot < end; slot = bits_next(bits, slot + 1, end))
		needs = slot == own || settings->placement == JOB_PINNED || !node_is_usable(scheduler->nodes[slot]) ||
		        !is_large_enough(scheduler->nodes[slot], &shape->key.request);
	shape_release(scheduler, shape);
	return needs;
}

bool scheduler_can_stay(struct scheduler *scheduler, uint64_t allocation, const struct job_settings *settings)
{
	uint32_t slot = table_get(&scheduler->allocation_slots, allocation, NO_SLOT);
	if (slot == NO_SLOT || scheduler->allocations[slot].leaving)
		return false;
	uint32_t node = scheduler->allocations[slot].node;
	uint32_t task = scheduler->allocations[slot].task;
	if (settings->placement == JOB_PINNED &&
	    (task >= settings->node_count || !node_is_named(scheduler->nodes[node], settings->nodes[task])))
		return false;
	struct shape *shape = shape_hold(scheduler, settings);
	const struct job *job = scheduler->jobs[scheduler->allocations[slot].job];
	const struct claimant claimant = {job->id, job->id, task, {shape->owner, settings->priority}};
	allocation_set_aside(scheduler, slot);
	bool fits = bit_get(shape->class->bits, node) && node_fits(scheduler, &shape->key.request, node) &&
	            reservations_quota(scheduler, &claimant, &shape->key.request, node) > 0 &&
	            owner_allows(scheduler, shape->owner, settings, 1) &&
	            (settings->max_per_node == 0 || tally(scheduler, job, node) < settings->max_per_node);
	allocation_put_back(scheduler, slot);
	shape_release(scheduler, shape);
	return fits;
}

size_t scheduler_destinations(struct scheduler *scheduler, uint64_t allocation, const struct job_settings *settings,
                              bool returns, uint64_t **ret_nodes)
{
	uint32_t own = table_get(&scheduler->allocation_slots, allocation, NO_SLOT);
	uint32_t end = own != NO_SLOT ? scheduler->slot_count : 0;
	bool fits = scheduler_can_stay(scheduler, allocation, settings);
	bool moves = settings->type != JOB_SYSTEM && !(returns && fits);
	bool *runs_job = mem_array(end + 1, sizeof *runs_job);
	for (uint32_t i = 0; own != NO_SLOT && i < scheduler->allocation_count; i++) {
		const struct allocation *other = &scheduler->allocations[i];
		if (other->job == scheduler->allocations[own].job && other->id != 0)
			runs_job[other->node] = true;
	}
	struct shape *shape = shape_hold(scheduler, settings);
	const struct request *request = &shape->key.request;
	const uint64_t *bits = shape->class->bits;
	for (uint32_t slot = bits_next(bits, 0, end); slot < end && !fits; slot = bits_next(bits, slot + 1, end))
		fits = node_fits(scheduler, request, slot);
	size_t count = 0;
	*ret_nodes = mem_array(end + 1, sizeof **ret_nodes);
	/* A task that fits nowhere may preempt others on any node. */
	for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end)) {
		if (runs_job[slot] || (moves && (!fits || node_fits(scheduler, request, slot))))
			(*ret_nodes)[count++] = scheduler->nodes[slot]->id;
	}
	shape_release(scheduler, shape);
	mem_free(runs_job);
	return count;
}

bool scheduler_node_matches(struct scheduler *scheduler, uint64_t node, const struct job_settings *settings)
{
	uint32_t slot = table_get(&scheduler->node_slots, node, NO_SLOT);
	struct shape *shape = shape_hold(scheduler, settings);
	bool matches = slot != NO_SLOT && bit_get(shape->class->bits, slot);
	shape_release(scheduler, shape);
	return matches;
}
