/* The table workflow_activity, and the backlogs of the workflows. */
#include "catalog/tables/activity.h"

#include "catalog/statement.h"

int catalog_activity_add(struct catalog *catalog, const struct catalog_activity *activity)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_ACTIVITY_ADD, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, (uint64_t)activity->minute_ms);
	bind_name(statement, 2, activity->process);
	for (int i = 0; i < ACTIVITY_EVENT_COUNT; i++)
		bind_number(statement, 3 + i, activity->counts[i]);
	bind_number(statement, 3 + ACTIVITY_EVENT_COUNT, (uint64_t)activity->total_ms);
	bind_number(statement, 4 + ACTIVITY_EVENT_COUNT, (uint64_t)activity->longest_ms);
	return statement_run(catalog, statement);
}

int catalog_activity_expire(struct catalog *catalog, msec before)
{
	return STATEMENT_RUN(catalog, STATEMENT_ACTIVITY_EXPIRE, sql_number(before));
}

int catalog_backlogs(struct catalog *catalog,
                     void (*each)(void *context, struct slice workflow, bool is_queued, uint64_t count), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_BACKLOGS, &statement);
	while (statement_next(catalog, statement, &result))
		each(context, column_text(statement, 0), column_number(statement, 1) != 0, column_number(statement, 2));
	return result;
}
