/* The sliding window of a rate limit. */
#include "coordinator/dispatcher/throttle.h"

#include "base/memory.h"

msec throttle_next_start(const struct throttle *throttle, const struct process_settings *settings, msec now)
{
	if (settings->rate_count == 0 || throttle->end - throttle->first < settings->rate_count)
		return now;
	msec next = throttle->starts[throttle->end - settings->rate_count] + settings->rate_period;
	return next > now ? next : now;
}

void throttle_note_start(struct throttle *throttle, const struct process_settings *settings, msec time)
{
	if (settings->rate_count == 0)
		return;
	if (settings->rate_period > throttle->period)
		throttle->period = settings->rate_period;
	if (throttle->end > throttle->first && time < throttle->starts[throttle->end - 1])
		time = throttle->starts[throttle->end - 1];
	while (throttle->first < throttle->end && throttle->starts[throttle->first] + throttle->period <= time)
		throttle->first++;
	if (throttle->first > throttle->end / 2) {
		throttle->end -= throttle->first;
		memmove(throttle->starts, throttle->starts + throttle->first, throttle->end * sizeof *throttle->starts);
		throttle->first = 0;
	}
	mem_grow(throttle->starts, throttle->capacity, throttle->end + 1);
	throttle->starts[throttle->end++] = time;
}
