/* See send_window.h. */
#include "node/replication/send_window.h"

#define TARGET_MAX_MS 100    /* gossip's probes wait in the same queue, whatever the election timeout is */
#define BYTES_PER_MS_MIN 400 /* assumed of every link */
#define WINDOW_MAX (8u << 20)
#define ROUND_TRIP_MAX_MS 400
#define PERIOD_MS 2000

uint64_t recent_bytes_get(const struct recent_bytes *recent, msec span, msec now)
{
	msec age = now - recent->at;
	return age < span ? recent->bytes * (uint64_t)(span - age) / (uint64_t)span : 0;
}

void recent_bytes_add(struct recent_bytes *recent, uint64_t bytes, msec span, msec now)
{
	*recent = (struct recent_bytes){recent_bytes_get(recent, span, now) + bytes, now};
}

void send_window_init(struct send_window *window, msec election_timeout)
{
	*window = (struct send_window){.target = msec_earlier(election_timeout / 4, TARGET_MAX_MS),
	                               .round_trip = MSEC_NEVER,
	                               .period.shortest = MSEC_NEVER};
}

static msec span_of(const struct send_window *window)
{
	return window->target + msec_earlier(window->round_trip, ROUND_TRIP_MAX_MS) * 3 / 2;
}

static uint64_t minimum_of(const struct send_window *window)
{
	return (uint64_t)window->target * BYTES_PER_MS_MIN;
}

uint64_t send_window_size(const struct send_window *window, msec now)
{
	uint64_t size = recent_bytes_get(&window->acknowledged, span_of(window), now);
	return size < minimum_of(window) ? minimum_of(window) : size < WINDOW_MAX ? size : WINDOW_MAX;
}

/* A longer round trip is believed only if neither this window nor a like one can have caused it. Otherwise each period would
 * add the queue of the one before. */
static void end_period(struct send_window *window, msec now)
{
	bool unexplained = !window->period.above_minimum && window->period.shortest > span_of(window) * 5 / 4;
	if (!window->period.full || unexplained)
		window->round_trip = window->period.shortest;
	window->period.ends = now + PERIOD_MS;
	window->period.shortest = MSEC_NEVER;
	window->period.full = window->period.above_minimum = false;
}

void send_window_acknowledged(struct send_window *window, uint64_t bytes, msec round_trip, bool full, msec now)
{
	window->round_trip = msec_earlier(window->round_trip, round_trip);
	recent_bytes_add(&window->acknowledged, bytes, span_of(window), now);
	window->period.shortest = msec_earlier(window->period.shortest, round_trip);
	window->period.full |= full;
	window->period.above_minimum |= window->acknowledged.bytes > minimum_of(window);
	if (now >= window->period.ends)
		end_period(window, now);
}
