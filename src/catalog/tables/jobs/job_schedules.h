/* The tables schedule, schedule_queue and schedule_skip, which describe active periodic jobs. */
#ifndef CLUSTERD_CATALOG_JOB_SCHEDULES_H
#define CLUSTERD_CATALOG_JOB_SCHEDULES_H

#include "catalog/catalog.h"
#include "catalog/tables/columns.h"

#define SCHEDULE_SKIPS_KEPT 1000 /* rows for each job */

/* clang-format off */
#define SCHEDULE_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, job, number) \
	NEXT(bool, paused, number) \
	NEXT(uint64_t, backfill_run, optional) \
	NEXT(msec, suspended_ms, optional) \
	NEXT(bool, held_by_admin, optional)
struct catalog_schedule { ROW_MEMBERS(SCHEDULE_COLUMNS) };
/* clang-format on */

int catalog_schedule_put(struct catalog *catalog, const struct catalog_schedule *row);
/* ERR_NOT_FOUND: the job has no row. */
int catalog_schedule_read(struct catalog *catalog, uint64_t job, struct catalog_schedule *ret_schedule);
int catalog_schedule_delete(struct catalog *catalog, uint64_t job); /* from all three tables */

/* Scheduled times from `first` to `last`. */
struct catalog_times {
	msec first;
	msec last;
	uint64_t count; /* of skipped times, 0 means unknown */
};

/* A job has two queues: one for a backfill, and one for a regular time that waits for a run to end. */
int catalog_schedule_enqueue(struct catalog *catalog, uint64_t job, bool backfill, msec due);
int catalog_schedule_queued(struct catalog *catalog, uint64_t job, bool backfill, struct catalog_times *ret_times);
int catalog_schedule_dequeue(struct catalog *catalog, uint64_t job, bool backfill, msec up_to);

/* Extends the job's newest row if that has the same reason and ends just before these times. `next` is the scheduled
 * time that follows them; 0 if it is not known. */
int catalog_schedule_skip(struct catalog *catalog, uint64_t job, const struct catalog_times *times, struct slice reason,
                          msec next);

/* The periodic job whose newest run of this workflow instance has failed; 0 if there is none. */
int catalog_schedule_of_failed(struct catalog *catalog, uint64_t instance, uint64_t *ret_job);

#endif
