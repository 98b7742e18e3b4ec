/* See elections.h. */
#include "catalog/tables/elections.h"

#include "catalog/statement.h"

int catalog_election_passed_over(struct catalog *catalog, struct slice prefix, struct slice group,
                                 struct slice election, uint64_t left, struct buffer *out)
{
	sqlite3_stmt *statement;
	if (keys_store(catalog) != 0)
		return catalog->failed;
	int result = STATEMENT_BIND(catalog, STATEMENT_ELECTION_PASSED_OVER, &statement, sql_text(group),
	                            sql_text(election), sql_number(left), sql_text(prefix));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		buffer_append_slice(out, column_text(statement, 0));
		buffer_append_char(out, '\0');
	}
	statement_end(statement);
	return result;
}

int catalog_election_uneven(struct catalog *catalog, struct slice prefix, struct slice group, uint64_t lease,
                            struct buffer *out, uint64_t *ret_token)
{
	sqlite3_stmt *statement;
	if (keys_store(catalog) != 0)
		return catalog->failed;
	int result = STATEMENT_BIND(catalog, STATEMENT_ELECTION_UNEVEN, &statement, sql_text(group),
	                            sql_text(SLICE("[]")), sql_number(lease), sql_text(prefix));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1 && sqlite3_column_int(statement, 3) != 0)
		result = 0;
	if (result == 1) {
		buffer_append_slice(out, column_text(statement, 0));
		*ret_token = (uint64_t)sqlite3_column_int64(statement, 1);
	}
	statement_end(statement);
	return result;
}
