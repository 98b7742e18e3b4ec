/* See displaced_starts.h. */
#include "catalog/tables/displaced_starts.h"

#include "catalog/statement.h"

int catalog_displaced_put(struct catalog *catalog, uint64_t instance, bool is_next, uint32_t version, struct slice args,
                          struct slice types)
{
	return STATEMENT_RUN(catalog, STATEMENT_DISPLACED_PUT, sql_number(instance), sql_number(is_next),
	                     sql_number(version), sql_name(args), sql_name(types));
}

int catalog_displaced_take(struct catalog *catalog, uint64_t instance, struct catalog_displaced *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_DISPLACED_LAST, &statement, sql_number(instance));
	uint64_t seq = 0;
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) == 1) {
		seq = column_number(statement, 0);
		out->version = (uint32_t)column_number(statement, 1);
		buffer_append_slice(&out->args, column_text(statement, 2));
		buffer_append_slice(&out->types, column_text(statement, 3));
	}
	sqlite3_reset(statement);
	return result != 1 ? result
	                   : STATEMENT_RUN(catalog, STATEMENT_DISPLACED_DELETE, sql_number(instance), sql_number(seq));
}

int catalog_displaced_delete(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_RUN(catalog, STATEMENT_DISPLACED_DELETE, sql_number(instance), sql_number(INT64_MIN));
}
