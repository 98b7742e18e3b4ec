/* The table incomplete_task has the tasks that a batch job has given up, and once the job is stopped also all others
 * that it has not completed. Only the tasks that were never placed share a row. The rows expire with their job. */
#ifndef CLUSTERD_CATALOG_INCOMPLETE_TASKS_H
#define CLUSTERD_CATALOG_INCOMPLETE_TASKS_H

#include "catalog/tables/columns.h"

/* clang-format off */
#define INCOMPLETE_TASK_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, job, number) \
	NEXT(uint32_t, first_task, number) \
	NEXT(uint32_t, last_task, number) \
	NEXT(struct slice, error, text) /* why it was given up; NULL: it was not */
struct catalog_incomplete_task { ROW_MEMBERS(INCOMPLETE_TASK_COLUMNS) };

#define INCOMPLETE_TASK_STATEMENTS(X) \
	X(STATEMENT_INCOMPLETE_PUT, "INSERT OR REPLACE INTO incomplete_task" ROW_INSERT(INCOMPLETE_TASK_COLUMNS)) \
	X(STATEMENT_INCOMPLETE_DELETE, "DELETE FROM incomplete_task WHERE job = ?1 AND first_task = ?2") \
	X(STATEMENT_INCOMPLETE_LIST, "SELECT " ROW_NAMES(INCOMPLETE_TASK_COLUMNS) \
	  " FROM incomplete_task WHERE job = ?1 ORDER BY first_task") \
	X(STATEMENT_INCOMPLETE_EXPIRE, "DELETE FROM incomplete_task WHERE job IN (" EXPIRED_JOBS ")") \
	X(STATEMENT_ALLOCATIONS_EXPIRE_WITH_JOB, "DELETE FROM allocation WHERE id IN (" \
	  ALLOCATIONS_OF_OLD_JOBS " ORDER BY j.finished_ms, j.id, a.task, a.id LIMIT ?2)") \
	X(STATEMENT_SERVICE_ALLOCATIONS_EXPIRE, "DELETE FROM allocation WHERE id IN (" \
	  OLD_ALLOCATIONS_OF_SERVICES " ORDER BY j.id, a.finished_ms, a.id LIMIT ?2)") \
	X(STATEMENT_SERVICE_ALLOCATION_EXPIRED, OLD_ALLOCATIONS_OF_SERVICES " LIMIT 1") \
	X(STATEMENT_JOB_RETRIED_BY, "SELECT retried_by FROM job WHERE id = ?1") \
	X(STATEMENT_JOB_SET_RETRIED, "UPDATE job SET retried_by = ?2 WHERE id = ?1")

/* The jobs without allocations among the ?2 oldest that finished before ?1. */
#define EXPIRED_JOBS \
	"SELECT id FROM (SELECT id FROM job INDEXED BY job_finished WHERE finished_ms < ?1" JOB_IS_NOT_KEPT \
	" ORDER BY finished_ms, id LIMIT ?2) AS old WHERE NOT EXISTS (SELECT 1 FROM allocation WHERE job = old.id)"

/* An allocation says where a task's files and output are, so it lasts as long as its job. Only an active job that is not a
 * batch job loses its old allocations, because it may run for ever. */
#define ALLOCATIONS_OF_OLD_JOBS \
	"SELECT a.id FROM job AS j INDEXED BY job_finished CROSS JOIN allocation AS a INDEXED BY allocation_job" \
	" ON a.job = j.id WHERE j.finished_ms < ?1" \
	" AND j.id NOT IN (SELECT kept_job FROM problem_record WHERE kept_job IS NOT NULL)"
#define OLD_ALLOCATIONS_OF_SERVICES \
	"SELECT a.id FROM job AS j INDEXED BY job_finished CROSS JOIN allocation AS a INDEXED BY allocation_ended" \
	" ON a.job = j.id WHERE j.finished_ms IS NULL AND j.type <> 'batch' AND a.finished_ms < ?1"
/* clang-format on */

struct catalog;

int catalog_incomplete_put(struct catalog *catalog, const struct catalog_incomplete_task *row);
int catalog_incomplete_delete(struct catalog *catalog, uint64_t job, uint32_t task);
/* In the order of the tasks. */
int catalog_incomplete_tasks(struct catalog *catalog, uint64_t job,
                             void (*each)(void *context, const struct catalog_incomplete_task *row), void *context);
/* The job that `job retry` has started for this one; 0: none. */
int catalog_job_retried_by(struct catalog *catalog, uint64_t job, uint64_t *ret_retry);
int catalog_job_set_retried(struct catalog *catalog, uint64_t job, uint64_t retry);

#endif
