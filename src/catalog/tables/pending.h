/* Private to src/catalog. Rows of instances, their calls, values, history and usage that wait to be inserted in batches.
 *
 * Starting and ending a statement costs SQLite more than inserting a row, and so does inserting into the middle of a
 * table. Rows are therefore collected by instance, and written with one statement for each table when enough instances
 * have finished. The row of a short workflow is then inserted once, in its final state, and never updated.
 *
 * The delay cannot be observed: statement_get writes all pending rows before COMMIT and before any statement that
 * could see them. */
#ifndef CLUSTERD_CATALOG_PENDING_H
#define CLUSTERD_CATALOG_PENDING_H

#include "catalog/catalog.h"
#include "catalog/tables/call_values.h"

#include <sqlite3.h>

/* Each table has a virtual table, whose name has this prefix and whose columns are those of the table's list. */
#define PENDING_ROWS "clusterd_pending_"
#define INTO_FROM_PENDING(table, columns) " INTO " table " (" ROW_NAMES(columns) ") SELECT * FROM " PENDING_ROWS table

enum pending_table {
	PENDING_INSTANCE,
	PENDING_VALUE,
	PENDING_CALL,
	PENDING_HISTORY,
	PENDING_USAGE,
	PENDING_TABLE_COUNT
};

/* clang-format off */
#define HISTORY_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, seq, number) NEXT(uint64_t, instance, number) NEXT(msec, time_ms, number) \
	NEXT(struct slice, kind, name) NEXT(uint32_t, ref, optional) NEXT(struct slice, detail, text)
struct pending_event { ROW_MEMBERS(HISTORY_COLUMNS) };
/* clang-format on */

/* Registers the virtual tables with the connection, which must be closed before pending_destroy. */
struct pending *pending_create(sqlite3 *database);
void pending_destroy(struct pending *pending);
/* Frees the memory that was kept for further rows. */
void pending_trim(struct pending *pending);

/* Copies `row`, which is a struct catalog_instance, call_value, catalog_call, pending_event or catalog_call_usage.
 * Outside of a transaction it is written immediately. */
int pending_add_row(struct catalog *catalog, enum pending_table table, uint64_t instance, const void *row);
/* Returns NULL unless the instance's row is pending. The row is valid until the next write. */
const struct catalog_instance *pending_instance(struct pending *pending, uint64_t id);
const struct catalog_instance *pending_instance_by_key(struct pending *pending, struct slice key);
/* Returns NULL unless that value is pending. The caller may change the row until the next write. */
struct call_value *pending_value(struct pending *pending, uint64_t instance, uint64_t key);
/* Does what catalog_instance_update does. Returns false unless the instance's row is pending. */
bool pending_update_instance(struct pending *pending, const struct catalog_instance *change);
/* Any failure is remembered in the handle, because the callers that added the rows were told that they are written. */
int pending_write_all(struct catalog *catalog);
/* The same, but may leave out the rows of unfinished instances. */
int pending_write_finished(struct catalog *catalog);

#endif
