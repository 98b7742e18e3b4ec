/* The table problem_record, and the queries with which the leader finds recent failures. */
#ifndef CLUSTERD_CATALOG_PROBLEMS_H
#define CLUSTERD_CATALOG_PROBLEMS_H

#include "base/buffer.h"
#include "catalog/tables/jobs/projects.h"
#include "records/problem_row.h"

#define NOTICE_WORKFLOW_SETTING "notice_workflow"
/* A condition on the table job, for the statements that expire its rows. */
#define JOB_IS_NOT_KEPT " AND id NOT IN (SELECT kept_job FROM problem_record WHERE kept_job IS NOT NULL)"

/* clang-format off */
/* A submitted program has its arguments in the line `exec` of the source that apps/submit.c writes. */
#define ARGUMENTS_OF_JOB \
	"coalesce((SELECT j.count || substr(rest, 1, instr(rest, char(10))) FROM (SELECT substr(source, instr(source, 'exec = '))" \
	" AS rest FROM process WHERE name = j.name AND version = j.version AND instr(source, 'program = {path: '))), '')" \
	" || coalesce(j.args, '')"

/* The log shares struct problem_row, so these lists do not define it. A change of a problem replaces the first list. */
#define PROBLEM_CHANGE_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, severity, name) NEXT(struct slice, cause, name) NEXT(struct slice, remedy, name) \
	NEXT(msec, since_ms, number) NEXT(uint64_t, instance, optional) NEXT(uint64_t, job, optional) \
	NEXT(msec, ended_ms, optional) NEXT(bool, announced, number)
#define PROBLEM_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, kind, name) NEXT(struct slice, subject, name) PROBLEM_CHANGE_COLUMNS(NEXT, NEXT) \
	NEXT(msec, announced_ms, optional) NEXT(msec, acknowledged_until_ms, optional)

#define EXITED_WITH_0 "(exit_code IS 0 AND exit_signal IS 0 AND coalesce(error, '') = '')"
#define PROBLEM_STATEMENTS(X) \
	X(STATEMENT_PROBLEM_PUT, "INSERT INTO problem_record (kind, subject, announced_ms, kept_job, " \
	  ROW_NAMES(PROBLEM_CHANGE_COLUMNS) ") VALUES (?1, ?2, ?3, ?4, " ROW_MARKS(PROBLEM_CHANGE_COLUMNS) ")" \
	  ROW_UPSERT(PROBLEM_CHANGE_COLUMNS) ", announced_ms = coalesce(?3, announced_ms), kept_job = ?4") \
	X(STATEMENT_PROBLEM_ACKNOWLEDGE, "UPDATE problem_record SET acknowledged_until_ms = ?3" \
	  " WHERE kind = ?1 AND subject = ?2 AND ended_ms IS NULL") \
	X(STATEMENT_PROBLEM_DELETE, "DELETE FROM problem_record WHERE kind = ?1 AND subject = ?2") \
	X(STATEMENT_PROBLEMS, "SELECT " ROW_NAMES(PROBLEM_COLUMNS) " FROM problem_record ORDER BY kind, subject") \
	X(STATEMENT_PROBLEMS_UNANNOUNCE, "UPDATE problem_record SET announced = 0 WHERE ended_ms IS NULL") \
	X(STATEMENT_NOTICE_WORKFLOW, "SELECT value FROM setting WHERE name = '" NOTICE_WORKFLOW_SETTING "'") \
	X(STATEMENT_FAILED_WORKFLOWS, "SELECT a.process, 0, NULL, sum(failed), sum(retried), sum(completed)" \
	  " FROM (SELECT DISTINCT process FROM workflow_activity INDEXED BY workflow_activity_failed" \
	  "  WHERE failed > 0 AND minute_ms >= ?1) AS f" \
	  " CROSS JOIN workflow_activity AS a INDEXED BY workflow_activity_process" \
	  " ON a.process = f.process AND minute_ms >= ?1 GROUP BY 1 ORDER BY 1") \
	X(STATEMENT_LAST_FAILED_INSTANCE, "SELECT process, id, error, 1, 0, 0" \
	  " FROM pi_instance INDEXED BY pi_instance_failed" \
	  " WHERE process = ?2 AND (state = 'failed' OR state = 'stuck') ORDER BY id DESC LIMIT 1") \
	X(STATEMENT_FAILED_JOBS, "WITH failure AS (SELECT name, " ARGUMENTS_OF_JOB " AS args, id, finished_ms" \
	  "  FROM job AS j INDEXED BY job_failed" \
	  "  WHERE state = 'failed' AND parent IS NULL AND instance IS NULL AND finished_ms >= ?1 AND type = 'batch'" \
	  "  AND job_owner IS NULL)," \
	  " run AS (SELECT *, 1 AS bad FROM failure UNION ALL SELECT j.name, " ARGUMENTS_OF_JOB ", j.id, j.finished_ms, 0" \
	  "  FROM (SELECT name, min(id) AS oldest FROM failure GROUP BY name) AS f" \
	  "  CROSS JOIN job AS j ON j.name = f.name AND j.parent IS NULL AND j.id > oldest AND j.state = 'completed')," \
	  " unrepeated AS (SELECT name, max(id * bad) AS last, sum(bad) AS failed FROM run GROUP BY name, args" \
	  "  HAVING max(id * bad) = max(id) OR max(finished_ms * bad) > max(finished_ms * (1 - bad)))" \
	  " SELECT name, last, (SELECT error FROM job WHERE id = f.last), failed, 0, 0" \
	  " FROM (SELECT name, max(last) AS last, sum(failed) AS failed FROM unrepeated GROUP BY name) AS f" \
	  " WHERE NOT EXISTS (SELECT 1 FROM job WHERE name = f.name AND parent IS NULL AND id > f.last AND type <> 'batch')" \
	  " AND NOT EXISTS (SELECT 1 FROM project_service WHERE job_name = f.name AND step = 'remove' AND job >= f.last)" \
	  " ORDER BY 1") \
	X(STATEMENT_FAILED_SERVICES, "SELECT name, id, error, 1, 0, 0 FROM job AS f" \
	  " INDEXED BY job_failed_service WHERE state = 'failed' AND parent IS NULL AND type NOT IN ('batch', 'step')" \
	  " AND id > ?1" \
	  " AND NOT EXISTS (SELECT 1 FROM job WHERE name = f.name AND parent IS NULL AND id > f.id)" \
	  " AND NOT EXISTS (SELECT 1 FROM expired_job WHERE name = f.name AND id > f.id) ORDER BY 1") \
	X(STATEMENT_FAILED_SERVICE_STOP, "UPDATE job SET state = 'stopped'" \
	  " WHERE id = ?1 AND state = 'failed' AND parent IS NULL AND type NOT IN ('batch', 'step')") \
	X(STATEMENT_BLOCKED_PROJECTS, "WITH held AS (SELECT project, service, state, reason FROM project_service" \
	  "  WHERE state = 'blocked' OR reason IS NOT NULL AND step NOT IN ('up', 'recreate'))" \
	  " SELECT project, ?1, (SELECT service || ': ' || coalesce(reason, '') FROM held AS s WHERE s.project = p.project" \
	  "  ORDER BY state <> 'blocked', EXISTS (SELECT 1 FROM held AS o WHERE o.project = s.project AND o.state = 'blocked'" \
	  "   AND s.reason = printf('" PROJECT_NEEDS_FAILED "', length(CAST(o.service AS BLOB)), o.service))," \
	  "  service LIMIT 1), count(*), 0, 0 FROM held AS p GROUP BY project ORDER BY 1") \
	X(STATEMENT_CRASHES, "SELECT finished_ms, coalesce(iif(length(error) > 1000," \
	  " substr(error, 1, 300) || ' … ' || substr(error, -700), error), 'signal ' || nullif(exit_signal, 0)," \
	  " 'exit code ' || exit_code, '') FROM allocation INDEXED BY allocation_ended" \
	  " WHERE job = ?1 AND finished_ms > ?2 AND state = 'failed' AND NOT backup_stop ORDER BY finished_ms DESC") \
	X(STATEMENT_TASK_EXITED_WITH_0, "SELECT state = 'failed' AND NOT backup_stop AND version = ?3 AND " EXITED_WITH_0 \
	  " FROM allocation INDEXED BY allocation_job WHERE job = ?1 AND task = ?2 AND finished_ms IS NOT NULL" \
	  " ORDER BY id DESC LIMIT 1") \
	X(STATEMENT_FAILING_TASK, "SELECT (SELECT name FROM job WHERE id = ?1), ?1, coalesce(error," \
	  " 'signal ' || exit_signal), count(*), 0, 0, max(id) FROM allocation INDEXED BY allocation_job" \
	  " WHERE job = ?1 AND state = 'failed' AND NOT backup_stop AND task IN (SELECT task FROM job_task WHERE job = ?1" \
	  "  UNION SELECT task FROM allocation INDEXED BY allocation_finished WHERE finished_ms IS NULL AND job = ?1)" \
	  " GROUP BY task HAVING count(*) >= 3 LIMIT 1") \
	X(STATEMENT_FAILED_LAST_IN_QUEUE, "SELECT process, id, error, 1, 0, 0 FROM (SELECT * FROM pi_instance" \
	  " INDEXED BY pi_instance_queue WHERE queue = ?2 AND state IN ('completed', 'failed', 'stuck')" \
	  " ORDER BY id DESC LIMIT 1) WHERE state <> 'completed'") \
	X(STATEMENT_FAILED_LAST_RUN, "SELECT name, id, error, 1, 0, 0 FROM (SELECT * FROM job" \
	  " WHERE parent = ?1 AND state IN ('completed', 'failed') ORDER BY id DESC LIMIT 1) WHERE state = 'failed'") \
	X(STATEMENT_BACKUP_STOPS, "SELECT task FROM allocation AS a INDEXED BY allocation_ended" \
	  " WHERE job = ?1 AND backup_stop AND finished_ms >= (SELECT min(submitted_ms) FROM job" \
	  "  WHERE name = ?2 AND type = 'batch' AND finished_ms IS NULL)" \
	  " AND NOT EXISTS (SELECT 1 FROM allocation INDEXED BY allocation_job" \
	  "  WHERE job = ?1 AND task = a.task AND id > a.id AND finished_ms IS NOT NULL)") \
	X(STATEMENT_TASK_STOPPED_WITH, "SELECT state = 'stopped' AND exit_code IS ?3 FROM allocation" \
	  " INDEXED BY allocation_job WHERE job = ?1 AND task = ?2 AND finished_ms IS NOT NULL ORDER BY id DESC LIMIT 1")
/* clang-format on */

struct catalog;

/* It leaves the acknowledgement alone, and so `announced_ms` if that is 0. `keeps_job`: the row's job does not expire. */
int catalog_problem_change(struct catalog *catalog, const struct problem_row *row, bool keeps_job);
/* Returns 1, or 0 if there is no such problem. */
int catalog_problem_acknowledge(struct catalog *catalog, struct slice kind, struct slice subject, msec until);
int catalog_problems(struct catalog *catalog, void (*each)(void *context, const struct problem_row *row),
                     void *context);
/* Marks all current problems as not announced. */
int catalog_problems_unannounce(struct catalog *catalog);
/* Appends the value of the setting, if there is one. */
int catalog_notice_workflow(struct catalog *catalog, struct buffer *out);

/* The failures of one workflow or job. The slices last until the callback returns. */
struct catalog_failures {
	struct slice name;
	uint64_t id; /* of the last instance or job that has failed */
	struct slice error;
	uint64_t failed, retried, completed;
	bool is_handler; /* The caller sets this if `on_failure` names the workflow. */
};
typedef void catalog_failures_visitor(void *context, const struct catalog_failures *failures);

/* Each workflow with a failure since that time. It has the counts, but neither `id` nor `error`. */
int catalog_failed_workflows(struct catalog *catalog, msec since, catalog_failures_visitor *each, void *context);
int catalog_last_failed_instance(struct catalog *catalog, struct slice workflow, catalog_failures_visitor *each,
                                 void *context);
/* Each batch job that has failed since that time, unless a later one of its name has made up for it, or its project has removed it. */
int catalog_failed_jobs(struct catalog *catalog, msec since, catalog_failures_visitor *each, void *context);
/* Each other job that has failed, and is the newest of its name. */
int catalog_failed_services(struct catalog *catalog, catalog_failures_visitor *each, void *context);
/* Changes the state of such a job to `stopped`. Other jobs are left alone. */
int catalog_failed_service_stop(struct catalog *catalog, uint64_t job);
/* Each project with blocked or unfinished updates, with their number and the reason of one. That is a blocked service if
 * there is any, and never one that is blocked only because it needs another blocked service. */
int catalog_blocked_projects(struct catalog *catalog, catalog_failures_visitor *each, void *context);
/* The last instance of the queue that has run to its end, if it has failed. */
int catalog_failed_last_in_queue(struct catalog *catalog, struct slice queue, catalog_failures_visitor *each,
                                 void *context);
/* The last finished run of a periodic job, if it has failed. */
int catalog_failed_last_run(struct catalog *catalog, uint64_t job, catalog_failures_visitor *each, void *context);

#define CRASHES_COUNTED 3
/* One unfinished task of the job that has failed that often, with its last error. */
int catalog_failing_task(struct catalog *catalog, uint64_t job, catalog_failures_visitor *each, void *context);
/* When the job's last tasks that failed after `since` did so, the newest first. Appends how the newest one ended. */
int catalog_crashes(struct catalog *catalog, uint64_t job, msec since, msec ret_times[CRASHES_COUNTED],
                    struct buffer *last);

/* Each task of the job whose last finished attempt was stopped for a backup, during an active batch job named `during`. */
int catalog_backup_stops(struct catalog *catalog, uint64_t job, struct slice during,
                         void (*each)(void *context, uint32_t task), void *context);
/* Whether the task's last finished attempt has stopped with this exit code. Returns 1, 0 or an ERR_ code. */
int catalog_task_stopped_with(struct catalog *catalog, uint64_t job, uint32_t task, uint32_t exit_code);
/* Whether that attempt had this version, and has exited with 0 by itself. Returns 1, 0 or an ERR_ code. */
int catalog_task_exited_with_0(struct catalog *catalog, uint64_t job, uint32_t task, uint32_t version);

#endif
