/* Keeps instances of a workflow function from beginning faster than the workers take their runs.
 *
 * Activations need no credit, so in a burst every instance would begin at once and then wait for a slot. The workers'
 * caches would overflow, and each function would be replayed for its run and again for the run's outcome. New instances
 * therefore wait while many others of their workflow wait for a slot. If those wait for long, the steps are slow, replays
 * cost little beside them, and new instances begin so that they can set their timers and take their signals. If the
 * workflow has `limit_by`, only the instances with the same value count.
 *
 * A worker handles its activations in their order, so the turns of those values mean little if one value's backlog fills
 * the worker. Each value therefore has only about as many unanswered first activations as the workers have slots.
 *
 * A worker starts a function's runs by itself if it has a free slot, which saves two round trips. It is told not to while
 * calls of a higher priority wait for its slots, or calls of the same priority have waited for long. */
#include "coordinator/dispatcher/dispatch_internal.h"

#define BACKLOG_INSTANCES 64
#define BACKLOG_AGE_MS 5000
/* A worker with fewer slots counts as having this many, so that its polls still carry batches. */
#define BEGINNING_MIN 16

bool work_begins_instance(const struct work *work)
{
	return work->queue->process->duty == DUTY_ACTIVATION && (work->key.ref & INT32_MAX) == 1;
}

static bool is_long(const struct dispatch *dispatch, const struct lane *lane)
{
	const void *ticket = ((const struct work *)fair_queue_first(&lane->works))->options.ticket;
	return fair_queue_owner_count(&lane->works) >= BACKLOG_INSTANCES ||
	       (ticket != NULL && dispatch->source.has_deferred(ticket));
}

static bool fills_workers(const struct lane *lane)
{
	uint32_t beginning = lane_beginning(lane);
	uint64_t room = 0;
	for (size_t i = 0; i < lane->queue->place_count && room <= beginning; i++) {
		uint32_t credit = lane->queue->places[i]->credit;
		room += credit > BEGINNING_MIN ? credit : BEGINNING_MIN;
	}
	return room != 0 && beginning >= room;
}

bool pacing_holds(struct dispatch *dispatch, const struct work *work, msec now)
{
	if (!work_begins_instance(work))
		return false;
	if (fills_workers(work->lane))
		return true;
	const struct definition *run = work->queue->process - DUTY_ACTIVATION + DUTY_RUN;
	const struct waiting *runs = dispatch_queue_find(dispatch, run, work->queue->group);
	const struct lane *lane = runs != NULL ? lane_of_runs(work->lane, runs) : NULL;
	if (lane == NULL || lane->priority < work->options.priority || !is_long(dispatch, lane))
		return false;
	msec until = ((const struct work *)fair_queue_first(&lane->works))->since + BACKLOG_AGE_MS;
	if (until <= now)
		return false;
	dispatch->paced_until = msec_earlier(dispatch->paced_until, until);
	return true;
}

static bool is_activation_queue(const struct waiting *queue)
{
	return queue->process->duty == DUTY_ACTIVATION || queue->process->duty == DUTY_SUSPECT;
}

static bool needs_slot_first(const struct waiting *queue, const struct work *activation, msec now)
{
	const struct lane *lane = heap_top(&queue->lanes);
	if (is_activation_queue(queue) || queue->process->duty == DUTY_STARTED ||
	    lane->priority < activation->options.priority)
		return false;
	const struct work *first = (const struct work *)fair_queue_first(&lane->works);
	if (lane->priority == activation->options.priority && now < first->since + BACKLOG_AGE_MS)
		return false;
	for (size_t i = 0; i < queue->place_count; i++) {
		if (queue->places[i] == activation->place)
			return lane_obstacle(lane, now) == OBSTACLE_NONE;
	}
	return false;
}

/* The runs of unanswered activations wait in the worker, where the leader does not see them yet. */
static bool higher_activations_fill_slots(const struct work *activation)
{
	const struct place *place = activation->place;
	const struct work *other;
	uint32_t higher = 0;
	TAILQ_FOREACH (other, &place->works, link)
		higher += other->options.priority > activation->options.priority && is_activation_queue(other->queue);
	return higher > 0 && place->running + higher >= place->credit;
}

bool pacing_queues_runs(const struct dispatch *dispatch, const struct work *work, msec now)
{
	const struct waiting *queue;
	if (!is_activation_queue(work->queue))
		return false;
	TAILQ_FOREACH (queue, &dispatch->blocked, link) {
		if (needs_slot_first(queue, work, now))
			return true;
	}
	const struct heap *runnable = &work->queue->namespace->runnable; /* A worker serves only one namespace. */
	for (size_t i = 0; i < runnable->size; i++) {
		if (needs_slot_first(runnable->items[i], work, now))
			return true;
	}
	return higher_activations_fill_slots(work);
}

/* A worker that gets a free slot wakes the queue earlier, like every queue that it serves. */
void pacing_wake(struct dispatch *dispatch, msec now)
{
	if (dispatch->paced_until > now)
		return;
	dispatch->paced_until = MSEC_NEVER;
	while (!TAILQ_EMPTY(&dispatch->blocked))
		dispatch_queue_enter(dispatch, TAILQ_FIRST(&dispatch->blocked), QUEUE_RUNNABLE);
}
