/* The system's clocks, for code that is not pure and cannot use the event loop's time, which stands still during an
 * iteration and belongs to one thread. */
#ifndef CLUSTERD_OS_CLOCK_H
#define CLUSTERD_OS_CLOCK_H

#include "base/time.h"

#include <time.h>

static inline int64_t clock_us(clockid_t clock)
{
	struct timespec now;
	clock_gettime(clock, &now);
	return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static inline msec monotonic_ms(void)
{
	return clock_us(CLOCK_MONOTONIC) / 1000;
}

static inline msec wall_ms(void)
{
	return clock_us(CLOCK_REALTIME) / 1000;
}

#endif
