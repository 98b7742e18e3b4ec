/* The SQL about jobs and their tasks. The other headers here have that of one subject each. clusterctl and the HTTP API
 * send these statements in Query requests, and the web UI reads their results through the HTTP API, so all three give the
 * same answer.
 *
 * They are not views in the catalog, because a client or an agent may be newer than the server that runs its query. For
 * the same reason, a statement uses only tables and columns that are as old as the feature that it shows.
 *
 * An older server binds all parameters as text. A statement that ends in a condition can be continued with " AND …". */
#ifndef CLUSTERD_QUERIES_JOBS_H
#define CLUSTERD_QUERIES_JOBS_H

#include "catalog/endpoint_query.h"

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

/* The job whose logs the job `id` means: the last run of a periodic job, the build of a worker job's version, or itself. */
#define RUN_OF(id) \
	"coalesce((SELECT c.id FROM job AS c JOIN job AS p ON p.id = c.parent WHERE p.id = " id \
	" ORDER BY c.type = 'build' AND c.version = p.version DESC, c.id DESC LIMIT 1), " id ")"

/* For log_merge.c: the allocations of all jobs with a name or id in the JSON array ?1, or of those services of the project
 * ?2, with their runs and builds. If ?3 is not empty, only the unfinished ones and the newest attempts. Their ids are
 * above ?4, and above ?5 if they have finished. They may have run between the times ?6 and ?7.
 * The first page starts with a row that has 0, the highest id of any allocation, the numbers of jobs and of active ones,
 * 0, when the first of these jobs was submitted (0 if one has expired), a name that nothing has, and the setting `retention`.
 * With ?3, that time considers only the newest jobs that lack an allocation of some task.
 * A task counts as started if it has ended on its node, because the start of a short one is not reported. */
#define LOG_TASKS \
	"WITH word AS (SELECT value FROM json_each(?1))," \
	" chosen AS (SELECT id, name AS label, name AS word, finished_ms FROM job" \
	"  WHERE ?2 = '' AND parent IS NULL AND name IN word" \
	"  UNION ALL SELECT id, name, w.value, finished_ms FROM word AS w JOIN job ON id = CAST(w.value AS INTEGER)" \
	"  WHERE ?2 = '' AND w.value NOT GLOB '*[^0-9]*'" \
	"  UNION ALL SELECT j.id, s.value, s.value, j.finished_ms FROM job_setting AS p" \
	"  CROSS JOIN job_setting AS s ON s.name = p.name AND s.version = p.version AND s.setting = 'project.service'" \
	"  CROSS JOIN job AS j ON j.name = p.name AND j.version = p.version AND j.parent IS NULL" \
	"  WHERE ?2 <> '' AND p.setting = 'project.name' AND p.value = ?2 AND (?1 = '[]' OR s.value IN word))," \
	" family AS (SELECT id, label FROM chosen UNION SELECT r.id, label FROM chosen JOIN job AS r ON r.parent = chosen.id)," \
	" newest AS (SELECT " RUN_OF("last") " FROM (SELECT max(id) AS last FROM chosen GROUP BY word))" \
	" SELECT 0, (SELECT max(id) FROM allocation), (SELECT count(*) FROM chosen)," \
	"  (SELECT count(*) FROM chosen WHERE finished_ms IS NULL), 0," \
	"  iif(?3 <> '', (SELECT coalesce(min(submitted_ms), 1 << 53) FROM job AS j WHERE id IN newest" \
	"   AND max(j.count, j.type = 'periodic') > (SELECT count(DISTINCT task) FROM allocation WHERE job = j.id))," \
	"  (SELECT min(submitted_ms) FROM job WHERE id IN (SELECT id FROM chosen)) * (NOT EXISTS (SELECT 1 FROM expired_job" \
	"   WHERE ?2 = '' AND name IN word OR ?2 <> '' AND name IN (SELECT name FROM job_setting" \
	"    WHERE setting = 'project.name' AND value = ?2))))," \
	"  (SELECT min(value) FROM word WHERE value NOT IN (SELECT word FROM chosen))," \
	"  (SELECT value || iif(value GLOB '*[0-9]', 'ms', '') FROM setting WHERE name = 'retention'), '' WHERE ?4 = '0'" \
	" UNION ALL SELECT a.id, a.node, a.task, a.finished_ms IS NULL," \
	"  a.started_ms IS NOT NULL OR coalesce(a.exit_code >= 0 OR a.exit_signal > 0, 0)," \
	"  coalesce(a.started_ms, a.placed_ms), f.label, j.name, n.name" \
	" FROM family AS f CROSS JOIN allocation AS a ON a.job = f.id CROSS JOIN job AS j ON j.id = f.id" \
	" LEFT JOIN node AS n ON n.id = a.node AND (n.state = 'alive' OR NOT EXISTS" \
	"  (SELECT 1 FROM node AS successor WHERE successor.name = n.name AND successor.state = 'alive'))" \
	" WHERE a.id > CAST(?4 AS INTEGER) AND a.placed_ms <= CAST(?7 AS INTEGER) AND (a.finished_ms IS NULL" \
	"  OR a.id > CAST(?5 AS INTEGER) AND (a.finished_ms >= CAST(?6 AS INTEGER) OR a.state = 'lost' AND n.id IS NOT NULL)" \
	"  AND (?3 = '' OR a.id IN (SELECT max(id) FROM allocation WHERE job IN newest GROUP BY job, task)))" \
	" ORDER BY 1"

/* Allocations, as `a`, with the names of their job and node. */
#define ALLOCATION_LISTING \
	"SELECT a.*, j.name, n.name AS node_name FROM allocation AS a" \
	" LEFT JOIN job AS j ON j.id = a.job LEFT JOIN node AS n ON n.id = a.node"

/* A condition for that: the unfinished allocations of the job ?1, and the last attempt of each task that it still has. */
#define ALLOCATION_IS_CURRENT \
	"(a.finished_ms IS NULL OR a.id IN (SELECT max(id) FROM allocation WHERE job IN " JOB_AND_BUILDS " GROUP BY job, task)" \
	" AND (a.state <> 'stopped' OR j.finished_ms IS NOT NULL))"

/* allocation.serving of `a`, which a server of release 0.4 lacks; see NEWER_BUILD_COLUMN. */
#define ALLOCATION_SERVING "(SELECT (SELECT serving FROM allocation WHERE id = a.id) FROM (SELECT NULL AS serving))"

/* Like the view `endpoint`, but with all healthy tasks of a job with `serves`. It is no view, so that it works on a server
 * of release 0.4. */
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
	" (SELECT count(*) " ROLLOUT_TASKS " AND NOT (" ROLLOUT_IS_CURRENT ")) AS outdated" \
	" FROM " table " AS r JOIN job AS j ON j.id = r.job WHERE r.job = CAST(?1 AS INTEGER)"

/* The state of the schedule of the active periodic job with the id ?1. */
#define SCHEDULE_OF_JOB \
	"SELECT j.id AS job, j.name, coalesce(s.paused, 0) AS paused, j.next_ms," \
	" (SELECT count(*) FROM schedule_queue WHERE job = j.id) AS queued" \
	" FROM job AS j LEFT JOIN schedule AS s ON s.job = j.id" \
	" WHERE j.id = CAST(?1 AS INTEGER) AND j.type = 'periodic' AND j.finished_ms IS NULL"

#define JOB_VERSION "SELECT version FROM job WHERE id = CAST(?1 AS INTEGER)"
#define RUN_OF_JOB RUN_OF("CAST(?1 AS INTEGER)")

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

#define ALLOCATION_NODE "SELECT id, node FROM allocation WHERE id = CAST(?1 AS INTEGER)"

/* For the node with the name or id ?1: the state of its drain, its id, its oldest allocation, and the numbers of its
 * service, batch and system tasks. Of several nodes with that name, it is the one that is alive, or else was drained
 * last. */
#define DRAIN_PROGRESS \
	"SELECT coalesce(n.drain, ''), CAST(n.id AS TEXT), min(a.id), sum(j.type = 'service'), sum(j.type = 'batch')," \
	" sum(j.type = 'system') FROM (SELECT * FROM node WHERE name = ?1 OR CAST(id AS TEXT) = ?1" \
	"  ORDER BY name = ?1 DESC, state = 'alive' DESC, drain_until_ms DESC LIMIT 1) AS n" \
	" LEFT JOIN allocation AS a INDEXED BY allocation_finished ON a.finished_ms IS NULL AND a.node = n.id" \
	" LEFT JOIN job AS j ON j.id = a.job"

/* How many tasks of active services ran on the node ?1 as allocation ?2 or later, and have no healthy allocation now. */
#define DRAINED_UNHEALTHY DRAINED_TASKS("")
#define DRAINED_TASKS(condition) \
	"SELECT count(*) FROM (SELECT DISTINCT a.job, a.task FROM rollout AS r" \
	" CROSS JOIN job AS j ON j.id = r.job CROSS JOIN allocation AS a ON a.job = j.id" \
	" WHERE j.type = 'service' AND j.state <> 'stopping' AND a.task < j.count" \
	" AND a.node = CAST(?1 AS INTEGER) AND a.id >= CAST(?2 AS INTEGER)" condition \
	" EXCEPT SELECT job_id, task FROM " HEALTHY_ENDPOINTS ")"

/* The ids and names of the services on the node with the id ?1. */
#define SERVICES_ON_NODE \
	"SELECT DISTINCT j.id, j.name FROM allocation AS a INDEXED BY allocation_finished" \
	" JOIN job AS j ON j.id = a.job WHERE a.finished_ms IS NULL AND a.node = CAST(?1 AS INTEGER) AND j.type = 'service'"

/* The times that the periodic job ?1 has skipped. */
#define SKIPPED_TIMES \
	"SELECT first_ms, last_ms, count, reason FROM schedule_skip WHERE job = CAST(?1 AS INTEGER) ORDER BY seq DESC"

#define SCHEDULE_BACKLOG "SELECT paused, queued FROM (" SCHEDULE_OF_JOB ")"
#define ROLLOUT_SUMMARY \
	"SELECT job, name, kind, state, version, previous_version, desired, updated, healthy," \
	" outdated, started_ms, finished_ms, reason FROM (" ROLLOUT_OF_JOB ")"
#define ENDPOINT_TABLE \
	"SELECT job, node, address, port_name, port, task, allocation, version FROM (" ENDPOINT_LISTING ")" \
	" ORDER BY task, allocation, port_name"

/* A row if the newest definition with the name ?1 is not that of a submitted program. */
#define NAME_IS_NO_SUBMISSION \
	"SELECT name FROM (SELECT name, source FROM process WHERE name = ?1 ORDER BY version DESC LIMIT 1)" \
	" WHERE source NOT LIKE '%program = {path: %'"

/* How many tasks of the job ?1 have begun, however they have ended. */
#define TASKS_BEGUN \
	"SELECT count(DISTINCT task) FROM allocation WHERE job = CAST(?1 AS INTEGER)" \
	" AND (started_ms IS NOT NULL OR exit_code >= 0 OR exit_signal > 0)"
#define NETWORK_IS_USED \
	"SELECT 1 FROM job_setting, json_each(iif(setting = 'network', job_setting.value, '{}')) WHERE key = ?1 LIMIT 1"

/* A row if the job with the id ?1, or one with the name ?1, has not finished. */
#define JOB_IS_ACTIVE "SELECT 1 FROM job WHERE id = CAST(?1 AS INTEGER) AND finished_ms IS NULL"
#define JOB_NAME_IS_ACTIVE "SELECT 1 FROM job WHERE name = ?1 AND finished_ms IS NULL"

/* The active job with the name ?1 whose type matches the pattern ?2. */
#define ACTIVE_JOB_OF_TYPE \
	"SELECT id FROM job WHERE name = ?1 AND type GLOB ?2 AND parent IS NULL AND finished_ms IS NULL"

/* clang-format on */

#endif
