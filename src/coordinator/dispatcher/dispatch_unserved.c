/* Finds the calls that no place serves or has room for, and tells for how long calls have waited. */
#include "coordinator/dispatcher/dispatch_internal.h"

void dispatch_each_unserved(const struct dispatch *dispatch, msec patience_from,
                            void (*each)(void *context, uint64_t instance, uint32_t ref, size_t count), void *context)
{
	for (const struct waiting *queue = dispatch->queues; queue != NULL; queue = queue->hh.next) {
		const struct lane *lane = heap_top(&queue->lanes);
		const struct work *first = lane != NULL ? (const struct work *)fair_queue_first(&lane->works) : NULL;
		if (first != NULL &&
		    (queue->place_count == 0 || (queue->state == QUEUE_BLOCKED && first->since < patience_from)))
			each(context, first->key.instance, (uint32_t)first->key.ref, queue->count + queue->deferred);
	}
}

uint32_t dispatch_unplaced(const struct dispatch *dispatch)
{
	uint32_t count = 0;
	const struct work *work;
	for (const struct waiting *queue = dispatch->queues; queue != NULL; queue = queue->hh.next) {
		LIST_FOREACH (work, &queue->unplaced, unplaced_link)
			count++;
	}
	return count;
}

void dispatch_each_wait(const struct dispatch *dispatch, dispatch_wait_visitor *each, void *context)
{
	for (const struct work *work = dispatch->works; work != NULL; work = work->hh.next) {
		if (work->place == NULL || work->is_unplaced)
			each(context, work->queue->process,
			     work->options.paused ? MSEC_NEVER : work->since - work->options.waited);
	}
}
