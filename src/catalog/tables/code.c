/* The tables instance_parent and published, and the queries that read an instance's history as a journal. */
#include "catalog/tables/code.h"

#include "catalog/statement.h"

int catalog_journal(struct catalog *catalog, uint64_t instance, uint64_t seq, bool with_args,
                    bool (*each)(void *context, const struct catalog_journal_row *row), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_JOURNAL, &statement, sql_number(instance), sql_number(seq),
	                            sql_number(with_args));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_journal_row, JOURNAL_COLUMNS);
		if (!each(context, &row))
			break;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_calls_unsettled(struct catalog *catalog, uint64_t instance, uint32_t first_ref, uint64_t seq,
                            struct slice refs, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_CALLS_UNSETTLED, &statement, sql_number(instance),
	                            sql_number(first_ref), sql_number(seq), sql_name(refs));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		buffer_append(out, &(uint32_t){(uint32_t)column_number(statement, 0)}, sizeof(uint32_t));
	statement_end(statement);
	return result;
}

int catalog_failures_forget(struct catalog *catalog, uint64_t instance, uint64_t seq, struct slice refs)
{
	return STATEMENT_RUN(catalog, STATEMENT_FAILURES_FORGET, sql_number(instance), sql_number(seq), sql_name(refs));
}

int catalog_calls_supersede(struct catalog *catalog, uint64_t instance, struct slice refs)
{
	return STATEMENT_RUN(catalog, STATEMENT_CALLS_SUPERSEDE, sql_number(instance), sql_name(refs));
}

int catalog_has_failed_work(struct catalog *catalog, uint64_t instance, uint32_t first_ref)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_HAS_FAILED_WORK, sql_number(instance), sql_number(first_ref));
}

int catalog_has_progress(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_HAS_PROGRESS, sql_number(instance));
}

int catalog_signal_forget(struct catalog *catalog, uint64_t instance, uint64_t seq)
{
	return STATEMENT_RUN(catalog, STATEMENT_SIGNAL_FORGET, sql_number(instance), sql_number(seq));
}

int catalog_saved_state_delete(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_RUN(catalog, STATEMENT_CHECKPOINT_DELETE, sql_number(instance), sql_number(1));
}

int catalog_link_put(struct catalog *catalog, const struct catalog_link *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_LINK_PUT, sql_number(row->child), ROW_VALUES(LINK_COLUMNS));
}

int catalog_links_disown(struct catalog *catalog, uint64_t child)
{
	return STATEMENT_RUN(catalog, STATEMENT_LINKS_DISOWN, sql_number(child));
}

int catalog_has_links(struct catalog *catalog)
{
	return statement_has_row(catalog, STATEMENT_LINKS_ANY, NULL, 0);
}

static struct catalog_link link_of(sqlite3_stmt *statement)
{
	ROW_READ(struct catalog_link, LINK_COLUMNS);
	row.child = column_number(statement, column);
	return row;
}

int catalog_links_of_child(struct catalog *catalog, uint64_t child,
                           void (*each)(void *context, const struct catalog_link *link), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_LINKS_OF_CHILD, &statement, sql_number(child));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		const struct catalog_link link = link_of(statement);
		each(context, &link);
	}
	statement_end(statement);
	return result;
}

int catalog_link_of_parent(struct catalog *catalog, uint64_t parent, uint32_t ref, struct catalog_link *ret_link)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_LINK_OF_PARENT, &statement, sql_number(parent), sql_number(ref));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	*ret_link = result == 1 ? link_of(statement) : (struct catalog_link){0};
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_publish(struct catalog *catalog, uint64_t instance, struct slice name, struct slice value, msec now)
{
	int known = STATEMENT_HAS_ROW(catalog, STATEMENT_PUBLISHED_HAS, sql_number(instance), sql_name(name));
	if (known < 0)
		return known;
	int result = STATEMENT_RUN(catalog, STATEMENT_PUBLISHED_PUT, sql_number(instance), sql_name(name),
	                           sql_number(now), sql_name(value));
	return result != 0 ? result : !known;
}
