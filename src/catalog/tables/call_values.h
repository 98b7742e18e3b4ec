/* Private to src/catalog. Stores each large value of an instance once, although several rows may show it: a task's argument
 * and result, a result that a function returns, and a result that it passes to further calls.
 *
 * pi_call is a view of pi_call_row. A row can have a key in place of its result, and one in place of its largest argument, which
 * then belongs between `args` and `args_end`. A key names the arguments or the result of the instance, or a row of
 * pi_call_value. Such a row never changes its value, and lasts while any call from `first_ref` to `last_ref` does. So a call can
 * be written again or deleted without regard to the others.
 *
 * What is shared depends on when a server commits. Servers therefore compare only the view. A key is a hash, but a value is
 * shared only after a comparison of the texts. */
#ifndef CLUSTERD_CATALOG_CALL_VALUES_H
#define CLUSTERD_CATALOG_CALL_VALUES_H

#include "catalog/catalog.h"

/* clang-format off */
#define CALL_VALUE_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, instance, number) NEXT(uint64_t, key, number) NEXT(uint32_t, first_ref, number) \
	NEXT(uint32_t, last_ref, number) NEXT(struct slice, text, text) /* A NULL text means the instance's result. */
struct call_value { ROW_MEMBERS(CALL_VALUE_COLUMNS) };

#define THE_VALUE " WHERE instance = ?1 AND key = ?2"
#define CALL_VALUE_STATEMENTS(X) \
	X(STATEMENT_VALUES_INSERT, "INSERT OR FAIL" INTO_FROM_PENDING("pi_call_value", CALL_VALUE_COLUMNS)) \
	X(STATEMENT_VALUE_COMPARE, "SELECT text = ?3, ?4 BETWEEN first_ref AND last_ref FROM pi_call_value" THE_VALUE) \
	X(STATEMENT_VALUE_USE, "UPDATE pi_call_value SET first_ref = min(first_ref, ?3), last_ref = max(last_ref, ?3)" THE_VALUE) \
	X(STATEMENT_VALUE_RETURN, "UPDATE pi_call_value SET text = NULL" THE_VALUE " AND text = ?3") \
	X(STATEMENT_VALUE_IS_ARGS, "SELECT 1 FROM pi_instance WHERE id = ?1 AND args = ?2") \
	X(STATEMENT_VALUE_IS_RESULT, "SELECT 1 FROM pi_instance WHERE id = ?1 AND iif(state = 'completed', result = ?2, 0)") \
	X(STATEMENT_VALUE_KEEP_ARGS, "UPDATE pi_call_row SET args_key = NULL, args_end = NULL," \
	  " args = (SELECT args FROM pi_instance WHERE id = ?1) WHERE instance = ?1 AND ref = 1 AND args_key = ?2") \
	X(STATEMENT_VALUES_TRIM, "DELETE FROM pi_call_value WHERE instance = ?1 AND first_ref <= ?2 AND NOT EXISTS" \
	  " (SELECT 1 FROM pi_call_row WHERE instance = ?1 AND ref BETWEEN first_ref AND last_ref)") \
	X(STATEMENT_RANGE_VALUES, "DELETE FROM pi_call_value WHERE instance BETWEEN ?1 AND ?2")
/* clang-format on */

/* Replaces the large values of the row by keys, and stores those that the instance does not have yet. */
int call_values_share(struct catalog *catalog, struct catalog_call *row);
/* Call this when an instance has completed. The result in its own row then serves its calls too. */
int call_values_return(struct catalog *catalog, uint64_t instance, struct slice result);
/* Call this before the arguments of an instance change. */
int call_values_keep_args(struct catalog *catalog, uint64_t instance);
/* Call this after deleting calls, of which none had a higher ref than `last_ref`. */
int call_values_trim(struct catalog *catalog, uint64_t instance, uint64_t last_ref);

#endif
