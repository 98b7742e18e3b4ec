/* See held.h. */
#include "catalog/tables/held.h"

#include "catalog/statement.h"
#include "catalog/tables/expire.h"

#include <sys/statvfs.h>

static int set_held_by(struct catalog *catalog, uint64_t id, uint64_t holder)
{
	int code = expiry_count(catalog, id, id, -1);
	if (code == 0)
		code = STATEMENT_RUN(catalog, STATEMENT_SET_HELD_BY, sql_number(id), sql_optional(holder));
	if (code == 0 && holder == 0) /* The history before its checkpoint may expire again. */
		code = STATEMENT_RUN(catalog, STATEMENT_CHECKPOINT_ADVANCE, sql_number(id));
	return code != 0 ? code : expiry_count(catalog, id, id, 1);
}

/* The query gives instances and their new holders. It sorts, so it has read all rows before the first is changed. */
static int set_all(struct catalog *catalog, enum statement_id query, uint64_t id)
{
	sqlite3_stmt *statement;
	int code = catalog_resume(catalog);
	if (code != 0 || (code = STATEMENT_BIND(catalog, query, &statement, sql_number(id))) != 0)
		return code;
	while (code == 0 && (code = statement_row(catalog, statement)) == 1)
		code = set_held_by(catalog, column_number(statement, 0), column_number(statement, 1));
	statement_end(statement);
	return code;
}

int catalog_hold_failed(struct catalog *catalog, uint64_t id)
{
	uint64_t holder = 0;
	int code = STATEMENT_HAS_ROW(catalog, STATEMENT_STARTED_TO_EXPIRE, sql_number(id));
	if (code == 0)
		code = STATEMENT_NUMBER(catalog, STATEMENT_HOLDER, &holder, sql_number(id));
	if (code == 0 && holder != 0)
		code = set_held_by(catalog, id, holder);
	if (code < 0 || (code = STATEMENT_HAS_ROW(catalog, STATEMENT_IS_HELD, sql_number(id))) < 0)
		return code;
	return code == 1 ? set_all(catalog, STATEMENT_UNHELD_DESCENDANTS, id)
	                 : catalog_release_descendants(catalog, id);
}

int catalog_hold_all_failed(struct catalog *catalog, msec now)
{
	for (uint64_t id = 0;;) {
		uint64_t next = 0;
		int code = STATEMENT_NUMBER(catalog, STATEMENT_NEXT_FAILED, &next, sql_number(id));
		if (code != 0 || (id = next) == 0 || (code = catalog_hold_failed(catalog, id)) != 0 ||
		    (code = catalog_note_forked(catalog, id, now)) != 0)
			return code;
	}
}

int catalog_unhold(struct catalog *catalog, uint64_t id)
{
	int is_held = STATEMENT_HAS_ROW(catalog, STATEMENT_IS_HELD, sql_number(id));
	return is_held == 1 ? set_held_by(catalog, id, 0) : is_held;
}

int catalog_release_descendants(struct catalog *catalog, uint64_t id)
{
	int holds = STATEMENT_HAS_ROW(catalog, STATEMENT_HOLDS_ANY, sql_number(id));
	return holds == 1 ? set_all(catalog, STATEMENT_HELD_DESCENDANTS, id) : holds;
}

int catalog_note_forked(struct catalog *catalog, uint64_t origin, msec time)
{
	return STATEMENT_RUN(catalog, STATEMENT_SET_FORKED, sql_number(origin), sql_number(time));
}

int catalog_forked_before(struct catalog *catalog, msec before, uint64_t *ret_id)
{
	*ret_id = 0;
	return STATEMENT_NUMBER(catalog, STATEMENT_FORKED_BEFORE, ret_id, sql_number(before));
}

int catalog_next_to_purge(struct catalog *catalog, uint64_t *ret_id)
{
	*ret_id = 0;
	return statement_number(catalog, STATEMENT_NEXT_TO_PURGE, NULL, 0, ret_id);
}

int catalog_is_exempt(struct catalog *catalog, uint64_t id)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_IS_EXEMPT, sql_number(id));
}

int catalog_excess_held_bytes(struct catalog *catalog, uint64_t *ret_bytes)
{
	struct statvfs disk;
	int code = statement_number(catalog, STATEMENT_HELD_BYTES, NULL, 0, ret_bytes);
	if (code == 0 && *ret_bytes != 0 &&
	    (statvfs(sqlite3_db_filename(catalog->database, "main"), &disk) != 0 ||
	     *ret_bytes < (uint64_t)disk.f_blocks * disk.f_frsize / 10))
		*ret_bytes = 0;
	return code;
}
