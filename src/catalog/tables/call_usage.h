/* The table pi_usage has what each attempt of a step has used. A step that runs as a job has a row for each allocation,
 * because those expire earlier than its instance. The view attempt_usage adds the tasks of other jobs. */
#ifndef CLUSTERD_CATALOG_CALL_USAGE_H
#define CLUSTERD_CATALOG_CALL_USAGE_H

#include <stdint.h>

struct catalog_call_usage {
	uint64_t instance;
	uint32_t ref;
	uint64_t attempt;
	uint64_t allocation; /* 0: it was no job */
	uint32_t cpu;        /* these two as it asked for them, or 0 */
	uint64_t memory;
	uint64_t cpu_ms;
	uint64_t peak_memory;
};

/* clang-format off */
#define CALL_USAGE_STATEMENTS(X) \
	X(STATEMENT_USAGE_PUT, "INSERT OR IGNORE INTO pi_usage SELECT c1, c2, c3, c4, c5, c6, c7, c8 FROM " PENDING_ROWS) \
	X(STATEMENT_USAGE_DELETE, "DELETE FROM pi_usage WHERE instance = ?1 AND (ref, attempt, allocation) IN" \
	  " (SELECT ref, attempt, allocation FROM pi_usage WHERE instance = ?1 ORDER BY 1, 2, 3 LIMIT ?2)") \
	X(STATEMENT_RANGE_USAGE, "DELETE FROM pi_usage WHERE instance BETWEEN ?1 AND ?2")
/* clang-format on */

struct catalog;

/* Does nothing if the attempt has a row. */
int catalog_call_usage_put(struct catalog *catalog, const struct catalog_call_usage *row);

#endif
