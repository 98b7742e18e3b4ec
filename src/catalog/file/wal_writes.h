/* Writes of SQLite's WAL, gathered: a transaction of n pages is one write of the file instead of 2 n. A VFS over another one, for
 * one connection. It also enforces the rules of wal_lock.h, so every connection that writes or checkpoints the live catalog uses one.
 *
 * What is gathered is written before anybody can want it: behind the last frame of a transaction, before SQLite publishes frames to
 * others (the barrier of the shared memory), and before this handle reads, syncs, truncates or measures the file. */
#ifndef CLUSTERD_CATALOG_WAL_WRITES_H
#define CLUSTERD_CATALOG_WAL_WRITES_H

#include "base/error.h"

#include <sqlite3.h>
#include <stdbool.h>

struct wal_writes;

/* Over the VFS of that name; NULL: the default one. Registered with SQLite until it is destroyed. */
struct wal_writes *wal_writes_create(const char *base);
void wal_writes_destroy(struct wal_writes *writes); /* its files are closed; NULL is fine */
const char *wal_writes_name(const struct wal_writes *writes);
/* SQLite's code of a write that failed when SQLite could not be told; 0: none did. */
int wal_writes_failure(const struct wal_writes *writes);
/* Frees the room for gathering, if nothing is gathered. */
void wal_writes_release_memory(struct wal_writes *writes);

/* Creates the VFS and opens a connection through it, with no automatic checkpoints. Close the connection first. */
int wal_writes_open(const char *path, int flags, const char *base, struct wal_writes **ret_writes, sqlite3 **ret_database,
                    struct error *error);
/* See wal_lock_keep. */
void wal_writes_keep_lock(struct wal_writes *writes, bool keep);
/* See wal_lock_checkpoint. */
int wal_writes_checkpoint(struct wal_writes *writes, sqlite3 *database, int mode, bool *ret_complete);

#endif
