#include "catalog/catalog.h"

#include "base/memory.h"
#include "catalog/file/guard.h"
#include "catalog/tables/pending.h"
#include "catalog/tables/searched_rows.h"
#include "catalog/schema.h"
#include "catalog/statement.h"
#include "catalog/file/wal_again.h"
#include "catalog/file/wal_writes.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define BUSY_TIMEOUT_MS 100 /* for the short locks of readers that recover or begin */
#define WAL_HEADER_SIZE 32
#define WAL_FRAME_HEADER_SIZE 24
/* SQLite truncates a larger WAL to this size when it restarts it. A WAL normally stays smaller between checkpoints. */
#define WAL_SIZE_KEPT 134217728

#define STRING_(x) #x
#define STRING(x) STRING_(x)

/* --- opening ------------------------------------------------------------------------------------------------------ */

static int run(struct catalog *catalog, const char *sql, const char *action)
{
	int code = sqlite3_exec(catalog->database, sql, NULL, NULL, NULL);
	return code == SQLITE_OK ? 0 : catalog_failure(catalog, code, action);
}

/* The first column of the only row. */
static int ask_number(struct catalog *catalog, const char *sql, int64_t *ret_value)
{
	sqlite3_stmt *statement;
	int code = sqlite3_prepare_v2(catalog->database, sql, -1, &statement, NULL);
	if (code != SQLITE_OK)
		return catalog_failure(catalog, code, "read");
	code = sqlite3_step(statement);
	int result = code == SQLITE_ROW ? 0 : catalog_failure(catalog, code, "read");
	if (result == 0)
		*ret_value = sqlite3_column_int64(statement, 0);
	sqlite3_finalize(statement);
	return result;
}

/* Which schema the file has; 0: it is empty. Nothing is written before this is known, for the file may be somebody
 * else's. */
static int find_version(struct catalog *catalog, int64_t *ret_version)
{
	int64_t application = 0, objects = 0;
	const char *path = sqlite3_db_filename(catalog->database, "main");
	int result = ask_number(catalog, "PRAGMA application_id", &application);
	if (result == 0)
		result = ask_number(catalog, "SELECT count(*) FROM sqlite_schema", &objects);
	if (result != 0)
		return result;
	if ((objects == 0 && application == 0) || application == SCHEMA_TEMPLATE_ID) {
		*ret_version = 0;
		return 0;
	}
	if (application != SCHEMA_APPLICATION_ID)
		return error_set(&catalog->error, ERR_CORRUPT, "cannot open %s: the database is not a clusterd catalog",
		                 path);
	int64_t version = 0;
	result = ask_number(catalog, "SELECT CAST(value AS INTEGER) FROM meta WHERE key = 'schema_version'", &version);
	if (result != 0)
		return result;
	if (version < 1)
		return error_set(&catalog->error, ERR_CORRUPT, "cannot open %s: invalid schema version %" PRId64, path, version);
	if (version > CATALOG_SCHEMA_VERSION)
		return error_set(&catalog->error, ERR_VERSION,
		                 "cannot open %s: schema version %" PRId64 " is too new; this clusterd supports up to version %d", path,
		                 version, CATALOG_SCHEMA_VERSION);
	*ret_version = version;
	return 0;
}

/* Replaces the content of the file, in a transaction of its own. */
static int copy_template(struct catalog *catalog)
{
	sqlite3 *source;
	sqlite3_int64 size = (sqlite3_int64)schema_template_size;
	int code = sqlite3_open(":memory:", &source);
	if (code == SQLITE_OK)
		code = sqlite3_deserialize(source, "main", (unsigned char *)(uintptr_t)schema_template, size, size,
		                           SQLITE_DESERIALIZE_READONLY);
	if (code == SQLITE_OK) {
		sqlite3_backup *copy = sqlite3_backup_init(catalog->database, "main", source, "main");
		code = copy != nullptr ? sqlite3_backup_step(copy, -1) : sqlite3_errcode(catalog->database);
		sqlite3_backup_finish(copy);
	}
	sqlite3_close(source);
	/* A node reads the template only once, so its pages need not stay in memory. */
	uintptr_t page = (uintptr_t)getpagesize(), start = (uintptr_t)schema_template;
	uintptr_t first = (start + page - 1) / page * page, end = (start + schema_template_size) / page * page;
	madvise((void *)first, end - first, MADV_DONTNEED);
	return code == SQLITE_DONE ? 0 : catalog_failure(catalog, code, "migrate");
}

static int migrate(struct catalog *catalog, int64_t version)
{
	if (version == CATALOG_SCHEMA_VERSION)
		return 0;
	int result = version == 0 ? copy_template(catalog) : 0;
	if (result == 0)
		result = run(catalog, "BEGIN IMMEDIATE", "migrate");
	if (result == 0 && version == 0)
		result = run(catalog, SCHEMA_SET_ID(SCHEMA_APPLICATION_ID), "migrate");
	while (result == 0 && version != 0 && version < CATALOG_SCHEMA_VERSION)
		result = run(catalog, schema_migration((int)++version), "migrate");
	int code = result == 0 && !catalog->is_scratch ? guard_install(catalog->database) : SQLITE_OK;
	if (code != SQLITE_OK)
		result = catalog_failure(catalog, code, "migrate");
	if (result == 0)
		result = catalog_meta_set_number(catalog, "schema_version", CATALOG_SCHEMA_VERSION);
	if (result == 0)
		result = run(catalog, "COMMIT", "migrate");
	sqlite3_db_release_memory(catalog->database);
	wal_writes_release_memory(catalog->writes);
	return result;
}

static int use_wal(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	int code = sqlite3_prepare_v2(catalog->database, "PRAGMA journal_mode = WAL", -1, &statement, NULL);
	if (code == SQLITE_OK) {
		code = sqlite3_step(statement);
		bool on = code == SQLITE_ROW && sqlite3_stricmp((const char *)sqlite3_column_text(statement, 0), "wal") == 0;
		/* The row comes before the file says so: only the end of the statement is its success. */
		if (on)
			code = sqlite3_step(statement);
		int finished = sqlite3_finalize(statement);
		if (on && code == SQLITE_DONE && finished == SQLITE_OK)
			return 0;
		if (code == SQLITE_ROW || code == SQLITE_DONE)
			code = finished != SQLITE_OK ? finished : SQLITE_CANTOPEN;
	}
	return catalog_failure(catalog, code, "enable the SQLite WAL of");
}

static int note_wal_size(void *context, sqlite3 *database, const char *name, int frames)
{
	(void)database;
	(void)name;
	struct catalog *catalog = context;
	catalog->wal_size = frames == 0 ? 0
	                                : WAL_HEADER_SIZE + (uint64_t)frames * (WAL_FRAME_HEADER_SIZE + catalog->page_size);
	return SQLITE_OK;
}

static void find_wal_size(struct catalog *catalog)
{
	sqlite3_file *file = sqlite_wal_file(catalog->database);
	sqlite3_int64 size = 0;
	if (file != NULL && file->pMethods->xFileSize(file, &size) == SQLITE_OK)
		catalog->wal_size = (uint64_t)size;
}

/* What an earlier process left of the WAL goes into the file, and out of the WAL, both durably. It may be in the system's memory
 * only: a sync of it that failed is not made up for by another one. Were it left there, its beginning, which is on the disk, would
 * hide what is moved into the file when the power goes before the WAL begins anew: so it is written again first. Somebody who reads
 * meanwhile is not waited for. */
static int empty_wal(struct catalog *catalog)
{
	sqlite3_file *file = sqlite_wal_file(catalog->database);
	find_wal_size(catalog);
	if (catalog->wal_size == 0)
		return 0;
	int code = wal_write_again(file);
	if (code != SQLITE_OK)
		return catalog_failure(catalog, code, "rewrite the SQLite WAL of");
	sqlite3_busy_timeout(catalog->database, 0);
	bool complete = false;
	code = wal_writes_checkpoint(catalog->writes, catalog->database, SQLITE_CHECKPOINT_TRUNCATE, &complete);
	sqlite3_busy_timeout(catalog->database, BUSY_TIMEOUT_MS);
	if (code == SQLITE_OK && !complete)
		return 0;
	if (code == SQLITE_OK)
		code = sqlite_sync_wal(catalog->database);
	if (code != SQLITE_OK)
		return catalog_failure(catalog, code, "truncate the SQLite WAL of");
	catalog->wal_size = 0;
	return 0;
}

static void note_written_row(void *context, int operation, const char *database, const char *table, sqlite3_int64 id)
{
	struct catalog *catalog = context;
	recent_row_written(&catalog->recent, operation, database, table, id);
	if (operation != SQLITE_DELETE)
		searched_rows_note_write(catalog->searched_rows, table, id, catalog->applied_index);
}

static int set_up(struct catalog *catalog)
{
	int64_t version = 0, page_size = 0;
	if (sqlite3_db_readonly(catalog->database, "main") != 0)
		return error_set(&catalog->error, ERR_IO, "cannot open %s: the file is not writable",
		                 sqlite3_db_filename(catalog->database, "main"));
	/* What secure_delete costs buys nothing: whoever can read the free pages can read the others. */
	int result = run(catalog,
	                 "PRAGMA cache_size = -" STRING(CACHE_SIZE_KIB) ";"
	                 "PRAGMA cache_spill = OFF;" /* applying writes nothing before the commit */
	                 "PRAGMA temp_store = MEMORY;"
	                 "PRAGMA mmap_size = 0;"
	                 "PRAGMA secure_delete = OFF;"
	                 "PRAGMA foreign_keys = OFF;"
	                 "PRAGMA recursive_triggers = OFF;",
	                 "set up");
	if (result == 0 && catalog->is_scratch)
		result = run(catalog, "PRAGMA synchronous = OFF", "set up");
	if (result == 0)
		result = find_version(catalog, &version);
	if (result == 0 && version == 0) /* an empty file takes these on, no other does */
		result = run(catalog, SCHEMA_FILE_FORMAT, "set up");
	if (result == 0)
		result = use_wal(catalog);
	if (result == 0 && !catalog->is_scratch)
		result = run(catalog,
		             "PRAGMA synchronous = NORMAL;"
		             "PRAGMA journal_size_limit = " STRING(WAL_SIZE_KEPT) ";",
		             "set up");
	if (result == 0)
		result = ask_number(catalog, "PRAGMA page_size", &page_size);
	if (result == 0)
		result = empty_wal(catalog);
	if (result == 0)
		result = keys_register(catalog);
	if (result != 0)
		return result;
	catalog->page_size = (uint32_t)page_size;
	sqlite3_update_hook(catalog->database, note_written_row, catalog);
	sqlite3_wal_hook(catalog->database, note_wal_size, catalog); /* and so no automatic checkpoint */
	result = migrate(catalog, version);
	/* A read in WAL mode, so that what is noted is what it sees from now on: a file that was not in it looks another one after. */
	return result == 0 ? guard_set_baseline(catalog) : result;
}

static int open_catalog(const char *path, const char *vfs, bool is_scratch, struct catalog **ret_catalog,
                        struct error *error)
{
	sqlite3 *database;
	struct wal_writes *writes;
	int result = wal_writes_open(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, vfs, &writes, &database, error);
	if (result != 0)
		return result;
	struct catalog *catalog = mem_zero(sizeof *catalog);
	catalog->database = database;
	catalog->writes = writes;
	catalog->is_scratch = is_scratch;
	catalog->pending = pending_create(database);
	catalog->searched_rows = searched_rows_create(sqlite3_db_filename(database, "main"));
	sqlite3_busy_timeout(database, BUSY_TIMEOUT_MS);
	result = set_up(catalog);
	if (result != 0) {
		result = error_set(error, result, "%s", catalog->error.text);
		catalog->failed = result;
		catalog_close(catalog);
		return result;
	}
	*ret_catalog = catalog;
	return 0;
}

int catalog_open(const char *path, const char *vfs, struct catalog **ret_catalog, struct error *error)
{
	return open_catalog(path, vfs, false, ret_catalog, error);
}

int catalog_open_scratch(const char *path, struct catalog **ret_catalog, struct error *error)
{
	return open_catalog(path, nullptr, true, ret_catalog, error);
}

void catalog_close(struct catalog *catalog)
{
	if (catalog == NULL)
		return;
	catalog_commit_wait(catalog);
	catalog_unlock(catalog);
	key_buffer_finish(&catalog->keys);
	mem_free(catalog->change_sizes.items);
	/* The last connection that closes moves the WAL into the file; but not past a failure. */
	if (catalog->failed != 0 || catalog->is_scratch)
		sqlite3_db_config(catalog->database, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
	for (int i = 0; i < STATEMENT_COUNT; i++)
		sqlite3_finalize(catalog->statements[i]);
	int code = sqlite3_close(catalog->database);
	assert(code == SQLITE_OK);
	wal_writes_destroy(catalog->writes);
	pending_destroy(catalog->pending);
	searched_rows_destroy(catalog->searched_rows);
	catalog_forget_expiry_groups(catalog);
	buffer_finish(&catalog->row);
	mem_free(catalog->recent.ring);
	mem_free(catalog);
}

const char *catalog_error(const struct catalog *catalog)
{
	return catalog->error.text;
}

/* --- transactions ------------------------------------------------------------------------------------------------- */

static int begin(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	assert(!catalog->in_transaction);
	int result = statement_prepare(catalog, STATEMENT_BEGIN, &statement);
	if (result != 0)
		return result;
	sqlite3_busy_timeout(catalog->database, 0);
	int code = sqlite3_step(statement);
	sqlite3_busy_timeout(catalog->database, BUSY_TIMEOUT_MS);
	if (code != SQLITE_DONE)
		result = catalog_failure(catalog, code, "begin a transaction in");
	sqlite3_reset(statement);
	if (result != 0)
		return result;
	result = guard_check(catalog);
	if (result != 0)
		sqlite3_exec(catalog->database, "ROLLBACK", NULL, NULL, NULL);
	catalog->in_transaction = result == 0;
	return result;
}

int catalog_begin(struct catalog *catalog)
{
	assert(!catalog->begin_deferred);
	if (!catalog->keeps_lock)
		return begin(catalog);
	catalog->begin_deferred = true;
	return catalog->lent ? 0 : catalog->failed;
}

int catalog_resume(struct catalog *catalog)
{
	int result = catalog_commit_wait(catalog);
	if (result != 0 || !catalog->begin_deferred)
		return result;
	catalog->begin_deferred = false;
	catalog->failed = begin(catalog); /* the lock is ours, so no failure is temporary */
	catalog_unlock(catalog);
	return catalog->failed;
}

static int commit(struct catalog *catalog, struct key_buffer *keys)
{
	sqlite3_stmt *statement;
	int result = keys_flush(catalog, keys);
	if (result == 0)
		result = statement_prepare(catalog, STATEMENT_COMMIT, &statement);
	if (result != 0)
		return result;
	int code = sqlite3_step(statement);
	if (code == SQLITE_DONE && wal_writes_failure(catalog->writes) != 0)
		code = wal_writes_failure(catalog->writes);
	if (code != SQLITE_DONE) {
		result = catalog_failure(catalog, code, "commit to");
		catalog->failed = result; /* whatever it was */
	}
	sqlite3_reset(statement);
	catalog->in_transaction = false;
	catalog_note_version(catalog);
	return result;
}

static int prepare_commit(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	int result = catalog_resume(catalog);
	assert(result != 0 || catalog->in_transaction);
	if (result == 0)
		result = statement_get(catalog, STATEMENT_COMMIT, &statement); /* which writes the pending rows */
	pending_trim(catalog->pending);
	return result;
}

int catalog_commit(struct catalog *catalog)
{
	int result = prepare_commit(catalog);
	return result != 0 ? result : commit(catalog, &catalog->keys);
}

int catalog_commit_start(struct catalog *catalog, void (*wait)(void *context), void *context)
{
	int result = prepare_commit(catalog);
	if (result != 0)
		return result;
	wal_writes_keep_lock(catalog->writes, true);
	catalog->keeps_lock = true;
	catalog->committed_keys = catalog->keys;
	catalog->keys = (struct key_buffer){0};
	catalog->wait = wait;
	catalog->wait_context = context;
	catalog->lent = true;
	return 0;
}

void catalog_commit_run(struct catalog *catalog)
{
	catalog->failed = commit(catalog, &catalog->committed_keys);
}

void catalog_commit_finish(struct catalog *catalog)
{
	catalog->lent = false;
}

int catalog_commit_wait(struct catalog *catalog)
{
	catalog->commit_waits += catalog->lent;
	if (catalog->lent)
		catalog->wait(catalog->wait_context);
	catalog_commit_finish(catalog);
	return catalog->failed;
}

uint64_t catalog_commit_waits(const struct catalog *catalog)
{
	return catalog->commit_waits;
}

void catalog_unlock(struct catalog *catalog)
{
	assert(!catalog->lent);
	wal_writes_keep_lock(catalog->writes, false);
	catalog->keeps_lock = false;
}

bool catalog_keeps_lock(const struct catalog *catalog)
{
	return catalog->keeps_lock;
}

bool catalog_committing(const struct catalog *catalog)
{
	return catalog->lent;
}

bool catalog_writing(const struct catalog *catalog)
{
	return catalog->lent || catalog->in_transaction;
}

int catalog_accept(struct catalog *catalog)
{
	int64_t version = 0;
	assert(!catalog->in_transaction);
	if (catalog->failed != 0)
		return catalog->failed;
	int result = find_version(catalog, &version);
	if (result == 0 && version == 0)
		result = error_set(&catalog->error, ERR_CORRUPT, "the catalog is empty");
	if (result == 0)
		result = migrate(catalog, version);
	if (result == 0)
		result = guard_set_baseline(catalog);
	if (result != 0) {
		catalog->failed = result;
		return result;
	}
	find_wal_size(catalog);
	mem_free(catalog->change_sizes.items);
	catalog->change_sizes = (struct change_sizes){0};
	catalog->data_version--; /* the next access checks for a change made since the installation */
	return 0;
}

uint64_t catalog_wal_size(const struct catalog *catalog)
{
	return catalog->wal_size;
}

void catalog_wal_emptied(struct catalog *catalog)
{
	catalog->wal_size = 0;
}

/* --- meta and settings -------------------------------------------------------------------------------------------- */

int catalog_meta_number(struct catalog *catalog, const char *key, uint64_t *ret_value)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_META_GET, &statement, sql_text(slice_of(key)));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1 && sqlite3_column_type(statement, 0) != SQLITE_INTEGER)
		result = error_set(&catalog->error, ERR_CORRUPT, "meta.%s is not an integer", key);
	if (result >= 0)
		*ret_value = result == 1 ? column_number(statement, 0) : 0;
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_meta_set_number(struct catalog *catalog, const char *key, uint64_t value)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_META_SET, &statement, sql_text(slice_of(key)), sql_number(value));
	if (result != 0)
		return result;
	if (strcmp(key, "applied_index") == 0)
		catalog->applied_index = value;
	return statement_run(catalog, statement);
}

int catalog_meta_text(struct catalog *catalog, const char *key, struct buffer *ret_value)
{
	buffer_clear(ret_value);
	int result = STATEMENT_TEXT(catalog, STATEMENT_META_GET, ret_value, sql_text(slice_of(key)));
	return result < 0 ? result : 0;
}

int catalog_meta_set_text(struct catalog *catalog, const char *key, struct slice value)
{
	return STATEMENT_RUN(catalog, STATEMENT_META_SET, sql_text(slice_of(key)), sql_name(value));
}

int catalog_setting_set(struct catalog *catalog, struct slice name, struct slice value)
{
	return STATEMENT_RUN(catalog, STATEMENT_SETTING_SET, sql_name(name), sql_name(value));
}

int catalog_settings(struct catalog *catalog, void (*each)(void *context, struct slice name, struct slice value),
                     void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_SETTINGS, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		each(context, column_text(statement, 0), column_text(statement, 1));
	statement_end(statement);
	return result;
}
