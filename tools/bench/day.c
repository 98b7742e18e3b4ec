/* A simulated day of the scheduler alone: 20 nodes of 8 cores, and a backlog of 200 steps of 1 to 60 minutes, of which one
 * in 50 needs a whole node. Each step that starts is replaced in the backlog. It prints how busy the cores were, and the
 * longest waits, including those of steps that have not started by the end.
 *   clusterd-bench-day [SEED] */
#include "base/time.h"
#include "coordinator/scheduler/scheduler.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { NODES = 20, CORES = 8, BACKLOG = 200, STEPS_MAX = 20000, MINUTE = 60000, DAY = 24 * 60 * MINUTE };

static struct step {
	bool is_whole;
	msec added, started, length;
} steps[STEPS_MAX];
static uint64_t step_count;
static struct job_settings settings[2]; /* by `is_whole` */
static struct random choices;

static void add_step(struct scheduler *scheduler, msec now)
{
	uint64_t id = ++step_count;
	assert(id < STEPS_MAX);
	steps[id] = (struct step){id % 50 == 0, now, DAY, MINUTE + (msec)random_below(&choices, (uint64_t)59 * MINUTE)};
	scheduler_job_role(scheduler, id, (struct scheduler_role){.instance = 1, .yields = true});
	scheduler_job_add(scheduler, id, &settings[steps[id].is_whole], 0, 1);
}

static void run_day(struct scheduler *scheduler)
{
	uint64_t running[NODES * CORES];
	size_t count = 0;
	struct scheduler_placement found;
	for (msec now = 1; now < DAY; now += 1000) {
		for (size_t i = count; i-- > 0;) {
			uint64_t id = running[i];
			if (steps[id].started + steps[id].length > now)
				continue;
			scheduler_released(scheduler, id);
			scheduler_job_remove(scheduler, id);
			running[i] = running[--count];
		}
		while (scheduler_next(scheduler, now, &found)) {
			const struct scheduler_allocation placed = {
				.id = found.job, .job = found.job, .node = found.node};
			scheduler_allocated(scheduler, &placed, &settings[steps[found.job].is_whole]);
			steps[found.job].started = now;
			running[count++] = found.job;
			add_step(scheduler, now);
		}
	}
}

static void report(void)
{
	msec busy = 0, longest[2] = {0};
	for (const struct step *step = steps + 1; step <= steps + step_count; step++) {
		busy += msec_earlier(step->length, DAY - step->started) * (step->is_whole ? CORES : 1);
		if (step->started - step->added > longest[step->is_whole])
			longest[step->is_whole] = step->started - step->added;
	}
	printf("%.1f %% of the cores were busy. The longest wait was %lld minutes for a core, and %lld for a node.\n",
	       100.0 * (double)busy / ((double)DAY * (NODES * CORES)), (long long)longest[0] / MINUTE,
	       (long long)longest[1] / MINUTE);
}

int main(int argc, char **argv)
{
	static const struct definition process;
	choices.state = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
	struct scheduler *scheduler = scheduler_create(choices.state);
	for (size_t i = 0; i < 2; i++)
		settings[i] = (struct job_settings){.type = JOB_BATCH,
		                                    .placement = JOB_PACK,
		                                    .count = 1,
		                                    .priority = 50,
		                                    .cpu = i == 0 ? 1000 : CORES * 1000,
		                                    .step_of = &process};
	for (uint64_t id = 1; id <= NODES; id++)
		scheduler_node_set(
			scheduler,
			&(struct scheduler_node){
				.id = id, .name = SLICE("node"), .cpu = CORES * 1000, .eligible = true, .up = true});
	while (step_count < BACKLOG)
		add_step(scheduler, 0);
	run_day(scheduler);
	report();
	scheduler_destroy(scheduler);
	return 0;
}
