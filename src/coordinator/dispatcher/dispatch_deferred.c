/* The dispatcher's support for a caller that gives it only some of the ready calls (node/calls/backlog.h). */
#include "coordinator/dispatcher/dispatch_internal.h"

void work_return_ticket(const struct dispatch *dispatch, struct work *work, bool served)
{
	void *ticket = work->options.ticket;
	work->options.ticket = NULL;
	if (ticket != NULL)
		dispatch->source.left(dispatch->source.context, ticket, served);
}

void *dispatch_ticket(const struct dispatch *dispatch, uint64_t instance, uint32_t ref)
{
	const struct work *work = work_find(dispatch, instance, ref);
	return work != NULL ? work->options.ticket : NULL;
}

void dispatch_drop_ticket(struct dispatch *dispatch, uint64_t instance, uint32_t ref)
{
	struct work *work = work_find(dispatch, instance, ref);
	if (work != NULL)
		work_return_ticket(dispatch, work, false);
}

void dispatch_forget_deferred(struct dispatch *dispatch)
{
	for (struct waiting *queue = dispatch->queues; queue != NULL; queue = queue->hh.next)
		queue->deferred = 0;
}

void dispatch_add_deferred(struct dispatch *dispatch, struct call_id like, size_t calls)
{
	work_find(dispatch, like.instance, like.ref)->queue->deferred += calls;
}

enum dispatch_obstacle dispatch_queue_obstacle(const struct dispatch *dispatch, const struct definition *process,
                                               const void *group)
{
	const struct waiting *queue = dispatch_queue_find(dispatch, process, group);
	return queue == NULL ? OBSTACLE_UNKNOWN : queue->place_count == 0 ? OBSTACLE_NO_PLACE : OBSTACLE_CAPACITY;
}
