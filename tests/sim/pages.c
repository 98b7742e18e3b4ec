/* A catalog has large pages since disks like them. To a disk in memory they are only bytes to be moved about. And in a small catalog there
 * are more of the small ones, so more are split and torn. The linker gives the catalog's calls of sqlite3_exec and
 * sqlite3_deserialize to those here (--wrap). */
#include "sim/pages.h"

#include "base/memory.h"
#include "catalog/schema.h"

#include <sqlite3.h>
#include <string.h>

static unsigned int page_size;

int __real_sqlite3_exec(sqlite3 *database, const char *sql, int (*row)(void *, int, char **, char **), void *context,
                        char **ret_text);
int __wrap_sqlite3_exec(sqlite3 *database, const char *sql, int (*row)(void *, int, char **, char **), void *context,
                        char **ret_text);

int __wrap_sqlite3_exec(sqlite3 *database, const char *sql, int (*row)(void *, int, char **, char **), void *context,
                        char **ret_text)
{
	static const char sets_size[] = "PRAGMA page_size = ";
	if (page_size == 0 || strncmp(sql, sets_size, sizeof sets_size - 1) != 0)
		return __real_sqlite3_exec(database, sql, row, context, ret_text);
	const char *rest = strchr(sql, ';');
	char *changed = mem_format("%s%u%s", sets_size, page_size, rest != NULL ? rest : "");
	int code = __real_sqlite3_exec(database, changed, row, context, ret_text);
	mem_free(changed);
	return code;
}

int __real_sqlite3_deserialize(sqlite3 *database, const char *name, unsigned char *bytes, sqlite3_int64 size,
                               sqlite3_int64 room, unsigned flags);
int __wrap_sqlite3_deserialize(sqlite3 *database, const char *name, unsigned char *bytes, sqlite3_int64 size,
                               sqlite3_int64 room, unsigned flags);

static int run_statement(void *database, int, char **values, char **)
{
	return sqlite3_exec(database, values[0], nullptr, nullptr, nullptr);
}

/* The template of a new catalog must have the same page size, so this builds one with the tables of the real template. */
int __wrap_sqlite3_deserialize(sqlite3 *database, const char *name, unsigned char *bytes, sqlite3_int64 size,
                               sqlite3_int64 room, unsigned flags)
{
	if (page_size == 0 || bytes != schema_template)
		return __real_sqlite3_deserialize(database, name, bytes, size, room, flags);
	sqlite3 *real;
	bool failed = sqlite3_open(":memory:", &real) ||
	              __real_sqlite3_deserialize(real, name, bytes, size, room, flags) ||
	              sqlite3_exec(database, SCHEMA_FILE_FORMAT ";" SCHEMA_SET_ID(SCHEMA_TEMPLATE_ID), nullptr, nullptr,
	                           nullptr) ||
	              sqlite3_exec(real, "SELECT sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' ORDER BY rowid",
	                           run_statement, database, nullptr);
	sqlite3_close(real);
	return failed ? SQLITE_ERROR : SQLITE_OK;
}

void pages_set_size(unsigned int size)
{
	page_size = size;
}
