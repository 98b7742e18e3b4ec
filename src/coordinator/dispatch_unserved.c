/* Finds the calls that no place serves or has room for, without visiting each of them. */
#include "coordinator/dispatch_internal.h"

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
