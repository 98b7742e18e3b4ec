/* Remembers which rows of an open catalog can mention a stored file, so that a listing need not read the others. They
 * are the rows in which the last search found a mention, and those that were written since. SQLite's update hook
 * reports the writes, so this covers every table that has a rowid, and nothing is stored.
 *
 * The writer and the searches run on different threads, and a search sees an older state than the writer. So each write
 * is noted with the applied index that the catalog had then, and is forgotten only after a search of a later index.
 * VACUUM and the installation of a snapshot renumber rows without the hook. Both change SQLite's schema version, and a
 * search then reads all rows. */
#ifndef CLUSTERD_CATALOG_SEARCHED_ROWS_H
#define CLUSTERD_CATALOG_SEARCHED_ROWS_H

#include <stddef.h>
#include <stdint.h>

struct row_range {
	int64_t first, last;
	uint64_t index;  /* The applied index at the last write. */
	uint32_t writes; /* The number of writes in this range. */
};

struct row_ranges {
	struct row_range *all; /* The owner frees it. */
	size_t count, capacity;
};

void row_ranges_add(struct row_ranges *ranges, struct row_range range);

/* For the writer. `path` is SQLite's name of the file, by which the searches find the object. */
struct searched_rows *searched_rows_create(const char *path);
void searched_rows_destroy(struct searched_rows *rows);
void searched_rows_note_write(struct searched_rows *rows, const char *table, int64_t id, uint64_t index);

/* A table, as one read transaction sees it. */
struct table_state {
	const char *path, *table;
	uint64_t schema_version, index;
};

/* Fills an empty list with the rows to read, ascending and disjoint. Returns false if any row may have a mention. */
bool searched_rows_select(const struct table_state *state, struct row_ranges *ranges);
/* Records all rows that have a mention in this state. */
void searched_rows_record(const struct table_state *state, const struct row_ranges *found);

#endif
