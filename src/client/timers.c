#include "client/timers.h"
#include "os/clock.h"

#include <time.h>

msec timers_now(void)
{
	return clock_us(CLOCK_BOOTTIME) / 1000;
}

void timers_finish(struct timers *timers)
{
	heap_finish(&timers->heap);
}

static bool timer_before(const void *left, const void *right)
{
	return ((const struct timer *)left)->at < ((const struct timer *)right)->at;
}

static void timer_moved(void *item, size_t index)
{
	((struct timer *)item)->place = index == HEAP_OUT ? 0 : index + 1;
}

void timers_set(struct timers *timers, struct timer *timer, msec at)
{
	if (timer->place != 0)
		heap_remove(&timers->heap, timer->place - 1);
	if (at == MSEC_NEVER)
		return;
	timer->at = at;
	/* Set here, so that a zeroed struct timers is valid. */
	timers->heap.before = timer_before;
	timers->heap.moved = timer_moved;
	heap_insert(&timers->heap, timer);
}

msec timers_next(const struct timers *timers)
{
	const struct timer *first = heap_top(&timers->heap);
	return first != NULL ? first->at : MSEC_NEVER;
}

struct timer *timers_take_due(struct timers *timers, msec now)
{
	struct timer *first = heap_top(&timers->heap);
	if (first == NULL || first->at > now)
		return NULL;
	heap_remove(&timers->heap, 0);
	return first;
}
