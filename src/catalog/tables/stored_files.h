/* The tables stored_file and file_release.
 *
 * stored_file says which hashes are those of files. A mention of such a hash (records/file_mention.h) is a reference, and any
 * other is text. A row is `referenced`, or `unused` until the nodes delete its file, or `forgotten`. No node deletes a file
 * because of this table, so a stale row cannot lose one. It has only half of each hash, because any reader can see it, and
 * a whole hash would let that reader download somebody's upload.
 *
 * file_release lists the instances whose intermediate files are not kept once they have completed. A row lasts as long as
 * the instance or one of its jobs does. */
#ifndef CLUSTERD_CATALOG_STORED_FILES_H
#define CLUSTERD_CATALOG_STORED_FILES_H

#include "base/time.h"
#include "catalog/tables/columns.h"
#include "records/stored_file_event.h"

struct catalog;

#define STORED_REFERENCED "referenced"
#define STORED_UNUSED "unused"
#define STORED_FORGOTTEN "forgotten"

/* clang-format off */
#define STORED_FILE_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, hash_prefix, name) \
	NEXT(uint64_t, size, number) \
	NEXT(struct slice, state, name) \
	NEXT(msec, kept_until_ms, optional) /* only if it is unused */

#define STORED_FILE_READ_SQL "SELECT " ROW_NAMES(STORED_FILE_COLUMNS) " FROM stored_file WHERE hash_prefix = ?1"
#define FILES_ARE_RELEASED_SQL "SELECT 1 FROM file_release WHERE instance = ?1 AND NOT EXISTS" \
	" (SELECT 1 FROM pi_instance WHERE id = ?1 AND state NOT IN ('completed', 'expired'))"
#define STORED_FILE_STATEMENTS(X) \
	X(STATEMENT_STORED_FILE_READ, STORED_FILE_READ_SQL) \
	X(STATEMENT_STORED_FILE_PUT, "INSERT OR REPLACE INTO stored_file" ROW_INSERT(STORED_FILE_COLUMNS)) \
	X(STATEMENT_STORED_FILE_DELETE, "DELETE FROM stored_file WHERE hash_prefix = ?1") \
	X(STATEMENT_FILES_ARE_RELEASED, FILES_ARE_RELEASED_SQL) \
	X(STATEMENT_FILE_RELEASE_HAS, "SELECT 1 FROM file_release WHERE instance = ?1") \
	X(STATEMENT_STARTED_WITH_RELEASE, "SELECT 1 FROM (SELECT detail FROM pi_history WHERE instance = ?1" \
	  " ORDER BY seq LIMIT 1) WHERE instr(detail, ',\"release_files\":true')") \
	X(STATEMENT_STORED_FILE_RANGE, "SELECT hash_prefix FROM stored_file WHERE hash_prefix > ?1" \
	  " AND hash_prefix < ?1 || 'g' AND state <> '" STORED_FORGOTTEN "' ORDER BY hash_prefix") \
	X(STATEMENT_FILE_RELEASE_PUT, "INSERT OR IGNORE INTO file_release (instance) VALUES (?1)") \
	X(STATEMENT_FILE_RELEASE_DELETE, "DELETE FROM file_release WHERE instance = ?1")
/* clang-format on */

struct stored_file {
	ROW_MEMBERS(STORED_FILE_COLUMNS)
};

/* `hash` may be a prefix already. */
static inline struct slice stored_file_prefix(struct slice hash)
{
	return (struct slice){hash.data, STORED_FILE_PREFIX_DIGITS};
}

/* An empty state stands for no row, in both. The row that is read points into `hash`. */
int catalog_stored_file_read(struct catalog *catalog, struct slice hash, struct stored_file *ret_row);
int catalog_stored_file_write(struct catalog *catalog, const struct stored_file *row);
/* Visits the prefixes that begin with these digits, except for forgotten ones. */
int catalog_stored_files_with(struct catalog *catalog, struct slice digits,
                              void (*each)(void *context, struct slice prefix), void *context);

int catalog_file_release_put(struct catalog *catalog, uint64_t instance);
int catalog_file_release_delete(struct catalog *catalog, uint64_t instance);
/* These return 1, 0 or an ERR_ code. The first two are also true before the instance has completed. */
int catalog_started_with_release(struct catalog *catalog, uint64_t instance);
int catalog_has_file_release(struct catalog *catalog, uint64_t instance);
int catalog_files_are_released(struct catalog *catalog, uint64_t instance);

#endif
