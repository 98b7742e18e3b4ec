/* See incomplete_tasks.h. */
#include "catalog/tables/jobs/incomplete_tasks.h"

#include "catalog/statement.h"

int catalog_incomplete_put(struct catalog *catalog, const struct catalog_incomplete_task *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_INCOMPLETE_PUT, ROW_VALUES(INCOMPLETE_TASK_COLUMNS));
}

int catalog_incomplete_delete(struct catalog *catalog, uint64_t job, uint32_t task)
{
	return STATEMENT_RUN(catalog, STATEMENT_INCOMPLETE_DELETE, sql_number(job), sql_number(task));
}

int catalog_incomplete_tasks(struct catalog *catalog, uint64_t job,
                             void (*each)(void *context, const struct catalog_incomplete_task *row), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_INCOMPLETE_LIST, &statement, sql_number(job));
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_incomplete_task, INCOMPLETE_TASK_COLUMNS);
		each(context, &row);
	}
	return result;
}

int catalog_job_retried_by(struct catalog *catalog, uint64_t job, uint64_t *ret_retry)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_JOB_RETRIED_BY, ret_retry, sql_number(job));
}

int catalog_job_set_retried(struct catalog *catalog, uint64_t job, uint64_t retry)
{
	return STATEMENT_RUN(catalog, STATEMENT_JOB_SET_RETRIED, sql_number(job), sql_number(retry));
}
