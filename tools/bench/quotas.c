/* Measures what quotas cost the scheduler. 100,000 personal jobs of 50 owners wait for 50 nodes, and each task that ends is
 * replaced until none is left. The quotas of one run bind, and those of another never do. */
#include "coordinator/scheduler/scheduler.h"
#include "records/node_tags.h"

#include <stdio.h>
#include <time.h>

enum { NODES = 50, NODE_CPUS = 16, OWNERS = 50, SHAPES = 4, JOBS = 100000, REPEATS = 3 };

static struct job_settings settings[OWNERS * SHAPES];

static struct quota same_for_all(void *context, struct slice owner)
{
	(void)owner;
	return *(const struct quota *)context;
}

static double cpu_seconds(void)
{
	struct timespec time;
	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
	return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void add_nodes(struct scheduler *scheduler)
{
	const struct slice tag = SLICE(TAG_PEOPLE ANY_PERSON);
	for (uint64_t id = 1; id <= NODES; id++)
		scheduler_node_set(scheduler, &(struct scheduler_node){.id = id,
		                                                       .name = SLICE("node"),
		                                                       .tags = &tag,
		                                                       .tag_count = 1,
		                                                       .cpu = NODE_CPUS * 1000,
		                                                       .memory = UINT64_C(64) << 30,
		                                                       .eligible = true,
		                                                       .up = true});
}

static double run(int64_t cpus)
{
	static uint64_t job_of[JOBS + 1];
	struct quota quota = {.of = {cpus * 1000, POLICY_NONE, POLICY_NONE}};
	struct scheduler *scheduler = scheduler_create(1);
	struct scheduler_placement found;
	uint64_t placed = 0;
	add_nodes(scheduler);
	double start = cpu_seconds();
	if (cpus != 0)
		scheduler_set_quotas(scheduler, same_for_all, &quota);
	for (uint64_t job = 1; job <= JOBS; job++) {
		scheduler_job_role(scheduler, job, (struct scheduler_role){.yields = true});
		scheduler_job_add(scheduler, job, &settings[job % (OWNERS * SHAPES)], 0, 1);
	}
	for (uint64_t ended = 1; ended <= JOBS; ended++) {
		while (scheduler_next(scheduler, 0, &found)) {
			job_of[++placed] = found.job;
			scheduler_allocated(
				scheduler,
				&(struct scheduler_allocation){.id = placed, .job = found.job, .node = found.node},
				&settings[found.job % (OWNERS * SHAPES)]);
		}
		scheduler_released(scheduler, ended);
		scheduler_job_remove(scheduler, job_of[ended]);
	}
	double seconds = cpu_seconds() - start;
	scheduler_destroy(scheduler);
	return placed == JOBS ? seconds : -1;
}

int main(void)
{
	static char names[OWNERS][8];
	static const int64_t limits[] = {0, 1000, 20, 12};
	double best[sizeof limits / sizeof *limits] = {0};
	for (uint32_t i = 0; i < OWNERS * SHAPES; i++) {
		snprintf(names[i % OWNERS], sizeof names[0], "user%u", i % OWNERS);
		settings[i] = (struct job_settings){.type = JOB_BATCH,
		                                    .placement = JOB_PACK,
		                                    .priority = 50,
		                                    .count = 1,
		                                    .cpu = 1000 * (1 + i / OWNERS),
		                                    .owner = slice_of(names[i % OWNERS])};
	}
	for (size_t i = 0; i < REPEATS * sizeof limits / sizeof *limits; i++) {
		size_t which = i % (sizeof limits / sizeof *limits);
		double seconds = run(limits[which]);
		if (seconds < 0) {
			fputs("some jobs were never placed\n", stderr);
			return 1;
		}
		best[which] = best[which] == 0 || seconds < best[which] ? seconds : best[which];
	}
	printf("without quotas: %.3f s\n", best[0]);
	for (size_t i = 1; i < sizeof limits / sizeof *limits; i++)
		printf("with %lld CPUs for each owner: %.2f times that\n", (long long)limits[i], best[i] / best[0]);
	return 0;
}
