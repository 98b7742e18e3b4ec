/* The table queue_limit, and the queries on queue_entry that a limit above 1 needs. */
#include "catalog/tables/queue_limits.h"

#include "catalog/statement.h"

int catalog_queue_limit_set(struct catalog *catalog, struct slice name, bool is_prefix, uint32_t concurrency)
{
	int result = concurrency != 0 ? STATEMENT_RUN(catalog, STATEMENT_QUEUE_LIMIT_PUT, sql_number(is_prefix),
	                                              sql_name(name), sql_number(concurrency))
	                              : STATEMENT_RUN(catalog, STATEMENT_QUEUE_LIMIT_DELETE, sql_number(is_prefix),
	                                              sql_name(name));
	return result != 0 ? result : sqlite3_changes(catalog->database);
}

int catalog_queue_limit_count(struct catalog *catalog)
{
	uint64_t count = 0;
	int result = statement_number(catalog, STATEMENT_QUEUE_LIMIT_COUNT, NULL, 0, &count);
	return result != 0 ? result : (int)count;
}

int catalog_queue_limit_count_in(struct catalog *catalog, struct slice prefix)
{
	uint64_t count = 0;
	int result = STATEMENT_NUMBER(catalog, STATEMENT_QUEUE_LIMIT_COUNT_IN, &count, sql_name(prefix));
	return result != 0 ? result : (int)count;
}

/* Reads the last limit that does not sort after `*name`, and cuts `*name` to what the two have in common. Sets the
 * concurrency if that limit applies. Returns 1, 0 if there is no such limit, or an ERR_. */
static int try_nearest(struct catalog *catalog, struct slice *name, bool is_prefix, uint32_t *ret_concurrency)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_QUEUE_LIMIT_BELOW, &statement, sql_number(is_prefix),
	                            sql_name(*name));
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
	struct slice whole = queue;
	for (bool more = result >= 0; more && found == 0; more = result == 1)
		result = try_nearest(catalog, &queue, true, &found);
	/* A pattern that ends within the prefix is one of `default`. */
	if (found != 0 && queue.size < name_prefix(whole).size &&
	    (result = catalog_text_is_in(catalog, SLICE(""), whole)) == 0)
		found = 0;
	*ret_concurrency = found != 0 ? found : 1;
	return result < 0 ? result : 0;
}

int catalog_queue_front(struct catalog *catalog, struct slice queue, uint32_t count, uint64_t *ret_instances)
{
	return STATEMENT_IDS(catalog, STATEMENT_QUEUE_FRONT, ret_instances, sql_name(queue), sql_number(count));
}

int catalog_queue_from(struct catalog *catalog, struct slice from, struct buffer *out)
{
	return STATEMENT_TEXT(catalog, STATEMENT_QUEUE_FROM, out, sql_name(from));
}
