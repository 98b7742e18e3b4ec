/* The tables instance_parent and published, and the queries that read an instance's history as a journal. */
#include "catalog/tables/code.h"

#include "catalog/statement.h"

/* Prepares a statement and binds its first parameters to these numbers. */
static int prepare(struct catalog *catalog, enum statement_id id, const uint64_t *numbers, int count,
                   sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	for (int i = 0; result == 0 && i < count; i++)
		bind_number(*ret_statement, i + 1, numbers[i]);
	return result;
}

static int run(struct catalog *catalog, enum statement_id id, const uint64_t *numbers, int count)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, id, numbers, count, &statement);
	return result != 0 ? result : statement_run(catalog, statement);
}

static int has_row(struct catalog *catalog, sqlite3_stmt *statement)
{
	int result = statement_row(catalog, statement);
	statement_end(statement);
	return result;
}

int catalog_journal(struct catalog *catalog, uint64_t instance, uint64_t seq, bool with_args,
                    bool (*each)(void *context, const struct catalog_journal_row *row), void *context)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_JOURNAL, (const uint64_t[]){instance, seq, with_args}, 3, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		const struct catalog_journal_row row = {
			.seq = column_number(statement, 0),
			.event = column_text(statement, 1),
			.ref = (uint32_t)column_number(statement, 2),
			.detail = column_text(statement, 3),
			.kind = column_text(statement, 4),
			.name = column_text(statement, 5),
			.state = column_text(statement, 6),
			.value = column_text(statement, 7),
			.time_ms = (msec)column_number(statement, 8),
			.step = (uint32_t)column_number(statement, 9),
		};
		if (!each(context, &row))
			break;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_calls_unsettled(struct catalog *catalog, uint64_t instance, uint32_t first_ref, uint64_t seq,
                            struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_CALLS_UNSETTLED, (const uint64_t[]){instance, first_ref, seq}, 3,
	                     &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		buffer_append(out, &(uint32_t){(uint32_t)column_number(statement, 0)}, sizeof(uint32_t));
	statement_end(statement);
	return result;
}

int catalog_failures_forget(struct catalog *catalog, uint64_t instance, uint64_t seq)
{
	return run(catalog, STATEMENT_FAILURES_FORGET, (const uint64_t[]){instance, seq}, 2);
}

int catalog_signal_forget(struct catalog *catalog, uint64_t instance, uint64_t seq)
{
	return run(catalog, STATEMENT_SIGNAL_FORGET, (const uint64_t[]){instance, seq}, 2);
}

int catalog_saved_state_delete(struct catalog *catalog, uint64_t instance)
{
	return run(catalog, STATEMENT_CHECKPOINT_DELETE, (const uint64_t[]){instance, 1}, 2);
}

int catalog_link_put(struct catalog *catalog, const struct catalog_link *link)
{
	const uint64_t numbers[] = {link->child, link->parent, link->ref, link->started, link->detached};
	return run(catalog, STATEMENT_LINK_PUT, numbers, 5);
}

int catalog_has_links(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_LINKS_ANY, &statement);
	return result != 0 ? result : has_row(catalog, statement);
}

static struct catalog_link link_of(sqlite3_stmt *statement)
{
	return (struct catalog_link){
		.child = column_number(statement, 0),
		.parent = column_number(statement, 1),
		.ref = (uint32_t)column_number(statement, 2),
		.started = column_number(statement, 3) != 0,
		.detached = column_number(statement, 4) != 0,
	};
}

int catalog_links_of_child(struct catalog *catalog, uint64_t child,
                           void (*each)(void *context, const struct catalog_link *link), void *context)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_LINKS_OF_CHILD, &child, 1, &statement);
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
	int result = prepare(catalog, STATEMENT_LINK_OF_PARENT, (const uint64_t[]){parent, ref}, 2, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	*ret_link = result == 1 ? link_of(statement) : (struct catalog_link){0};
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_publish(struct catalog *catalog, uint64_t instance, struct slice name, struct slice value, msec now)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_PUBLISHED_HAS, &instance, 1, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 2, name);
	int known = has_row(catalog, statement);
	if (known < 0)
		return known;
	result = prepare(catalog, STATEMENT_PUBLISHED_PUT, &instance, 1, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 2, name);
	bind_number(statement, 3, (uint64_t)now);
	bind_name(statement, 4, value);
	result = statement_run(catalog, statement);
	return result != 0 ? result : !known;
}
