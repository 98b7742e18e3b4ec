/* The tables verdict and awaited_service, and the facts for coordinator/verdict.h that only the catalog has. */
#ifndef CLUSTERD_CATALOG_VERDICTS_H
#define CLUSTERD_CATALOG_VERDICTS_H

#include "base/buffer.h"
#include "base/time.h"
#include "catalog/tables/columns.h"

/* clang-format off */
/* One row for each active service, system job and worker job. `secrets` names those that its rollout renews, and `entry`
 * is the log index of the last command that made the leader judge it again. */
#define VERDICT_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, job, number) \
	NEXT(uint32_t, version, number) \
	NEXT(struct slice, verdict, name) \
	NEXT(struct slice, cause, name) \
	NEXT(struct slice, reason, filled) \
	NEXT(msec, changed_ms, number) \
	NEXT(struct slice, secrets, filled) \
	NEXT(uint64_t, entry, number)
struct catalog_verdict { ROW_MEMBERS(VERDICT_COLUMNS) };

/* What a project's command has asked for a service, until that is ready or has failed. The numbers are those of the
 * health check for which the client waits. With `undo`, the previous version replaces one that does not become healthy. */
#define AWAITED_COLUMNS(FIRST, NEXT) \
	FIRST(msec, grace_ms, number) \
	NEXT(msec, interval_ms, number) \
	NEXT(msec, timeout_ms, number) \
	NEXT(uint32_t, retries, number) \
	NEXT(bool, undo, number)
struct catalog_awaited { ROW_MEMBERS(AWAITED_COLUMNS) };

#define AWAITED_ROW " FROM awaited_service WHERE job_name = ?1 AND EXISTS" \
	" (SELECT 1 FROM project_service WHERE job_name = ?1 AND state = 'done' AND job = ?2)"
#define VERDICT_STATEMENTS(X) \
	X(STATEMENT_VERDICT_PUT, "INSERT OR REPLACE INTO verdict" ROW_INSERT(VERDICT_COLUMNS)) \
	X(STATEMENT_VERDICT_DELETE, "DELETE FROM verdict WHERE job = ?1") \
	X(STATEMENT_VERDICTS, "SELECT " ROW_NAMES(VERDICT_COLUMNS) " FROM verdict") \
	X(STATEMENT_AWAITED_PUT, "INSERT OR REPLACE INTO awaited_service (job_name, " ROW_NAMES(AWAITED_COLUMNS) ")" \
	  " VALUES (?, " ROW_MARKS(AWAITED_COLUMNS) ")") \
	X(STATEMENT_AWAITED_DELETE, "DELETE FROM awaited_service WHERE job_name = ?1") \
	X(STATEMENT_AWAITED_READ, "SELECT " ROW_NAMES(AWAITED_COLUMNS) AWAITED_ROW) \
	X(STATEMENT_AWAITED_END, "DELETE" AWAITED_ROW) \
	X(STATEMENT_STARTUP_PUT, "INSERT OR IGNORE INTO job_setting VALUES (?1, ?2, 'startup_ms', ?3)") \
	X(STATEMENT_STARTUP_READ, "SELECT value FROM job_setting WHERE name = ?1 AND version = ?2 AND setting = 'startup_ms'") \
	X(STATEMENT_CRASH_HISTORY, "SELECT max(failures), max(failures > 0 AND gave_up), max(longest) FROM (SELECT" \
	  " sum(a.state = 'failed' AND a.exit_code IS NOT 0 AND a.backup_stop IS NOT 1) AS failures," \
	  " j.state = 'failed' AS gave_up, max(coalesce(coalesce(a.finished_ms, ?3) - a.started_ms, 0)) AS longest" \
	  " FROM job AS j CROSS JOIN allocation AS a ON a.job = j.id WHERE j.name = ?1 AND a.version = ?2" \
	  " AND j.parent IS NULL AND j.type <> 'batch' GROUP BY j.id, a.task" \
	  " UNION ALL SELECT sum(a.state = 'failed'), 0, max(coalesce(coalesce(a.finished_ms, ?3) - a.started_ms, 0))" \
	  " FROM job AS w CROSS JOIN job AS j ON j.parent = w.id CROSS JOIN allocation AS a ON a.job = j.id" \
	  " WHERE ?4 AND w.name = ?1 AND w.parent IS NULL AND w.type = 'worker' AND j.version = ?2 GROUP BY j.id, a.task)") \
	X(STATEMENT_LAST_FAILURE, "SELECT 'task ' || task || ' has ' || coalesce('failed: ' || nullif(error, '')," \
	  " 'exited with signal ' || nullif(exit_signal, 0), 'exited with code ' || exit_code)" \
	  " FROM allocation INDEXED BY allocation_ended WHERE job = ?1 AND finished_ms >= ?2 AND state <> 'stopped'" \
	  " ORDER BY finished_ms DESC LIMIT 1") \
	X(STATEMENT_SECRET_IS_NEWER, "SELECT 1 FROM secret WHERE name = ?1 AND updated_ms > ?2 AND version > 1") \
	X(STATEMENT_NODE_IS_RESTARTING, "SELECT 1 FROM node_restart WHERE node = ?1 AND generation = ?2")
/* clang-format on */

struct catalog;

int catalog_verdict_put(struct catalog *catalog, const struct catalog_verdict *row);
int catalog_verdict_delete(struct catalog *catalog, uint64_t job);
/* Calls `each` for all rows, until it returns an error. */
int catalog_verdicts(struct catalog *catalog, int (*each)(void *context, const struct catalog_verdict *row),
                     void *context);

int catalog_awaited_put(struct catalog *catalog, struct slice job_name,
                        const struct catalog_awaited *row); /* NULL deletes */
/* These two ignore a row until the service's step has been applied to this job. */
int catalog_awaited_read(struct catalog *catalog, struct slice job_name, uint64_t job, struct catalog_awaited *ret_row);
int catalog_awaited_end(struct catalog *catalog, struct slice job_name, uint64_t job);

/* How long a version needed to become healthy. The first value stays, and an unknown one is read as 0. */
int catalog_startup_put(struct catalog *catalog, struct slice job_name, uint32_t version, msec time);
int catalog_startup_read(struct catalog *catalog, struct slice job_name, uint32_t version, msec *ret_time);

struct catalog_crash_history {
	uint64_t failures; /* The most that any task of the version has had. */
	bool gave_up;      /* A task has failed, and so has its job. */
	msec longest;      /* The longest time for which a task has run. */
};
int catalog_crash_history(struct catalog *catalog, struct slice job_name, uint32_t version, bool with_builds, msec now,
                          struct catalog_crash_history *ret_history);
/* Appends how the last task ended that was not told to. */
int catalog_last_failure(struct catalog *catalog, uint64_t job, msec since, struct buffer *out);
/* These return 1, 0 or an error. */
int catalog_secret_is_newer(struct catalog *catalog, struct slice name, msec time);
int catalog_node_is_restarting(struct catalog *catalog, uint64_t node, uint64_t generation);

#endif
