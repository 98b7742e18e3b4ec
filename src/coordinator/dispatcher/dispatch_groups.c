/* Groups of workers. A call that is meant for a group goes only to its workers, and they get no other calls. The leader
 * makes a group of the tasks of each build, and scales it by what these functions report. */
#include "coordinator/dispatcher/dispatch_internal.h"

#include "base/memory.h"
#include "coordinator/dispatcher/dispatch_slots.h"

void dispatch_place_join(struct place *place, const void *group)
{
	place->group = group;
}

uint32_t dispatch_place_take_peak(struct place *place)
{
	uint32_t now = place_demand(place);
	place->taken_peak = place->peak > now ? place->peak : now;
	place->peak = 0;
	return place->taken_peak;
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

static bool waits_for_group(const struct waiting *queue)
{
	return queue->group != NULL && queue->state != QUEUE_EMPTY && !process_is_scheduled(&queue->process->settings);
}

void dispatch_backlogs(const struct dispatch *dispatch, void (*each)(void *context, const void *group, size_t calls),
                       void *context)
{
	for (const struct waiting *queue = dispatch->queues; queue != NULL; queue = queue->hh.next) {
		if (waits_for_group(queue))
			each(context, queue->group, startable(dispatch, queue));
	}
}

struct worker_kind {
	const struct place *example;
	struct slot_kind load;
};

/* The order is nearly always the same too, so the search for each name begins at its own position. */
static bool offer_same_names(const struct place *one, const struct place *other)
{
	size_t count = one->offer_count;
	bool same = other->offer_count == count;
	for (size_t i = 0; i < count && same; i++) {
		same = false;
		for (size_t j = 0; j < count && !same; j++)
			same = slice_equal(one->offers[i].process, other->offers[(i + j) % count].process);
	}
	return same;
}

/* Adds the kind if it is new. */
static struct slot_kind *kind_of(struct worker_kind *kinds, size_t *count, const struct place *place)
{
	size_t at = 0;
	while (at < *count && !offer_same_names(kinds[at].example, place))
		at++;
	if (at == *count)
		kinds[(*count)++] = (struct worker_kind){.example = place};
	return &kinds[at].load;
}

static struct slot_kind *only_kind_for(struct worker_kind *kinds, size_t count, const struct waiting *queue)
{
	struct slot_kind *found = NULL;
	for (size_t i = 0; i < count; i++) {
		if (kinds[i].example->group != queue->group || !place_serves(kinds[i].example, queue->process))
			continue;
		if (found != NULL)
			return NULL;
		found = &kinds[i].load;
	}
	return found;
}

void dispatch_add_slot_kinds(const struct dispatch *dispatch, const struct place_list *workers,
                             struct scaling_load *load)
{
	struct worker_kind *kinds = mem_array(workers->count, sizeof *kinds);
	size_t count = 0;
	for (size_t i = 0; i < workers->count; i++) {
		struct slot_kind *kind = kind_of(kinds, &count, workers->items[i]);
		kind->slots += workers->items[i]->credit;
		kind->running += workers->items[i]->taken_peak;
	}
	for (const struct waiting *queue = dispatch->queues; queue != NULL; queue = queue->hh.next) {
		struct slot_kind *kind = waits_for_group(queue) ? only_kind_for(kinds, count, queue) : NULL;
		if (kind != NULL)
			kind->waiting += startable(dispatch, queue);
	}
	for (size_t i = 0; i < count; i++)
		scaling_add_kind(load, kinds[i].load);
	mem_free(kinds);
}

void dispatch_each_waiting(const struct dispatch *dispatch,
                           void (*each)(void *context, uint64_t instance, uint32_t ref), void *context)
{
	for (const struct work *work = dispatch->works; work != NULL; work = work->hh.next) {
		if (work->place == NULL)
			each(context, work->key.instance, (uint32_t)work->key.ref);
	}
}
