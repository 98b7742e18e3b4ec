/* The table namespace_deletion. */
#include "catalog/tables/namespace_deletion.h"

#include "catalog/statement.h"

#include <stdio.h>

static const char *const state_names[] = {"finished", "emptying", "emptied"};

static int read_row(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count,
                    struct namespace_deletion *ret_row)
{
	sqlite3_stmt *statement;
	struct namespace_deletion row = {};
	int result = statement_bind(catalog, id, values, count, &statement);
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) == 1) {
		struct slice name = column_text(statement, 0);
		snprintf(row.name, sizeof row.name, "%.*s", SLICE_ARGS(name));
		while (row.state < DELETION_EMPTIED && !slice_is(column_text(statement, 1), state_names[row.state]))
			row.state++;
		row.stamp = column_number(statement, 2);
		row.next_unit = column_number(statement, 3);
		row.emptied_ms = (msec)column_number(statement, 4);
	}
	statement_end(statement);
	*ret_row = row;
	return result;
}

int catalog_deletion_read(struct catalog *catalog, struct slice name, struct namespace_deletion *ret_row)
{
	return read_row(catalog, STATEMENT_DELETION_READ, SQL_VALUES(sql_name(name)), ret_row);
}

int catalog_deletion_after(struct catalog *catalog, uint64_t stamp, struct namespace_deletion *ret_row)
{
	return read_row(catalog, STATEMENT_DELETION_AFTER, SQL_VALUES(sql_number(stamp)), ret_row);
}

int catalog_deletion_next_open(struct catalog *catalog, struct slice name, struct namespace_deletion *ret_row)
{
	return read_row(catalog, STATEMENT_DELETION_NEXT_OPEN, SQL_VALUES(sql_name(name)), ret_row);
}

int catalog_deletion_put(struct catalog *catalog, const struct namespace_deletion *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_DELETION_PUT, sql_name(slice_of(row->name)),
	                     sql_name(slice_of(state_names[row->state])), sql_number(row->stamp),
	                     sql_number(row->next_unit), sql_optional((uint64_t)row->emptied_ms));
}

int catalog_deletions_summarize(struct catalog *catalog, struct deletion_summary *ret_summary)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_DELETIONS_SUMMARY, &statement);
	while (statement_next(catalog, statement, &result))
		*ret_summary = (struct deletion_summary){column_number(statement, 0), column_number(statement, 1),
		                                         column_number(statement, 2)};
	return result;
}
