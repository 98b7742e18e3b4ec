/* Keeps checkpoints and resets of the SQLite WAL apart. Private to this directory.
 *
 * Before version 3.51.3, SQLite has a race: a checkpoint that starts on a fully checkpointed WAL can miss that another
 * connection resets the WAL at that moment. It then marks frames of the new WAL as copied although they are not, and
 * the database is corrupt. Two rules exclude this whenever one of the two connections is ours:
 *
 * 1. A connection resets the WAL only while it holds the checkpoint lock. If a checkpoint is running, the transaction
 *    is appended instead, as SQLite does when a reader is in the way.
 * 2. A checkpoint starts only if the WAL has frames left to copy, which is tested under the checkpoint lock, or if it
 *    also holds the write lock. No connection can reset the WAL in either state.
 *
 * The VFS in wal_writes.c routes each connection's lock requests through here. */
#ifndef CLUSTERD_CATALOG_WAL_LOCK_H
#define CLUSTERD_CATALOG_WAL_LOCK_H

#include <sqlite3.h>
#include <stdbool.h>

/* The state of one connection. Zeroed, except for `file`. */
struct wal_lock {
	sqlite3_file *file; /* the database file of the underlying VFS */
	bool checkpointing; /* the checkpoint lock is held for wal_lock_checkpoint */
	bool truncating;    /* that checkpoint needs the write lock too */
	bool resetting;     /* the checkpoint lock is held for a reset */
	bool keep_writing;  /* SQLite's release of the write lock is ignored; set it only while the lock is held */
	bool writing;       /* SQLite has taken the write lock and not released it */
};

/* Keeps the write lock, which must be held, after the transaction ends; or stops doing so. */
void wal_lock_keep(struct wal_lock *lock, bool keep);

/* Replaces xShmLock of the database file. */
int wal_lock_request(struct wal_lock *lock, int offset, int count, int flags);

/* The only way to run a checkpoint on such a connection, which must have read the database before. `mode` is
 * SQLITE_CHECKPOINT_PASSIVE or _TRUNCATE. Returns SQLite's code. A lock of another connection is no error, but leaves
 * `ret_complete` false. */
int wal_lock_checkpoint(struct wal_lock *lock, sqlite3 *database, int mode, bool *ret_complete);

#endif
