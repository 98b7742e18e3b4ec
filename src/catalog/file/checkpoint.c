/* Moves the WAL into the file, or syncs it, from another thread than the loop's: on a connection of its own. */
#include "catalog/catalog.h"
#include "catalog/statement.h"
#include "catalog/file/wal_writes.h"

#define BUSY_TIMEOUT_MS 1000

static int read_applied_index(sqlite3 *database, uint64_t *ret_index)
{
	sqlite3_stmt *statement;
	int code = sqlite3_prepare_v2(database, "SELECT value FROM meta WHERE key = 'applied_index'", -1, &statement, NULL);
	if (code != SQLITE_OK)
		return code;
	code = sqlite3_step(statement);
	*ret_index = code == SQLITE_ROW ? column_number(statement, 0) : 0;
	sqlite3_finalize(statement); /* and with it the read transaction */
	return code == SQLITE_ROW || code == SQLITE_DONE ? SQLITE_OK : code;
}

/* Why the index may be relied on. It is read in a read transaction of its own: the commit that wrote it, and all
 * before, are in frames that the WAL has at that moment. The checkpoint begins later. It takes note of all frames that
 * the WAL has by then (`frames`), syncs the WAL, moves the frames that no reader holds back (`moved`), and syncs the
 * file. When the two are equal, the frames of the index are among them. (Should the writer add frames meanwhile,
 * SQLite leaves the sync of the file to the checkpoint that catches up; until then the WAL is not begun anew, and its
 * frames were synced first. And if the WAL was begun anew in between, then all earlier frames had been moved and
 * synced before.) Either way no loss of power takes the index away.
 *
 * PASSIVE takes no lock that a writer needs, and waits for no reader. */
static int checkpoint(struct wal_writes *writes, sqlite3 *database, uint64_t *ret_index, bool *ret_complete)
{
	int code = read_applied_index(database, ret_index);
	if (code == SQLITE_OK)
		code = wal_writes_checkpoint(writes, database, SQLITE_CHECKPOINT_PASSIVE, ret_complete);
	return (code & 0xFF) == SQLITE_BUSY ? SQLITE_OK : code; /* a lock held for long */
}

static int open_beside(const char *path, struct wal_writes **ret_writes, sqlite3 **ret_database, struct error *error)
{
	int result = wal_writes_open(path, SQLITE_OPEN_READWRITE, NULL, ret_writes, ret_database, error);
	if (result != 0)
		return result;
	sqlite3_busy_timeout(*ret_database, BUSY_TIMEOUT_MS);
	sqlite3_db_config(*ret_database, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
	return 0;
}

int catalog_checkpoint(const char *path, uint64_t *ret_applied_index, bool *ret_complete, struct error *error)
{
	sqlite3 *database;
	uint64_t index = 0;
	bool complete = false;
	struct wal_writes *writes;
	int result = open_beside(path, &writes, &database, error);
	if (result != 0)
		return result;
	/* Pages pass through on their way, they are not read again. */
	int code = sqlite3_exec(database, "PRAGMA synchronous = NORMAL; PRAGMA cache_size = 16", NULL, NULL, NULL);
	if (code == SQLITE_OK)
		code = checkpoint(writes, database, &index, &complete);
	if (code != SQLITE_OK)
		result = sqlite_failure(database, code, error, "checkpoint", path);
	sqlite3_close(database);
	wal_writes_destroy(writes);
	if (result != 0)
		return result;
	*ret_applied_index = index;
	*ret_complete = complete;
	return 0;
}

int catalog_wal_sync(const char *path, struct error *error)
{
	sqlite3 *database;
	struct wal_writes *writes;
	int result = open_beside(path, &writes, &database, error);
	if (result != 0)
		return result;
	int code = sqlite3_exec(database, "PRAGMA schema_version", NULL, NULL, NULL); /* a read opens the WAL */
	if (code == SQLITE_OK)
		code = sqlite_sync_wal(database);
	if (code != SQLITE_OK)
		result = sqlite_failure(database, code, error, "sync the SQLite WAL of", path);
	sqlite3_close(database);
	wal_writes_destroy(writes);
	return result;
}
