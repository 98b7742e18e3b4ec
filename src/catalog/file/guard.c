/* Installs and checks the triggers that reveal changes by other programs. guard.h describes the design. */
#include "catalog/file/guard.h"

#include "catalog/statement.h"

#define BUSY_TIMEOUT_MS 1000
#define OBJECTS "sqlite_schema WHERE name NOT GLOB 'sqlite_*'"

static const char create_tables[] =
	"CREATE TABLE IF NOT EXISTS guard_change (name TEXT) STRICT;"
	"INSERT INTO guard_change SELECT NULL WHERE NOT EXISTS (SELECT 1 FROM guard_change);"
	"CREATE TABLE IF NOT EXISTS guard_schema (tbl_name TEXT NOT NULL, sql TEXT NOT NULL) STRICT;";

/* Yields one script. It is generated so that a table added by a migration cannot be forgotten. */
static const char list_triggers[] =
	"SELECT group_concat(printf('CREATE TRIGGER IF NOT EXISTS \"guard_%w_%s\" AFTER %s ON \"%w\""
	" BEGIN UPDATE guard_change SET name = %Q; END;', name, lower(column1), column1, name, name), '')"
	" FROM (VALUES ('INSERT'), ('UPDATE'), ('DELETE')), " OBJECTS
	" AND type = 'table' AND rootpage > 0 AND name <> 'guard_change'";

static const char record_schema[] =
	"DELETE FROM guard_schema; INSERT INTO guard_schema SELECT tbl_name, sql FROM " OBJECTS;

/* Added tables, views and indexes are harmless, except for a unique index, which can make apply fail. */
static const char find_change[] =
	"SELECT name FROM guard_change WHERE name IS NOT NULL"
	" UNION ALL SELECT 'guard_change' WHERE NOT EXISTS (SELECT 1 FROM guard_change)"
	" UNION ALL SELECT tbl_name FROM (SELECT tbl_name, sql FROM guard_schema"
	" EXCEPT SELECT tbl_name, sql FROM sqlite_schema)"
	" UNION ALL SELECT tbl_name FROM " OBJECTS " AND sql GLOB 'CREATE UNIQUE *'"
	" AND tbl_name IN (SELECT tbl_name FROM guard_schema) AND sql NOT IN (SELECT sql FROM guard_schema)";

/* Appends the first column of the first row, if any. */
static int read_text(sqlite3 *database, const char *sql, struct buffer *out)
{
	sqlite3_stmt *statement = NULL;
	int code = sqlite3_prepare_v2(database, sql, -1, &statement, NULL);
	if (code == SQLITE_OK)
		code = sqlite3_step(statement);
	if (code == SQLITE_ROW)
		buffer_append_slice(out, column_text(statement, 0));
	sqlite3_finalize(statement);
	return code == SQLITE_ROW || code == SQLITE_DONE ? SQLITE_OK : code;
}

/* A missing row counts as 0. */
static int read_meta(sqlite3 *database, const char *key, uint64_t *ret_value)
{
	sqlite3_stmt *statement = NULL;
	int code = sqlite3_prepare_v2(database, "SELECT value FROM meta WHERE key = ?1", -1, &statement, NULL);
	if (code == SQLITE_OK) {
		bind_text(statement, 1, slice_of(key));
		code = sqlite3_step(statement);
	}
	*ret_value = code == SQLITE_ROW ? column_number(statement, 0) : 0;
	sqlite3_finalize(statement);
	return code == SQLITE_ROW || code == SQLITE_DONE ? SQLITE_OK : code;
}

int guard_install(sqlite3 *database)
{
	struct buffer triggers = BUFFER_EMPTY;
	int code = sqlite3_exec(database, create_tables, NULL, NULL, NULL);
	if (code == SQLITE_OK)
		code = read_text(database, list_triggers, &triggers);
	if (code == SQLITE_OK)
		code = sqlite3_exec(database, buffer_string(&triggers), NULL, NULL, NULL);
	if (code == SQLITE_OK)
		code = sqlite3_exec(database, record_schema, NULL, NULL, NULL);
	buffer_finish(&triggers);
	return code;
}

int guard_accept(sqlite3 *database)
{
	uint64_t version = 0;
	int code = read_meta(database, "schema_version", &version);
	if (code != SQLITE_OK || version < GUARD_SINCE_SCHEMA)
		return code;
	code = guard_install(database);
	return code == SQLITE_OK ? sqlite3_exec(database, "UPDATE guard_change SET name = NULL", NULL, NULL, NULL)
	                         : code;
}

int guard_find_change(sqlite3 *database, struct buffer *out)
{
	int code = read_text(database, find_change, out);
	if ((code & 0xFF) != SQLITE_ERROR)
		return code;
	/* The guard's tables are missing, which is normal only in an older schema. */
	uint64_t version = 0;
	code = read_meta(database, "schema_version", &version);
	if (code == SQLITE_OK && version >= GUARD_SINCE_SCHEMA)
		buffer_append_string(out, "guard_change");
	return code;
}

int catalog_find_change(const char *path, struct buffer *out, struct error *error)
{
	sqlite3 *database;
	int result = sqlite_open_file(path, SQLITE_OPEN_READONLY, NULL, &database, error);
	if (result != 0)
		return result;
	sqlite3_busy_timeout(database, BUSY_TIMEOUT_MS);
	int code = guard_find_change(database, out);
	if (code != SQLITE_OK)
		result = sqlite_failure(database, code, error, "read", path);
	sqlite3_close(database);
	return result;
}

/* --- the node's handle --------------------------------------------------------------------------------------------- */

static int reject(struct catalog *catalog, const char *what)
{
	catalog->foreign_write = true;
	catalog->failed = error_set(&catalog->error, ERR_CONFLICT, CATALOG_CHANGED, what);
	return catalog->failed;
}

static int check_tables(struct catalog *catalog)
{
	struct buffer name = BUFFER_EMPTY;
	int code = guard_find_change(catalog->database, &name);
	int result = code != SQLITE_OK ? catalog_failure(catalog, code, "read") : 0;
	if (result == 0 && name.size > 0)
		result = reject(catalog, buffer_string(&name));
	buffer_finish(&name);
	return result;
}

int guard_check(struct catalog *catalog)
{
	unsigned int version = 0;
	uint64_t index = 0;
	sqlite3_file_control(catalog->database, "main", SQLITE_FCNTL_DATA_VERSION, &version);
	if (version == catalog->data_version)
		return 0;
	int result = check_tables(catalog);
	if (result != 0)
		return result;
	/* Copying a backup over the file fires no trigger, but changes the applied index. */
	int code = read_meta(catalog->database, "applied_index", &index);
	if (code != SQLITE_OK)
		return catalog_failure(catalog, code, "read");
	if (index != catalog->applied_index && !catalog->installing)
		return reject(catalog, "the whole file");
	catalog->data_version = version;
	return 0;
}

void catalog_expect_install(struct catalog *catalog)
{
	catalog->installing = true;
}

int guard_set_baseline(struct catalog *catalog)
{
	int code = read_meta(catalog->database, "applied_index", &catalog->applied_index);
	catalog_note_version(catalog);
	catalog->installing = false;
	return code == SQLITE_OK ? 0 : catalog_failure(catalog, code, "read");
}

bool catalog_foreign_write(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	if (catalog->lent)
		return false;
	/* No other program can write during our transaction. Outside of one, any read runs guard_check. */
	if (!catalog->in_transaction && statement_get(catalog, STATEMENT_PROBE, &statement) == 0) {
		statement_row(catalog, statement);
		statement_end(statement);
	}
	/* A statement on a dropped or altered table fails before it reads anything. */
	if (catalog->failed == ERR_CORRUPT) {
		struct buffer name = BUFFER_EMPTY;
		if (guard_find_change(catalog->database, &name) == SQLITE_OK && name.size > 0)
			reject(catalog, buffer_string(&name));
		buffer_finish(&name);
	}
	return catalog->foreign_write;
}
