/* session: who speaks to the cluster. */
#include "catalog/catalog.h"
#include "catalog/statement.h"

int catalog_session_put(struct catalog *catalog, const struct catalog_session *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_SESSION_PUT, ROW_VALUES(SESSION_COLUMNS));
}

int catalog_session_delete(struct catalog *catalog, uint64_t id)
{
	return STATEMENT_RUN(catalog, STATEMENT_SESSION_DELETE, sql_number(id));
}

int catalog_sessions(struct catalog *catalog, int (*each)(void *context, const struct catalog_session *session), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_SESSIONS, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_session, SESSION_COLUMNS);
		result = each(context, &row);
		if (result != 0)
			break;
	}
	statement_end(statement);
	return result;
}
