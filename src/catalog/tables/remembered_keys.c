/* See remembered_keys.h. */
#include "catalog/tables/remembered_keys.h"

#include "base/memory.h"
#include "catalog/statement.h"
#include "catalog/tables/expire.h"

#define EXPIRE_AT_ONCE 1024

/* A large instance is deleted in several steps, and only the first of them sees its state. */
static int remember(struct catalog *catalog, uint64_t id, uint64_t (*hash)(struct slice args))
{
	struct catalog_instance old;
	int code = catalog_instance_read(catalog, id, &old);
	if (code != 0 || old.key.data == NULL || slice_is(old.state, "expired"))
		return code;
	const struct remembered_key *row = &(struct remembered_key){id,        old.key,        old.process,
	                                                            old.state, hash(old.args), old.finished_ms};
	return STATEMENT_RUN(catalog, STATEMENT_KEY_REMEMBER, ROW_VALUES(REMEMBERED_KEY_COLUMNS));
}

int catalog_keys_remember(struct catalog *catalog, struct slice group, int count, uint64_t (*hash)(struct slice args))
{
	uint64_t *ids = mem_array((size_t)count, sizeof *ids);
	int found = expiry_find_oldest(catalog, (struct expiry){.group = group}, count, ids), code = 0;
	for (int i = 0; i < found && code == 0; i++)
		code = remember(catalog, ids[i], hash);
	mem_free(ids);
	return found < 0 ? found : code;
}

int catalog_remembered_by_key(struct catalog *catalog, struct slice key, struct slice process, uint64_t *ret_id)
{
	return statement_by_key(catalog, STATEMENT_REMEMBERED_BY_KEY, key, process, ret_id);
}

int catalog_remembered_read(struct catalog *catalog, uint64_t id, uint64_t *ret_args_hash, const char **ret_state)
{
	sqlite3_stmt *statement;
	int code = STATEMENT_BIND(catalog, STATEMENT_REMEMBERED_READ, &statement, sql_number(id));
	if (code != 0)
		return code;
	if ((code = statement_row(catalog, statement)) == 1) {
		*ret_args_hash = column_number(statement, 0);
		*ret_state = column_number(statement, 1) != 0   ? "completed"
		             : column_number(statement, 2) != 0 ? "failed"
		                                                : "cancelled";
	}
	statement_end(statement);
	return code;
}

int catalog_key_forget(struct catalog *catalog, uint64_t id)
{
	int code = STATEMENT_RUN(catalog, STATEMENT_KEY_FORGET, sql_number(id));
	return code != 0 ? code : sqlite3_changes(catalog->database);
}

int catalog_remembered_has_expired(struct catalog *catalog, msec before)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_REMEMBERED_OLD, sql_number(before), sql_number(1));
}

int catalog_remembered_expire(struct catalog *catalog, msec before)
{
	int code = STATEMENT_RUN(catalog, STATEMENT_REMEMBERED_EXPIRE, sql_number(before), sql_number(EXPIRE_AT_ONCE));
	return code != 0 ? code : sqlite3_changes(catalog->database);
}
