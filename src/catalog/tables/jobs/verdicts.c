/* See verdicts.h. */
#include "catalog/tables/jobs/verdicts.h"

#include "catalog/statement.h"

static int end(sqlite3_stmt *statement, int result)
{
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_verdict_put(struct catalog *catalog, const struct catalog_verdict *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_VERDICT_PUT, ROW_VALUES(VERDICT_COLUMNS));
}

int catalog_verdict_delete(struct catalog *catalog, uint64_t job)
{
	return STATEMENT_RUN(catalog, STATEMENT_VERDICT_DELETE, sql_number(job));
}

int catalog_verdicts(struct catalog *catalog, int (*each)(void *context, const struct catalog_verdict *row),
                     void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_VERDICTS, &statement);
	if (result != 0)
		return result;
	while (result == 0 && (result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_verdict, VERDICT_COLUMNS);
		result = each(context, &row);
	}
	return end(statement, result);
}

int catalog_awaited_put(struct catalog *catalog, struct slice job_name, const struct catalog_awaited *row)
{
	if (row == NULL)
		return STATEMENT_RUN(catalog, STATEMENT_AWAITED_DELETE, sql_name(job_name));
	return STATEMENT_RUN(catalog, STATEMENT_AWAITED_PUT, sql_name(job_name), ROW_VALUES(AWAITED_COLUMNS));
}

int catalog_awaited_read(struct catalog *catalog, struct slice job_name, uint64_t job, struct catalog_awaited *ret_row)
{
	sqlite3_stmt *statement;
	*ret_row = (struct catalog_awaited){0};
	int result = STATEMENT_BIND(catalog, STATEMENT_AWAITED_READ, &statement, sql_name(job_name), sql_number(job));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_awaited, AWAITED_COLUMNS);
		*ret_row = row;
	}
	return end(statement, result);
}

int catalog_awaited_end(struct catalog *catalog, struct slice job_name, uint64_t job)
{
	return STATEMENT_RUN(catalog, STATEMENT_AWAITED_END, sql_name(job_name), sql_number(job));
}

int catalog_startup_put(struct catalog *catalog, struct slice job_name, uint32_t version, msec time)
{
	return STATEMENT_RUN(catalog, STATEMENT_STARTUP_PUT, sql_name(job_name), sql_number(version), sql_number(time));
}

int catalog_startup_read(struct catalog *catalog, struct slice job_name, uint32_t version, msec *ret_time)
{
	sqlite3_stmt *row;
	int result = STATEMENT_BIND(catalog, STATEMENT_STARTUP_READ, &row, sql_name(job_name), sql_number(version));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, row)) >= 0)
		*ret_time = result == 1 ? (msec)column_number(row, 0) : 0;
	return end(row, result);
}

int catalog_crash_history(struct catalog *catalog, struct slice job_name, uint32_t version, bool with_builds, msec now,
                          struct catalog_crash_history *ret_history)
{
	sqlite3_stmt *row;
	*ret_history = (struct catalog_crash_history){0};
	int result = STATEMENT_BIND(catalog, STATEMENT_CRASH_HISTORY, &row, sql_name(job_name), sql_number(version),
	                            sql_number(now), sql_number(with_builds));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, row)) == 1)
		*ret_history = (struct catalog_crash_history){column_number(row, 0), column_number(row, 1) != 0,
		                                              (msec)column_number(row, 2)};
	return end(row, result);
}

int catalog_last_failure(struct catalog *catalog, uint64_t job, msec since, struct buffer *out)
{
	int result = STATEMENT_TEXT(catalog, STATEMENT_LAST_FAILURE, out, sql_number(job), sql_number(since));
	return result < 0 ? result : 0;
}

int catalog_secret_is_newer(struct catalog *catalog, struct slice name, msec time)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_SECRET_IS_NEWER, sql_name(name), sql_number(time));
}

int catalog_node_is_restarting(struct catalog *catalog, uint64_t node, uint64_t generation)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_NODE_IS_RESTARTING, sql_number(node), sql_number(generation));
}
