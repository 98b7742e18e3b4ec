/* The table instance_fork, and the queries about the instance that a fork comes from. */
#include "catalog/tables/forks.h"

#include "catalog/statement.h"

int catalog_fork_put(struct catalog *catalog, uint64_t instance, uint64_t origin)
{
	return STATEMENT_RUN(catalog, STATEMENT_FORK_PUT, sql_number(instance), sql_number(origin));
}

int catalog_fork_of_line(struct catalog *catalog, uint64_t instance, uint64_t *ret_fork)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_FORK_OF_LINE, ret_fork, sql_number(instance));
}

int catalog_fork_in_force(struct catalog *catalog, uint64_t instance, uint64_t *ret_fork)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_FORK_IN_FORCE, ret_fork, sql_number(instance));
}

int catalog_has_cleaned_up(struct catalog *catalog, uint64_t instance)
{
	uint64_t found = 0;
	int result = STATEMENT_NUMBER(catalog, STATEMENT_HAS_CLEANED_UP, &found, sql_number(instance));
	return result != 0 ? result : found != 0;
}

static int append_ids(struct catalog *catalog, sqlite3_stmt *statement, struct buffer *out)
{
	int result;
	while ((result = statement_row(catalog, statement)) == 1)
		buffer_append(out, &(uint64_t){column_number(statement, 0)}, sizeof(uint64_t));
	statement_end(statement);
	return result;
}

int catalog_failed_descendants(struct catalog *catalog, uint64_t instance, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_FAILED_DESCENDANTS, &statement, sql_number(instance));
	return result != 0 ? result : append_ids(catalog, statement, out);
}

int catalog_incomplete_descendants(struct catalog *catalog, uint64_t instance, uint32_t first_ref, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_INCOMPLETE_DESCENDANTS, &statement, sql_number(instance),
	                            sql_number(first_ref));
	return result != 0 ? result : append_ids(catalog, statement, out);
}

int catalog_fork_events(struct catalog *catalog, uint64_t instance, uint64_t seq, uint32_t first_ref, uint32_t last_ref,
                        void (*each)(void *context, const struct catalog_fork_event *event), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_FORK_EVENTS, &statement, sql_number(instance), sql_number(seq),
	                            sql_number(first_ref), sql_number(last_ref));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_fork_event, FORK_EVENT_COLUMNS);
		each(context, &row);
	}
	statement_end(statement);
	return result;
}
