/* The table pi_usage has what each attempt of a step has used. A step that runs as a job has a row for each allocation,
 * because those expire earlier than its instance. The view attempt_usage adds the tasks of other jobs. */
#ifndef CLUSTERD_CATALOG_CALL_USAGE_H
#define CLUSTERD_CATALOG_CALL_USAGE_H

#include "catalog/tables/columns.h"

/* clang-format off */
#define CALL_USAGE_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, instance, number) NEXT(uint32_t, ref, number) NEXT(uint64_t, attempt, number) \
	NEXT(uint64_t, allocation, number) /* It is 0 if the step was no job. */ \
	NEXT(uint32_t, cpu, optional) NEXT(uint64_t, memory, optional) /* The step has asked for these amounts. */ \
	NEXT(uint64_t, cpu_ms, number) NEXT(uint64_t, peak_memory, number)
struct catalog_call_usage { ROW_MEMBERS(CALL_USAGE_COLUMNS) };

#define CALL_USAGE_STATEMENTS(X) \
	X(STATEMENT_USAGE_PUT, "INSERT OR IGNORE" INTO_FROM_PENDING("pi_usage", CALL_USAGE_COLUMNS)) \
	X(STATEMENT_USAGE_DELETE, "DELETE FROM pi_usage WHERE instance = ?1 AND (ref, attempt, allocation) IN" \
	  " (SELECT ref, attempt, allocation FROM pi_usage WHERE instance = ?1 ORDER BY 1, 2, 3 LIMIT ?2)") \
	X(STATEMENT_RANGE_USAGE, "DELETE FROM pi_usage WHERE instance BETWEEN ?1 AND ?2")
/* clang-format on */

struct catalog;

/* Does nothing if the attempt has a row. */
int catalog_call_usage_put(struct catalog *catalog, const struct catalog_call_usage *row);

#endif
