/* The table value_types has the types of the values of functions and tasks (records/value_types.h). Plain JSON has no
 * types, and therefore no row. A row lasts as long as its value. */
#ifndef CLUSTERD_CATALOG_VALUE_TYPES_H
#define CLUSTERD_CATALOG_VALUE_TYPES_H

#include "catalog/catalog.h"

/* The position of arguments and of a result is the ref of an operation, or 0 for the instance itself. That of a queued
 * signal is its seq, and that of a reply is the id of its request. */
enum value_kind { VALUE_ARGS, VALUE_RESULT, VALUE_SIGNAL, VALUE_REPLY };

struct value_place {
	uint64_t instance;
	enum value_kind kind;
	uint64_t position;
};

/* clang-format off */
#define VALUE_PLACE " WHERE instance = ?1 AND kind = ?2 AND position = ?3"
#define OF_OPERATIONS " instance = ?1 AND kind IN ('args', 'result') AND position BETWEEN "
#define VALUE_TYPES_STATEMENTS(X) \
	X(STATEMENT_TYPES_PUT, "INSERT OR REPLACE INTO value_types VALUES (?1, ?2, ?3, ?4)") \
	X(STATEMENT_TYPES_READ, "SELECT types FROM value_types" VALUE_PLACE) \
	X(STATEMENT_TYPES_REMOVE, "DELETE FROM value_types" VALUE_PLACE) \
	X(STATEMENT_TYPES_ANY, "SELECT 1 FROM value_types WHERE instance = ?1") \
	X(STATEMENT_TYPES_TRIM_CALLS, "DELETE FROM value_types WHERE" OF_OPERATIONS "1 AND ?2" \
	  " AND NOT EXISTS (SELECT 1 FROM pi_call WHERE instance = ?1 AND ref = position)") \
	X(STATEMENT_TYPES_TRIM_REPLIES, "DELETE FROM value_types WHERE instance = ?1 AND kind = 'reply' AND position <= ?2" \
	  " AND NOT EXISTS (SELECT 1 FROM request WHERE id = position)") \
	X(STATEMENT_TYPES_DELETE, "DELETE FROM value_types WHERE instance = ?1 AND (kind, position) IN" \
	  " (SELECT kind, position FROM value_types WHERE instance = ?1 ORDER BY kind, position LIMIT ?2)") \
	X(STATEMENT_RANGE_TYPES, "DELETE FROM value_types WHERE instance BETWEEN ?1 AND ?2")
/* clang-format on */

/* Empty `types` remove the row. */
int catalog_types_put(struct catalog *catalog, struct value_place place, struct slice types);
/* Appends nothing if there is no row. */
int catalog_types_read(struct catalog *catalog, struct value_place place, struct buffer *out);
/* Returns 1 if the instance has any row, or else 0 or an error. */
int catalog_has_types(struct catalog *catalog, uint64_t instance);

#endif
