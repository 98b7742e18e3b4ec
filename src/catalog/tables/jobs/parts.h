/* The table waiting_part has the parts of commands (records/part.h) that wait for the outcome of a job's version. */
#ifndef CLUSTERD_CATALOG_PARTS_H
#define CLUSTERD_CATALOG_PARTS_H

#include "base/arena.h"
#include "catalog/tables/columns.h"

/* clang-format off */
#define PART_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, seq, optional) \
	NEXT(uint64_t, job, number) \
	NEXT(uint32_t, version, number) \
	NEXT(uint32_t, kind, number) \
	NEXT(uint32_t, time, number) \
	NEXT(struct slice, name, name) \
	NEXT(struct slice, value, bytes) \
	NEXT(struct slice, author, name)
struct catalog_part { ROW_MEMBERS(PART_COLUMNS) };

#define PART_STATEMENTS(X) \
	X(STATEMENT_PART_ADD, "INSERT INTO waiting_part" ROW_INSERT(PART_COLUMNS)) \
	X(STATEMENT_PART_NEXT, "SELECT " ROW_NAMES(PART_COLUMNS) " FROM waiting_part WHERE seq > ?1 ORDER BY seq LIMIT 1") \
	X(STATEMENT_PARTS_DELETE, "DELETE FROM waiting_part WHERE seq = ?1 OR (kind = ?2 AND name = ?3)")
/* clang-format on */

struct catalog;

int catalog_part_add(struct catalog *catalog, const struct catalog_part *row);
/* Replaces `cursor` with the row after its `seq`, whose texts are copied to the arena. Returns 1, 0 or an error. */
int catalog_part_next(struct catalog *catalog, struct arena *arena, struct catalog_part *cursor);
/* Deletes the row `seq`, and all rows with this kind and name. No row has the seq 0 or an empty name. */
int catalog_parts_delete(struct catalog *catalog, uint64_t seq, uint32_t kind, struct slice name);

#endif
