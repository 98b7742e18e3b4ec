/* Time is an argument: only `daemon/host` and the tools read a clock. */
#ifndef CLUSTERD_BASE_TIME_H
#define CLUSTERD_BASE_TIME_H

#include <stdint.h>

typedef int64_t msec; /* milliseconds: since 1970 (stamps, *_ms columns), or on a monotonic clock (deadlines) */

#define MSEC_NEVER INT64_MAX

static inline msec msec_earlier(msec left, msec right)
{
	return left < right ? left : right;
}

/* The delay that follows `delay` in a backoff: twice as long, but from `least` to `most`. */
static inline msec backoff_next(msec delay, msec least, msec most)
{
	return msec_earlier(2 * delay > least ? 2 * delay : least, most);
}

/* The delay after a number of failures in a row. It is `first` after one, and doubles up to `most`. */
static inline msec backoff_after(uint32_t failures, msec first, msec most)
{
	for (uint32_t i = 1; i < failures && first < most; i++)
		first *= 2;
	return msec_earlier(first, most);
}

#endif
