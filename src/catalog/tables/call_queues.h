/* The index of the open calls of steps. call_entry has a row for each call, call_lane one for each value of `limit_by` in
 * a queue, in the order of their arrival, and call_queue one for each queue. While instances of an older release are being
 * indexed, call_indexing has one row. coordinator/state/workload.h describes call_share and task_request.
 *
 * Each server derives these tables by itself, and no command reads them. They are therefore not compared between servers.
 * coordinator/state/instances/call_queues.h says what a queue is. */
#ifndef CLUSTERD_CATALOG_CALL_QUEUES_H
#define CLUSTERD_CATALOG_CALL_QUEUES_H

#include "catalog/catalog.h"
#include "catalog/tables/columns.h"

/* clang-format off */
#define CALL_QUEUE_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) NEXT(struct slice, state, name) NEXT(struct slice, process, filled) \
	NEXT(uint32_t, version, optional) NEXT(int32_t, priority, number) NEXT(struct slice, limit_by, filled) \
	NEXT(bool, troubled, number) NEXT(uint64_t, calls, number)
#define CALL_ENTRY_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, instance, number) NEXT(uint32_t, ref, number) NEXT(uint64_t, queue, number) \
	NEXT(uint64_t, lane, number) NEXT(msec, ready_ms, number) NEXT(uint64_t, ready_term, number) \
	NEXT(bool, timed, number)
#define CALL_SHARE_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, queue, number) NEXT(struct slice, started_by, name) NEXT(uint64_t, calls, number) \
	NEXT(msec, since_ms, number) NEXT(uint64_t, instance, number)
#define TASK_REQUEST_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, name, name) NEXT(uint32_t, version, number) NEXT(int64_t, attempt, number) \
	NEXT(uint32_t, cpu, optional) NEXT(uint64_t, memory, optional) NEXT(struct slice, resources, filled) \
	NEXT(struct slice, task_program, filled) NEXT(struct slice, task_arguments, filled) NEXT(uint32_t, task_workers, number)

/* The key of the index pi_instance_open. */
#define INSTANCE_GROUP "process || ' ' || version || ' ' || ifnull(worker_job, '')"

#define CALL_QUEUE_STATEMENTS(X) \
	X(STATEMENT_CALL_QUEUES, "SELECT " ROW_NAMES(CALL_QUEUE_COLUMNS) " FROM call_queue ORDER BY id") \
	X(STATEMENT_CALL_QUEUE_PUT, "INSERT OR REPLACE INTO call_queue" ROW_INSERT(CALL_QUEUE_COLUMNS)) \
	X(STATEMENT_CALL_QUEUE_DELETE, "DELETE FROM call_queue WHERE id = ?1") \
	X(STATEMENT_CALL_SHARES, "SELECT " ROW_NAMES(CALL_SHARE_COLUMNS) " FROM call_share ORDER BY queue, started_by") \
	X(STATEMENT_CALL_SHARE_PUT, "INSERT OR REPLACE INTO call_share" ROW_INSERT(CALL_SHARE_COLUMNS)) \
	X(STATEMENT_CALL_SHARE_DELETE, "DELETE FROM call_share WHERE queue = ?1 AND started_by = ?2") \
	X(STATEMENT_TASK_REQUEST_PUT, "INSERT OR REPLACE INTO task_request" ROW_INSERT(TASK_REQUEST_COLUMNS)) \
	X(STATEMENT_TASK_REQUEST_DELETE, "DELETE FROM task_request WHERE name = ?1 AND version = ?2 AND attempt = ?3") \
	X(STATEMENT_CALL_LANE_ADD, "INSERT OR IGNORE INTO call_lane (queue, lane) VALUES (?1, ?2)") \
	X(STATEMENT_CALL_LANE_PRUNE, "DELETE FROM call_lane WHERE queue = ?1 AND lane = ?2" \
	  " AND NOT EXISTS (SELECT 1 FROM call_entry WHERE queue = ?1 AND lane = ?2)") \
	X(STATEMENT_CALL_LANE_LAST, "SELECT max(position) FROM call_lane WHERE queue = ?1") \
	X(STATEMENT_CALL_LANE_BEFORE, "SELECT position - 1 FROM call_lane WHERE queue = ?1 AND lane = ?2") \
	X(STATEMENT_CALL_LANE_NEXT, "SELECT position, lane FROM call_lane INDEXED BY call_lane_queue" \
	  " WHERE queue = ?1 AND position > ?2 ORDER BY position LIMIT 1") \
	X(STATEMENT_CALL_ENTRY_PUT, "INSERT OR REPLACE INTO call_entry" ROW_INSERT(CALL_ENTRY_COLUMNS)) \
	X(STATEMENT_CALL_ENTRY_DELETE, "DELETE FROM call_entry WHERE instance = ?1 AND ref = ?2") \
	X(STATEMENT_CALL_ENTRIES, "SELECT " ROW_NAMES(CALL_ENTRY_COLUMNS) " FROM call_entry WHERE instance = ?1 ORDER BY ref") \
	X(STATEMENT_CALLS_OF_QUEUE, "SELECT instance, ref, lane, 0 FROM call_entry INDEXED BY call_entry_lane" \
	  " WHERE queue = ?1 ORDER BY lane, instance, ref") \
	X(STATEMENT_CALLS_OF_LANE, "SELECT instance, ref, lane, 0 FROM call_entry INDEXED BY call_entry_lane" \
	  " WHERE queue = ?1 AND lane = ?2 AND instance > ?3 ORDER BY instance, ref") \
	X(STATEMENT_CALLS_BY_AGE, "SELECT instance, ref, 0, ready_ms FROM call_entry INDEXED BY call_entry_timed" \
	  " WHERE queue = ?1 AND timed ORDER BY ready_ms, instance, ref") \
	X(STATEMENT_CALL_INDEXING, "SELECT next_instance FROM call_indexing") \
	X(STATEMENT_CALL_INDEXING_SET, "UPDATE call_indexing SET next_instance = ?1") \
	X(STATEMENT_CALL_INDEXING_END, "DELETE FROM call_indexing WHERE ?1 = 0")
/* clang-format on */

struct catalog_call_queue {
	ROW_MEMBERS(CALL_QUEUE_COLUMNS)
};

struct catalog_call_entry {
	ROW_MEMBERS(CALL_ENTRY_COLUMNS)
};

struct catalog_call_share {
	ROW_MEMBERS(CALL_SHARE_COLUMNS)
};

struct catalog_task_request {
	ROW_MEMBERS(TASK_REQUEST_COLUMNS)
};

int catalog_call_shares(struct catalog *catalog, void (*each)(void *context, const struct catalog_call_share *row),
                        void *context);
int catalog_call_share_put(struct catalog *catalog, const struct catalog_call_share *row); /* deletes an empty one */
int catalog_task_request_put(struct catalog *catalog, const struct catalog_task_request *row);
int catalog_task_request_delete(struct catalog *catalog, struct slice name, uint32_t version, int64_t attempt);

int catalog_call_queues(struct catalog *catalog, void (*each)(void *context, const struct catalog_call_queue *row),
                        void *context);
int catalog_call_queue_put(struct catalog *catalog, const struct catalog_call_queue *row); /* deletes an empty one */

int catalog_call_lane_add(struct catalog *catalog, uint64_t queue, uint64_t lane);
int catalog_call_lane_prune(struct catalog *catalog, uint64_t queue, uint64_t lane); /* deletes it if it is empty */
int catalog_call_lane_last(struct catalog *catalog, uint64_t queue, uint64_t *ret_position);
int catalog_call_lane_before(struct catalog *catalog, uint64_t queue, uint64_t lane, uint64_t *ret_position); /* or 0 */
/* Advances `position` to the next lane of the queue. Returns 1, 0 at the end, or an ERR_. */
int catalog_call_lane_next(struct catalog *catalog, uint64_t queue, uint64_t *position, uint64_t *ret_lane);

int catalog_call_entry_put(struct catalog *catalog, const struct catalog_call_entry *row);
int catalog_call_entry_delete(struct catalog *catalog, uint64_t instance, uint32_t ref);

/* Returns false to stop. It may load instances, but must not write the index. */
typedef bool catalog_entry_found(void *context, const struct catalog_call_entry *row);
/* These return 0 at the end, 1 if they were stopped, or an ERR_. Only the first gives whole rows. The others give the
 * instance, the reference, and the column by which they sort. */
int catalog_call_entries(struct catalog *catalog, uint64_t instance, catalog_entry_found *found, void *context);
int catalog_calls_of_queue(struct catalog *catalog, uint64_t queue, catalog_entry_found *found, void *context);
int catalog_calls_of_lane(struct catalog *catalog, uint64_t queue, uint64_t lane, uint64_t after_instance,
                          catalog_entry_found *found, void *context);
int catalog_calls_by_age(struct catalog *catalog, uint64_t queue, catalog_entry_found *found, void *context);

/* The first instance that is still to be indexed; 0: none. */
int catalog_call_indexing(struct catalog *catalog, uint64_t *ret_next);
int catalog_call_indexing_set(struct catalog *catalog, uint64_t next);

#endif
