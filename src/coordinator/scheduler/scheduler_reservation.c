/* Keeps the room of a lasting task while the task is stopped or in backoff. A reservation takes nothing from its node.
 * It only restrains other work (scheduler_restraint.c), until its task has had a turn in the queue. A task that then fits
 * nowhere goes on to hold a node. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

static struct reservation *find(const struct scheduler *scheduler, uint64_t job, uint32_t task, bool fallback)
{
	const struct reservation_key key = {job, task, fallback};
	struct reservation *found;
	HASH_FIND(hh, scheduler->reservations, &key, sizeof key, found);
	return found;
}

static void drop(struct scheduler *scheduler, struct reservation *reservation)
{
	uint32_t slot = reservation->node;
	LIST_REMOVE(reservation, of_node);
	HASH_DELETE(hh, scheduler->reservations, reservation);
	mem_free(reservation);
	node_gained(scheduler, slot);
}

/* The node on which a task will fit once `old` has ended. Its own node comes first. */
static uint32_t next_node(const struct scheduler *scheduler, const struct allocation *old, const struct shape *shape,
                          const struct job_settings *settings)
{
	const struct request rest = request_after(scheduler, &shape->key.request, old);
	const uint64_t *bits = shape->class->bits;
	uint32_t end = scheduler->slot_count, best = old->node, fewest = UINT32_MAX;
	if (settings->type == JOB_SYSTEM || settings->volume_count > 0 || settings->placement == JOB_PINNED ||
	    (bit_get(bits, old->node) && node_fits(scheduler, &rest, old->node)))
		return old->node;
	for (uint32_t slot = bits_next(bits, 0, end); slot < end; slot = bits_next(bits, slot + 1, end)) {
		uint32_t there = tally(scheduler, scheduler->jobs[old->job], slot), kept = 0;
		const struct reservation *other;
		LIST_FOREACH (other, &scheduler->nodes[slot]->reservations, of_node)
			kept += !other->key.is_fallback && other->key.job == scheduler->jobs[old->job]->id;
		if (there + kept < fewest && node_capacity(scheduler, &shape->key.request, slot) > kept) {
			best = slot;
			fewest = there + kept;
		}
	}
	return best;
}

void scheduler_reserve(struct scheduler *scheduler, const struct scheduler_reservation *asked,
                       const struct job_settings *settings)
{
	struct reservation *reservation = find(scheduler, asked->job, asked->task, asked->is_fallback);
	const struct allocation *old = allocation_with_id(scheduler, asked->stopping);
	uint32_t slot = table_get(&scheduler->node_slots, asked->node, NO_SLOT);
	if (reservation == NULL && (slot == NO_SLOT || !scheduler->nodes[slot]->known))
		return;
	struct shape *shape = shape_hold(scheduler, settings);
	if (reservation == NULL) {
		reservation = mem_zero(sizeof *reservation);
		reservation->key = (struct reservation_key){asked->job, asked->task, asked->is_fallback};
		reservation->node = old != NULL ? next_node(scheduler, old, shape, settings) : slot;
		LIST_INSERT_HEAD(&scheduler->nodes[reservation->node]->reservations, reservation, of_node);
		HASH_ADD(hh, scheduler->reservations, key, sizeof reservation->key, reservation);
	}
	reservation->owner = asked->owner != 0 ? asked->owner : asked->job;
	reservation->priority = settings->priority;
	reservation->due = old != NULL || asked->awaits_group || asked->is_fallback ? MSEC_NEVER : 0;
	reservation->request = old != NULL && old->node == reservation->node
	                               ? request_after(scheduler, &shape->key.request, old)
	                               : shape->key.request;
	scheduler->reservations_due = msec_earlier(scheduler->reservations_due, reservation->due);
	shape_release(scheduler, shape);
	node_gained(scheduler, reservation->node); /* The request may have become smaller. */
}

void reservation_set_turn(struct scheduler *scheduler, uint64_t job, uint32_t task, msec due)
{
	struct reservation *reservation = find(scheduler, job, task, false);
	if (reservation == NULL)
		return;
	reservation->due = due;
	scheduler->reservations_due = msec_earlier(scheduler->reservations_due, due);
}

void scheduler_unreserve(struct scheduler *scheduler, uint64_t job, uint32_t task, bool fallback)
{
	struct reservation *reservation = find(scheduler, job, task, fallback);
	if (reservation != NULL)
		drop(scheduler, reservation);
}

void scheduler_unreserve_job(struct scheduler *scheduler, uint64_t job, bool only_fallbacks)
{
	struct reservation *reservation, *next;
	HASH_ITER (hh, scheduler->reservations, reservation, next) {
		if (reservation->key.job == job && (reservation->key.is_fallback || !only_fallbacks))
			drop(scheduler, reservation);
	}
}

void reservations_leave_node(struct scheduler *scheduler, uint32_t slot)
{
	struct reservation *next;
	for (struct reservation *one = LIST_FIRST(&scheduler->nodes[slot]->reservations); one != NULL; one = next) {
		next = LIST_NEXT(one, of_node);
		drop(scheduler, one);
	}
}

/* A placement that waits for its victims counts in addition to them, which can hide the reserved room until they have
 * ended. Such batch tasks go back into the queue if the reservation's task has found no place. */
static void requeue_preemptors(struct scheduler *scheduler, const struct reservation *reservation)
{
	const struct job *job = scheduler_job_find(scheduler, reservation->key.job);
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

bool reservations_expire(struct scheduler *scheduler, msec now)
{
	struct reservation *reservation, *next;
	if (now < scheduler->reservations_due)
		return false;
	scheduler->reservations_due = MSEC_NEVER;
	HASH_ITER (hh, scheduler->reservations, reservation, next) {
		const struct job *job = scheduler_job_find(scheduler, reservation->key.job);
		if (reservation->due <= now && job != NULL && job->delays.size > 0 && job->settings->group)
			reservation->due = job_first_delay(job); /* A group has its turn after its last backoff. */
		if (reservation->due <= now) {
			requeue_preemptors(scheduler, reservation);
			drop(scheduler, reservation);
		} else {
			scheduler->reservations_due = msec_earlier(scheduler->reservations_due, reservation->due);
		}
	}
	return true;
}
