/* The hybrid logical clock of extensions and RPC. It is separate from the clock of the Raft log, so that a timestamp
 * which an extension observes cannot make workflow timers fire early. */
#include "extension/internal.h"
#include "os/clock.h"

#include <time.h>

uint64_t clock_stamp(struct extensions *runtime, msec wall)
{
	pthread_mutex_lock(&runtime->clock_lock);
	uint64_t timestamp = clock_next(&runtime->clock, wall);
	pthread_mutex_unlock(&runtime->clock_lock);
	return timestamp;
}

int clock_witness(struct extensions *runtime, uint64_t timestamp, msec wall)
{
	pthread_mutex_lock(&runtime->clock_lock);
	int code = clock_observe(&runtime->clock, timestamp, wall);
	pthread_mutex_unlock(&runtime->clock_lock);
	return code;
}

uint64_t clusterd_clock_now(struct clusterd_extension *extension)
{
	return clock_stamp(extension->runtime, wall_ms());
}

int clusterd_clock_observe(struct clusterd_extension *extension, uint64_t timestamp)
{
	return clock_witness(extension->runtime, timestamp, wall_ms());
}

int clusterd_clock_compare(uint64_t left, uint64_t left_node, uint64_t right, uint64_t right_node)
{
	if (left != right)
		return left < right ? -1 : 1;
	return left_node < right_node ? -1 : left_node > right_node;
}

struct clock clock_snapshot(struct extensions *runtime)
{
	pthread_mutex_lock(&runtime->clock_lock);
	struct clock clock = runtime->clock;
	pthread_mutex_unlock(&runtime->clock_lock);
	return clock;
}
