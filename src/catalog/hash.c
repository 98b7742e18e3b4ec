/* A hash over what the catalog says, whatever its pages look like. */
#include "catalog/catalog.h"
#include "catalog/table_list.h"
#include "catalog/tables/pending.h"
#include "catalog/statement.h"

#include <assert.h>
#include <endian.h>
#include <xxhash.h>

#define SELECT_ALL(name, key, ...) "SELECT * FROM " name " ORDER BY " key,
#define LEAVE_OUT(...)
static const char *const tables[] = {CATALOG_TABLES(SELECT_ALL, LEAVE_OUT)};

/* Bytes are gathered before they are hashed: most are numbers. */
struct hashing {
	XXH3_state_t *state;
	size_t size;
	unsigned char bytes[4096];
};

static void flush(struct hashing *hashing)
{
	XXH3_64bits_update(hashing->state, hashing->bytes, hashing->size);
	hashing->size = 0;
}

static inline void hash_bytes(struct hashing *hashing, const void *data, size_t size)
{
	if (sizeof hashing->bytes - hashing->size < size)
		flush(hashing);
	if (size > sizeof hashing->bytes) {
		XXH3_64bits_update(hashing->state, data, size);
	} else if (size != 0) {
		memcpy(hashing->bytes + hashing->size, data, size);
		hashing->size += size;
	}
}

static void hash_number(struct hashing *hashing, uint64_t number)
{
	uint64_t little = htole64(number);
	hash_bytes(hashing, &little, sizeof little);
}

/* Type, size and bytes, so that no two different rows give the same sequence of bytes. A column's value is "unprotected" in SQLite's
 * words, which means nothing for a connection without a mutex, as all of ours are. */
static void hash_value(struct hashing *hashing, sqlite3_value *value)
{
	int type = sqlite3_value_type(value);
	hash_number(hashing, (uint64_t)type);
	if (type == SQLITE_INTEGER) {
		hash_number(hashing, (uint64_t)sqlite3_value_int64(value));
	} else if (type != SQLITE_NULL) {
		const void *data = sqlite3_value_blob(value);
		size_t size = (size_t)sqlite3_value_bytes(value);
		hash_number(hashing, size);
		hash_bytes(hashing, data, size);
	}
}

static int hash_table(sqlite3 *database, const char *sql, struct hashing *hashing)
{
	sqlite3_stmt *statement;
	int code = sqlite3_prepare_v2(database, sql, -1, &statement, NULL);
	if (code != SQLITE_OK)
		return code;
	int columns = sqlite3_column_count(statement);
	uint64_t rows = 0;
	while ((code = sqlite3_step(statement)) == SQLITE_ROW) {
		for (int i = 0; i < columns; i++)
			hash_value(hashing, sqlite3_column_value(statement, i));
		rows++;
	}
	hash_number(hashing, rows);
	sqlite3_finalize(statement);
	return code == SQLITE_DONE ? SQLITE_OK : code;
}

/* A code of SQLite's. */
static int hash_tables(sqlite3 *database, uint64_t *ret_hash)
{
	struct hashing hashing = {.state = XXH3_createState()};
	assert(hashing.state != NULL);
	XXH3_64bits_reset(hashing.state);
	int code = SQLITE_OK;
	for (size_t i = 0; i < sizeof tables / sizeof tables[0] && code == SQLITE_OK; i++)
		code = hash_table(database, tables[i], &hashing);
	flush(&hashing);
	*ret_hash = XXH3_64bits_digest(hashing.state);
	XXH3_freeState(hashing.state);
	return code;
}

int catalog_hash(struct catalog *catalog, uint64_t *ret_hash)
{
	if (keys_store(catalog) != 0 || pending_write_all(catalog) != 0)
		return catalog->failed;
	int code = hash_tables(catalog->database, ret_hash);
	return code == SQLITE_OK ? 0 : catalog_failure(catalog, code, "hash");
}

int catalog_view_open(const char *path, struct catalog_view **ret_view, struct error *error)
{
	sqlite3 *database;
	int result = sqlite_open_file(path, SQLITE_OPEN_READONLY, NULL, &database, error);
	if (result != 0)
		return result;
	/* A transaction sees what there is when it reads first. */
	int code = sqlite3_exec(database, "BEGIN; SELECT count(*) FROM meta", NULL, NULL, NULL);
	if (code != SQLITE_OK) {
		result = sqlite_read_failure(database, code, error, "read", path);
		sqlite3_close(database);
		return result;
	}
	*ret_view = (struct catalog_view *)database;
	return 0;
}

int catalog_view_hash(struct catalog_view *view, uint64_t *ret_hash, struct error *error)
{
	sqlite3 *database = (sqlite3 *)view;
	int code = hash_tables(database, ret_hash);
	return code == SQLITE_OK ? 0 : sqlite_read_failure(database, code, error, "read", sqlite3_db_filename(database, "main"));
}

void catalog_view_close(struct catalog_view *view)
{
	sqlite3_close((sqlite3 *)view);
}

/* The hashes of the rows are added, because an added index can change their order. */
static int add_rows(sqlite3 *database, const char *sql, struct hashing *hashing, uint64_t *sum)
{
	sqlite3_stmt *statement;
	int code = sqlite3_prepare_v2(database, sql, -1, &statement, NULL);
	if (code != SQLITE_OK)
		return code;
	while ((code = sqlite3_step(statement)) == SQLITE_ROW) {
		XXH3_64bits_reset(hashing->state);
		hash_bytes(hashing, sql, strlen(sql));
		for (int i = 0; i < sqlite3_column_count(statement); i++)
			hash_value(hashing, sqlite3_column_value(statement, i));
		flush(hashing);
		*sum += XXH3_64bits_digest(hashing->state);
	}
	sqlite3_finalize(statement);
	return code == SQLITE_DONE ? SQLITE_OK : code;
}

static bool is_intact(sqlite3 *database)
{
	sqlite3_stmt *statement = NULL;
	bool intact = sqlite3_prepare_v2(database, "PRAGMA integrity_check(1)", -1, &statement, NULL) == SQLITE_OK &&
	              sqlite3_step(statement) == SQLITE_ROW && slice_is(column_text(statement, 0), "ok");
	sqlite3_finalize(statement);
	return intact;
}

uint64_t catalog_rows_hash(const char *path, bool check)
{
	static const char list[] = "SELECT printf('SELECT * FROM \"%w\"', name) FROM sqlite_schema"
	                           " WHERE type = 'table' AND rootpage > 0 AND name IN (SELECT tbl_name FROM guard_schema)";
	struct error ignored;
	sqlite3 *database;
	sqlite3_stmt *queries = NULL;
	uint64_t sum = 0;
	/* It writes nothing, but only a connection that may write removes the empty WAL again. */
	if (sqlite_open_file(path, SQLITE_OPEN_READWRITE, NULL, &database, &ignored) != 0)
		return 0;
	struct hashing hashing = {.state = XXH3_createState()};
	int code = !check || is_intact(database) ? sqlite3_prepare_v2(database, list, -1, &queries, NULL) : SQLITE_CORRUPT;
	while (code == SQLITE_OK && (code = sqlite3_step(queries)) == SQLITE_ROW)
		code = add_rows(database, (const char *)sqlite3_column_text(queries, 0), &hashing, &sum);
	sqlite3_finalize(queries);
	XXH3_freeState(hashing.state);
	sqlite3_close(database);
	return code == SQLITE_DONE ? sum : 0;
}
