/* The dispatcher's part in steps with resources. It does not choose their nodes: it admits them to the scheduler, which
 * is one more place. A call stays there until its job has ended, and so counts against `concurrency`.
 *
 * Only a few calls of each queue may wait at the scheduler, so that a backlog stays on disk. A bound for all queues together
 * would let an impossible request block the others. Calls of a lower priority do not count, for the same reason. */
#include "coordinator/dispatcher/dispatch_internal.h"

struct place *admission_place(const struct work *work)
{
	uint32_t ahead = 0;
	const struct work *other;
	LIST_FOREACH (other, &work->queue->unplaced, unplaced_link) {
		if (other->options.priority >= work->options.priority && ++ahead == DISPATCH_UNPLACED_MAX)
			return NULL;
	}
	return work->queue->places[0];
}

struct call_id dispatch_oldest_unplaced(const struct dispatch *dispatch, const struct definition *process,
                                        const void *group)
{
	const struct waiting *queue = dispatch_queue_find(dispatch, process, group);
	struct call_id oldest = {0};
	for (const struct work *work = queue != NULL ? LIST_FIRST(&queue->unplaced) : NULL; work != NULL;
	     work = LIST_NEXT(work, unplaced_link))
		oldest = (struct call_id){work->key.instance, (uint32_t)work->key.ref, work->attempt};
	return oldest;
}

void work_set_unplaced(struct work *work, bool unplaced)
{
	if (unplaced && !work->is_unplaced)
		LIST_INSERT_HEAD(&work->queue->unplaced, work, unplaced_link);
	else if (!unplaced && work->is_unplaced)
		LIST_REMOVE(work, unplaced_link);
	work->is_unplaced = unplaced;
}

void dispatch_admitted(struct dispatch *dispatch, msec now, struct call_id call, const struct definition *process,
                       struct place *place, struct ready_options options, bool placed)
{
	struct work *work = work_find(dispatch, call.instance, call.ref);
	if (work == NULL || work->place != place || work->attempt != call.attempt) {
		work = work_adopt(dispatch, call, process, place, options.group);
		work->options.priority = options.priority;
	} else if (work->is_unplaced != placed) {
		return;
	}
	msec start_timeout = placed ? 0 : process->settings.start_timeout;
	work->since = now;
	work_set_unplaced(work, !placed);
	work_set_deadline(dispatch, work, start_timeout != 0 ? now + start_timeout : MSEC_NEVER, EXPIRY_START);
	if (placed && work->queue->state == QUEUE_BLOCKED)
		dispatch_queue_enter(dispatch, work->queue, QUEUE_RUNNABLE);
}
