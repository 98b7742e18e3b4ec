/* See job_schedules.h. */
#include "catalog/tables/jobs/job_schedules.h"

#include "catalog/statement.h"

/* Binds as many of the numbers as the statement takes. */
static int prepare(struct catalog *catalog, enum statement_id id, const uint64_t numbers[3],
                   sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	for (int i = 0; result == 0 && i < 3 && i < sqlite3_bind_parameter_count(*ret_statement); i++)
		bind_number(*ret_statement, i + 1, numbers[i]);
	return result;
}

static int run(struct catalog *catalog, enum statement_id id, uint64_t job, uint64_t second, uint64_t third)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, id, (uint64_t[]){job, second, third}, &statement);
	return result == 0 ? statement_run(catalog, statement) : result;
}

/* Reads a row of three numbers. Returns 1, 0 if there is none, or an error. */
static int read_row(struct catalog *catalog, enum statement_id id, uint64_t first, uint64_t second, uint64_t ret_row[3])
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, id, (uint64_t[]){first, second, 0}, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	for (int i = 0; i < 3; i++)
		ret_row[i] = result == 1 ? column_number(statement, i) : 0;
	statement_end(statement);
	return result;
}

int catalog_schedule_put(struct catalog *catalog, const struct catalog_schedule *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_SCHEDULE_PUT, ROW_VALUES(SCHEDULE_COLUMNS));
}

int catalog_schedule_read(struct catalog *catalog, uint64_t job, struct catalog_schedule *ret_schedule)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_SCHEDULE_READ, &statement, sql_number(job));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_schedule, SCHEDULE_COLUMNS);
		*ret_schedule = row;
	}
	statement_end(statement);
	return result == 1 ? 0 : result == 0 ? ERR_NOT_FOUND : result;
}

int catalog_schedule_delete(struct catalog *catalog, uint64_t job)
{
	int result = run(catalog, STATEMENT_SCHEDULE_DELETE, job, 0, 0);
	for (uint64_t backfill = 0; backfill <= 1 && result == 0; backfill++)
		result = run(catalog, STATEMENT_SCHEDULE_DEQUEUE, job, backfill, INT64_MAX);
	return result == 0 ? run(catalog, STATEMENT_SKIPS_PRUNE, job, 0, 0) : result;
}

int catalog_schedule_enqueue(struct catalog *catalog, uint64_t job, bool backfill, msec due)
{
	return run(catalog, STATEMENT_SCHEDULE_ENQUEUE, job, backfill, (uint64_t)due);
}

int catalog_schedule_queued(struct catalog *catalog, uint64_t job, bool backfill, struct catalog_times *ret_times)
{
	uint64_t row[3] = {0};
	int result = read_row(catalog, STATEMENT_SCHEDULE_QUEUED, job, backfill, row);
	if (result < 0)
		return result;
	*ret_times = (struct catalog_times){(msec)row[0], (msec)row[1], row[2]};
	return 0;
}

int catalog_schedule_dequeue(struct catalog *catalog, uint64_t job, bool backfill, msec up_to)
{
	return run(catalog, STATEMENT_SCHEDULE_DEQUEUE, job, backfill, (uint64_t)up_to);
}

static int write_skip(struct catalog *catalog, enum statement_id id, uint64_t job, const struct catalog_times *times,
                      struct slice reason, msec next)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, id, (uint64_t[]){job, (uint64_t)times->first, (uint64_t)times->last}, &statement);
	if (result != 0)
		return result;
	bind_id(statement, 4, times->count);
	bind_name(statement, 5, reason);
	bind_time(statement, 6, next);
	return statement_run(catalog, statement);
}

int catalog_schedule_skip(struct catalog *catalog, uint64_t job, const struct catalog_times *times, struct slice reason,
                          msec next)
{
	int result = write_skip(catalog, STATEMENT_SKIP_EXTEND, job, times, reason, next);
	if (result != 0 || sqlite3_changes(catalog->database) > 0)
		return result;
	result = write_skip(catalog, STATEMENT_SKIP_INSERT, job, times, reason, next);
	return result == 0 ? run(catalog, STATEMENT_SKIPS_PRUNE, job, SCHEDULE_SKIPS_KEPT, 0) : result;
}

int catalog_schedule_of_failed(struct catalog *catalog, uint64_t instance, uint64_t *ret_job)
{
	uint64_t row[3] = {0};
	int result = read_row(catalog, STATEMENT_RUN_OF_INSTANCE, instance, 0, row);
	if (result < 0)
		return result;
	*ret_job = row[2] != 0 ? row[1] : 0;
	return 0;
}
