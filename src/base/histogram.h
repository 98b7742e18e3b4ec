/* Counts durations in fixed buckets, from 100 microseconds to half an hour. Start with {0}. */
#ifndef CLUSTERD_BASE_HISTOGRAM_H
#define CLUSTERD_BASE_HISTOGRAM_H

#include <stdint.h>

#define HISTOGRAM_BOUNDS 17

extern const int64_t histogram_bounds_us[HISTOGRAM_BOUNDS]; /* ascending and inclusive */

struct histogram {
	uint64_t counts[HISTOGRAM_BOUNDS + 1]; /* not cumulative; the last has no bound */
	int64_t sum_us;
};

void histogram_add(struct histogram *histogram, int64_t duration_us);

#endif
