/* The counters behind the process settings `concurrency` and `rate`. dispatch_limits.c keeps one throttle for each
 * process name and value of `limit_by`.
 *
 * The rate is a sliding window: an attempt may start if fewer than `rate_count` started in the last `rate_period`. */
#ifndef CLUSTERD_COORDINATOR_DISPATCHER_THROTTLE_H
#define CLUSTERD_COORDINATOR_DISPATCHER_THROTTLE_H

#include "workflow/definitions/definition.h"

struct throttle {
	uint32_t running; /* attempts that run, or may still run on an unreachable node; kept by the dispatcher */
	msec period;      /* the longest rate period of any version */
	msec *starts;     /* starts[first … end) are the recent start times, in ascending order */
	size_t first, end, capacity;
};

/* When the last start has left the window; 0 if there was none. */
static inline msec throttle_window_end(const struct throttle *throttle)
{
	return throttle->end > throttle->first ? throttle->starts[throttle->end - 1] + throttle->period : 0;
}

static inline bool throttle_applies(const struct process_settings *settings)
{
	return settings->concurrency != 0 || settings->rate_count != 0;
}

static inline bool throttle_is_full(const struct throttle *throttle, const struct process_settings *settings)
{
	return settings->concurrency != 0 && throttle->running >= settings->concurrency;
}

/* The earliest time at which the rate allows another start, which is `now` if it allows one immediately. */
msec throttle_next_start(const struct throttle *throttle, const struct process_settings *settings, msec now);
/* Counts a start against the rate. A time before that of the previous start counts as that time. */
void throttle_note_start(struct throttle *throttle, const struct process_settings *settings, msec time);

#endif
