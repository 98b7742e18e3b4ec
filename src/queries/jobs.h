/* The SQL about jobs and their tasks. The other headers here have that of one subject each. clusterctl and the HTTP API
 * send these statements in Query requests, and the web UI reads their results through the HTTP API, so all three give the
 * same answer.
 *
 * They are not views in the catalog, because a client or an agent may be newer than the server that runs its query. For
 * the same reason, a statement of an existing command uses only the tables and columns of the previous release.
 *
 * A statement that ends in a condition can be continued with " AND …". */
#ifndef CLUSTERD_QUERIES_JOBS_H
#define CLUSTERD_QUERIES_JOBS_H

#include "catalog/endpoint_query.h"
#include "coordinator/rollout_state.h"
#include "queries/health.h"

/* clang-format off */

/* The job that the name ?1 means: the newest active one, or else the newest one. Runs of a periodic job do not count.
 * The result is one row with the id, NULL if there is none, and the number of active jobs of that name. A request to
 * stop a job by name is refused if there are several. The index finds active jobs without reading the history. */
#define JOB_OF_NAME \
	"SELECT coalesce(max(id), (SELECT id FROM job WHERE name = ?1 AND parent IS NULL ORDER BY id DESC LIMIT 1))," \
	" count(*) FROM job INDEXED BY job_finished" \
	" WHERE finished_ms IS NULL AND state <> 'stopping' AND name = ?1 AND parent IS NULL"

/* The id ?1 and, if that is a periodic job or a worker job, the ids of its runs or of its builds' jobs. */
#define JOB_AND_RUNS "(SELECT id FROM job WHERE id = CAST(?1 AS INTEGER) OR parent = CAST(?1 AS INTEGER))"

/* The id ?1 and, if that is a worker job, the ids of the jobs that have the tasks of its builds. */
#define JOB_AND_BUILDS \
	"(SELECT id FROM job WHERE id = CAST(?1 AS INTEGER) OR parent = CAST(?1 AS INTEGER) AND type = 'build')"

/* The job whose logs the job `id` means: the last run of a periodic job that has logs, the build of a worker job's
 * version, or itself. */
#define RUN_OF(id) \
	"coalesce((SELECT c.id FROM job AS c JOIN job AS p ON p.id = c.parent WHERE p.id = " id \
	" ORDER BY c.type = 'build' AND c.version = p.version DESC," \
	" p.type = 'periodic' AND EXISTS (SELECT 1 FROM allocation WHERE job = c.id" \
	"  AND (finished_ms IS NULL OR started_ms IS NOT NULL OR exit_code >= 0 OR exit_signal > 0)) DESC," \
	" c.id DESC LIMIT 1), " id ")"

/* For log_merge.c: the allocations of all jobs with a name or id in the JSON array ?1, or of those services of the project
 * ?2, with their runs and builds. If ?3 is not empty, only the unfinished ones and the newest attempts. Their ids are
 * above ?4, and above ?5 if they have finished. They may have run between the times ?6 and ?7.
 * The first page starts with a row that has 0, the highest id of any allocation, the numbers of jobs and of active ones,
 * 0, when the first of these jobs was submitted (0 if one has expired), a name that nothing has, and the setting `retention`.
 * With ?3, that time considers only the newest jobs that lack an allocation of some task.
 * A task counts as started if it has ended on its node, because the start of a short one is not reported. */
#define LOG_TASKS LOG_TASKS_OF(COMPOSE_SERVICES)
#define LOG_TASKS_OF_APPLIED LOG_TASKS_OF(APPLIED_JOBS)
/* These give the name, version and service of each job definition that the project ?2 has had. */
#define COMPOSE_SERVICES \
	"SELECT p.name, p.version, s.value AS service FROM job_setting AS p" \
	" CROSS JOIN job_setting AS s ON s.name = p.name AND s.version = p.version AND s.setting = 'project.service'" \
	" WHERE ?2 <> '' AND p.setting = 'project.name' AND p.value = ?2"
#define APPLIED_JOBS \
	"SELECT name, p.version, name AS service FROM project_definition JOIN process AS p USING (name)" \
	"  WHERE project = ?2"
#define LOG_TASKS_OF(services) \
	"WITH word AS (SELECT value FROM json_each(?1))," \
	" chosen AS (SELECT id, name AS label, name AS word, finished_ms FROM job" \
	"  WHERE ?2 = '' AND parent IS NULL AND name IN word" \
	"  UNION ALL SELECT id, name, w.value, finished_ms FROM word AS w JOIN job ON id = CAST(w.value AS INTEGER)" \
	"  WHERE ?2 = '' AND w.value NOT GLOB '*[^0-9]*'" \
	"  UNION ALL SELECT j.id, service, service, j.finished_ms FROM (" services ") AS s" \
	"  CROSS JOIN job AS j ON j.name = s.name AND j.version = s.version AND j.parent IS NULL" \
	"  WHERE ?1 = '[]' OR service IN word)," \
	" family AS (SELECT id, label FROM chosen UNION SELECT r.id, label FROM chosen JOIN job AS r ON r.parent = chosen.id)," \
	" newest AS (SELECT " RUN_OF("last") " FROM (SELECT max(id) AS last FROM chosen GROUP BY word))" \
	" SELECT 0, (SELECT max(id) FROM allocation), (SELECT count(*) FROM chosen)," \
	"  (SELECT count(*) FROM chosen WHERE finished_ms IS NULL), 0," \
	"  iif(?3 <> '', (SELECT coalesce(min(submitted_ms), 1 << 53) FROM job AS j WHERE id IN newest" \
	"   AND max(j.count, j.type = 'periodic') > (SELECT count(DISTINCT task) FROM allocation WHERE job = j.id))," \
	"  (SELECT min(submitted_ms) FROM job WHERE id IN (SELECT id FROM chosen)) * (NOT EXISTS (SELECT 1 FROM expired_job" \
	"   WHERE ?2 = '' AND name IN word OR ?2 <> '' AND name IN (SELECT name FROM (" services ")))))," \
	"  (SELECT min(value) FROM word WHERE value NOT IN (SELECT word FROM chosen))," \
	"  (SELECT value || iif(value GLOB '*[0-9]', 'ms', '') FROM setting WHERE name = 'retention'), '' WHERE ?4 = '0'" \
	" UNION ALL SELECT a.id, a.node, a.task, a.finished_ms IS NULL," \
	"  a.started_ms IS NOT NULL OR coalesce(a.exit_code >= 0 OR a.exit_signal > 0, 0)," \
	"  coalesce(a.started_ms, a.placed_ms), coalesce(j.job_label, f.label), j.name, n.name" \
	" FROM family AS f CROSS JOIN allocation AS a ON a.job = f.id CROSS JOIN job AS j ON j.id = f.id" \
	" LEFT JOIN node AS n ON n.id = a.node AND (n.state = 'alive' OR NOT EXISTS" \
	"  (SELECT 1 FROM node AS successor WHERE successor.name = n.name AND successor.state = 'alive'))" \
	" WHERE a.id > CAST(?4 AS INTEGER) AND a.placed_ms <= CAST(?7 AS INTEGER) AND (a.finished_ms IS NULL" \
	"  OR a.id > CAST(?5 AS INTEGER) AND (a.finished_ms >= CAST(?6 AS INTEGER) OR a.state = 'lost' AND n.id IS NOT NULL)" \
	"  AND (?3 = '' OR ?3 = 'attempts' AND a.job IN newest" \
	"   OR a.id IN (SELECT max(id) FROM allocation WHERE job IN newest GROUP BY job, task)))" \
	" ORDER BY 1"

/* Allocations, as `a`, with the names of their job and node. */
#define ALLOCATION_LISTING \
	"SELECT a.*, j.name, n.name AS node_name FROM allocation AS a" \
	" LEFT JOIN job AS j ON j.id = a.job LEFT JOIN node AS n ON n.id = a.node"

/* A condition for that: the unfinished allocations of the job ?1, and the last attempt of each task that it still has. */
#define ALLOCATION_IS_CURRENT \
	"(a.finished_ms IS NULL OR a.id IN (SELECT max(id) FROM allocation WHERE job IN " JOB_AND_BUILDS " GROUP BY job, task)" \
	" AND (a.state <> 'stopped' OR j.finished_ms IS NOT NULL))"


/* Like the view `endpoint`, but with all healthy tasks of a job with `serves`. */
#define HEALTHY_ENDPOINTS "(" ENDPOINTS_WHERE("(a.healthy OR NOT p.checked)") ")"

/* The endpoints of the job with the id ?1, or of all jobs with the name ?1, as in DNS. */
#define ENDPOINT_LISTING \
	"SELECT * FROM endpoint WHERE job_id IN (SELECT id FROM job INDEXED BY job_finished" \
	" WHERE finished_ms IS NULL AND ?1 IN (name, CAST(id AS TEXT), CAST(parent AS TEXT)))"

/* The latest rollout of the job with the id ?1, and how far it has come. */
#define ROLLOUT_IS_CURRENT "a.version = j.version AND NOT (r.restart AND a.id < r.first_allocation)"
#define ROLLOUT_TASKS "FROM allocation AS a WHERE a.job IN " JOB_AND_BUILDS " AND a.finished_ms IS NULL"
#define ROLLOUT_OF_JOB ROLLOUT_IN("rollout")
#define ROLLOUT_IN(table) \
	"SELECT r.*, j.name, CASE j.type WHEN 'system' THEN j.running WHEN 'worker' THEN (SELECT coalesce(max(count), 0)" \
	"  FROM job WHERE parent = j.id AND version = j.version AND finished_ms IS NULL) ELSE j.count END AS desired," \
	" (SELECT count(DISTINCT a.task) " ROLLOUT_TASKS " AND NOT a.stopping AND " ROLLOUT_IS_CURRENT ") AS updated," \
	" (SELECT count(DISTINCT e.task) FROM " HEALTHY_ENDPOINTS " AS e JOIN allocation AS a ON a.id = e.allocation" \
	"  WHERE e.job_id IN " JOB_AND_BUILDS " AND " ROLLOUT_IS_CURRENT ") AS healthy," \
	" (SELECT count(*) " ROLLOUT_TASKS " AND NOT (" ROLLOUT_IS_CURRENT ")) AS outdated," \
	" (SELECT 'task ' || a.task || ': ' || a.error FROM allocation AS a WHERE a.job IN " JOB_AND_BUILDS \
	"  AND coalesce(a.finished_ms, r.started_ms) >= r.started_ms AND a.error = '" STOPPED_FOR_ROOM "') AS warning" \
	" FROM " table " AS r JOIN job AS j ON j.id = r.job WHERE r.job = CAST(?1 AS INTEGER)"

/* The state of the schedule of the active periodic job with the id ?1. */
#define SCHEDULE_OF_JOB \
	"SELECT j.id AS job, j.name, coalesce(s.paused, 0) AS paused, j.next_ms," \
	" (SELECT count(*) FROM schedule_queue WHERE job = j.id) AS queued" \
	" FROM job AS j LEFT JOIN schedule AS s ON s.job = j.id" \
	" WHERE j.id = CAST(?1 AS INTEGER) AND j.type = 'periodic' AND j.finished_ms IS NULL"

#define RUN_OF_JOB RUN_OF("CAST(?1 AS INTEGER)")

/* If ?1 is a periodic job: that run, when it was submitted, and the number of later runs. */
#define SHOWN_RUN \
	"SELECT id, datetime(submitted_ms / 1000, 'unixepoch')," \
	" (SELECT count(*) FROM job WHERE parent = r.parent AND id > r.id)" \
	" FROM job AS r WHERE id = " RUN_OF_JOB " AND parent = CAST(?1 AS INTEGER) AND type <> 'build'"

/* The newest allocation, and its node, of the task ?2 of that job, or of its first task if ?2 is empty. */
#define NEWEST_ATTEMPT \
	"SELECT id, node FROM allocation WHERE job = " RUN_OF_JOB " AND task = CASE ?2 WHEN ''" \
	" THEN (SELECT min(task) FROM allocation WHERE job = " RUN_OF_JOB ")" \
	" ELSE CAST(?2 AS INTEGER) END ORDER BY id DESC LIMIT 1"

/* The last allocation of the job ?1 that has exited, and its node, unless the job has a healthy one. */
#define LAST_CRASH \
	"SELECT id, node FROM allocation WHERE id = (SELECT max(id) FROM allocation" \
	" WHERE job = CAST(?1 AS INTEGER) AND finished_ms IS NOT NULL) AND state IN ('failed', 'completed')" \
	" AND NOT EXISTS (SELECT 1 FROM allocation WHERE job = CAST(?1 AS INTEGER)" \
	" AND finished_ms IS NULL AND healthy)"

#define NODE_IS_DRAINED \
	"SELECT 1 FROM node WHERE ?1 IN (name, CAST(id AS TEXT)) AND state = 'alive' AND coalesce(drain, '') <> ''"

#define ALLOCATION_NODE "SELECT id, node FROM allocation WHERE id = CAST(?1 AS INTEGER)"

/* For the node with the name or id ?1: the state of its drain, its id, its oldest allocation, and the numbers of its
 * service, batch and system tasks. If several nodes have that name, it takes the one that is alive, or else the one
 * that was drained last. */
#define DRAIN_PROGRESS \
	"SELECT coalesce(n.drain, ''), CAST(n.id AS TEXT), min(a.id), sum(j.type = 'service'), sum(j.type IN ('batch', 'step'))," \
	" sum(j.type = 'system') FROM (SELECT * FROM node WHERE name = ?1 OR CAST(id AS TEXT) = ?1" \
	"  ORDER BY name = ?1 DESC, state = 'alive' DESC, drain_until_ms DESC LIMIT 1) AS n" \
	" LEFT JOIN allocation AS a INDEXED BY allocation_finished ON a.finished_ms IS NULL AND a.node = n.id" \
	" LEFT JOIN job AS j ON j.id = a.job"

/* How many tasks of active services ran on the node ?1 as allocation ?2 or later, and have no healthy allocation now.
 * A task does not count if its last result is an exit with 0 of its own, without a failing check. */
#define DRAINED_UNHEALTHY DRAINED_TASKS("")
#define DRAINED_TASKS(condition) \
	"SELECT count(*) FROM (SELECT DISTINCT a.job, a.task FROM rollout AS r" \
	" CROSS JOIN job AS j ON j.id = r.job CROSS JOIN allocation AS a ON a.job = j.id" \
	" WHERE j.type = 'service' AND j.state <> 'stopping' AND a.task < j.count" \
	" AND a.node = CAST(?1 AS INTEGER) AND a.id >= CAST(?2 AS INTEGER)" condition \
	" AND 1 IS NOT (SELECT b.state = 'failed' AND b.exit_code = 0 AND b.exit_signal = 0" \
	"  AND coalesce(b.error, '') = '' AND b.healthy IS NOT 0 AND j.parent IS NULL" \
	"  FROM allocation AS b WHERE b.job = a.job AND b.task = a.task" \
	"  AND (b.finished_ms IS NOT NULL OR b.healthy = 0) ORDER BY b.id DESC LIMIT 1)" \
	" EXCEPT SELECT job_id, task FROM " HEALTHY_ENDPOINTS ")"

/* The ids and names of the services on the node with the id ?1. */
#define SERVICES_ON_NODE \
	"SELECT DISTINCT j.id, j.name FROM allocation AS a INDEXED BY allocation_finished" \
	" JOIN job AS j ON j.id = a.job WHERE a.finished_ms IS NULL AND a.node = CAST(?1 AS INTEGER) AND j.type = 'service'"

/* The times that the periodic job ?1 has skipped. */
#define SKIP_LISTING "SELECT seq, first_ms, last_ms, count, reason FROM schedule_skip WHERE job = CAST(?1 AS INTEGER)"
#define SKIPPED_TIMES "SELECT first_ms, last_ms, count, reason FROM (" SKIP_LISTING ") ORDER BY seq DESC"

#define SCHEDULE_BACKLOG "SELECT paused, queued FROM (" SCHEDULE_OF_JOB ")"
#define QUEUED_UPDATE \
	"SELECT s.target, s.state, s.project FROM job AS j JOIN project_service AS s ON s.job_name = j.name" \
	" WHERE j.id = CAST(?1 AS INTEGER) AND s.state IN ('waiting', 'blocked') AND s.target NOT IN (0, j.version)"
#define ROLLOUT_WARNING "SELECT name, warning FROM (" ROLLOUT_OF_JOB ") WHERE warning IS NOT NULL"
#define ROLLOUT_SUMMARY \
	"SELECT job, name, kind, state, version, previous_version, desired, updated, healthy," \
	" outdated, started_ms, finished_ms, reason FROM (" ROLLOUT_OF_JOB ")"
#define ENDPOINT_TABLE \
	"SELECT job, node, address, port_name, port, task, allocation, version FROM (" ENDPOINT_LISTING ")" \
	" ORDER BY task, allocation, port_name"

/* The source of a definition that plain `submit` has made matches this pattern. */
#define SUBMITTED_SOURCE "'%program = {path: %'"

/* A row if the newest definition with the name ?1 is not that of a submitted program. */
#define NAME_IS_NO_SUBMISSION \
	"SELECT name FROM (SELECT name, source FROM process WHERE name = ?1 ORDER BY version DESC LIMIT 1)" \
	" WHERE source NOT LIKE " SUBMITTED_SOURCE

/* How many tasks of the job ?1 have begun, however they have ended. */
#define TASKS_BEGUN \
	"SELECT count(DISTINCT task) FROM allocation WHERE job = CAST(?1 AS INTEGER)" \
	" AND (started_ms IS NOT NULL OR exit_code >= 0 OR exit_signal > 0)"
#define NETWORK_IS_USED \
	"SELECT 1 FROM job_setting, json_each(iif(setting = 'network', job_setting.value, '{}')) WHERE key = ?1 LIMIT 1"

/* This is the statement that need_row sends for the job ?1. */
#define JOB_EXISTS "SELECT 1 FROM job WHERE id = CAST(?1 AS INTEGER)"

/* A row if the job with the id ?1, or one with the name ?1, has not finished. */
#define JOB_IS_ACTIVE "SELECT 1 FROM job WHERE id = CAST(?1 AS INTEGER) AND finished_ms IS NULL"
#define JOB_NAME_IS_ACTIVE "SELECT 1 FROM job WHERE name = ?1 AND finished_ms IS NULL"

/* The active job with the name ?1 whose type matches the pattern ?2. */
#define ACTIVE_JOB_OF_TYPE \
	"SELECT id FROM job WHERE name = ?1 AND type GLOB ?2 AND parent IS NULL AND finished_ms IS NULL"

/* A job with the name ?1 that is older than the job ?2, and still waits. */
#define EARLIER_PENDING_RUN \
	"SELECT id FROM job INDEXED BY job_finished WHERE finished_ms IS NULL AND name = ?1" \
	" AND state = 'pending' AND type <> 'build' AND id < CAST(?2 AS INTEGER) LIMIT 1"

/* The active job that has taken the place of the job ?1, and their name. Batch jobs do not replace each other. */
#define SUCCESSOR_OF_JOB \
	"SELECT j.id, j.name FROM job AS old CROSS JOIN job AS j INDEXED BY job_finished" \
	" WHERE old.id = CAST(?1 AS INTEGER) AND old.parent IS NULL AND j.finished_ms IS NULL AND j.name = old.name" \
	" AND j.id > old.id AND j.parent IS NULL AND j.type <> 'batch' AND j.state <> 'stopping'"

/* A row until the job ?1 and its runs have finished. */
#define JOB_HAS_ACTIVE_RUN "SELECT 1 FROM job WHERE id IN " JOB_AND_RUNS " AND finished_ms IS NULL"

/* The exit code of the row of `job`. If that has failed, it is that of the last failure, because others of a group end
 * after it. While it runs, a task that was told to stop does not count. */
#define EXIT_OF_JOB \
	"(SELECT a.exit_code FROM allocation AS a WHERE a.job = job.id AND a.finished_ms IS NOT NULL" \
	" AND (job.finished_ms IS NOT NULL OR a.state <> 'stopped') AND (job.state <> 'failed' OR a.state = 'failed')" \
	" ORDER BY a.finished_ms DESC, a.id DESC LIMIT 1)"

/* The parts of `job status` for the job ?1. The allocations of a periodic job are those of its runs. The record follows
 * the definition of `shown_job` (people.h). */
#define JOB_RECORD(exit_code, more_columns) \
	"SELECT id, name, version, type, state, " exit_code \
	" AS exit_code, priority, count, running, completed, failed," \
	" lost, submitted_ms, started_ms, next_ms," \
	" CASE type WHEN 'periodic' THEN (SELECT count(*) FROM job AS r WHERE r.parent = job.id) END AS runs," \
	" (SELECT max(id) FROM job AS r WHERE r.parent = job.id AND r.type <> 'build') AS last_run, finished_ms, error" \
	more_columns ", owner, label FROM shown_job AS job WHERE id = CAST(?1 AS INTEGER)"
#define JOB_VERDICT "SELECT " VERDICT_OF_LISTED_JOB ", problem, state, version FROM listed_job WHERE id = CAST(?1 AS INTEGER)"

#define OF_JOB_OR_RUN "a.job IN " JOB_AND_RUNS

/* Only the newest attempt of each task counts. */
#define TASK_COUNTS \
	"SELECT sum(state = 'placed') AS placed, sum(state = 'running') AS running," \
	" sum(CASE state WHEN 'running' THEN healthy = 0 END) AS unhealthy, sum(state = 'completed') AS completed," \
	" sum(state = 'failed') AS failed, sum(state = 'stopped') AS stopped, sum(state = 'lost') AS lost," \
	" coalesce((SELECT count(*) FROM job_task AS t WHERE t.job IN " JOB_AND_BUILDS "), 0)" \
	" + coalesce((SELECT max(count - next_task, 0)" \
	"  FROM job WHERE id = CAST(?1 AS INTEGER) AND type = 'batch' AND finished_ms IS NULL AND state <> 'stopping'), 0) AS waiting," \
	" (SELECT min(due_ms) FROM job_task AS t WHERE t.job IN " JOB_AND_BUILDS " AND due_ms > 0) AS next_attempt_ms" \
	" FROM (SELECT state, healthy, max(id) FROM allocation AS a WHERE " OF_JOB_OR_RUN \
	" GROUP BY job, task) HAVING count(*) > 0"

#define INCOMPLETE_TASKS \
	"SELECT first_task || iif(last_task > first_task, '-' || last_task, '') AS tasks," \
	" (SELECT retried_by FROM job WHERE id = t.job) AS retried_by, error FROM incomplete_task AS t" \
	" WHERE job = CAST(?1 AS INTEGER) ORDER BY error IS NULL, first_task LIMIT 40"

/* Those that have something to say come first. */
#define NEWEST_ATTEMPTS \
	"SELECT a.id, a.job, a.task, a.attempt, coalesce(a.node_name, a.node) AS node, a.state, a.healthy, a.exit_code," \
	" a.exit_signal, a.ports, a.placed_ms, a.started_ms, a.finished_ms, a.error" \
	" FROM (" ALLOCATION_LISTING ") AS a WHERE a.id IN" \
	" (SELECT max(a.id) FROM allocation AS a WHERE " OF_JOB_OR_RUN " GROUP BY a.job, a.task)" \
	" ORDER BY a.state = 'completed', a.job DESC, a.task LIMIT 40"

/* It has no rows unless a task has the check `serves`. */
#define SERVING_TASKS \
	"SELECT a.task, a.id AS allocation, coalesce(n.name, a.node) AS node, iif(a.id IN" \
	" (SELECT allocation FROM endpoint WHERE job_id = a.job), 'yes', 'no') AS serving" \
	" FROM allocation AS a LEFT JOIN node AS n ON n.id = a.node" \
	" WHERE a.job = CAST(?1 AS INTEGER) AND a.finished_ms IS NULL" \
	" AND a.serving IS NOT NULL ORDER BY 4 DESC, 1 LIMIT 40"

#define NEWEST_EVENTS \
	"SELECT e.time_ms, e.event, a.task, a.attempt, a.id AS allocation, coalesce(n.name, a.node) AS node, CASE" \
	" e.event WHEN a.state THEN coalesce(a.error, CASE WHEN a.exit_signal > 0 THEN 'signal ' || a.exit_signal" \
	" WHEN a.exit_code >= 0 THEN 'exit code ' || a.exit_code END, '') ELSE '' END AS detail FROM" \
	" (SELECT id, placed_ms AS time_ms, 'placed' AS event, 0 AS rank FROM allocation AS a WHERE " OF_JOB_OR_RUN \
	" UNION ALL SELECT id, started_ms, 'started', 1 FROM allocation AS a WHERE " OF_JOB_OR_RUN \
	" AND started_ms IS NOT NULL UNION ALL SELECT id, finished_ms, state, 2 FROM allocation AS a" \
	" WHERE " OF_JOB_OR_RUN " AND finished_ms IS NOT NULL) AS e JOIN allocation AS a ON a.id = e.id" \
	" LEFT JOIN node AS n ON n.id = a.node ORDER BY e.time_ms DESC, e.id DESC, e.rank DESC LIMIT 12"

/* Runs that started a workflow have no allocations. */
#define WORKFLOW_RUNS \
	"SELECT id AS run, instance AS workflow, state, args, submitted_ms, finished_ms, error FROM job" \
	" WHERE (id = CAST(?1 AS INTEGER) OR parent = CAST(?1 AS INTEGER)) AND parent IS NOT NULL AND count = 0" \
	" AND type <> 'build'"

#define JOB_HISTORY \
	"SELECT a.id, a.job, a.task, a.attempt, a.version, coalesce(a.node_name, a.node) AS node, a.state, a.exit_code," \
	" a.exit_signal, a.placed_ms, a.started_ms, a.finished_ms, a.error" \
	" FROM (" ALLOCATION_LISTING ") AS a WHERE " OF_JOB_OR_RUN " ORDER BY a.id"

#define ALLOCATIONS_WHERE \
	"SELECT a.id, a.job, a.name, a.task, a.attempt, a.version, coalesce(a.node_name, a.node) AS node, a.state, a.healthy," \
	" a.exit_code, a.exit_signal, a.ports, a.placed_ms, a.started_ms, a.finished_ms, a.error" \
	" FROM (" ALLOCATION_LISTING ") AS a WHERE "

#define ALLOCATION_RECORD ALLOCATIONS_WHERE "a.id = CAST(?1 AS INTEGER)"

/* Those of the job ?1 and on the node ?2, unless these are empty; with the finished ones if ?3 is '1'. */
#define ALLOCATION_TABLE \
	ALLOCATIONS_WHERE "(?1 = '' OR a.job IN " JOB_AND_BUILDS ") AND (?2 = '' OR a.node_name = ?2 OR a.node = ?2)" \
	" AND (?3 = '1' OR a.finished_ms IS NULL) ORDER BY a.id DESC"

/* The forms of `job list`, after the definition of `shown_job` (people.h). ?1 is a part of the name or label, ?2 the type,
 * ?3 the state or the health, ?4 whether the job must be active, and ?5 the owner. */
#define JOB_FILTERS \
	" FROM shown_job AS j WHERE type <> 'build' AND instr(lower(coalesce(label, name)), lower(?1))" \
	" AND (?2 = type OR ?2 = '' AND type <> 'step')" \
	" AND (?3 = '' OR ?3 IN (state, health)) AND (?4 = '' OR finished_ms IS NULL) AND (?5 = '' OR owner = ?5)"

/* A table leaves out the administrator, so that it has no such column in a cluster without other people. */
#define OWNER_IN_TABLE "iif(label IS NULL AND owner IN ('local', 'cluster'), NULL, owner) AS owner"

#define JOBS_FOR_PROGRAMS(more_columns) \
	"SELECT id, name, version, type, state, priority, count, running, completed, failed, submitted_ms, next_ms," \
	" finished_ms" more_columns JOB_FILTERS " ORDER BY id DESC"
#define JOBS_AS_JSON JOBS_FOR_PROGRAMS(", health, " VERDICT_OF_LISTED_JOB ", owner, label")
#define JOBS_AS_TABLE(more_columns) JOBS_FOR_PROGRAMS(more_columns ", " OWNER_IN_TABLE ", label")

#define JOBS_FOR_PEOPLE \
	"SELECT id, coalesce(label, name) AS name, iif(label IS NULL, version, NULL) AS version, type, health AS state," \
	" iif(type = 'periodic', NULL, running || iif(type = 'system', ''," \
	" '/' || count)) AS tasks, iif(type = 'periodic', (SELECT count(*) FROM job WHERE parent = j.id), NULL) AS runs," \
	" iif(type = 'periodic', (SELECT state FROM job WHERE parent = j.id ORDER BY id DESC LIMIT 1), NULL) AS last_run," \
	" next_ms, submitted_ms, " OWNER_IN_TABLE JOB_FILTERS \
	" AND parent IS NULL AND (finished_ms IS NULL OR type IN ('batch', 'step')" \
	" OR NOT EXISTS (SELECT 1 FROM job WHERE name = j.name AND parent IS NULL AND id > j.id))" \
	" ORDER BY finished_ms IS NOT NULL, id DESC"

/* With the same parameters, the number and the ids of the paused jobs, except those whose health is ?6. */
#define PAUSED_JOBS \
	"SELECT count(*), group_concat(id, ', ')" JOB_FILTERS " AND finished_ms IS NULL" \
	" AND id IN (SELECT job FROM schedule WHERE paused) AND health <> ?6"

/* With the same parameters, the first ?8 whose id is above ?6. If ?7 is not empty, they must be personal jobs. */
#define JOBS_TO_STOP \
	"SELECT id, name, version, type, state, owner, label" JOB_FILTERS " AND state <> 'stopping'" \
	" AND id > CAST(?6 AS INTEGER) AND (?7 = '' OR label IS NOT NULL) ORDER BY id LIMIT CAST(?8 AS INTEGER)"

/* A running allocation, and its node, of the task ?2 or of any task of the job ?1. The current build of a worker job
 * comes first, and so does the newest run of a periodic job. Without one, it has a placed allocation and says so. */
#define RUNNING_TASK \
	"SELECT id, node, state = 'placed' FROM allocation WHERE job IN " JOB_AND_RUNS " AND state IN ('running', 'placed')" \
	" AND finished_ms IS NULL AND (?2 = '' OR task = CAST(?2 AS INTEGER))" \
	" ORDER BY 3, stopping, job = " RUN_OF("CAST(?1 AS INTEGER)") " DESC, job DESC, task, id DESC LIMIT 1"

/* The version of the active job named ?1 that does its work: after a failed update, the one before. */
#define SERVING_VERSION \
	"SELECT coalesce((SELECT previous_version FROM rollout WHERE job = j.id AND state = 'failed'), version) FROM job AS j" \
	" INDEXED BY job_finished WHERE finished_ms IS NULL AND name = ?1 AND parent IS NULL ORDER BY id DESC LIMIT 1"
/* The declaration of that version. If the job is not active and ?2 is not empty, it is that of the newest version. */
#define SERVING_SOURCE \
	"SELECT source FROM process WHERE name = ?1 AND version = coalesce((" SERVING_VERSION ")," \
	" (SELECT max(version) FROM process WHERE name = ?1 AND ?2 <> ''))"

/* The state of the job ?1, and whether it is a submitted program. */
#define JOB_IS_SUBMITTED \
	"SELECT j.state, p.source LIKE " SUBMITTED_SOURCE " FROM job AS j LEFT JOIN process AS p USING (name, version)" \
	" WHERE j.id = CAST(?1 AS INTEGER)"
/* The last attempts of the next 500 tasks of the job ?1, from the task ?2 on. */
#define LAST_ATTEMPTS \
	"SELECT task, max(id), node, finished_ms IS NOT NULL FROM allocation INDEXED BY allocation_job" \
	" WHERE job = CAST(?1 AS INTEGER) AND task >= CAST(?2 AS INTEGER) GROUP BY task ORDER BY task LIMIT 500"

#define JOB_NAME_AND_VERSION "SELECT name, version FROM job WHERE id = CAST(?1 AS INTEGER)"

/* clang-format on */

/* This returns the priority of the job with the id ?1. */
#define PRIORITY_OF_JOB "SELECT priority FROM job WHERE id = CAST(?1 AS INTEGER)"

#endif
