/* The table queue_limit, and the queries on queue_entry that a limit above 1 needs. */
#include "catalog/tables/queue_limits.h"

#include "catalog/statement.h"

static int prepare(struct catalog *catalog, enum statement_id id, struct slice name, bool is_prefix,
                   sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	if (result == 0) {
		bind_number(*ret_statement, 1, is_prefix);
		bind_name(*ret_statement, 2, name);
	}
	return result;
}

int catalog_queue_limit_set(struct catalog *catalog, struct slice name, bool is_prefix, uint32_t concurrency)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, concurrency != 0 ? STATEMENT_QUEUE_LIMIT_PUT : STATEMENT_QUEUE_LIMIT_DELETE, name,
	                     is_prefix, &statement);
	if (result != 0)
		return result;
	if (concurrency != 0)
		bind_number(statement, 3, concurrency);
	result = statement_run(catalog, statement);
	return result != 0 ? result : sqlite3_changes(catalog->database);
}

int catalog_queue_limit_count(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_QUEUE_LIMIT_COUNT, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1)
		result = (int)column_number(statement, 0);
	statement_end(statement);
	return result;
}

/* Reads the last limit that does not sort after `*name`, and cuts `*name` to what the two have in common. Sets the
 * concurrency if that limit applies. Returns 1, 0 if there is no such limit, or an ERR_. */
static int try_nearest(struct catalog *catalog, struct slice *name, bool is_prefix, uint32_t *ret_concurrency)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_QUEUE_LIMIT_BELOW, *name, is_prefix, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		struct slice nearest = column_text(statement, 0);
		size_t common = 0;
		while (common < nearest.size && common < name->size && nearest.data[common] == name->data[common])
			common++;
		if (common == nearest.size && (is_prefix || common == name->size))
			*ret_concurrency = (uint32_t)column_number(statement, 1);
		name->size = common;
	}
	statement_end(statement);
	return result;
}

int catalog_queue_concurrency(struct catalog *catalog, struct slice queue, uint32_t *ret_concurrency)
{
	uint32_t found = 0;
	int result = try_nearest(catalog, &(struct slice){queue.data, queue.size}, false, &found);
	for (bool more = result >= 0; more && found == 0; more = result == 1)
		result = try_nearest(catalog, &queue, true, &found);
	*ret_concurrency = found != 0 ? found : 1;
	return result < 0 ? result : 0;
}

int catalog_queue_front(struct catalog *catalog, struct slice queue, uint32_t count, uint64_t *ret_instances)
{
	sqlite3_stmt *statement;
	int found = 0;
	int result = STATEMENT_BIND(catalog, STATEMENT_QUEUE_FRONT, &statement, sql_name(queue), sql_number(count));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		ret_instances[found++] = column_number(statement, 0);
	statement_end(statement);
	return result < 0 ? result : found;
}

int catalog_queue_from(struct catalog *catalog, struct slice from, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_QUEUE_FROM, &statement, sql_name(from));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1)
		buffer_append_slice(out, column_text(statement, 0));
	statement_end(statement);
	return result;
}
