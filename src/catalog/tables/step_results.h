/* The table step_result has the key (workflow/steps/step_key.h) of each successful call that can be reused. The value is in
 * pi_call. A call that has reused a result gets a copy of its row, so the result stays available when the instance that
 * computed it is deleted. `computed_ms` and the source, which is the call that ran, identify a result among its copies.
 *
 * A row without a key is not reused: it was replaced, its command has named a file of its node, it marks a cleanup of a
 * workflow function, or release 0.10 or earlier has released its files. `step_warnings` has the lines that a hit repeats.
 *
 * The table rerun has the time of the last `--rerun` of a process. Results from before it are outdated, also if the instance
 * that was to replace them has failed or was deleted.
 *
 * The table outdated_result has the newest instance that has computed a key with `--no-cache`. The results of earlier
 * instances lose their key at that moment. The row is for those that finish later, and for those of release 0.8, which can
 * have another key. Only the instances up to `last_instance` can have either, so the row lasts as long as they do. */
#ifndef CLUSTERD_CATALOG_STEP_RESULTS_H
#define CLUSTERD_CATALOG_STEP_RESULTS_H

#include "base/buffer.h"
#include "base/time.h"
#include "catalog/tables/columns.h"

/* clang-format off */
#define STEP_RESULT_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, instance, number) \
	NEXT(uint32_t, ref, number) \
	NEXT(struct slice, key, filled) \
	NEXT(struct slice, parts, filled) \
	NEXT(msec, computed_ms, number) \
	NEXT(uint64_t, source_instance, number) \
	NEXT(uint32_t, source_ref, number)

/* A large instance loses its keys over several commands, but none may be used after the first. The table is `r`. */
#define STEP_RESULT_IS_KEPT " NOT EXISTS (SELECT 1 FROM pi_instance WHERE id = r.instance AND state = 'expired')"
#define STEP_RESULT_NEWEST_FIRST " ORDER BY computed_ms DESC, source_instance DESC, source_ref DESC, instance DESC, ref DESC"
#define STEP_RESULT_SELECT "SELECT " ROW_NAMES(STEP_RESULT_COLUMNS) " FROM step_result AS r"
#define STEP_RESULT_STATEMENTS(X) \
	X(STATEMENT_STEP_RESULT_PUT, "INSERT OR IGNORE INTO step_result" ROW_INSERT(STEP_RESULT_COLUMNS)) \
	X(STATEMENT_STEP_RESULT_COPY, "INSERT OR IGNORE INTO step_result SELECT ?3, ?4, key, parts, computed_ms," \
	  " source_instance, source_ref, step_warnings FROM step_result WHERE instance = ?1 AND ref = ?2") \
	X(STATEMENT_STEP_WARNINGS_PUT, "UPDATE step_result SET step_warnings = ?3 WHERE instance = ?1 AND ref = ?2") \
	X(STATEMENT_STEP_WARNINGS_READ, "SELECT step_warnings FROM step_result WHERE instance = ?1 AND ref = ?2") \
	X(STATEMENT_STEP_RESULT_EXISTS, "SELECT 1 FROM step_result WHERE instance = ?1 AND ref = ?2") \
	X(STATEMENT_STEP_RESULT_READ, STEP_RESULT_SELECT " WHERE instance = ?1 AND ref = ?2 AND key IS NOT NULL AND" \
	  STEP_RESULT_IS_KEPT) \
	X(STATEMENT_STEP_RESULT_OLDER, STEP_RESULT_SELECT " INDEXED BY step_result_age WHERE key = ?1" \
	  " AND (computed_ms, source_instance, source_ref) < (?2, ?3, ?4) AND" STEP_RESULT_IS_KEPT \
	  STEP_RESULT_NEWEST_FIRST " LIMIT 1") \
	X(STATEMENT_STEP_RESULT_NEXT, STEP_RESULT_SELECT " INDEXED BY step_result_order" \
	  " WHERE key = ?1 AND instance = ?2 AND ref > ?3 ORDER BY ref LIMIT 1") \
	X(STATEMENT_STEP_RESULT_USED, "SELECT 1 FROM step_result INDEXED BY step_result_age WHERE key = ?1" \
	  " AND computed_ms = ?2 AND source_instance = ?3 AND source_ref = ?4 AND instance = ?5") \
	X(STATEMENT_STEP_RESULTS_RELEASE, "UPDATE step_result SET key = NULL WHERE instance = ?1 AND ref <=" \
	  " (SELECT max(ref) FROM (SELECT ref FROM step_result WHERE instance = ?1 ORDER BY ref LIMIT 5000))") \
	X(STATEMENT_STEP_RESULTS_TRIM, "DELETE FROM step_result AS r WHERE instance = ?1 AND ref <= ?2" \
	  " AND NOT EXISTS (SELECT 1 FROM pi_call AS c WHERE c.instance = ?1 AND c.ref = r.ref)") \
	X(STATEMENT_STEP_RESULTS_DELETE, "DELETE FROM step_result WHERE instance = ?1 AND ref <=" \
	  " (SELECT max(ref) FROM (SELECT ref FROM step_result WHERE instance = ?1 ORDER BY ref LIMIT ?2))") \
	X(STATEMENT_RANGE_STEP_RESULTS, "DELETE FROM step_result WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_RERUN_PUT, "INSERT INTO rerun VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET time_ms = max(time_ms, ?3)") \
	X(STATEMENT_RERUN_READ, "SELECT time_ms FROM rerun WHERE workflow = ?1 AND process = ?2") \
	X(STATEMENT_STEP_RESULTS_OUTDATE, "UPDATE step_result SET key = NULL WHERE key = ?1 AND source_instance < ?2") \
	X(STATEMENT_OUTDATED_PUT, "INSERT OR REPLACE INTO outdated_result VALUES (?1, ?2, ?3, ?4)") \
	X(STATEMENT_OUTDATED_READ, "SELECT instance FROM outdated_result WHERE key = ?1") \
	X(STATEMENT_OUTDATED_EXPIRE, "DELETE FROM outdated_result WHERE key IN (WITH RECURSIVE w(name) AS" \
	  " (SELECT min(workflow) FROM outdated_result UNION ALL" \
	  "  SELECT (SELECT min(workflow) FROM outdated_result WHERE workflow > name) FROM w WHERE name IS NOT NULL)" \
	  " SELECT key FROM w CROSS JOIN outdated_result ON workflow = name" \
	  " AND last_instance < ifnull((SELECT min(id) FROM pi_instance WHERE process = name), 1 << 62)" \
	  " ORDER BY key LIMIT 5000)") \
	X(STATEMENT_BELONGS_TO_FORK, "WITH RECURSIVE line(id) AS (SELECT ?1 UNION" \
	  " SELECT parent FROM line CROSS JOIN instance_parent ON instance = id AND started)" \
	  " SELECT 1 FROM line CROSS JOIN instance_fork ON instance = id") \
	X(STATEMENT_REUSE_OPTIONS, "SELECT iif(EXISTS (SELECT 1 FROM instance_fork WHERE instance = ?1)," \
	  " '{\"no_cache\":true}', detail -> '$.reuse') FROM pi_history WHERE instance = ?1 ORDER BY seq LIMIT 1")
/* clang-format on */

struct catalog;

struct step_result {
	ROW_MEMBERS(STEP_RESULT_COLUMNS)
};

/* These two do nothing if the call has a row. */
int catalog_step_result_put(struct catalog *catalog, const struct step_result *row);
int catalog_step_result_copy(struct catalog *catalog, uint64_t from_instance, uint32_t from_ref, uint64_t instance,
                             uint32_t ref);
int catalog_step_results_release(struct catalog *catalog, uint64_t instance);
int catalog_step_warnings_put(struct catalog *catalog, uint64_t instance, uint32_t ref, struct slice lines);
int catalog_step_warnings_read(struct catalog *catalog, uint64_t instance, uint32_t ref, struct buffer *out);

/* The following return 1, 0 or an ERR_ code. Those that change `row` keep its key, and do not read its parts. */
int catalog_step_result_exists(struct catalog *catalog, uint64_t instance, uint32_t ref);
/* Completes the row with this instance and ref, if it can be reused. */
int catalog_step_result_read(struct catalog *catalog, struct step_result *row);
/* Moves to the result with the same key that was computed before this one, in the newest instance that has it. */
int catalog_step_result_older(struct catalog *catalog, struct step_result *row);
/* Moves to the next call with the same key in the same instance. */
int catalog_step_result_next(struct catalog *catalog, struct step_result *row);
/* Whether the instance has this result, or a copy of it. */
int catalog_step_result_is_used(struct catalog *catalog, const struct step_result *row, uint64_t instance);

int catalog_rerun_put(struct catalog *catalog, struct slice workflow, struct slice process, msec time);
int catalog_rerun_read(struct catalog *catalog, struct slice workflow, struct slice process,
                       msec *ret_time); /* 0: none */

int catalog_results_outdate(struct catalog *catalog, struct slice key, struct slice workflow, uint64_t instance,
                            uint64_t last_instance);
int catalog_outdated_by(struct catalog *catalog, struct slice key, uint64_t *ret_instance); /* 0: none */
int catalog_outdated_expire(struct catalog *catalog);
/* Whether the instance is a fork, or a descendant of one. Returns 1, 0 or an ERR_ code. */
int catalog_belongs_to_fork(struct catalog *catalog, uint64_t instance);

/* Appends the instance's options for reuse, if it has any (coordinator/state/instances/reuse.h). A fork exists to run steps
 * again, so it has `no_cache`. */
int catalog_reuse_options(struct catalog *catalog, uint64_t instance, struct buffer *out);

#endif
