/* Jobs of one task that the tests of the order and of holds add, run and end. A node has 4 CPUs and 1 GiB. */
#ifndef CLUSTERD_UNIT_SCHEDULER_ORDER_H
#define CLUSTERD_UNIT_SCHEDULER_ORDER_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler_fixture.h"

#include <stdio.h>

enum { LARGE = 1000, JOBS_MAX = 2000 };

static const struct definition any_process;
static const struct job_settings *settings_of[JOBS_MAX];
static uint64_t allocation_of[JOBS_MAX];

static inline struct job_settings *batch(struct fixture *fixture, uint32_t cpus)
{
	struct job_settings *settings = settings_make(fixture, JOB_BATCH, JOB_PACK, 1);
	settings->cpu = cpus * 1000;
	return settings;
}

static inline struct job_settings *step(struct fixture *fixture, uint32_t cpus)
{
	struct job_settings *settings = batch(fixture, cpus);
	settings->step_of = &any_process;
	return settings;
}

static inline void add(struct fixture *fixture, uint64_t job, const struct job_settings *settings, uint64_t instance,
                       int32_t priority)
{
	settings_of[job] = settings;
	scheduler_job_role(fixture->scheduler, job,
	                   (struct scheduler_role){.instance = instance, .priority = priority, .yields = true});
	add_job(fixture, job, settings);
}

/* The job that is placed next, or 0. */
static inline uint64_t next(struct fixture *fixture)
{
	struct scheduler_placement found;
	if (!scheduler_next(fixture->scheduler, fixture->now, &found))
		return 0;
	msec timeout = settings_of[found.job]->timeout;
	allocation_of[found.job] = ++fixture->last_allocation;
	const struct scheduler_allocation allocation = {.id = allocation_of[found.job],
	                                                .job = found.job,
	                                                .task = found.task,
	                                                .node = found.node,
	                                                .timeout_at = timeout != 0 ? fixture->now + timeout : 0};
	scheduler_allocated(fixture->scheduler, &allocation, settings_of[found.job]);
	return found.job;
}

static inline void end(struct fixture *fixture, uint64_t job)
{
	scheduler_released(fixture->scheduler, allocation_of[job]);
	scheduler_job_remove(fixture->scheduler, job);
}

static inline const char *explained(struct fixture *fixture, uint64_t job)
{
	static char text[1000];
	struct buffer out = BUFFER_EMPTY;
	scheduler_explain(fixture->scheduler, job, &out);
	snprintf(text, sizeof text, "%s", buffer_string(&out));
	buffer_finish(&out);
	return text;
}

/* The job that holds node 1, or 0. */
static inline uint64_t holder(struct fixture *fixture)
{
	uint64_t job = JOBS_MAX;
	while (job > 0 && scheduler_hold_of(fixture->scheduler, job).node != 1)
		job--;
	return job;
}

static inline void pass(struct fixture *fixture, msec time)
{
	fixture->now += time;
	assert_int_equal(next(fixture), 0);
}

static inline void add_service(struct fixture *fixture, uint64_t job)
{
	struct job_settings *service = settings_make(fixture, JOB_SERVICE, JOB_SPREAD, 1);
	service->cpu = 3000;
	add(fixture, job, service, 0, 0);
	assert_int_equal(next(fixture), 0);
}

#endif
