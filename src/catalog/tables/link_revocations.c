/* The table link_revocation. */
#include "catalog/tables/link_revocations.h"

#include "catalog/statement.h"

static int ask(struct catalog *catalog, enum statement_id id, struct slice target, int64_t *ret_number)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, id, &statement, sql_name(target));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	*ret_number = result == 1 ? (int64_t)column_number(statement, 0) : 0;
	statement_end(statement);
	return result < 0 ? result : 0;
}

static int change(struct catalog *catalog, enum statement_id id, struct slice target, msec time)
{
	return STATEMENT_RUN(catalog, id, sql_name(target), sql_number(time));
}

int catalog_revocation_read(struct catalog *catalog, struct slice target, msec *ret_time)
{
	return ask(catalog, STATEMENT_REVOCATION_READ, target, ret_time);
}

int catalog_revocation_put(struct catalog *catalog, struct slice target, msec time)
{
	return change(catalog, STATEMENT_REVOCATION_PUT, target, time);
}

int catalog_revocations_count(struct catalog *catalog, struct slice except, int64_t *ret_count)
{
	return ask(catalog, STATEMENT_REVOCATION_COUNT, except, ret_count);
}

int catalog_revocations_delete(struct catalog *catalog, struct slice except, msec until)
{
	return change(catalog, STATEMENT_REVOCATIONS_DELETE, except, until);
}
