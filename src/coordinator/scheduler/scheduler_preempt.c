/* Makes room for a task that fits nowhere, by stopping tasks of a lower priority on one node. No task is stopped for a port
 * from the node's range, or for a job whose tasks are placed together. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

struct victim {
	uint32_t slot;
	uint32_t priority, own_priority;
	uint64_t size; /* the parts of cpu, memory and counted resources that it has, added */
	uint64_t id;
	bool port; /* it has a port that is asked for */
};

/* Returns what the request lacks on the node if no further task stops. It fits if no amount is above 0. */
static struct room shortage(const struct node *node, const struct request *request)
{
	return (struct room){
		.cpu = request->cpu - (node->cpu - node->cpu_used + node->cpu_leaving),
		.memory = request->memory - (node->memory - node->memory_used + node->memory_leaving),
	};
}

static bool is_enough(struct room short_of, const struct amounts *supply, const struct request *request)
{
	return short_of.cpu <= 0 && short_of.memory <= 0 && supply_capacity(supply, request) > 0;
}

/* A replacement takes no other service down. A level has the allocations of all owners, so it does not tell which of them a
 * job of a namespace may preempt. With `is_favoured`, the job is assumed to have the highest priority against other namespaces. */
static bool is_spared(const struct scheduler *scheduler, const struct job *job, bool is_favoured,
                      const struct allocation *allocation)
{
	const struct owner *owner = job->owner, *other = scheduler->jobs[allocation->job]->owner;
	if (job->replacement != NULL && allocation->lasts)
		return true;
	if (other == owner || (owner->kind != OF_NAMESPACE && other->kind != OF_NAMESPACE))
		return allocation->own_priority + PREEMPTION_DISTANCE > job->priority;
	return !is_favoured &&
	       (owner->max_priority == NAMESPACE_PRIORITY ||
	        allocation->priority + PREEMPTION_DISTANCE > priority_against_others(owner, job->priority));
}

/* Returns whether the job may preempt all holders of its fixed ports, and raises *priority to the highest of theirs. */
static bool ports_could_be_had(const struct scheduler *scheduler, const struct node *node,
                               const struct job *job, bool is_favoured, uint32_t most, uint32_t *priority)
{
	const struct request *request = job_request(job);
	uint32_t needed = request->free_ports;
	for (uint32_t i = 0; i < request->port_count; i++) {
		size_t cursor = 0;
		uint32_t slot;
		if (request->ports[i] == 0)
			continue;
		while ((slot = port_holder(node, request->ports[i], &cursor)) != NO_SLOT) {
			const struct allocation *holder = &scheduler->allocations[slot];
			if (holder->id == 0 || holder->system || holder->leaving || holder->priority > most ||
			    is_spared(scheduler, job, is_favoured, holder))
				return false;
			*priority = holder->priority > *priority ? holder->priority : *priority;
		}
		needed += cursor == 1 && port_in_range(node, request->ports[i]);
	}
	return request->free_ports == 0 || needed <= node->ports_free;
}

/* Returns the highest priority that the job would have to preempt on the node, or 0 if that is impossible or unnecessary. */
static uint32_t price_if(const struct scheduler *scheduler, const struct job *job, bool is_favoured, uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	const struct request *request = job_request(job);
	uint32_t priority = is_favoured ? JOB_PRIORITY_MAX : job->priority;
	uint32_t price = 0, most = priority > PREEMPTION_DISTANCE ? priority - PREEMPTION_DISTANCE : 0;
	if (job->owner->kind == OF_PERSON || !node_is_usable(node) || node->level_count == 0 || node->levels[0].priority > most)
		return 0;
	if (quota(scheduler, job, slot) == 0 || !ports_could_be_had(scheduler, node, job, is_favoured, most, &price))
		return 0;
	struct room short_of = shortage(node, request);
	struct amounts supply = resources_supply(node, request, SUPPLY_AFTER_VICTIMS);
	for (size_t i = 0; i < node->level_count && !is_enough(short_of, &supply, request); i++) {
		const struct level *level = &node->levels[i];
		if (level->priority > most)
			return 0;
		short_of.cpu -= level->cpu;
		short_of.memory -= level->memory;
		bool may_spare = job->replacement != NULL || job->owner->kind == OF_NAMESPACE || is_favoured;
		uint32_t at = supply.count > 0 || may_spare ? level->first : NO_SLOT;
		for (; at != NO_SLOT; at = scheduler->allocations[at].next) {
			const struct allocation *allocation = &scheduler->allocations[at];
			bool stays = is_spared(scheduler, job, is_favoured, allocation);
			short_of.cpu += stays ? allocation->cpu : 0;
			short_of.memory += stays ? allocation->memory : 0;
			supply_add(&supply, allocation, !stays);
		}
		price = level->priority > price ? level->priority : price;
	}
	return is_enough(short_of, &supply, request) ? price : 0;
}

static uint32_t price(const struct scheduler *scheduler, const struct job *job, uint32_t slot)
{
	return price_if(scheduler, job, false, slot);
}

bool preemption_lacks_priority(const struct scheduler *scheduler, const struct job *job)
{
	const uint64_t *bits = job->shape->class->bits;
	uint32_t end = job_is_whole(job) || HASH_COUNT(scheduler->owners) == 1 ? 0 : scheduler->slot_count;
	for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end)) {
		if (price_if(scheduler, job, true, slot) > 0 && price(scheduler, job, slot) == 0)
			return true;
	}
	return false;
}

bool preemption_could_help(const struct scheduler *scheduler, const struct job *job, uint32_t slot)
{
	return price(scheduler, job, slot) > 0;
}

/* --- the victims of a node ------------------------------------------------------------------------------------------ */

/* Victims that come first are spared first. They have the highest priority, and then the smallest size, so that few stop. */
static int compare(const void *left, const void *right)
{
	const struct victim *one = left, *other = right;
	if (one->priority != other->priority)
		return one->priority > other->priority ? -1 : 1;
	if (one->own_priority != other->own_priority)
		return one->own_priority > other->own_priority ? -1 : 1;
	if (one->size != other->size)
		return one->size < other->size ? -1 : 1;
	return one->id < other->id ? -1 : one->id > other->id;
}

static uint64_t size_of(const struct node *node, const struct allocation *allocation)
{
	uint64_t cpu = node->cpu > 0 ? ((uint64_t)allocation->cpu << 20) / (uint64_t)node->cpu : 0;
	uint64_t all = (uint64_t)node->memory >> 10;
	return cpu + resources_part(node, allocation->resources, false) +
	       (all > 0 ? (((uint64_t)allocation->memory >> 10) << 20) / all : 0);
}

static bool has_port_of(const struct allocation *allocation, const struct request *request)
{
	for (uint32_t i = 0; i < allocation->port_count; i++) {
		for (uint32_t j = 0; j < request->port_count; j++) {
			if (request->ports[j] != 0 && request->ports[j] == allocation->ports[i])
				return true;
		}
	}
	return false;
}

/* Takes all allocations up to that priority, and then spares each one whose room the job does not need. Returns the number
 * of victims, which the caller frees. */
static size_t victims_choose(const struct scheduler *scheduler, const struct job *job, uint32_t slot, uint32_t up_to,
                             struct victim **ret_victims)
{
	const struct node *node = scheduler->nodes[slot];
	const struct request *request = job_request(job);
	struct room short_of = shortage(node, request);
	struct amounts supply = resources_supply(node, request, SUPPLY_AFTER_VICTIMS);
	struct victim *victims = NULL;
	size_t count = 0, capacity = 0, kept = 0;
	for (size_t i = 0; i < node->level_count && node->levels[i].priority <= up_to; i++) {
		uint32_t at = node->levels[i].first;
		for (; at != NO_SLOT; at = scheduler->allocations[at].next) {
			const struct allocation *allocation = &scheduler->allocations[at];
			if (is_spared(scheduler, job, false, allocation))
				continue;
			mem_grow(victims, capacity, count + 1);
			victims[count++] = (struct victim){at, allocation->priority, allocation->own_priority,
			                                   size_of(node, allocation), allocation->id, has_port_of(allocation, request)};
			short_of.cpu -= allocation->cpu;
			short_of.memory -= allocation->memory;
			supply_add(&supply, allocation, 1);
		}
	}
	assert(count > 0 && is_enough(short_of, &supply, request));
	qsort(victims, count, sizeof *victims, compare);
	for (size_t i = 0; i < count; i++) {
		const struct allocation *allocation = &scheduler->allocations[victims[i].slot];
		supply_add(&supply, allocation, -1);
		if (short_of.cpu + allocation->cpu <= 0 && short_of.memory + allocation->memory <= 0 &&
		    supply_capacity(&supply, request) > 0 && !victims[i].port) {
			short_of.cpu += allocation->cpu;
			short_of.memory += allocation->memory;
		} else {
			supply_add(&supply, allocation, 1);
			victims[kept++] = victims[i];
		}
	}
	*ret_victims = victims;
	return kept;
}

/* --- the node ------------------------------------------------------------------------------------------------------- */

struct bargain {
	uint32_t price;
	uint32_t slots[SAMPLE_VICTIMS]; /* These nodes have that price. */
	uint32_t count;
};

static void bargain_look(struct bargain *bargain, uint32_t slot, uint32_t price)
{
	if (price == 0 || (bargain->price != 0 && price > bargain->price))
		return;
	if (price < bargain->price)
		bargain->count = 0;
	bargain->price = price;
	if (bargain->count < SAMPLE_VICTIMS)
		bargain->slots[bargain->count++] = slot;
}

static bool anybody_could_go(const struct scheduler *scheduler, const struct job *job)
{
	for (uint32_t priority = 0; priority + PREEMPTION_DISTANCE <= job->priority; priority++) {
		if (scheduler->priorities[priority] > 0)
			return true;
	}
	return false;
}

/* Marks the victims as leaving, and returns a placement that waits until they have ended. */
static uint32_t evict(struct scheduler *scheduler, struct job *job, uint32_t task, uint32_t slot,
                      const struct victim *victims, size_t count)
{
	struct node *node = scheduler->nodes[slot];
	struct eviction *eviction = mem_zero(sizeof *eviction);
	eviction->victims = mem_array(count, sizeof *eviction->victims);
	eviction->victims_left = eviction->victim_count = (uint32_t)count;
	mem_grow(scheduler->victims, scheduler->victim_capacity, count);
	for (size_t i = 0; i < count; i++) {
		const struct victim *victim = &victims[count - 1 - i];
		struct allocation *allocation = &scheduler->allocations[victim->slot];
		assert(victim->priority + PREEMPTION_DISTANCE <= job->priority && !allocation->leaving);
		level_leave(scheduler, victim->slot);
		allocation->leaving = true;
		allocation->eviction = eviction;
		node->cpu_leaving += allocation->cpu;
		node->memory_leaving += allocation->memory;
		resources_leave(node, allocation, 1);
		eviction->victims[i] = victim->slot;
		scheduler->victims[i] = victim->id;
	}
	if (!job_is_system(job))
		tasks_remove(scheduler, job, task);
	uint32_t placement = placement_make(scheduler, job, task, slot);
	assert(node->cpu - node->cpu_used + node->cpu_leaving >= 0);
	assert(node->memory - node->memory_used + node->memory_leaving >= 0);
	scheduler->allocations[placement].eviction = eviction;
	eviction->placements = mem_array(1, sizeof *eviction->placements);
	eviction->placements[0] = placement;
	eviction->placement_count = 1;
	TAILQ_INSERT_TAIL(&scheduler->evictions, eviction, link);
	return placement;
}

/* Preempts on the node that needs the fewest victims, among the nodes with the lowest price. */
static uint32_t strike(struct scheduler *scheduler, struct job *job, uint32_t task, const struct bargain *bargain)
{
	struct victim *best = NULL, *victims;
	size_t best_count = SIZE_MAX;
	uint32_t best_slot = NO_SLOT;
	if (bargain->price == 0)
		return NO_SLOT;
	for (uint32_t i = 0; i < bargain->count; i++) {
		size_t count = victims_choose(scheduler, job, bargain->slots[i], bargain->price, &victims);
		if (count < best_count) {
			mem_free(best);
			best = victims;
			best_count = count;
			best_slot = bargain->slots[i];
		} else {
			mem_free(victims);
		}
	}
	if (job_is_system(job))
		task = system_number(job, scheduler->nodes[best_slot]->id);
	uint32_t placement = evict(scheduler, job, task, best_slot, best, best_count);
	mem_free(best);
	return placement;
}

uint32_t preempt(struct scheduler *scheduler, struct job *job)
{
	const uint64_t *bits = job->shape->class->bits;
	uint32_t end = scheduler->slot_count;
	struct bargain bargain = {0};
	if (job_is_whole(job) || !anybody_could_go(scheduler, job))
		return NO_SLOT;
	if (job->replacement != NULL && (job->replacement->stops_first || !job->replacement->asked.may_preempt))
		return NO_SLOT;
	bool has_homes = job->settings->volume_count > 0 || (job_stays_with_paths(job->settings) && job->replacement == NULL);
	for (size_t i = 0; has_homes && i < job->range_count; i++) {
		for (uint32_t task = job->ranges[i].from; task < job->ranges[i].to; task++) {
			bool required;
			job->placing = task;
			uint32_t home = home_slot(scheduler, job, task, &required);
			homes_reserve(scheduler, job, !required);
			for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end)) {
				if (!required || slot == home)
					bargain_look(&bargain, slot, price(scheduler, job, slot));
			}
			homes_reserve(scheduler, job, -!required);
			if (bargain.price != 0)
				return strike(scheduler, job, task, &bargain);
		}
	}
	if (has_homes)
		return NO_SLOT;
	if (!job_is_system(job) && job->settings->placement == JOB_PINNED) {
		const uint32_t *pins = job_pins(scheduler, job);
		for (uint32_t task = 0; task < job->settings->node_count; task++) {
			if (pins[task] == NO_SLOT || !task_is_ready(job, task))
				continue;
			job->placing = task;
			bargain_look(&bargain, pins[task], price(scheduler, job, pins[task]));
			if (bargain.price != 0)
				return strike(scheduler, job, task, &bargain);
		}
		return NO_SLOT;
	}
	for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end)) {
		if (!job_is_system(job) || system_lacks(scheduler, job, slot))
			bargain_look(&bargain, slot, price(scheduler, job, slot));
	}
	return strike(scheduler, job, job_is_system(job) ? 0 : tasks_first(job), &bargain);
}

void eviction_undo(struct scheduler *scheduler, uint32_t placement)
{
	struct eviction *eviction = scheduler->allocations[placement].eviction;
	for (uint32_t i = 0; i < eviction->victim_count; i++) {
		struct allocation *allocation = &scheduler->allocations[eviction->victims[i]];
		struct node *node = scheduler->nodes[allocation->node];
		allocation->leaving = false;
		allocation->eviction = NULL;
		node->cpu_leaving -= allocation->cpu;
		node->memory_leaving -= allocation->memory;
		resources_leave(node, allocation, -1);
		level_enter(scheduler, eviction->victims[i]);
	}
	scheduler->allocations[placement].eviction = NULL;
	eviction_destroy(scheduler, eviction);
}
