/* Where a task goes. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>

uint32_t bits_next(const uint64_t *bits, uint32_t from, uint32_t end)
{
	while (from < end) {
		uint64_t word = bits[from / BLOCK] >> (from % BLOCK);
		if (word != 0) {
			from += (uint32_t)__builtin_ctzll(word);
			return from < end ? from : end;
		}
		from = (from / BLOCK + 1) * BLOCK;
	}
	return end;
}

/* --- nodes on which a task has failed ------------------------------------------------------------------------------- */

static const struct scheduler_failures no_failures;

void scheduler_set_failures(struct scheduler *scheduler, scheduler_failure_finder *find, void *context)
{
	scheduler->find_failures = find;
	scheduler->failure_context = context;
}

static struct scheduler_failures failures_of(const struct scheduler *scheduler, const struct job *job, uint32_t task)
{
	if (scheduler->find_failures == NULL)
		return no_failures;
	return scheduler->find_failures(scheduler->failure_context, job_public_id(job), task);
}

/* 0 if the task has not failed on the node. The more recent its failure, the higher. */
static uint32_t penalty(const struct scheduler_failures *failures, const struct node *node)
{
	uint32_t at = 0;
	while (at < failures->count && failures->nodes[at] != node->id)
		at++;
	return failures->count - at;
}

/* The same, but 0 for a single failure that is tolerated. */
static uint32_t grave_penalty(const struct scheduler_failures *failures, const struct node *node)
{
	uint32_t weight = 0;
	for (uint32_t at = 0; at < failures->count; at++)
		weight += failures->nodes[at] != node->id ? 0 : at < failures->tolerated ? 1 : 2;
	return weight > 1 ? penalty(failures, node) : 0;
}

/* --- the best of some ----------------------------------------------------------------------------------------------- */

/* What is remembered of the nodes that were looked at for one task. */
struct look {
	const struct job *job;
	const struct scheduler_failures *failures;
	bool spread; /* else the fullest one */
	uint32_t seen;
	uint32_t slot; /* the best; NO_SLOT */
	uint32_t grave_penalty;
	uint32_t penalty;
	uint32_t tally;
	uint64_t used;
	uint32_t neighbours;
};

static uint64_t part(uint64_t used, uint64_t all)
{
	return all == 0 ? 0 : (used << 20) / all;
}

/* The parts of cpu, memory and the requested resources that are in use afterwards, added. */
static uint64_t used_after(const struct node *node, const struct request *request)
{
	uint64_t cpu = (uint64_t)(node->cpu_used + request->cpu);
	uint64_t memory = (uint64_t)(node->memory_used + request->memory);
	return part(cpu, (uint64_t)node->cpu) + part(memory >> 10, (uint64_t)node->memory >> 10) +
	       (request->resources.count > 0 ? resources_part(node, &request->resources, true) : 0);
}

static bool is_better(const struct look *look, const struct look *than)
{
	if (than->slot == NO_SLOT)
		return true;
	if (look->grave_penalty != than->grave_penalty)
		return look->grave_penalty < than->grave_penalty;
	if (look->spread && look->tally != than->tally)
		return look->tally < than->tally;
	if (look->penalty != than->penalty)
		return look->penalty < than->penalty;
	if (look->used != than->used)
		return look->spread ? look->used < than->used : look->used > than->used;
	return look->neighbours < than->neighbours;
}

static void consider(const struct scheduler *scheduler, struct look *look, uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	const struct request *request = job_request(look->job);
	struct look other = *look;
	bool asks = request->cpu > 0 || request->memory > 0 || request->resources.count > 0;
	other.slot = slot;
	other.grave_penalty = grave_penalty(look->failures, node);
	other.penalty = penalty(look->failures, node);
	other.tally = look->spread ? tally(scheduler, look->job, slot) : 0;
	/* One that asks for nothing fills nothing: it goes where the fewest are. */
	other.used = asks || look->spread ? used_after(node, request) : 0;
	other.neighbours = asks && !look->spread ? 0 : node->allocation_count;
	if (is_better(&other, look)) {
		other.seen = look->seen;
		*look = other;
	}
	/* A better one than the best so far may still come when this one is above the level. */
	look->seen += !look->spread || other.tally <= look->job->level;
}

static void bound_tighten(struct scheduler *scheduler, uint32_t block)
{
	struct bound bound = {-1, -1, false};
	const struct room *rooms = &scheduler->rooms[block * BLOCK];
	for (uint32_t i = 0; i < BLOCK; i++) {
		bound.cpu = rooms[i].cpu > bound.cpu ? rooms[i].cpu : bound.cpu;
		bound.memory = rooms[i].memory > bound.memory ? rooms[i].memory : bound.memory;
	}
	scheduler->bounds[block] = bound;
}

/* Looks at the nodes of the slots from `from` to `to` − 1, until enough were seen. */
static void look_at(struct scheduler *scheduler, struct look *look, uint32_t from, uint32_t to)
{
	const struct request *request = job_request(look->job);
	const uint64_t *bits = look->job->shape->class->bits;
	for (uint32_t slot = from, end; slot < to && look->seen < SAMPLE; slot = end) {
		uint32_t block = slot / BLOCK;
		const struct bound *bound = &scheduler->bounds[block];
		bool any = false;
		end = (block + 1) * BLOCK < to ? (block + 1) * BLOCK : to;
		if (bits[block] == 0 || bound->cpu < request->cpu || bound->memory < request->memory)
			continue;
		for (slot = bits_next(bits, slot, end); slot < end && look->seen < SAMPLE;
		     slot = bits_next(bits, slot + 1, end)) {
			if (!job_fits(scheduler, look->job, slot))
				continue;
			any = true;
			consider(scheduler, look, slot);
		}
		if (!any && bound->loose)
			bound_tighten(scheduler, block);
	}
}

/* SPREAD: nodes that gained room may have fewer of the job than the level says. */
static void level_lower(const struct scheduler *scheduler, struct job *job)
{
	if (scheduler->gains - job->gains_seen > GAINS_KEPT)
		job->level = 0;
	for (uint64_t i = job->gains_seen; job->level > 0 && i < scheduler->gains; i++) {
		uint32_t there = tally(scheduler, job, scheduler->gained[i % GAINS_KEPT]);
		if (there < job->level)
			job->level = there;
	}
	job->gains_seen = scheduler->gains;
}

/* The best of the nodes that have room, among a sample that begins where the last one was found; all are looked at before it is said
 * that there is none, and SPREAD does not take one with more of the job than it needs to. NO_SLOT. */
static uint32_t find(struct scheduler *scheduler, struct job *job, const struct scheduler_failures *failures)
{
	struct look look = {job, failures, .slot = NO_SLOT, .spread = job->settings->placement == JOB_SPREAD};
	uint32_t end = scheduler->slot_count, from = job->cursor < end ? job->cursor : 0;
	if (look.spread)
		level_lower(scheduler, job);
	look_at(scheduler, &look, from, end);
	look_at(scheduler, &look, 0, from);
	if (look.slot == NO_SLOT)
		return NO_SLOT;
	if (look.spread && look.tally > job->level && failures->count == 0) /* an avoided node may have fewer */
		job->level = look.tally;
	job->cursor = look.spread ? look.slot + 1 : look.slot;
	return look.slot;
}

/* --- one after the other -------------------------------------------------------------------------------------------- */

/* The room was seen to be there. */
static uint32_t place(struct scheduler *scheduler, struct job *job, uint32_t task, uint32_t slot)
{
	assert(bit_get(job->shape->class->bits, slot) && node_fits(scheduler, job_request(job), slot));
	if (!job_is_system(job))
		tasks_remove(scheduler, job, task);
	return placement_make(scheduler, job, task, slot);
}

static bool place_one(struct scheduler *scheduler, struct job *job, const struct scheduler_failures *failures)
{
	job->placing = tasks_first(job);
	uint32_t slot = find(scheduler, job, failures);
	if (slot == NO_SLOT)
		return false;
	outbox_add(scheduler, place(scheduler, job, tasks_first(job), slot));
	return true;
}

static bool place_system(struct scheduler *scheduler, struct job *job)
{
	const uint64_t *bits = job->shape->class->bits;
	uint32_t end = scheduler->slot_count, from = job->cursor < end ? job->cursor : 0;
	for (uint32_t round = 0; round < 2; round++) {
		uint32_t slot = round == 0 ? from : 0, to = round == 0 ? end : from;
		for (slot = bits_next(bits, slot, to); slot < to; slot = bits_next(bits, slot + 1, to)) {
			if (!job_fits(scheduler, job, slot) || !system_lacks(scheduler, job, slot))
				continue;
			uint32_t task = system_number(job, scheduler->nodes[slot]->id);
			outbox_add(scheduler, place(scheduler, job, task, slot));
			job->cursor = slot;
			return true;
		}
	}
	return false;
}

/* --- where it is told to -------------------------------------------------------------------------------------------- */

/* A name before an id before a host. Of those that are called the same one that can be used: the others may be gone for good, and
 * replaced. 0: it is not called so. */
static uint32_t pin_rank(const struct node *node, struct slice name)
{
	uint32_t rank = slice_equal(node->name, name) ? 6 : slice_equal(node->host, name) ? 2 : 4;
	return node_is_named(node, name) ? rank + node_is_usable(node) : 0;
}

/* The one with the lowest id among equals. */
uint32_t pin_find(const struct scheduler *scheduler, const uint64_t *bits, struct slice name)
{
	uint32_t best = NO_SLOT, best_rank = 0, end = scheduler->slot_count;
	for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end)) {
		const struct node *node = scheduler->nodes[slot];
		uint32_t rank = pin_rank(node, name);
		if (rank > best_rank || (rank > 0 && rank == best_rank && node->id < scheduler->nodes[best]->id)) {
			best = slot;
			best_rank = rank;
		}
	}
	return best;
}

const uint32_t *job_pins(const struct scheduler *scheduler, struct job *job)
{
	const struct job_settings *settings = job->settings;
	if (job->pins != NULL && job->pins_of == scheduler->node_version)
		return job->pins;
	if (job->pins == NULL)
		job->pins = mem_array(settings->node_count + 1, sizeof *job->pins);
	for (uint32_t i = 0; i < settings->node_count; i++)
		job->pins[i] = pin_find(scheduler, job->shape->class->bits, settings->nodes[i]);
	job->pins_of = scheduler->node_version;
	return job->pins;
}

static bool place_pinned(struct scheduler *scheduler, struct job *job)
{
	const uint32_t *pins = job_pins(scheduler, job);
	for (size_t i = 0; i < job->range_count; i++) {
		uint32_t task = job->ranges[i].from;
		for (; task < job->ranges[i].to && task < job->settings->node_count; task++) {
			job->placing = task;
			if (pins[task] == NO_SLOT || !job_fits(scheduler, job, pins[task]))
				continue;
			outbox_add(scheduler, place(scheduler, job, task, pins[task]));
			return true;
		}
	}
	return false;
}

/* A task that waits for its home does not hold up the others. */
static bool place_at_home(struct scheduler *scheduler, struct job *job)
{
	bool is_full = false; /* for tasks without a home; those with one may have a place reserved */
	for (size_t i = 0; i < job->range_count; i++) {
		for (uint32_t task = job->ranges[i].from; task < job->ranges[i].to; task++) {
			bool required;
			job->placing = task;
			uint32_t slot = home_slot(scheduler, job, task, &required);
			if (slot != NO_SLOT && !job_fits(scheduler, job, slot))
				slot = NO_SLOT;
			if (!required && is_full)
				continue;
			if (!required) {
				homes_reserve(scheduler, job, 1);
				if (slot == NO_SLOT || !job_fits(scheduler, job, slot))
					slot = find(scheduler, job, &no_failures);
				homes_reserve(scheduler, job, -1);
			}
			if (slot != NO_SLOT) {
				outbox_add(scheduler, place(scheduler, job, task, slot));
				return true;
			}
			is_full = is_full || !required;
			if (is_full && !job_reserves_homes(job))
				return false; /* no node has room */
		}
	}
	return false;
}

/* --- replacements --------------------------------------------------------------------------------------------------- */

uint32_t find_for_replacement(struct scheduler *scheduler, struct job *job, const struct allocation *old,
                              bool *ret_is_suspect)
{
	const uint64_t *bits = job->shape->class->bits;
	const struct scheduler_failures failures = failures_of(scheduler, job, old->task);
	struct look look = {job, &failures, .slot = NO_SLOT, .spread = job->settings->placement != JOB_PACK};
	uint32_t end = scheduler->slot_count;
	for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end)) {
		if (replacement_quota(scheduler, job, slot) == 0 || !job_fits(scheduler, job, slot))
			continue;
		/* The tasks should be spread evenly once the old allocation is gone, so it is not counted. */
		if (slot == old->node)
			table_add(&scheduler->tallies, pair_key(job->tally_slot, slot), -1);
		consider(scheduler, &look, slot);
		if (slot == old->node)
			table_add(&scheduler->tallies, pair_key(job->tally_slot, slot), 1);
	}
	*ret_is_suspect = look.slot != NO_SLOT &&
	                  look.grave_penalty > grave_penalty(&failures, scheduler->nodes[old->node]);
	return look.slot;
}

/* Whether a node with room has at most `limit` tasks of the job, and at least two fewer than another node. */
static bool is_uneven(const struct scheduler *scheduler, uint64_t id, uint32_t limit)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	uint32_t most = 0;
	uint32_t fewest = UINT32_MAX;
	if (job == NULL || job->settings == NULL)
		return false;
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		uint32_t there = tally(scheduler, job, slot);
		most = there > most ? there : most;
		if (there < fewest && bit_get(job->shape->class->bits, slot) && job_fits(scheduler, job, slot))
			fewest = there;
	}
	return most > 1 && fewest < most - 1 && fewest <= limit;
}

bool scheduler_is_uneven(const struct scheduler *scheduler, uint64_t id)
{
	return is_uneven(scheduler, id, UINT32_MAX);
}

bool scheduler_is_crowded(const struct scheduler *scheduler, uint64_t id)
{
	return is_uneven(scheduler, id, 0);
}

/* --- whole or not at all -------------------------------------------------------------------------------------------- */

/* The index of one of the slots with the lowest penalty. */
static uint32_t draw(struct scheduler *scheduler, const uint32_t *slots, uint32_t count,
                     const struct scheduler_failures *failures)
{
	uint32_t first = (uint32_t)random_below(&scheduler->random, count), best = first, lowest = UINT32_MAX;
	for (uint32_t i = 0; i < count && lowest > 0; i++) {
		uint32_t at = (first + i) % count, there = penalty(failures, scheduler->nodes[slots[at]]);
		if (there < lowest) {
			lowest = there;
			best = at;
		}
	}
	return best;
}

/* Each task on a node that has none of the job. */
static bool place_random(struct scheduler *scheduler, struct job *job, uint64_t *ret_missing)
{
	const uint64_t *bits = job->shape->class->bits;
	uint32_t end = scheduler->slot_count, wanted = job->ready, least = job_least(job), count = 0;
	uint32_t *slots = mem_array(end, sizeof *slots);
	for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end)) {
		if (job_fits(scheduler, job, slot) && tally(scheduler, job, slot) == 0)
			slots[count++] = slot;
	}
	if (count < least)
		*ret_missing = least - count;
	struct scheduler_failures failures = no_failures;
	for (uint32_t i = 0; count >= least && i < count && i < wanted; i++) {
		if (i >= least && job->id != PLANNED_JOB && job_is_over_quota(scheduler, job))
			break;
		if (i == 0 || !job->settings->group)
			failures = failures_of(scheduler, job, tasks_first(job));
		uint32_t drawn = i + draw(scheduler, slots + i, count - i, &failures);
		uint32_t slot = slots[drawn];
		slots[drawn] = slots[i];
		outbox_add(scheduler, place(scheduler, job, tasks_first(job), slot));
	}
	mem_free(slots);
	return count >= least;
}

/* Undoes the job's placements from this position of the outbox on. */
static void unmake_since(struct scheduler *scheduler, struct job *job, size_t begin)
{
	while (scheduler->outbox_count > begin) {
		uint32_t slot = scheduler->outbox[scheduler->outbox_count - 1];
		uint32_t task = scheduler->allocations[slot].task;
		placement_unmake(scheduler, slot);
		scheduler->outbox_count--;
		tasks_add(scheduler, job, task, task + 1);
	}
}

static bool place_group(struct scheduler *scheduler, struct job *job, uint64_t *ret_missing)
{
	const uint64_t *bits = job->shape->class->bits;
	uint32_t end = scheduler->slot_count, wanted = job->ready;
	uint64_t room = 0;
	for (uint32_t slot = bits_next(bits, 0, end); slot < end && room < wanted;
	     slot = bits_next(bits, slot + 1, end)) {
		uint32_t capacity = node_capacity(scheduler, job_request(job), slot);
		room += capacity < quota(scheduler, job, slot) ? capacity : quota(scheduler, job, slot);
	}
	if (room < wanted) {
		*ret_missing = wanted - room;
		return false;
	}
	const struct scheduler_failures failures = failures_of(scheduler, job, tasks_first(job));
	size_t begin = scheduler->outbox_count;
	uint32_t placed = 0;
	/* The count above can be too high, because a hold may claim more room once a node has a smaller batch task. */
	while (placed < wanted && place_one(scheduler, job, &failures))
		placed++;
	if (placed < wanted)
		unmake_since(scheduler, job, begin);
	return placed == wanted;
}

static bool place_pinned_group(struct scheduler *scheduler, struct job *job)
{
	size_t begin = scheduler->outbox_count;
	uint32_t wanted = job->ready, placed = 0;
	while (placed < wanted && place_pinned(scheduler, job))
		placed++;
	if (placed < wanted)
		unmake_since(scheduler, job, begin);
	return placed == wanted;
}

static bool place_where_room_is(struct scheduler *scheduler, struct job *job, uint64_t *ret_missing)
{
	if (job->replacement != NULL)
		return place_replacement(scheduler, job);
	if (job_is_system(job))
		return place_system(scheduler, job);
	if (job->settings->placement == JOB_RANDOM)
		return place_random(scheduler, job, ret_missing);
	if (job_has_homes(job->settings))
		return place_at_home(scheduler, job);
	if (job->settings->placement == JOB_PINNED)
		return job->settings->group ? place_pinned_group(scheduler, job) : place_pinned(scheduler, job);
	if (job->settings->group)
		return place_group(scheduler, job, ret_missing);
	const struct scheduler_failures failures = failures_of(scheduler, job, tasks_first(job));
	return place_one(scheduler, job, &failures);
}

/* A task that fits nowhere must not keep a later task of its job from the room that the later task owns. */
static bool place_in_reservation(struct scheduler *scheduler, struct job *job)
{
	const struct job_room *room = job_room_find(scheduler, job->id);
	const struct reservation *one;
	if (room == NULL || job_is_system(job) || job->settings->group || job_reserves_homes(job))
		return false;
	LIST_FOREACH (one, &room->reservations, of_job) {
		job->placing = one->key.task;
		if (one->state != RESERVATION_KEPT || one->key.is_fallback || !task_is_ready(job, job->placing) ||
		    !bit_get(job->shape->class->bits, one->node) || !job_fits(scheduler, job, one->node) ||
		    !task_may_go_to(scheduler, job, job->placing, one->node) ||
		    (job->settings->placement == JOB_RANDOM && tally(scheduler, job, one->node) > 0))
			continue;
		outbox_add(scheduler, place(scheduler, job, job->placing, one->node));
		return true;
	}
	return false;
}

bool place_job(struct scheduler *scheduler, struct job *job, uint32_t *ret_notice, uint64_t *ret_missing)
{
	*ret_missing = 1;
	bool has_room = place_where_room_is(scheduler, job, ret_missing) || place_in_reservation(scheduler, job);
	job->placing = job->ready > 0 ? tasks_first(job) : NO_TASK;
	*ret_notice = has_room ? NO_SLOT : preempt(scheduler, job);
	job->placing = NO_TASK;
	return has_room || *ret_notice != NO_SLOT;
}
