/* The tables rollout and job_port. Both describe active jobs only. */
#ifndef CLUSTERD_CATALOG_JOB_ROLLOUTS_H
#define CLUSTERD_CATALOG_JOB_ROLLOUTS_H

#include "catalog/catalog.h"
#include "catalog/tables/columns.h"

/* clang-format off */
#define ROLLOUT_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, job, number) \
	NEXT(struct slice, kind, name) \
	NEXT(struct slice, state, name) \
	NEXT(uint32_t, version, number) \
	NEXT(uint32_t, previous_version, optional) \
	NEXT(struct slice, reason, text) \
	NEXT(msec, started_ms, optional) \
	NEXT(msec, finished_ms, optional) \
	NEXT(bool, promoted, number) \
	NEXT(bool, restart, number) \
	NEXT(uint64_t, first_allocation, number) \
	NEXT(uint64_t, revision, number) \
	NEXT(bool, was_unhealthy, optional)
struct catalog_rollout { ROW_MEMBERS(ROLLOUT_COLUMNS) };
/* clang-format on */

int catalog_rollout_put(struct catalog *catalog, const struct catalog_rollout *row);
/* Calls `each` for all rows, ordered by job, until it returns an error. */
int catalog_rollouts(struct catalog *catalog, int (*each)(void *context, const struct catalog_rollout *rollout),
                     void *context);

/* clang-format off */
#define JOB_PORT_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, job, number) \
	NEXT(uint32_t, version, number) \
	NEXT(uint32_t, position, number) \
	NEXT(struct slice, name, text) \
	NEXT(bool, checked, number)
struct catalog_job_port { ROW_MEMBERS(JOB_PORT_COLUMNS) };
/* clang-format on */

int catalog_job_port_put(struct catalog *catalog, const struct catalog_job_port *row);
/* Deletes the rows of a job from both tables. */
int catalog_job_details_delete(struct catalog *catalog, uint64_t job);

#endif
