/* The statements of job_history.c, job_schedules.c and job_volumes.c, for the list in statement.h and the table in
 * statement.c. */
#ifndef CLUSTERD_CATALOG_JOB_STATEMENTS_H
#define CLUSTERD_CATALOG_JOB_STATEMENTS_H

#include "catalog/tables/call_usage.h"
#include "catalog/tables/jobs/build_statements.h"
#include "catalog/tables/jobs/incomplete_tasks.h"
#include "catalog/tables/jobs/personal_jobs.h"
#include "catalog/tables/jobs/parts.h"
#include "catalog/tables/jobs/policy.h"
#include "catalog/tables/jobs/projects.h"
#include "catalog/tables/jobs/upload_statements.h"
#include "catalog/tables/jobs/verdicts.h"
#include "catalog/tables/step_results.h"
#include "records/host_path_stamp.h"

/* clang-format off */
#define NEWEST_SKIP "(SELECT max(seq) FROM schedule_skip WHERE job = ?1)"
/* These are the members of struct catalog_job_run, apart from its texts. */
#define JOB_RUN_COLUMNS(FIRST, NEXT) \
	FIRST(uint32_t, version, number, "coalesce(start_version, version)") \
	NEXT(uint32_t, count, number) \
	NEXT(uint32_t, newest_version, number, "version") \
	NEXT(bool, is_part, number, "parent IS NOT NULL OR instance IS NOT NULL") \
	NEXT(bool, paused, number, "start_paused") \
	NEXT(uint64_t, parent, optional) \
	NEXT(uint64_t, instance, optional)

#define VOLUME_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, job, name) NEXT(struct slice, name, name) NEXT(uint32_t, task, number) \
	NEXT(struct slice, node, text) NEXT(bool, created, number) NEXT(struct slice, stamp, text) \
	NEXT(struct slice, moving_to, text) NEXT(uint64_t, move_id, optional)

#define HOST_PATH_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, node, name) NEXT(struct slice, path, name) NEXT(struct slice, job, name) \
	NEXT(struct slice, stamp, name) NEXT(uint32_t, task, number)
#define HOST_PATH_ROWS "SELECT " ROW_NAMES(HOST_PATH_COLUMNS) " FROM host_path"

#define JOB_STATEMENTS(X) \
	X(STATEMENT_HOST_PATHS, HOST_PATH_ROWS " WHERE " HOST_PATH_COUNTS " ORDER BY node, path, job, task") \
	X(STATEMENT_HOST_PATHS_NAMED, HOST_PATH_ROWS " WHERE path = ?1 AND " HOST_PATH_COUNTS " ORDER BY node, job, task") \
	X(STATEMENT_HOST_PATHS_OF_TASK, HOST_PATH_ROWS " WHERE job = ?1 AND task = ?2 ORDER BY path, node") \
	X(STATEMENT_HOST_PATH_USERS, HOST_PATH_ROWS " WHERE node = ?1 AND path = ?2 ORDER BY job, task") \
	X(STATEMENT_HOST_PATH_PUT, "INSERT OR REPLACE INTO host_path" ROW_INSERT(HOST_PATH_COLUMNS)) \
	X(STATEMENT_HOST_PATH_STAMP, "UPDATE host_path SET stamp = ?3 WHERE node = ?1 AND path = ?2 AND stamp <> ?3") \
	X(STATEMENT_HOST_PATH_DELETE, "DELETE FROM host_path WHERE node = ?1 AND ?2 IN ('', path)") \
	X(STATEMENT_HOST_PATH_RECALL, "DELETE FROM host_path WHERE node = ?1 AND path = ?2 AND NOT " HOST_PATH_COUNTS) \
	X(STATEMENT_HOST_PATHS_RENAME, "UPDATE OR REPLACE host_path SET node = ?2 WHERE node = ?1") \
	BUILD_STATEMENTS(X) \
	CALL_USAGE_STATEMENTS(X) \
	STEP_RESULT_STATEMENTS(X) \
	INCOMPLETE_TASK_STATEMENTS(X) PERSONAL_JOB_STATEMENTS(X) \
	PART_STATEMENTS(X) \
	POLICY_STATEMENTS(X) \
	PROJECT_STATEMENTS(X) \
	UPLOAD_STATEMENTS(X) \
	VERDICT_STATEMENTS(X) \
	X(STATEMENT_VOLUME_READ, "SELECT " ROW_NAMES(VOLUME_COLUMNS) " FROM volume" \
	                         " WHERE job = ?1 AND name = ?2 AND task = ?3") \
	X(STATEMENT_VOLUME_PUT, "INSERT OR REPLACE INTO volume VALUES (?1, ?2, ?3, ?4, ?5, NULL, NULL, NULL)") \
	X(STATEMENT_VOLUME_MOVE, "UPDATE volume SET moving_to = iif(?5, ?4, NULL), move_id = nullif(?5, 0)" \
	                         " WHERE job = ?1 AND name = ?2 AND task = ?3") \
	X(STATEMENT_VOLUME_STAMP, "UPDATE volume SET stamp = ?4 WHERE job = ?1 AND name = ?2 AND task = ?3") \
	X(STATEMENT_VOLUMES_CREATED, "SELECT " ROW_NAMES(VOLUME_COLUMNS) " FROM volume WHERE created ORDER BY job, name, task") \
	X(STATEMENT_VOLUMES_RENAME, "UPDATE volume SET node = ?2 WHERE node = ?1") \
	X(STATEMENT_VOLUME_DELETE, "DELETE FROM volume WHERE job = ?1 AND name = ?2 AND task = ?3") \
	X(STATEMENT_SCHEDULE_PUT, "INSERT OR REPLACE INTO schedule" ROW_INSERT(SCHEDULE_COLUMNS)) \
	X(STATEMENT_SCHEDULE_READ, "SELECT " ROW_NAMES(SCHEDULE_COLUMNS) " FROM schedule WHERE job = ?1") \
	X(STATEMENT_SCHEDULE_DELETE, "DELETE FROM schedule WHERE job = ?1") \
	X(STATEMENT_SCHEDULE_ENQUEUE, "INSERT OR REPLACE INTO schedule_queue VALUES (?1, ?2, ?3)") \
	X(STATEMENT_SCHEDULE_QUEUED, \
	  "SELECT min(due_ms), max(due_ms), count(*) FROM schedule_queue WHERE job = ?1 AND backfill = ?2") \
	X(STATEMENT_SCHEDULE_DEQUEUE, "DELETE FROM schedule_queue WHERE job = ?1 AND backfill = ?2 AND due_ms <= ?3") \
	X(STATEMENT_SKIP_EXTEND, "UPDATE schedule_skip SET last_ms = ?3, count = count + ?4, next_ms = ?6" \
	  " WHERE job = ?1 AND seq = " NEWEST_SKIP " AND next_ms = ?2 AND reason = ?5") \
	X(STATEMENT_SKIP_INSERT, \
	  "INSERT INTO schedule_skip VALUES (?1, coalesce(" NEWEST_SKIP ", 0) + 1, ?2, ?3, ?4, ?5, ?6)") \
	X(STATEMENT_SKIPS_PRUNE, "DELETE FROM schedule_skip WHERE job = ?1 AND seq <= " NEWEST_SKIP " - ?2") \
	X(STATEMENT_RUN_OF_INSTANCE, "SELECT id, parent, state = 'failed' FROM job INDEXED BY job_run_instance" \
	  " WHERE instance = ?1 AND parent IS NOT NULL ORDER BY id DESC LIMIT 1") \
	X(STATEMENT_TASK_LAST_NODE, "SELECT node FROM allocation WHERE job = ?1 AND task = ?2" \
	  " AND (?3 = 0 OR version = ?3) ORDER BY id DESC LIMIT 1") \
	X(STATEMENT_TASK_PARTNER_NODE, "SELECT node FROM allocation INDEXED BY allocation_ended WHERE job = ?1 AND finished_ms >= ?4" \
	  " AND task = ?2 AND (id > ?3 OR finished_ms > ?4) ORDER BY finished_ms DESC, id DESC LIMIT 1") \
	X(STATEMENT_TASK_CRASHES_SINCE, "SELECT 1 + (crashed AND finished_ms <= ?4) FROM (SELECT id, started_ms, finished_ms," \
	  " state = 'failed' AND exit_code IS NOT 0 AND backup_stop IS NOT 1 AND version = ?3 AS crashed" \
	  " FROM allocation INDEXED BY allocation_job WHERE job = ?1 AND task = ?2)" \
	  " WHERE NOT crashed OR finished_ms <= ?4 OR finished_ms - started_ms >= ?5 ORDER BY id DESC LIMIT 1") \
	X(STATEMENT_TASK_FAILED_NODES, "SELECT node FROM allocation INDEXED BY allocation_job" \
	  " WHERE job = ?1 AND task = ?2 AND id > ?3 AND state = 'failed' ORDER BY id DESC LIMIT ?4") \
	X(STATEMENT_JOB_FAILED_NODES, "SELECT node FROM allocation INDEXED BY allocation_ended" \
	  " WHERE job = ?1 AND finished_ms IS NOT NULL AND state = 'failed' ORDER BY finished_ms DESC, id DESC LIMIT ?2") \
	X(STATEMENT_JOB_NEWEST, "SELECT * FROM (SELECT id, state = 'completed', finished_ms IS NULL FROM job INDEXED BY job_name" \
	  " WHERE name = ?1 AND parent IS NULL ORDER BY id DESC LIMIT 1)" \
	  " UNION ALL SELECT id, completed, 0 FROM expired_job WHERE name = ?1 ORDER BY 1 DESC LIMIT 1") \
	X(STATEMENT_JOB_RUN, "SELECT " ROW_NAMES(JOB_RUN_COLUMNS) ", name, args FROM job WHERE id = ?1") \
	X(STATEMENT_JOB_SET_START, "UPDATE job SET start_version = nullif(?2, 0), start_paused = nullif(?3, 0) WHERE id = ?1") \
	X(STATEMENT_JOBS_REMEMBER, "INSERT INTO expired_job SELECT name, id, state = 'completed' FROM" \
	  " (SELECT name, id, state, parent FROM job INDEXED BY job_finished WHERE finished_ms < ?1" JOB_IS_NOT_KEPT \
	  " ORDER BY finished_ms, id LIMIT ?2) WHERE parent IS NULL" \
	  " ON CONFLICT DO UPDATE SET id = excluded.id, completed = excluded.completed WHERE excluded.id > id") \
	X(STATEMENT_NODE_RESOURCES, "UPDATE node SET resources = ?2 WHERE id = ?1") \
	X(STATEMENT_RESTART_PUT, "INSERT OR REPLACE INTO node_restart VALUES (?1, ?2)") \
	X(STATEMENT_RESTARTS_PRUNE, "DELETE FROM node_restart WHERE node NOT IN (SELECT id FROM node)")
/* clang-format on */

#define JOB_STATEMENT_ID(id, text) id,
#define JOB_STATEMENT_TEXT(id, text) [id] = (text),

#endif
