/* Replacements for the SQL functions of which one call can take far longer than reading its arguments. SQLite cannot
 * interrupt a function, so such a call would outlast a query's time limit. Private to this directory. */
#ifndef CLUSTERD_CATALOG_FUNCTIONS_H
#define CLUSTERD_CATALOG_FUNCTIONS_H

#include <sqlite3.h>
#include <stdbool.h>

/* SQLite's LIKE and GLOB take time proportional to the size of the text times that of the pattern. They stay in use up
 * to this pattern size, because only they can use an index. */
#define FUNCTIONS_SHORT_PATTERN 32
#define FUNCTIONS_LONG_PATTERN 256
#define FUNCTIONS_PATTERN_ERROR "LIKE or GLOB pattern too complex" /* SQLite's message */

/* Shared by the functions of one connection, which it must outlive. */
struct functions {
	int (*has_to_end)(void *context); /* nonzero interrupts the query */
	void *context;
	sqlite3 *builtin;   /* an empty database with the original functions; opened when needed */
	sqlite3_stmt *call; /* the last call made there */
	const char *call_name;
	int call_count;
};

/* Replaces instr, replace, trim, ltrim, rtrim, printf, format and json_patch. Returns SQLite's code. */
int functions_replace(sqlite3 *database, struct functions *functions);
/* Replaces LIKE and GLOB with interruptible versions that accept long patterns (pattern.c). */
int functions_replace_patterns(sqlite3 *database, struct functions *functions);
void functions_finish(struct functions *functions);

/* For the replacements: counts one step of work, and occasionally asks has_to_end. True: the call's error is set. */
bool functions_interrupted(sqlite3_context *context, unsigned *steps);

#define FUNCTIONS_FLAGS (SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS)

#endif
