/* Keeps the room of lasting tasks that are about to start again. The caller derives a job's claims from the job's state,
 * and this file finds a node for each new claim. A reservation takes nothing from its node. It only restrains other work
 * (scheduler_restraint.c) until its task has had a turn in the queue. A task that then fits nowhere goes on to hold a node. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>

static struct reservation *find(const struct scheduler *scheduler, uint64_t job, uint32_t task, bool fallback)
{
	const struct reservation_key key = {job, task, fallback};
	struct reservation *found;
	HASH_FIND(hh, scheduler->reservations.all, &key, sizeof key, found);
	return found;
}

struct job_room *job_room_find(const struct scheduler *scheduler, uint64_t job)
{
	struct job_room *room;
	HASH_FIND(hh, scheduler->reservations.jobs, &job, sizeof job, room);
	return room;
}

/* --- states --- */

static void set_state(struct scheduler *scheduler, struct reservation *one, enum reservation_state state)
{
	assert((one->node != NO_SLOT || state == RESERVATION_ENDED) && "only a known node has reservations");
	if (one->state == RESERVATION_KEPT) {
		LIST_REMOVE(one, of_node);
		scheduler->reservations.kept--;
	}
	one->state = state;
	if (state != RESERVATION_KEPT)
		return;
	LIST_INSERT_HEAD(&scheduler->nodes[one->node]->reservations, one, of_node);
	scheduler->reservations.kept++;
	scheduler->reservations.are_due = true;
}

static void end(struct scheduler *scheduler, struct reservation *one)
{
	if (one->state == RESERVATION_ENDED)
		return;
	set_state(scheduler, one, RESERVATION_ENDED);
	node_gained(scheduler, one->node);
}

static void destroy(struct scheduler *scheduler, struct reservation *one)
{
	end(scheduler, one);
	LIST_REMOVE(one, of_job);
	HASH_DELETE(hh, scheduler->reservations.all, one);
	owner_release(scheduler, one->priority_of);
	mem_free(one);
}

void reservation_note_placement(struct scheduler *scheduler, const struct job *job, uint32_t task, bool is_placed)
{
	struct reservation *one = find(scheduler, job_public_id(job), task, false);
	if (one == NULL || one->state == RESERVATION_ENDED || (job->replacement != NULL && one->claim.stopping != 0))
		return;
	set_state(scheduler, one, is_placed ? RESERVATION_PLACED : RESERVATION_KEPT);
	if (is_placed)
		node_gained(scheduler, one->node); /* The task may have gone to another node. */
}

void reservation_give_up(struct scheduler *scheduler, uint64_t job, uint32_t task)
{
	struct reservation *one = find(scheduler, job, task, false);
	if (one != NULL && one->claim.stopping == 0)
		end(scheduler, one);
}

void reservations_leave_node(struct scheduler *scheduler, uint32_t slot)
{
	for (struct reservation *one = scheduler->reservations.all; one != NULL; one = one->hh.next) {
		if (one->node != slot)
			continue;
		end(scheduler, one);
		one->node = NO_SLOT;
	}
}

void reservations_finish(struct scheduler *scheduler)
{
	while (scheduler->reservations.jobs != NULL)
		scheduler_set_room(scheduler, scheduler->reservations.jobs->job, 0, NULL, 0);
}

/* --- room that other work has taken --- */

static bool fits_beside_others(const struct scheduler *scheduler, const struct reservation *one, uint32_t slot)
{
	const struct claimant claimant = {one->key.job, one->owner, NO_TASK, {one->priority_of, one->priority}};
	return node_fits(scheduler, &one->request, slot) &&
	       reservations_quota(scheduler, &claimant, &one->request, slot) > 0;
}

static void check_room(struct scheduler *scheduler, struct reservation *one)
{
	one->has_room = false; /* It must not count against itself. */
	one->has_room = fits_beside_others(scheduler, one, one->node);
	one->lost_room = !one->has_room;
	scheduler->reservations.any_lost |= one->lost_room;
}

void reservations_note_losses(struct scheduler *scheduler, uint32_t slot)
{
	struct reservation *one;
	LIST_FOREACH (one, &scheduler->nodes[slot]->reservations, of_node) {
		if (one->has_room)
			check_room(scheduler, one);
	}
}

void scheduler_restore_room(struct scheduler *scheduler)
{
	struct reservation *one = scheduler->reservations.any_lost ? scheduler->reservations.all : NULL;
	for (scheduler->reservations.any_lost = false; one != NULL; one = one->hh.next) {
		if (one->lost_room && one->state == RESERVATION_KEPT)
			check_room(scheduler, one);
	}
}

static void set_aside(struct scheduler *scheduler, uint32_t allocation)
{
	reservations_note_losses(scheduler, scheduler->allocations[allocation].node);
	allocation_set_aside(scheduler, allocation);
}

/* --- finding a node for a claim --- */

/* Returns how many tasks of the job the node has or keeps room for. */
static uint32_t tasks_on(const struct scheduler *scheduler, uint64_t id, uint32_t slot)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	const struct reservation *one;
	uint32_t count = job != NULL ? tally(scheduler, job, slot) : 0;
	LIST_FOREACH (one, &scheduler->nodes[slot]->reservations, of_node)
		count += one->key.job == id && one->has_room;
	return count;
}

static bool has_room(const struct scheduler *scheduler, const struct reservation *one, const struct shape *shape,
                     uint32_t slot)
{
	const struct job_settings *settings = one->claim.settings;
	uint32_t most = settings->placement == JOB_RANDOM ? 1 : settings->max_per_node;
	return slot != NO_SLOT && bit_get(shape->class->bits, slot) && fits_beside_others(scheduler, one, slot) &&
	       (most == 0 || tasks_on(scheduler, one->key.job, slot) < most);
}

/* Returns the node with room that has the fewest tasks of the job, or NO_SLOT. */
static uint32_t find_room(const struct scheduler *scheduler, const struct reservation *one, const struct shape *shape)
{
	uint32_t best = NO_SLOT, fewest = UINT32_MAX;
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		if (has_room(scheduler, one, shape, slot) && tasks_on(scheduler, one->key.job, slot) < fewest) {
			best = slot;
			fewest = tasks_on(scheduler, one->key.job, slot);
		}
	}
	return best;
}

static uint32_t known_slot(const struct scheduler *scheduler, uint64_t node)
{
	uint32_t slot = table_get(&scheduler->node_slots, node, NO_SLOT);
	return slot != NO_SLOT && scheduler->nodes[slot]->known ? slot : NO_SLOT;
}

/* A claim that finds room nowhere stays on its own node, where it restrains only batch work. */
static void choose_node(const struct scheduler *scheduler, struct reservation *one, const struct shape *shape)
{
	const struct job_settings *settings = one->claim.settings;
	bool is_pinned = settings->placement == JOB_PINNED && one->claim.may_move;
	uint32_t own = known_slot(scheduler, one->claim.node), found = NO_SLOT;
	if (is_pinned && one->key.task < settings->node_count)
		own = pin_find(scheduler, shape->class->bits, settings->nodes[one->key.task]);
	bool may_move = one->claim.may_move && !is_pinned;
	if (may_move && has_room(scheduler, one, shape, one->node))
		found = one->node;
	else if (has_room(scheduler, one, shape, own))
		found = own;
	else if (may_move && one->may_search)
		found = find_room(scheduler, one, shape);
	one->has_room = found != NO_SLOT;
	one->node = one->has_room ? found : own;
}

static bool has_placement(const struct scheduler *scheduler, uint64_t id, uint32_t task)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	uint32_t slot = job != NULL ? table_get(&scheduler->singles, pair_key(job->slot, task), NO_SLOT) : NO_SLOT;
	return slot != NO_SLOT && slot != SINGLE_DELAYED;
}

/* A fallback needs only what its task does not have already. */
static struct request request_of(struct scheduler *scheduler, const struct scheduler_claim *claim)
{
	struct request request = request_make(scheduler, claim->settings);
	if (claim->less == NULL)
		return request;
	struct request less = request_make(scheduler, claim->less);
	const struct allocation has = {.cpu = (uint32_t)less.cpu, .memory = less.memory, .resources = &less.resources};
	request.port_count = request.free_ports = 0;
	return request_after(scheduler, &request, &has);
}

/* Reserves all that the claim needs. The allocations that end before its task starts must have been set aside. */
static void reserve(struct scheduler *scheduler, struct reservation *one)
{
	assert(one->state == RESERVATION_ENDED);
	one->request = request_of(scheduler, &one->claim);
	one->has_room = one->lost_room = false;
	if (one->request.cpu == 0 && one->request.memory == 0 && one->request.port_count == 0 &&
	    one->request.resources.count == 0)
		return;
	if (one->claim.restrains_only_batch) {
		one->node = known_slot(scheduler, one->claim.node);
	} else {
		struct shape *shape = shape_hold(scheduler, one->claim.settings);
		choose_node(scheduler, one, shape);
		shape_release(scheduler, shape);
	}
	bool is_placed = !one->claim.is_fallback && one->claim.stopping == 0 &&
	                 (has_placement(scheduler, one->key.job, one->key.task) ||
	                  has_placement(scheduler, one->key.job | REPLACEMENT_JOB, one->key.task));
	if (one->node != NO_SLOT)
		set_state(scheduler, one, is_placed ? RESERVATION_PLACED : RESERVATION_KEPT);
}

/* The room that a stopping allocation still has counts as reserved for its successor. */
static void count_stopping(struct scheduler *scheduler, struct reservation *one)
{
	const struct allocation *old = allocation_with_id(scheduler, one->claim.stopping);
	one->request = request_of(scheduler, &one->claim);
	if (old != NULL && old->node == one->node)
		one->request = request_after(scheduler, &one->request, old);
}

static void reserve_task(struct scheduler *scheduler, struct reservation *one)
{
	uint32_t old = table_get(&scheduler->allocation_slots, one->claim.stopping, NO_SLOT);
	bool frees_room = old != NO_SLOT && !scheduler->allocations[old].leaving;
	if (frees_room)
		set_aside(scheduler, old);
	reserve(scheduler, one);
	if (frees_room)
		allocation_put_back(scheduler, old);
	count_stopping(scheduler, one);
}

/* The room that a group keeps to go back to an earlier version is reserved for each task alone. */
static bool is_of_group(const struct reservation *one)
{
	return one->claim.settings->group && !one->claim.restrains_only_batch;
}

/* Spreads the room of a group's allocation over the reservations of the group on its node. */
static void count_for_group(struct scheduler *scheduler, uint32_t slot)
{
	struct allocation rest = scheduler->allocations[slot];
	struct reservation *one;
	bool has_given_ids = false;
	LIST_FOREACH (one, &scheduler->nodes[rest.node]->reservations, of_node) {
		if (one->key.job != scheduler->jobs[rest.job]->id || !is_of_group(one))
			continue;
		const struct request before = one->request;
		const struct allocation amounts = {.cpu = rest.cpu, .memory = rest.memory};
		bool gets_ids = !has_given_ids && !one->has_ids;
		one->request = request_after(scheduler, &before, gets_ids ? &rest : &amounts);
		one->has_ids |= gets_ids;
		has_given_ids |= gets_ids;
		rest.cpu -= (uint32_t)(before.cpu - one->request.cpu);
		rest.memory -= before.memory - one->request.memory;
	}
}

/* If one task of a group stops, all of them do. */
static void count_stopping_group(struct scheduler *scheduler, const struct job_room *room)
{
	struct reservation *one;
	bool stops = false;
	LIST_FOREACH (one, &room->reservations, of_job) {
		one->request = request_of(scheduler, &one->claim);
		one->has_ids = false;
		stops |= one->claim.stopping != 0;
	}
	if (stops)
		job_each_allocation(scheduler, room->job, count_for_group);
	LIST_FOREACH (one, &room->reservations, of_job) {
		if (one->state == RESERVATION_KEPT)
			node_gained(scheduler, one->node); /* The request may have become smaller. */
	}
}

/* Any task of a group can use the room that any other task of it frees, so all of them are reserved together. */
static void reserve_group(struct scheduler *scheduler, const struct job_room *room)
{
	struct reservation *one;
	LIST_FOREACH (one, &room->reservations, of_job) {
		if (!is_of_group(one))
			continue;
		one->needs_node = true;
		end(scheduler, one);
	}
	job_each_allocation(scheduler, room->job, set_aside);
	LIST_FOREACH (one, &room->reservations, of_job) {
		if (is_of_group(one))
			reserve(scheduler, one);
	}
	job_each_allocation(scheduler, room->job, allocation_put_back);
}

static void reserve_new(struct scheduler *scheduler, const struct job_room *room)
{
	struct reservation *one;
	bool has_group = false, group_needs_nodes = false;
	LIST_FOREACH (one, &room->reservations, of_job) {
		if (is_of_group(one)) {
			has_group = true;
			group_needs_nodes |= one->needs_node;
		} else if (one->needs_node) {
			end(scheduler, one);
			reserve_task(scheduler, one);
		}
	}
	if (group_needs_nodes)
		reserve_group(scheduler, room);
	if (has_group)
		count_stopping_group(scheduler, room);
}

void reservations_note_usable(struct scheduler *scheduler, uint32_t slot)
{
	const struct job_room *room = LIST_EMPTY(&scheduler->nodes[slot]->reservations) ? NULL
	                                                                                : scheduler->reservations.jobs;
	for (; room != NULL; room = room->hh.next) {
		struct reservation *one;
		bool any_lacks_room = false;
		LIST_FOREACH (one, &room->reservations, of_job) {
			one->needs_node = one->state == RESERVATION_KEPT && one->node == slot && !one->has_room;
			any_lacks_room |= one->needs_node;
		}
		if (any_lacks_room)
			reserve_new(scheduler, room);
	}
}

/* --- applying the claims of a job --- */

static bool is_same_room(const struct scheduler_claim *one, const struct scheduler_claim *other)
{
	return one->settings == other->settings && one->less == other->less && one->node == other->node &&
	       one->may_move == other->may_move && one->restrains_only_batch == other->restrains_only_batch;
}

static bool is_same_claim(const struct scheduler_claim *one, const struct scheduler_claim *other)
{
	return is_same_room(one, other) && one->attempt == other->attempt && one->stopping == other->stopping &&
	       one->awaits_event == other->awaits_event;
}

/* Returns whether the reservation has to look for a node. */
static bool take_claim(struct scheduler *scheduler, struct reservation *one, const struct scheduler_claim *claim)
{
	if (is_same_claim(&one->claim, claim))
		return false;
	bool stays = is_same_room(&one->claim, claim) && one->state != RESERVATION_ENDED && one->has_room &&
	             node_is_usable(scheduler->nodes[one->node]);
	one->claim = *claim;
	one->priority = claim->settings->priority;
	if (!stays) {
		end(scheduler, one);
		return true;
	}
	count_stopping(scheduler, one);
	scheduler->reservations.are_due = true;
	node_gained(scheduler, one->node); /* The request may have become smaller. */
	return false;
}

static struct reservation *open_reservation(struct scheduler *scheduler, struct job_room *room,
                                            const struct scheduler_claim *claim)
{
	struct reservation *one = find(scheduler, room->job, claim->task, claim->is_fallback);
	if (one != NULL)
		return one;
	one = mem_zero(sizeof *one);
	one->key = (struct reservation_key){room->job, claim->task, claim->is_fallback};
	one->node = NO_SLOT;
	one->priority_of = owner_hold(scheduler, claim->settings);
	LIST_INSERT_HEAD(&room->reservations, one, of_job);
	HASH_ADD(hh, scheduler->reservations.all, key, sizeof one->key, one);
	return one;
}

void scheduler_set_room(struct scheduler *scheduler, uint64_t job, uint64_t owner, const struct scheduler_claim *claims,
                        size_t count)
{
	struct job_room *room = job_room_find(scheduler, job);
	struct reservation *one, *next;
	if (room == NULL && count == 0)
		return;
	if (room == NULL) {
		room = mem_zero(sizeof *room);
		room->job = job;
		HASH_ADD(hh, scheduler->reservations.jobs, job, sizeof room->job, room);
	}
	room->revision++;
	for (size_t i = 0; i < count; i++) {
		one = open_reservation(scheduler, room, &claims[i]);
		assert(one->revision != room->revision && "a task has one claim of each kind");
		one->revision = room->revision;
		one->owner = owner != 0 ? owner : job;
		one->needs_node = take_claim(scheduler, one, &claims[i]);
		one->may_search = false;
	}
	for (one = LIST_FIRST(&room->reservations); one != NULL; one = next) {
		next = LIST_NEXT(one, of_job);
		if (one->revision != room->revision)
			destroy(scheduler, one);
	}
	if (count == 0) {
		HASH_DELETE(hh, scheduler->reservations.jobs, room);
		mem_free(room);
	} else {
		reserve_new(scheduler, room);
	}
}

void scheduler_search_room(struct scheduler *scheduler, uint64_t job)
{
	const struct job_room *room = job_room_find(scheduler, job);
	struct reservation *one;
	bool any_lacks_room = false;
	if (room == NULL)
		return;
	LIST_FOREACH (one, &room->reservations, of_job) {
		one->needs_node = one->needs_node && !one->has_room && one->claim.may_move;
		one->may_search = true;
		any_lacks_room |= one->needs_node;
	}
	if (any_lacks_room)
		reserve_new(scheduler, room);
}

bool scheduler_has_room(const struct scheduler *scheduler, uint64_t job, const struct scheduler_claim *claims,
                        size_t count)
{
	const struct job_room *room = job_room_find(scheduler, job);
	const struct reservation *one = room != NULL ? LIST_FIRST(&room->reservations) : NULL;
	for (size_t i = 0; i < count; i++, one = LIST_NEXT(one, of_job)) {
		const struct reservation *found = find(scheduler, job, claims[i].task, claims[i].is_fallback);
		if (one == NULL || found == NULL || !is_same_claim(&found->claim, &claims[i]))
			return false;
	}
	return one == NULL;
}

/* --- the turn of a task --- */

/* This is asked only while no job in the queue can be placed, so every task that is due has had its turn. */
static bool has_had_turn(const struct scheduler *scheduler, const struct job *job, const struct reservation *one)
{
	uint32_t task = one->key.task;
	if (one->claim.is_fallback || one->claim.stopping != 0 || one->claim.awaits_event)
		return false;
	if (job == NULL || job->settings == NULL)
		return true;
	if (job_is_system(job))
		return task >= job->home_count || job->homes[task].not_before <= scheduler->now;
	if (job->settings->group)
		return job->delays.size == 0;
	return table_get(&scheduler->singles, pair_key(job->slot, task), NO_SLOT) != SINGLE_DELAYED;
}

/* A placement that waits for its victims counts in addition to them, which can hide the reserved room until they have
 * ended. Such batch tasks go back into the queue if the reservation's task has found no place. */
static void requeue_preemptors(struct scheduler *scheduler, const struct job *job,
                               const struct reservation *reservation)
{
	const struct eviction *eviction;
	if (job == NULL || !job_wants(job) ||
	    (job_is_system(job) ? !system_lacks(scheduler, job, reservation->node)
	                        : !task_is_ready(job, reservation->key.task)))
		return;
	TAILQ_FOREACH (eviction, &scheduler->evictions, link) {
		if (eviction->placement_count == 0)
			continue;
		const struct allocation *placement = &scheduler->allocations[eviction->placements[0]];
		if (placement->node == reservation->node &&
		    hold_would_restrain(scheduler, job, scheduler->jobs[placement->job]))
			placement_take_back(scheduler, eviction->placements[0]);
	}
}

/* The reservations of one job end at a time, because their room may let the next job start in its own. */
bool reservations_expire(struct scheduler *scheduler)
{
	bool any_has_ended = false;
	const struct job_room *room = scheduler->reservations.are_due ? scheduler->reservations.jobs : NULL;
	for (; room != NULL && !any_has_ended; room = room->hh.next) {
		const struct job *job = scheduler_job_find(scheduler, room->job);
		struct reservation *one;
		LIST_FOREACH (one, &room->reservations, of_job) {
			if (one->state != RESERVATION_KEPT || !has_had_turn(scheduler, job, one))
				continue;
			requeue_preemptors(scheduler, job, one);
			end(scheduler, one);
			any_has_ended = true;
		}
	}
	scheduler->reservations.are_due = any_has_ended;
	return any_has_ended;
}
