/* The table remembered_key has the keys of the instances that `retention_count` has deleted, until `retention` would have
 * deleted them. A row counts only while no instance has its key. */
#ifndef CLUSTERD_CATALOG_REMEMBERED_KEYS_H
#define CLUSTERD_CATALOG_REMEMBERED_KEYS_H

#include "catalog/catalog.h"

/* clang-format off */
#define REMEMBERED_KEY_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) NEXT(struct slice, key, name) NEXT(struct slice, process, name) \
	NEXT(struct slice, state, name) NEXT(uint64_t, args_hash, number) NEXT(msec, finished_ms, number)
struct remembered_key { ROW_MEMBERS(REMEMBERED_KEY_COLUMNS) };

#define OLD_REMEMBERED_KEYS "SELECT id FROM remembered_key WHERE finished_ms < ?1 ORDER BY finished_ms, id LIMIT ?2"
#define REMEMBERED_KEY_STATEMENTS(X) \
	X(STATEMENT_KEY_REMEMBER, "INSERT OR REPLACE INTO remembered_key" ROW_INSERT(REMEMBERED_KEY_COLUMNS)) \
	X(STATEMENT_REMEMBERED_BY_KEY, "SELECT id, process = ?2 FROM remembered_key WHERE key = ?1") \
	X(STATEMENT_REMEMBERED_READ, "SELECT args_hash, state = 'completed', state = 'failed' FROM remembered_key WHERE id = ?1") \
	X(STATEMENT_KEY_FORGET, "DELETE FROM remembered_key WHERE id = ?1 OR key = (SELECT key FROM pi_instance WHERE id = ?1)") \
	X(STATEMENT_REMEMBERED_OLD, OLD_REMEMBERED_KEYS) \
	X(STATEMENT_REMEMBERED_EXPIRE, "DELETE FROM remembered_key WHERE id IN (" OLD_REMEMBERED_KEYS ")")
/* clang-format on */

/* Call it before catalog_group_expire, with the same group and count. `hash` gives a number below 2^63 for arguments. */
int catalog_keys_remember(struct catalog *catalog, struct slice group, int count, uint64_t (*hash)(struct slice args));
/* Like catalog_instance_by_key. */
int catalog_remembered_by_key(struct catalog *catalog, struct slice key, struct slice process, uint64_t *ret_id);
/* Returns 1 if that id is remembered, or else 0 or an error. The state is a constant. */
int catalog_remembered_read(struct catalog *catalog, uint64_t id, uint64_t *ret_args_hash, const char **ret_state);
/* Forgets that id, and the key of the instance with that id. Returns the number of rows deleted, or an error. */
int catalog_key_forget(struct catalog *catalog, uint64_t id);
/* Returns 1 if catalog_remembered_expire has something to delete, or else 0 or an error. */
int catalog_remembered_has_expired(struct catalog *catalog, msec before);
/* Deletes some keys whose instance finished before that time. Returns their number, or an error. */
int catalog_remembered_expire(struct catalog *catalog, msec before);

#endif
