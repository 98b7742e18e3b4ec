/* The table paused_process. */
#include "catalog/tables/paused_processes.h"

#include "catalog/statement.h"

int catalog_paused_processes(struct catalog *catalog, void (*each)(void *context, struct slice name), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_PAUSED_PROCESSES, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		each(context, column_text(statement, 0));
	statement_end(statement);
	return result;
}

int catalog_process_pause(struct catalog *catalog, struct slice name, msec now)
{
	return STATEMENT_RUN(catalog, STATEMENT_PROCESS_PAUSE, sql_name(name), sql_number(now));
}

int catalog_process_resume(struct catalog *catalog, struct slice name)
{
	return STATEMENT_RUN(catalog, STATEMENT_PROCESS_RESUME, sql_name(name));
}
