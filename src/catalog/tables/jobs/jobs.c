/* job, allocation and job_task: what runs because somebody asked for it. */
#include "catalog/catalog.h"
#include "catalog/statement.h"

/* --- jobs ---------------------------------------------------------------------------------------------------------- */

int catalog_job_insert(struct catalog *catalog, const struct catalog_job *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_JOB_INSERT, ROW_VALUES(JOB_COLUMNS));
}

int catalog_job_update(struct catalog *catalog, const struct catalog_job *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_JOB_UPDATE, ROW_VALUES(JOB_UPDATE_COLUMNS) sql_number(row->id));
}

int catalog_job_by_key(struct catalog *catalog, struct slice key, struct slice name, uint64_t *ret_id)
{
	return statement_by_key(catalog, STATEMENT_JOB_BY_KEY, key, name, ret_id);
}

int catalog_job_state(struct catalog *catalog, uint64_t id, struct buffer *ret_state, struct buffer *ret_error)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_JOB_STATE, &statement, sql_number(id));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		buffer_clear(ret_state);
		buffer_clear(ret_error);
		buffer_append_slice(ret_state, column_text(statement, 0));
		buffer_append_slice(ret_error, column_text(statement, 1));
	}
	statement_end(statement);
	return result;
}

int catalog_jobs_open(struct catalog *catalog, int (*each)(void *context, const struct catalog_job *job), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_JOBS_OPEN, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_job, JOB_COLUMNS);
		result = each(context, &row);
	}
	return result;
}

/* --- allocations --------------------------------------------------------------------------------------------------- */

int catalog_allocation_put(struct catalog *catalog, const struct catalog_allocation *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_ALLOCATION_PUT, ROW_VALUES(ALLOCATION_COLUMNS));
}

int catalog_allocations_open(struct catalog *catalog,
                             int (*each)(void *context, const struct catalog_allocation *allocation), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_ALLOCATIONS_OPEN, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_allocation, ALLOCATION_COLUMNS);
		result = each(context, &row);
	}
	return result;
}

/* --- tasks that wait ----------------------------------------------------------------------------------------------- */

int catalog_task_put(struct catalog *catalog, const struct catalog_task *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_TASK_PUT, ROW_VALUES(JOB_TASK_COLUMNS));
}

int catalog_task_delete(struct catalog *catalog, uint64_t job, uint32_t task)
{
	return STATEMENT_RUN(catalog, STATEMENT_TASK_DELETE, sql_number(job), sql_number(task));
}

int catalog_tasks_delete(struct catalog *catalog, uint64_t job, uint32_t from)
{
	return STATEMENT_RUN(catalog, STATEMENT_TASKS_DELETE, sql_number(job), sql_number(from));
}

int catalog_tasks(struct catalog *catalog, int (*each)(void *context, const struct catalog_task *task), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_TASKS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_task, JOB_TASK_COLUMNS);
		result = each(context, &row);
	}
	return result;
}

/* --- retention ----------------------------------------------------------------------------------------------------- */

static int expire(struct catalog *catalog, enum statement_id id, msec before, int count)
{
	int result = STATEMENT_RUN(catalog, id, sql_number(before), sql_number(count));
	return result == 0 ? sqlite3_changes(catalog->database) : result;
}

static int expire_by_job(struct catalog *catalog, msec before, int count)
{
	int of_old_jobs = expire(catalog, STATEMENT_ALLOCATIONS_EXPIRE_WITH_JOB, before, count);
	if (of_old_jobs < 0)
		return of_old_jobs;
	int of_services = expire(catalog, STATEMENT_SERVICE_ALLOCATIONS_EXPIRE, before, count - of_old_jobs);
	return of_services < 0 ? of_services : of_old_jobs + of_services;
}

int catalog_jobs_expire(struct catalog *catalog, msec before, int count, bool by_job)
{
	if (before <= 0)
		return 0;
	int allocations = by_job ? expire_by_job(catalog, before, count)
	                         : expire(catalog, STATEMENT_ALLOCATIONS_EXPIRE, before, count);
	if (allocations < 0)
		return allocations;
	int tasks = expire(catalog, STATEMENT_INCOMPLETE_EXPIRE, before, count);
	tasks = tasks < 0 ? tasks : catalog_personal_jobs_expire(catalog, before, count);
	int jobs = tasks < 0 ? tasks : expire(catalog, STATEMENT_JOBS_EXPIRE, before, count);
	return jobs < 0 ? jobs : allocations + jobs;
}

int catalog_jobs_finished_before(struct catalog *catalog, msec before, bool by_job)
{
	if (before <= 0)
		return 0;
	int result = STATEMENT_HAS_ROW(catalog, STATEMENT_ALLOCATION_EXPIRED, sql_number(before));
	if (result == 1 && by_job)
		result = STATEMENT_HAS_ROW(catalog, STATEMENT_SERVICE_ALLOCATION_EXPIRED, sql_number(before));
	return result == 0 ? STATEMENT_HAS_ROW(catalog, STATEMENT_JOB_EXPIRED, sql_number(before)) : result;
}
