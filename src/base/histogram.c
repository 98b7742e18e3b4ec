/* The histogram described in histogram.h. */
#include "base/histogram.h"

const int64_t histogram_bounds_us[HISTOGRAM_BOUNDS] = {
	100,    500,    1000,    2500,    5000,     10000,    25000,     50000,      100000,
	250000, 500000, 1000000, 2500000, 10000000, 60000000, 300000000, 1800000000,
};

void histogram_add(struct histogram *histogram, int64_t duration_us)
{
	int bucket = 0;
	while (bucket < HISTOGRAM_BOUNDS && duration_us > histogram_bounds_us[bucket])
		bucket++;
	histogram->counts[bucket]++;
	histogram->sum_us += duration_us;
}
