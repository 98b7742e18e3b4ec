/* Detects changes that other programs make to the catalog. Private to this directory.
 *
 * Every table has triggers that record its name in the table guard_change. Our own connections disable triggers, so
 * only another program fires them, and the record commits atomically with its change: it is there whether the node was
 * running, stopped or had crashed. The table guard_schema holds the definition of every table, index, view and trigger,
 * which reveals DROP and ALTER. A check reads these two small tables, whatever the size of the catalog.
 *
 * This guards against accidents. A program that disables triggers or edits the file's bytes is not detected. */
#ifndef CLUSTERD_CATALOG_GUARD_H
#define CLUSTERD_CATALOG_GUARD_H

#include "catalog/catalog.h"

#include <sqlite3.h>

#define GUARD_SINCE_SCHEMA 4

/* These three return SQLite's code. */

/* Guards the schema as it is now. Call it in the transaction of a migration. A recorded change stays recorded. */
int guard_install(sqlite3 *database);
/* The same, and accepts all changes made so far. */
int guard_accept(sqlite3 *database);
/* Appends the name of a changed table to `out`, if there is one. */
int guard_find_change(sqlite3 *database, struct buffer *out);

/* Runs a check if another connection has committed since the last call. Call it after the handle has read, or has
 * started a transaction. A change fails the handle permanently with ERR_CONFLICT. */
int guard_check(struct catalog *catalog);
/* Makes the file as it is now the reference for guard_check: after opening it, and after installing a snapshot. */
int guard_set_baseline(struct catalog *catalog);

#endif
