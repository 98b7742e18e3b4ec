/* Groups of workers. A call that is meant for a group goes only to its workers, and they get no other calls. The leader
 * makes a group of the tasks of each build, and scales it by what these functions report. */
#include "coordinator/dispatch_internal.h"

void dispatch_place_join(struct place *place, const void *group)
{
	place->group = group;
}

uint32_t dispatch_place_take_peak(struct place *place)
{
	uint32_t now = place_demand(place);
	uint32_t peak = place->peak > now ? place->peak : now;
	place->peak = 0;
	return peak;
}

/* More tasks would not start more calls than the step's `concurrency` allows for each value that is below it. */
static size_t startable(const struct dispatch *dispatch, const struct waiting *queue)
{
	const struct definition *process = queue->process;
	if (dispatch->source.limits != NULL)
		process = dispatch->source.limits(dispatch->source.context, process);
	size_t limit = process->settings.concurrency * queue->lanes.size;
	size_t count = queue->count + queue->deferred;
	return limit != 0 && limit < count ? limit : count;
}

void dispatch_backlogs(const struct dispatch *dispatch, void (*each)(void *context, const void *group, size_t calls),
                       void *context)
{
	for (const struct waiting *queue = dispatch->queues; queue != NULL; queue = queue->hh.next) {
		if (queue->group != NULL && queue->state != QUEUE_EMPTY &&
		    !process_is_scheduled(&queue->process->settings))
			each(context, queue->group, startable(dispatch, queue));
	}
}

void dispatch_each_waiting(const struct dispatch *dispatch,
                           void (*each)(void *context, uint64_t instance, uint32_t ref), void *context)
{
	for (const struct work *work = dispatch->works; work != NULL; work = work->hh.next) {
		if (work->place == NULL)
			each(context, work->key.instance, (uint32_t)work->key.ref);
	}
}
