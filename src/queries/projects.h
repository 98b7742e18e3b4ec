/* The SQL about projects. ?1 is the name of a project. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_PROJECTS_H
#define CLUSTERD_QUERIES_PROJECTS_H

#include "queries/health.h"
#include "queries/volumes.h"
#include "records/part.h"

/* clang-format off */

/* The revert that has ended the revision ?2, unless that is the revision ?3. */
#define EARLIER_REVERT \
	"SELECT revision FROM project_revision WHERE project = ?1 AND action = 'revert' AND revision = ?2 + 1 AND revision <> ?3 + 0"
#define APPLIED_REVISION "SELECT max(revision) FROM project_source WHERE project = ?1"
#define APPLIED_PROJECTS \
	"SELECT p.name, revision, count(*) AS definitions, time_ms AS applied_ms FROM project AS p" \
	" JOIN project_revision AS r USING (revision) JOIN project_definition USING (project)" \
	" WHERE r.project = p.name AND NOT pruned GROUP BY 1 ORDER BY 1"
#define APPLIED_REVISIONS \
	"SELECT revision, action, time_ms, a.outcome, a.message, summary AS changes FROM project_revision" \
	" LEFT JOIN applied_revision AS a USING (project, revision)" \
	" JOIN project_source USING (project, revision) WHERE project = ?1 ORDER BY 1"
/* The options that skip each batch job whose run for the revision ?2 has failed or was stopped. */
#define APPLIED_SKIP_OPTIONS \
	"SELECT group_concat(' --skip ' || job_name, '') FROM project_service AS s JOIN job AS j ON j.id = s.job" \
	" WHERE project = ?1 AND target > 0 AND step <> 'keep' AND s.state = 'done' AND j.type = 'batch'" \
	" AND j.state IN ('failed', 'stopping', 'stopped')" \
	" AND (SELECT revision FROM project WHERE name = ?1) = CAST(?2 AS INTEGER)"
/* The versions of the running tasks of the job `j`, and its own if it is an active schedule. */
#define RUNNING_VERSIONS \
	"(SELECT version FROM allocation WHERE state = 'running' AND job IN" \
	" (SELECT j.id UNION ALL SELECT id FROM job WHERE parent = j.id AND finished_ms IS NULL)" \
	" UNION SELECT j.version WHERE j.type = 'periodic' AND j.state = 'running' ORDER BY 1)"
/* After WITH_LISTED_JOBS. A pruned job is listed while its removal is held back. */
#define APPLIED_DEFINITIONS \
	"SELECT d.name, kind, iif(pruned, NULL, d.version) AS version, j.id AS job, j.version AS job_version," \
	" iif(s.state IN ('waiting', 'blocked'), s.state, iif(step = 'keep', 'skipped', j.health)) AS state," \
	" (SELECT group_concat(version) FROM " RUNNING_VERSIONS ") AS running_versions," \
	" (SELECT revision FROM project WHERE name = ?1) AS revision," \
	" iif(s.state = 'blocked', s.reason, iif(verdict_cause <> 'complete', verdict_reason," \
	"  iif(step <> 'keep' AND j.state = 'failed', j.error, NULL))) AS reason" \
	" FROM project_definition AS d JOIN process USING (name, version)" \
	" LEFT JOIN project_service AS s ON job_name = d.name AND (target > 0 OR s.state IN ('waiting', 'blocked'))" \
	" LEFT JOIN listed_job AS j" \
	" ON j.id = " CURRENT_JOB " WHERE d.project = ?1 AND (NOT pruned OR step = 'remove') ORDER BY kind, d.name"
/* The job of a row of project_service. `job start` makes one that the row does not know. */
#define CURRENT_JOB \
	"coalesce((SELECT max(id) FROM job WHERE name = job_name AND finished_ms IS NULL AND parent IS NULL), s.job)"

#define PROJECT_OWNED \
	", owned AS (SELECT * FROM project_definition), applied AS (SELECT project FROM project_source)"

/* A list of projects, after WITH_LISTED_JOBS and PROJECT_OWNED.
 * The services are the active jobs, which need not have been
 * adopted, and what else the newest revision has. The tasks of a worker job belong to its builds, which are its
 * children. */
#define PROJECT_LISTING \
	", service AS MATERIALIZED (SELECT p.value AS project, s.value AS service, j.name, j.id FROM job AS j" \
	" CROSS JOIN job_setting AS p ON p.name = j.name AND p.version = j.version AND p.setting = 'project.name'" \
	" CROSS JOIN job_setting AS s ON s.name = j.name AND s.version = j.version AND s.setting = 'project.service'" \
	" WHERE j.finished_ms IS NULL AND j.parent IS NULL" \
	" UNION ALL SELECT project, service, job_name, " CURRENT_JOB " FROM project_service AS s" \
	" WHERE (target > 0 OR project IN applied AND state IN ('waiting', 'blocked'))" \
	" AND (project IN applied OR NOT EXISTS (SELECT 1 FROM job WHERE name = job_name AND finished_ms IS NULL)))" \
	" SELECT name, coalesce((SELECT revision FROM project WHERE name = p.name), 0) AS revision," \
	" (SELECT json_group_array(json(item)) FROM (SELECT json_object('service', s.service, 'name', s.name," \
	"  'id', j.id, 'type', j.type, 'state', j.state, 'version', j.version, 'step', t.state," \
	"  'health', j.health, 'problem', j.problem, 'error', j.error, 'wanted_version', nullif(t.target, 0)," \
	"  'running_versions', json((SELECT json_group_array(version) FROM " RUNNING_VERSIONS "))," \
	"  'skipped', json(iif(t.step = 'keep' AND t.project IN applied, 'true', 'false'))," \
	"  'verdict', j.verdict, 'verdict_cause', j.verdict_cause, 'verdict_reason', j.verdict_reason," \
	"  'reason', iif(t.state = 'blocked', t.reason, NULL), 'running', (SELECT count(*) FROM allocation" \
	"   WHERE state = 'running' AND job IN (SELECT j.id UNION ALL SELECT id FROM job WHERE parent = j.id))) AS item" \
	"  FROM service AS s LEFT JOIN listed_job AS j ON j.id = s.id LEFT JOIN project_service AS t ON t.job_name = s.name" \
	"  WHERE s.project = p.name ORDER BY s.service, s.id)) AS \"$services\"," \
	" (SELECT json_group_array(json_object('revision', revision, 'action', action, 'time_ms', time_ms," \
	"  'services', json(services), 'message', message, 'outcome', outcome)) FROM project_revision" \
	"  LEFT JOIN applied_revision USING (project, revision) WHERE project = p.name) AS \"$revisions\"," \
	" iif(name IN applied, 'apply', 'compose') AS kind," \
	" (SELECT json_group_array(json_object('name', name, 'kind', kind, 'version', version))" \
	"  FROM owned JOIN process USING (name, version) WHERE project = p.name AND NOT pruned) AS \"$definitions\"" \
	" FROM (SELECT project AS name FROM service"

/* The jobs of the project ?1 as `j`, with their service as `s.value`. */
#define PROJECT_JOBS \
	"job AS j JOIN job_setting AS p ON p.name = j.name AND p.version = j.version AND p.setting = 'project.name'" \
	" AND p.value = ?1 JOIN job_setting AS s ON s.name = j.name AND s.version = j.version AND s.setting = 'project.service'"
#define PROJECT_TASKS PROJECT_JOBS " JOIN allocation AS a ON a.job = j.id"

/* Whether ?2 is empty, or has the service between blanks. */
#define IS_NAMED "(?2 = '' OR instr(?2, ' ' || s.value || ' '))"

#define EXIT_STATUS "iif(a.exit_signal > 0, 128 + a.exit_signal, iif(a.exit_code >= 0, a.exit_code, 1))"
#define PROJECT_IS_STOPPING "SELECT j.id FROM " PROJECT_JOBS " WHERE j.state = 'stopping' LIMIT 1"

/* The active jobs of `compose run`. */
#define PROJECT_ONE_OFFS \
	"SELECT j.name FROM " PROJECT_JOBS " WHERE s.value LIKE '% (run)'" \
	" AND j.finished_ms IS NULL AND j.state <> 'stopping'"

/* Those of the last `up`. */
#define PROJECT_NAMED_VOLUMES \
	"SELECT value FROM project LEFT JOIN json_each(volumes) WHERE name = ?1 AND volumes IS NOT NULL"

/* Each volume's job, name, task and node, and the node's id if it is alive. */
#define PROJECT_VOLUMES \
	"SELECT job, name, task, node, (SELECT coalesce(max(id), 0) FROM node WHERE node.name = volume.node AND state = 'alive')" \
	" FROM volume WHERE job IN (SELECT name FROM job_setting WHERE setting = 'project.name' AND value = ?1)" \
	" OR job = 'all-jobs' AND name IN" \
	" (SELECT substr(v.setting, 15) FROM job_setting AS p JOIN job_setting AS v USING (name, version)" \
	"  WHERE p.setting = 'project.name' AND p.value = ?1 AND v.setting GLOB 'shared_volume.*') ORDER BY 1, 2, 3"

/* Another project of which a service mounts the shared volume ?2, unless that service has been removed. */
#define PROJECT_OTHER_USER \
	"SELECT s.project FROM project_service AS s JOIN job_setting AS v ON v.name = s.job_name AND v.version = s.target" \
	" WHERE s.project <> ?1 AND v.setting = 'shared_volume.' || ?2 ORDER BY 1 LIMIT 1"

/* The prefixes of the keys of stopped services that have no shared volume except those in ?2, between blanks. */
#define PROJECT_FREE_KEYS \
	"SELECT DISTINCT k.value FROM job_setting AS p JOIN job_setting AS k USING (name, version)" \
	" WHERE p.setting = 'project.name' AND p.value = ?1 AND k.setting = 'keys'" \
	" AND EXISTS (SELECT 1 FROM kv WHERE key >= k.value AND key < rtrim(k.value, '/') || '0')" \
	" AND NOT EXISTS (SELECT 1 FROM job WHERE name = p.name AND finished_ms IS NULL)" \
	" AND NOT EXISTS (SELECT 1 FROM volume AS v WHERE v.job = 'all-jobs'" \
	"  AND NOT instr(?2, ' ' || v.name || ' ') AND EXISTS" \
	"  (SELECT 1 FROM job_setting WHERE name = p.name AND setting = 'shared_volume.' || v.name" \
	"   AND version = (SELECT max(version) FROM process WHERE name = p.name)))"

#define PROJECT_JOB_NAMES "SELECT DISTINCT name FROM job_setting WHERE setting = 'project.name' AND value = ?1 ORDER BY 1"

/* The running allocations of the service ?2, each with its node, and its task or 'run'. */
#define SERVICE_TASKS \
	"SELECT a.id, a.node, iif(s.value = ?2, a.task, 'run') FROM " PROJECT_TASKS \
	" WHERE s.value IN (?2, ?2 || ' (run)') AND j.finished_ms IS NULL AND a.state = 'running'" \
	" ORDER BY s.value, a.stopping, a.task, a.id DESC"

/* The last allocations that have finished, each with its service, replica, exit code and state. */
#define PROJECT_EXITS \
	"SELECT a.id, s.value, a.task + 1, " EXIT_STATUS ", a.state FROM " PROJECT_TASKS \
	" WHERE a.finished_ms > 0 AND " IS_NAMED " ORDER BY a.finished_ms DESC LIMIT 200"

#define PROJECT_IS_ACTIVE "SELECT 1 FROM " PROJECT_JOBS " WHERE j.finished_ms IS NULL AND " IS_NAMED

#define PROJECT_REPLACED_TASKS \
	"SELECT a.id FROM " PROJECT_TASKS " JOIN project_service ON job_name = j.name WHERE a.finished_ms > 0" \
	" AND " IS_NAMED " AND (a.version <> target OR a.placed_ms <" \
	" (SELECT max(time_ms) FROM project_revision WHERE project = ?1 AND services = '[]'))"

/* The paths and hashes of the files that were sent with the service ?2. */
#define SERVICE_FILES \
	"SELECT value ->> 'path', value ->> 'hash' FROM project_service AS s" \
	" JOIN process AS p ON p.name = job_name AND p.version = s.version JOIN unit AS u ON u.id = p.unit," \
	" json_each(u.attachments) WHERE project = ?1 AND service = ?2"

/* The jobs whose newest version was registered under release 0.4. */
#define PROJECT_OLD_JOBS \
	"SELECT p.name FROM job_setting AS p WHERE p.setting = 'project.name' AND p.value = ?1" \
	" AND p.version = (SELECT max(version) FROM process WHERE name = p.name) AND NOT EXISTS" \
	" (SELECT 1 FROM job_setting WHERE name = p.name AND version = p.version AND setting = 'project.format')"

#define PROJECT_RUNNING_TASKS \
	"SELECT a.id, a.node, s.value, a.task FROM " PROJECT_TASKS \
	" WHERE a.state = 'running' AND " IS_NAMED " ORDER BY 3, 4"
#define PROJECT_NEWEST_TASKS \
	"SELECT max(a.id) FROM " PROJECT_TASKS " WHERE " IS_NAMED \
	" AND j.id IN (SELECT job FROM project_service WHERE target > 0) GROUP BY j.id, a.task"

/* The exit code of the allocation ?1, once it has finished. */
#define ALLOCATION_EXIT "SELECT " EXIT_STATUS " FROM allocation AS a WHERE id = ?1 AND finished_ms > 0"

/* Each node's id and name, and whether it suits, is eligible and is alive. Here ?1 is a JSON object. A node suits if
 * it meets the constraints in that, and has all of its volumes that are settled or external. */
#define PLACEMENT_NODES \
	"SELECT n.id, n.name, NOT EXISTS (SELECT 1 FROM json_each(?1, '$.constraints') AS c WHERE" \
	"  json_extract(c.value, '$.nodes') <> '[]' AND NOT EXISTS (SELECT 1 FROM json_each(c.value, '$.nodes')" \
	"   WHERE value IN (n.name, CAST(n.id AS TEXT), trim(rtrim(rtrim(n.address, '0123456789'), ':'), '[]')))" \
	"  OR EXISTS (SELECT 1 FROM json_each(c.value, '$.datacenter') WHERE value IS NOT n.datacenter)" \
	"  OR EXISTS (SELECT 1 FROM json_each(c.value, '$.on') AS o WHERE (o.value GLOB '!*') = EXISTS" \
	"   (SELECT 1 FROM json_each(n.tags) AS t WHERE ltrim(o.value, '!') IN (t.key, t.key || '=' || t.value))))" \
	" AND NOT EXISTS (SELECT 1 FROM volume AS v WHERE v.node <> n.name AND (v.job = 'all-jobs'" \
	"  AND v.name IN (SELECT value FROM json_each(?1, '$.shared')) AND (" VOLUME_IS_SETTLED \
	"   OR v.name IN (SELECT value FROM json_each(?1, '$.external')))" \
	"  OR v.task = 0 AND v.job || '/' || v.name IN (SELECT value FROM json_each(?1, '$.own'))))," \
	" n.eligible, n.state = 'alive' FROM node AS n WHERE n.state <> 'left'" \
	" AND n.id = (SELECT id FROM node WHERE name = n.name ORDER BY state <> 'alive', id DESC) ORDER BY n.name"

/* Whether the volume `v` stands for a relative path of the project. */
#define IS_BIND_VOLUME "v.job = 'all-jobs' AND instr(v.name, substr(?1 || '_bind', 1, 16)) = 1"
#define VOLUME_HAS_SETTING(prefix) "EXISTS (SELECT 1 FROM job_setting WHERE setting = '" prefix "' || v.name)"
#define PROJECT_BIND_VOLUMES \
	"SELECT name FROM volume AS v WHERE " IS_BIND_VOLUME \
	" AND (created OR " VOLUME_HAS_SETTING("shared_volume.") ")"
#define PROJECT_OLD_BIND_VOLUMES \
	"SELECT name FROM volume AS v WHERE " IS_BIND_VOLUME \
	" AND " VOLUME_HAS_SETTING("shared_volume.") " AND NOT " VOLUME_HAS_SETTING("import.")

#define SOURCE_KEY "clusterd/sources/" /* and such a volume; the value is the absolute path that it last stood for */
#define PROJECT_VOLUME_SOURCES \
	"SELECT v.name, CAST(k.value AS TEXT) FROM volume AS v CROSS JOIN kv AS k ON k.key = '" SOURCE_KEY "' || v.name" \
	" WHERE " IS_BIND_VOLUME

/* Each job name of the project with the version that it last ran, or with its newest if those jobs have expired. */
#define WITH_DEPLOYED \
	"WITH deployed AS MATERIALIZED (SELECT d.name, d.version, s.value AS service, source, registered_ms FROM" \
	" (SELECT name, coalesce((SELECT version FROM job WHERE name = p.name AND parent IS NULL ORDER BY id DESC)," \
	"  max(version)) AS version FROM job_setting AS p WHERE setting = 'project.name' AND value = ?1 GROUP BY name) AS d" \
	" JOIN process USING (name, version) JOIN job_setting AS s USING (name, version) WHERE s.setting = 'project.service') "

/* Each service and its declaration. The last row of a service counts, so those of `compose run` come first. */
#define PROJECT_DEPLOYED_TEXTS \
	WITH_DEPLOYED "SELECT replace(service, ' (run)', ''), source FROM deployed" \
	" ORDER BY service NOT LIKE '% (run)', registered_ms"

/* The name of one volume that a service has mounted, if there is any. */
#define PROJECT_DEPLOYED_VOLUME \
	WITH_DEPLOYED "SELECT m.key FROM deployed JOIN job_setting AS s USING (name, version), json_each(s.value) AS m" \
	" WHERE s.setting = 'volumes' AND service NOT LIKE '% (run)' AND m.value <> '/.compose-node' LIMIT 1"

/* The services that do not mount the shared volume ?2. */
#define PROJECT_SERVICES_WITHOUT_VOLUME \
	"SELECT service FROM project_service AS s WHERE project = ?1 AND target > 0 AND NOT EXISTS (SELECT 1 FROM job_setting" \
	" WHERE name = job_name AND version = s.target AND setting = 'shared_volume.' || ?2) ORDER BY 1"

/* Each volume of a relative path with the name of an import, oldest first. */
#define PROJECT_IMPORTS \
	"SELECT v.name, s.value FROM job_setting AS s JOIN process AS p USING (name, version)" \
	" JOIN volume AS v ON v.name = substr(s.setting, 8) WHERE s.setting GLOB 'import.*'" \
	" AND " IS_BIND_VOLUME " ORDER BY p.registered_ms, p.version"

/* The node that the newest version of the job named ?1 has chosen, or '' if it has the anchor volume. */
#define PLACEMENT_OF_JOB \
	"SELECT iif(setting = 'project.node', value, '') FROM job_setting WHERE name = ?1" \
	" AND version = (SELECT max(version) FROM job_setting WHERE name = ?1)" \
	" AND (setting = 'project.node' AND value IN (SELECT name FROM node WHERE state <> 'left')" \
	"  OR value = '/.compose-node' AND setting IN (SELECT 'shared_volume.' || name FROM volume))" \
	" ORDER BY 1 DESC LIMIT 1"

/* The active services with the volume ?2, and the import that each names. */
#define PROJECT_IMPORTERS \
	"SELECT DISTINCT s.value, i.value FROM " PROJECT_JOBS " JOIN job_setting AS i ON i.name = j.name" \
	" AND i.version = j.version AND i.setting = 'import.' || ?2 WHERE j.finished_ms IS NULL"

/* The end and the error of the job ?2, and its last allocation with its node, exit code and signal, and whether it has
 * started. */
#define PROJECT_RUN_STATE \
	"SELECT j.finished_ms, j.error, a.id, a.node, a.exit_code, a.exit_signal," \
	" a.started_ms OR a.exit_code >= 0 FROM " PROJECT_JOBS \
	" LEFT JOIN allocation AS a ON a.job = j.id WHERE j.id = CAST(?2 AS INTEGER)" \
	" ORDER BY a.id DESC LIMIT 1"

/* Gives the progress of the jobs in ?2, which blanks separate. clusterctl's compose/progress.c names the columns. */
#define PROJECT_PROGRESS \
	"SELECT j.id, s.service, j.type, j.state, j.error, r.state," \
	" (SELECT count(*) FROM allocation WHERE job = j.id AND state = 'running')," \
	" EXISTS (SELECT 1 FROM allocation WHERE job = j.id AND state = 'running'" \
	"  AND version = j.version AND NOT stopping)," \
	" s.job_name, s.step, s.state, s.reason, (SELECT revision FROM project WHERE name = ?1)," \
	" EXISTS (SELECT 1 FROM project_service JOIN rollout USING (job)" \
	"  WHERE project = ?1 AND rollout.state = 'paused')," \
	" coalesce(r.kind, 'start') = 'start' AND max(j.count, 1) <= (SELECT count(DISTINCT task) FROM allocation AS a" \
	"  WHERE job = j.id AND (started_ms OR exit_code >= 0 OR exit_signal) AND task NOT IN" \
	"  (SELECT task FROM job_task WHERE job = j.id AND attempts = 0) AND id = (SELECT max(id) FROM allocation" \
	" WHERE job = j.id AND task = a.task))," \
	" s.exited_job = j.id," \
	" (SELECT paused FROM schedule WHERE job = j.id), s.version, j.version, r.version, v.verdict, v.cause, v.reason" \
	" FROM project_service AS s LEFT JOIN job AS j ON j.id = s.job LEFT JOIN rollout AS r ON r.job = j.id" \
	" LEFT JOIN verdict AS v ON v.job = j.id" \
	" WHERE instr(?2, ' ' || s.job_name || ' ') ORDER BY j.finished_ms NULLS LAST, j.id"

#define PROJECT_SERVICES "SELECT service FROM project_service WHERE project = ?1 UNION SELECT s.value FROM " PROJECT_JOBS

/* For `compose ps`: the unfinished jobs, and the newest of each service, unless it is a one-off task. */
#define PS_IS_CURRENT \
	"j.parent IS NULL AND (j.finished_ms IS NULL OR s.value NOT LIKE '% (run)' AND j.id IN (SELECT max(j.id)" \
	" FROM " PROJECT_JOBS " WHERE j.parent IS NULL GROUP BY j.name))"
#define PS_IS_OF_JOB "a.job IN (SELECT j.id UNION ALL SELECT id FROM job WHERE parent = j.id)"
#define SETTING_OF_PORT(prefix) \
	"(SELECT value FROM job_setting WHERE name = e.job AND version = e.version AND setting = '" prefix "' || e.port_name)"
#define PORT_ADDRESS "coalesce(" SETTING_OF_PORT("address.") ", e.address)"
#define PORT_TARGET "iif(e.port_name GLOB 'p[0-9]*', CAST(substr(e.port_name, 2) AS INTEGER), e.port_name)"
#define PUBLISHED_PORTS \
	HEALTHY_ENDPOINTS " AS e WHERE e.port AND (" SETTING_OF_PORT("route_only.") " IS NULL OR NOT EXISTS" \
	" (SELECT 1 FROM active_ingress))"
#define PS_TASKS \
	"SELECT s.value AS service, j.name AS job, a.task, a.id AS allocation, n.name AS node," \
	" CASE WHEN a.id IS NULL THEN CASE j.state WHEN 'running' THEN 'idle' ELSE j.state END" \
	"  WHEN a.finished_ms IS NULL AND n.state IS NOT 'alive' THEN 'unreachable'" \
	"  WHEN a.finished_ms IS NULL THEN iif(a.stopping, 'stopping', replace(a.state, 'placed', 'starting'))" \
	"  WHEN EXISTS (SELECT 1 FROM job_task WHERE job = j.id AND task = a.task) THEN 'restarting'" \
	"  WHEN a.exit_code >= 0 OR stopped THEN 'exited (' || " EXIT_STATUS \
	" || ')' ELSE a.state END AS state, CASE WHEN a.finished_ms IS NULL AND n.state = 'alive'" \
	"  THEN nullif(trim(CASE a.healthy WHEN 1 THEN 'healthy' WHEN 0 THEN 'unhealthy' ELSE '' END" \
	"   || iif(a.serving AND NOT a.stopping, ', serving', ''), ', '), '') END AS health," \
	" (SELECT group_concat(" PORT_ADDRESS " || ':' || e.port || '->' || " PORT_TARGET ", ', ')" \
	"  FROM " PUBLISHED_PORTS " AND e.allocation = a.id) AS ports" \
	" FROM wanted, " PROJECT_JOBS " LEFT JOIN allocation AS a ON " PS_IS_OF_JOB \
	" AND (a.finished_ms IS NULL OR a.job = j.id AND (a.state <> 'stopped' OR stopped AND a.task < max(j.count, 1))" \
	"  AND a.id = (SELECT max(id) FROM allocation WHERE job = j.id AND task = a.task)) LEFT JOIN node AS n ON n.id = a.node" \
	" WHERE " PS_IS_CURRENT " AND (a.id IS NOT NULL OR j.finished_ms IS NULL) AND " IS_NAMED

/* A format for the whole statement: whether stopped tasks count, the columns, PS_TASKS, the condition for ended tasks, the
 * start of a state, and whether rows without a task, and one-off tasks, are listed. */
#define PS_FORMAT \
	"WITH wanted AS (SELECT %d AS stopped) SELECT %s FROM (%s AND (a.finished_ms IS NULL OR %s" \
	" OR (j.id, a.task) IN (SELECT job, task FROM job_task)))" \
	" AS listed WHERE state GLOB '%s*' AND (allocation OR %d) AND (service NOT LIKE '%% (run)' OR %d)" \
	" ORDER BY service, task, allocation"

/* A format for a column with Compose's names: a JSON object with the time for which each job counts as starting, the
 * present time, and PUBLISHED_PORTS. */
#define PS_AS_DOCKER_FORMAT \
	"json_object('ID', '' || allocation, 'Name', ?1 || '-' || service || '-' || (task + 1), 'Project', ?1," \
	" 'Service', service, 'Image', (SELECT value FROM job_setting AS s, allocation AS a WHERE a.id = listed.allocation" \
	"  AND s.name = listed.job AND s.version = a.version AND setting = 'image')," \
	" 'State', rtrim(state, ' (0123456789)'), 'Status', iif(state = 'running', 'Up', upper(substr(state, 1," \
	" 1)) || substr(state, 2))," \
	" 'ExitCode', CAST(substr(state, 9) AS INT), 'Health', iif(health IS NULL AND state = 'running' AND EXISTS (SELECT 1" \
	" FROM job_port AS p, allocation AS a" \
	"  WHERE a.id = listed.allocation AND p.job = a.job AND p.version = a.version AND p.checked)" \
	"  OR health = 'unhealthy' AND (SELECT started_ms FROM allocation WHERE id = listed.allocation)" \
	"  + ('%s' ->> job) > %lld, 'starting', replace(coalesce(health, ''), ', serving', ''))," \
	" 'Ports', coalesce(ports, ''), 'Publishers', json((SELECT json_group_array(json_object('URL', " PORT_ADDRESS "," \
	"  'TargetPort', " PORT_TARGET ", 'PublishedPort', e.port, 'Protocol', 'tcp'))" \
	"  FROM %s AND e.allocation = listed.allocation)))"

/* Each service that the last change has not reached, and why. */
#define PROJECT_UNFINISHED_STEPS \
	"SELECT service, CASE state WHEN 'blocked' THEN 'the last change did not reach it: ' || reason" \
	" WHEN 'waiting' THEN 'its change waits for other services'" \
	" ELSE 'its update is unfinished: ' || reason END FROM project_service WHERE project = ?1" \
	" AND (state IN ('waiting', 'blocked')" \
	" OR reason IS NOT NULL AND step NOT IN ('up', 'recreate')) ORDER BY 1"

/* After WITH_LISTED_JOBS: each service that has failed or cannot start, and why. ?2 is as in IS_NAMED. */
#define PROJECT_BAD_VERDICTS \
	"SELECT service, verdict_reason FROM project_service AS s JOIN listed_job AS j ON j.id = s.job WHERE project = ?1" \
	" AND (?2 = '' OR instr(?2, ' ' || service || ' ')) AND (verdict = 'failed' OR verdict_cause = 'blocked') ORDER BY 1"

/* A format for `compose ls`, without a parameter: the columns, and whether stopped projects are listed. */
#define LS_FORMAT \
	"SELECT %s FROM (SELECT project AS name, iif(sum(running), 'running(' || sum(running), 'exited(' || count(*))" \
	" || ')' AS status FROM project_service AS s LEFT JOIN job AS j ON j.id = s.job WHERE target > 0" \
	" AND EXISTS (SELECT 1 FROM job_setting WHERE name = job_name AND version = target AND setting = 'project.name')" \
	" GROUP BY project HAVING %d OR max(j.id AND j.finished_ms IS NULL) ORDER BY 1)"

#define PS_IS_NOT_REMOVED "j.id NOT IN (SELECT job FROM project_service WHERE step = 'remove' AND job > 0)"

#define PROJECT_KNOWN_JOBS "SELECT DISTINCT name FROM job_setting WHERE value = ?1"

#define PROJECT_REVISION "SELECT revision FROM project WHERE name = ?1"

/* Lists each service that has a variable older than a secret of the project, with that variable and that secret. */
#define PROJECT_OLD_VALUES \
	"WITH used AS (SELECT service, v.name, v.updated_ms FROM project_service AS s" \
	" JOIN definition_reference AS r ON r.name = job_name AND r.version = s.target AND kind = 'secret'" \
	" JOIN secret AS v ON v.name = r.target AND v.name GLOB ?1 || '.*.env.*'" \
	" WHERE project = ?1) SELECT service, used.name, min(s.name) FROM used JOIN secret AS s" \
	" ON s.name GLOB ?1 || '.*' AND s.name NOT GLOB '*.env.*' AND s.name NOT GLOB '*.run.*'" \
	" AND s.version > 1 AND s.updated_ms > used.updated_ms GROUP BY 1, 2"

#define PROJECT_PRESENT_SERVICES "SELECT service FROM project_service WHERE project = ?1 AND target > 0"

#define PROJECT_REVISION_TABLE \
	"SELECT revision, action, time_ms, (SELECT group_concat((value ->> 'service') || '@' || (value ->> 'version'), ' ')" \
	"  FROM json_each(services)) AS services FROM project_revision WHERE project = ?1 ORDER BY revision"

#define PROJECT_HAS_CHANGED_IMPORTS \
	"SELECT 1 FROM job_setting JOIN project_service ON job_name = name" \
	" WHERE project = ?1 AND setting GLOB 'import.*' GROUP BY setting" \
	" HAVING min(value) <> max(value)"

/* The hashes of the project's recent images, first those that the job named ?2 runs. */
#define PROJECT_IMAGE_HASHES \
	"SELECT substr(a.value ->> 'hash', 1, 64) FROM (SELECT unit, i.value AS image, name = ?2 AS own, version IN" \
	" (SELECT target FROM project_service WHERE job_name = name) AS runs FROM job_setting AS s" \
	" JOIN job_setting AS i USING (name, version) JOIN process USING (name, version)" \
	" WHERE s.setting = 'project.name' AND s.value = ?1 AND i.setting = 'image' AND i.value GLOB 'docker-archive:*.tar'" \
	" ORDER BY own AND runs DESC, runs DESC, unit DESC LIMIT 16) AS p JOIN unit AS u ON u.id = p.unit," \
	" json_each(u.attachments) AS a WHERE a.value ->> 'path' = image" \
	" GROUP BY 1 ORDER BY max(own * 2 + runs) DESC, max(unit) DESC"

/* The job name of each service, the service, and whether it runs or is about to. Those that `down` has stopped count. */
#define PROJECT_RUNNING_SERVICES \
	"SELECT job_name, service, max(runs) FROM (SELECT j.name AS job_name, s.value AS service, 1 AS runs" \
	" FROM " PROJECT_JOBS " WHERE j.finished_ms IS NULL AND j.state <> 'stopping' AND j.parent IS NULL" \
	" AND s.value NOT LIKE '% (run)' UNION ALL SELECT job_name, service, state = 'waiting'" \
	" FROM project_service WHERE project = ?1 AND target > 0" \
	" UNION ALL SELECT value ->> 'job', value ->> 'service', 0 FROM json_each((SELECT services FROM project_revision" \
	"  WHERE project = ?1 AND action <> 'down' ORDER BY revision DESC))) GROUP BY job_name"

/* The id of its active job named ?2. */
#define PROJECT_ACTIVE_JOB \
	"SELECT j.id FROM " PROJECT_JOBS " WHERE j.name = ?2 AND j.finished_ms IS NULL" \
	" AND j.state <> 'stopping' AND j.parent IS NULL ORDER BY j.id DESC LIMIT 1"

/* The secrets of variables that only forgotten versions name. */
#define PROJECT_FORGOTTEN_VARIABLES \
	"WITH own AS MATERIALIZED (SELECT p.name, p.version, coalesce(p.version IN (target, s.version)" \
	" OR p.version IN (SELECT version FROM allocation WHERE job = s.job AND finished_ms IS NULL)" \
	" OR p.version IN (SELECT value ->> 'version' FROM project_revision, json_each(services)" \
	"  WHERE project = ?1 AND value ->> 'job' = job_name), 1) AS kept" \
	" FROM project_service AS s JOIN process AS p ON p.name = job_name WHERE project = ?1)" \
	" SELECT target FROM own JOIN definition_reference USING (name, version)" \
	" WHERE kind = 'secret' AND target GLOB ?1 || '.*.env.*.*' AND target IN (SELECT name FROM secret)" \
	" AND NOT EXISTS (SELECT 1 FROM own JOIN released_version USING (name, version)" \
	"  LEFT JOIN definition_reference USING (name, version) WHERE kept AND kind IS NULL)" \
	" GROUP BY target HAVING NOT max(kept)"

/* For each named service with anonymous volumes, its job's name and its own. */
#define PROJECT_ANONYMOUS_VOLUMES \
	"SELECT DISTINCT j.name, s.value FROM " PROJECT_JOBS \
	" JOIN volume AS v ON v.job = j.name" \
	" WHERE " IS_NAMED " AND s.value NOT LIKE '% (run)'" \
	" AND v.name NOT IN (SELECT value FROM project, json_each(volumes) WHERE name = ?1)"

/* The job and the version of each key with the prefix ?2. */
#define PROJECT_RENEWALS \
	"SELECT substr(key, length(?2) + 1), version FROM kv WHERE key > ?2 AND key < ?2 || '~' AND ?1 <> ''"

/* Whether the key ?2 exists, its value, whether the key ?3 exists, and whether the project has ever had a job. */
#define PROJECT_MODE \
	"SELECT count(*), CAST(max(value) AS TEXT), EXISTS (SELECT 1 FROM kv WHERE key = ?3)," \
	" EXISTS (SELECT 1 FROM job_setting WHERE setting = 'project.name' AND value = ?1) FROM kv WHERE key = ?2"

/* Each service, and whether its image is built, its image has a tag, it is restarted, and it has not been removed. */
#define PROJECT_EARLIER_SERVICES \
	WITH_DEPLOYED "SELECT replace(service, ' (run)', ''), i.value GLOB '*-archive:*'," \
	" i.value NOT GLOB '*-archive:*' AND i.value NOT GLOB '*@*'," \
	" NOT (instr(source, '  retries = 0') OR instr(source, '  type = worker') OR instr(source, '  type = system'))," \
	" d.name IN (SELECT job_name FROM project_service WHERE target > 0) FROM deployed AS d" \
	" LEFT JOIN job_setting AS i ON i.name = d.name AND i.version = d.version AND i.setting = 'image' ORDER BY 1"

/* clang-format on */

#endif
