/* lease and lease_key: what keys live only as long as somebody says so. */
#include "catalog/catalog.h"
#include "catalog/statement.h"

int catalog_lease_put(struct catalog *catalog, const struct catalog_lease *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_LEASE_PUT, ROW_VALUES(LEASE_ROW_COLUMNS));
}

static int change_lease(struct catalog *catalog, enum statement_id statement_id, uint64_t id)
{
	return STATEMENT_RUN(catalog, statement_id, sql_number(id));
}

int catalog_lease_end(struct catalog *catalog, uint64_t id)
{
	return change_lease(catalog, STATEMENT_LEASE_END, id);
}

int catalog_lease_delete(struct catalog *catalog, uint64_t id)
{
	return change_lease(catalog, STATEMENT_LEASE_DELETE, id);
}

int catalog_leases(struct catalog *catalog, int (*each)(void *context, const struct catalog_lease *lease), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_LEASES, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_lease, LEASE_ROW_COLUMNS);
		result = each(context, &row);
		if (result != 0)
			break;
	}
	statement_end(statement);
	return result;
}

static int change_lease_key(struct catalog *catalog, enum statement_id id, uint64_t lease, struct slice key)
{
	return STATEMENT_RUN(catalog, id, sql_number(lease), sql_text(key));
}

int catalog_lease_key_insert(struct catalog *catalog, uint64_t lease, struct slice key)
{
	return change_lease_key(catalog, STATEMENT_LEASE_KEY_INSERT, lease, key);
}

int catalog_lease_key_delete(struct catalog *catalog, uint64_t lease, struct slice key)
{
	return change_lease_key(catalog, STATEMENT_LEASE_KEY_DELETE, lease, key);
}

int catalog_lease_key_first(struct catalog *catalog, uint64_t lease, struct buffer *ret_key)
{
	for (;;) {
		sqlite3_stmt *statement;
		int result = STATEMENT_BIND(catalog, STATEMENT_LEASE_KEY_FIRST, &statement, sql_number(lease));
		if (result != 0)
			return result;
		result = statement_row(catalog, statement);
		struct slice key = result == 1 ? column_text(statement, 0) : SLICE("");
		/* A buffered plain put may have taken the key from the lease, whose row the commit would delete. */
		const struct buffered_key *buffered = result == 1 ? key_buffer_find(&catalog->keys, key) : NULL;
		bool stale = buffered != NULL && buffered->row.lease != lease;
		if (!stale)
			buffer_append_slice(ret_key, key);
		statement_end(statement);
		if (!stale)
			return result;
		result = catalog_lease_key_delete(catalog, lease, buffered->row.key);
		if (result != 0)
			return result;
	}
}
