/* The SQL about the builds of worker jobs. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_BUILDS_H
#define CLUSTERD_QUERIES_BUILDS_H

/* clang-format off */

/* The builds of the worker job with the id ?1. */
#define BUILDS_OF_JOB \
	"SELECT build, job, state, tasks, healthy, instances, failed, created_ms, promoted_ms, check_state, check_report" \
	", activity, commit_id, author, move, env, reverted" \
	" FROM worker_build AS listed WHERE job = (SELECT name FROM job WHERE id = CAST(?1 AS INTEGER) AND type = 'worker')"

/* The same as `b`, for the following statements. */
#define WITH_BUILDS "WITH b AS MATERIALIZED (" BUILDS_OF_JOB ")"

#define BUILD_SHOWN_STATE \
	"CASE WHEN state = 'old' AND activity IN ('crashing', 'waking') THEN activity" \
	" WHEN state = 'old' AND tasks = 0 THEN coalesce(activity, 'sleeping')" \
	" WHEN activity = 'crashing' THEN state || ', crashing' ELSE state END"

/* A released build is listed only if it is newer than all unreleased ones, which means that it failed or was checked. */
#define BUILD_TABLE \
	WITH_BUILDS " SELECT build, " BUILD_SHOWN_STATE " AS state, tasks, healthy, instances, failed, created_ms, promoted_ms," \
	" iif(length(commit_id) IN (40, 64), substr(commit_id, 1, 12), commit_id) AS \"commit\", author, move" \
	" FROM b WHERE state <> 'released' OR build > (SELECT coalesce(max(build), 0) FROM b WHERE state <> 'released')" \
	" ORDER BY build DESC LIMIT 200"

#define CRASHING_BUILDS \
	WITH_BUILDS " SELECT build, 'clusterctl job logs ' || job || ' --build ' || build || ' --stderr' AS see" \
	" FROM b WHERE activity = 'crashing' ORDER BY build DESC LIMIT 200"
#define BUILD_CORRECTIONS \
	WITH_BUILDS " SELECT build, e.key AS variable, e.value FROM b, json_each(b.env) AS e ORDER BY build DESC, 2 LIMIT 200"

/* Why instances could not move to a newer build. */
#define BUILD_REFUSALS \
	"SELECT build, count(*) AS instances, min(id) AS example, refusal AS reason FROM pi_instance" \
	" WHERE worker_job = (SELECT name FROM job WHERE id = CAST(?1 AS INTEGER)) AND finished_ms IS NULL" \
	" AND build IS NOT NULL AND (finished_ms IS NULL OR state = 'failed') AND refusal IS NOT NULL" \
	" GROUP BY build, refusal ORDER BY 2 DESC, 1 LIMIT 10"

#define JOB_IS_WORKER "SELECT type = 'worker' FROM job WHERE id = CAST(?1 AS INTEGER)"

/* Whether the job ?1 is a worker job, the last job that had tasks of its build ?2, and its name. */
#define JOB_OF_BUILD \
	"SELECT type = 'worker', (SELECT max(id) FROM job AS c WHERE c.type = 'build' AND c.name = p.name" \
	" AND c.version = CAST(?2 AS INTEGER) AND EXISTS (SELECT 1 FROM allocation WHERE job = c.id)), name" \
	" FROM job AS p WHERE id = CAST(?1 AS INTEGER)"

#define CURRENT_BUILD WITH_BUILDS " SELECT build FROM b WHERE state = 'current'"

/* Unless the build ?2 is the job's version: the job, the build's instances, its failed ones, whether they may move,
 * and its unfinished ones. */
#define BUILD_LEFT_BEHIND \
	WITH_BUILDS " SELECT job, instances, failed, (SELECT move IS NOT 'never' FROM b WHERE state = 'current')," \
	" (SELECT count(*) FROM pi_instance WHERE worker_job = b.job AND build = b.build" \
	"  AND finished_ms IS NULL) FROM b WHERE build = CAST(?2 AS INTEGER) AND build <> (SELECT version FROM job" \
	" WHERE id = CAST(?1 AS INTEGER))"

/* The state and the report of the check of build ?2 of the job named ?1. */
#define BUILD_CHECK \
	"SELECT check_state, check_report FROM worker_build WHERE job = ?1" \
	" AND build = CAST(?2 AS INTEGER)"

#define WORKER_IS_ACTIVE "EXISTS (SELECT 1 FROM job WHERE name = ?1 AND type = 'worker' AND state = 'running')"
/* An object with a member for each workflow of the current build of job ?1: its schedule as a text, or null. A
 * stopped job still has its workflows, but no schedules. */
#define BUILD_WORKFLOWS \
	"SELECT json_group_object(json_extract(w.value, '$.name'), iif(" WORKER_IS_ACTIVE "," \
	" json_extract(w.value, '$.schedule.cron') || coalesce(' ' || json_extract(w.value, '$.schedule.timezone'), '')," \
	" NULL))" \
	" FROM build AS b, json_each(b.declaration, '$.workflows') AS w WHERE b.job = ?1 AND b.state = 'current'"
/* The name and `limit_by` of each step of that build which has a rate. */
#define BUILD_RATES \
	"SELECT s.value ->> '$.name' AS name, coalesce(s.value ->> '$.settings.limit_by', '') AS limit_by" \
	" FROM build AS b, json_each(b.declaration) AS list, json_each(iif(list.type = 'array', list.value, '[]')) AS s" \
	" WHERE b.job = ?1 AND b.state = 'current' AND iif(s.type = 'object', s.value ->> '$.settings.rate', NULL) NOTNULL"
#define BUILD_SUMMARY \
	"SELECT json_object('workflows', json((" BUILD_WORKFLOWS "))," \
	" 'rates', json((SELECT json_group_object(name, limit_by) FROM (" BUILD_RATES "))))"
#define BUILD_DIFFERENCE(order, verb, these, others) \
	"SELECT " order " AS rank, key, '" verb " the workflow ' || key AS line FROM " these \
	" WHERE key NOT IN (SELECT key FROM " others ")" \
	" UNION ALL SELECT " order " + 2, key, printf('" verb " the schedule of %s (%s)', key, value) FROM " these \
	" WHERE value IS NOT NULL AND (key, value) NOT IN (SELECT key, value FROM " others " WHERE value IS NOT NULL)"

/* A JSON array of sentences on what has changed since ?2, an earlier result of BUILD_SUMMARY. */
#define BUILD_CHANGES \
	"WITH old AS MATERIALIZED (SELECT key, value FROM json_each(?2, '$.workflows'))," \
	" new AS MATERIALIZED (SELECT key, value FROM json_each((" BUILD_WORKFLOWS ")))," \
	" behind AS MATERIALIZED (SELECT build, instances, (SELECT count(*) FROM pi_instance AS i WHERE worker_job = ?1" \
	"  AND i.build = b.build AND finished_ms IS NULL AND process IN (SELECT key FROM new)" \
	"  AND NOT EXISTS (SELECT 1 FROM pi_call WHERE instance = i.id)) AS unbegun" \
	"  FROM worker_build AS b WHERE job = ?1 AND state = 'old')" \
	" SELECT json_group_array(line) FROM (SELECT line FROM (" BUILD_DIFFERENCE("0", "removed", "old", "new") \
	" UNION ALL " BUILD_DIFFERENCE("1", "added", "new", "old") \
	" UNION ALL SELECT 4, build, printf('%d unfinished instance%s on build %d', instances - unbegun," \
	"  iif(instances - unbegun = 1, ' stays', 's stay'), build) FROM behind WHERE instances > unbegun" \
	" UNION ALL SELECT 4, build, printf('%d unfinished instance%s not begun, and will move from build %d if possible'," \
	"  unbegun, iif(unbegun = 1, ' has', 's have'), build) FROM behind WHERE unbegun > 0" \
	" UNION ALL SELECT 6, name, printf('warning: the `limit_by` of %s has changed, so its rate is counted afresh', name)" \
	"  FROM (" BUILD_RATES "), json_each(?2, '$.rates') WHERE key = name AND value <> limit_by) ORDER BY rank, key)"

/* Joins `d`, the steps, workflows and tasks that the build `b` declares. */
#define DECLARED_BY_BUILD \
	"json_each(b.declaration) AS list," \
	" json_each(iif(list.key IN ('steps', 'workflows', 'tasks') AND list.type = 'array', list.value, '[]')) AS d"
#define WORKER_NOT_STOPPED(name) \
	"EXISTS (SELECT 1 FROM job WHERE finished_ms IS NULL AND name = " name " AND type = 'worker'" \
	"  AND state <> 'stopping')"

/* A JSON array with an object for each name whose last owner is a stopped worker job. `waiting` has the ids of up to 11
 * instances that wait for the name. `in_project` says whether a project still has the job. */
#define FREE_NAMES \
	"WITH owner AS MATERIALIZED (SELECT d.value ->> '$.name' AS name, b.job, max(b.promoted)" \
	"  FROM build AS b, " DECLARED_BY_BUILD " WHERE b.state IN ('current', 'old')" \
	"  AND EXISTS (SELECT 1 FROM build AS s WHERE s.state = 'current' AND NOT " WORKER_NOT_STOPPED("s.job") ")" \
	"  GROUP BY 1 HAVING sum(" WORKER_NOT_STOPPED("b.job") ") = 0)" \
	" SELECT json_group_array(json_object('name', name, 'job', job, 'in_project', " \
	"  EXISTS (SELECT 1 FROM project_service WHERE job_name = owner.job AND target > 0)," \
	"  'waiting', json((SELECT json_group_array(id) FROM (" \
	"   SELECT id FROM pi_instance INDEXED BY pi_instance_open WHERE finished_ms IS NULL" \
	"   AND process || ' ' || version || ' ' || ifnull(worker_job, '') BETWEEN owner.name || ' ' AND owner.name || '!'" \
	"   UNION ALL SELECT e.instance FROM call_queue AS q CROSS JOIN call_entry AS e ON e.queue = q.id" \
	"   WHERE q.process = owner.name LIMIT 11))))) FROM owner"

/* ?1 is an earlier result of FREE_NAMES, and ?2 is a JSON array with the `name` or `job` of each job that has been
 * started since. For each of these and each stopped job, a row has: the two jobs, whether the names have passed
 * already, the names, ten of the instances, and whether there are more. A build that has not declared yet might take
 * any name. Such a row is limited to the names that instances wait for, or that a project still has. */
#define TAKEN_NAMES \
	"WITH started AS MATERIALIZED (SELECT coalesce(value ->> '$.job', value ->> '$.name') AS job," \
	"  value ->> '$.type' AS type FROM json_each(?2))," \
	" free AS MATERIALIZED (SELECT value ->> '$.name' AS name, value ->> '$.job' AS owner," \
	"  value -> '$.waiting' AS waiting, value ->> '$.in_project' AS in_project FROM json_each(?1))," \
	" newest AS MATERIALIZED (SELECT s.job, b.state, b.declaration FROM started AS s" \
	"  LEFT JOIN build AS b ON b.job = s.job AND b.build = (SELECT max(version) FROM process WHERE name = s.job)" \
	"  WHERE s.type = 'worker' OR b.job IS NOT NULL)," \
	" taken AS MATERIALIZED (SELECT job, owner, name, waiting, max(has_passed) AS has_passed FROM" \
	"  (SELECT b.job, free.*, 1 AS has_passed FROM build AS b, " DECLARED_BY_BUILD ", free" \
	"   WHERE b.state = 'current' AND b.job IN (SELECT job FROM started) AND " WORKER_NOT_STOPPED("b.job") \
	"   AND free.name = d.value ->> '$.name'" \
	"  UNION ALL SELECT b.job, free.*, 0 FROM newest AS b, free" \
	"   WHERE coalesce(b.state, '') NOT IN ('current', 'old', 'released')" \
	"   AND iif(b.declaration IS NULL, waiting <> '[]' OR in_project," \
	"    free.name IN (SELECT d.value ->> '$.name' FROM " DECLARED_BY_BUILD ")))" \
	"  WHERE job <> owner GROUP BY job, name ORDER BY job, name)," \
	" instance AS MATERIALIZED (SELECT DISTINCT job, owner, has_passed, w.value AS id" \
	"  FROM taken, json_each(waiting) AS w)" \
	" SELECT job, owner, has_passed, group_concat(name, ', ')," \
	"  (SELECT group_concat(id, ', ') FROM (SELECT id" INSTANCES_OF_TAKEN " ORDER BY id LIMIT 10))," \
	"  (SELECT count(*) > 10" INSTANCES_OF_TAKEN ") FROM taken AS t GROUP BY job, owner, has_passed"
#define INSTANCES_OF_TAKEN " FROM instance AS i WHERE (i.job, i.owner, i.has_passed) = (t.job, t.owner, t.has_passed)"

/* First the allocation, with its node, whose output best explains the failure of build ?2 of the job named ?1. */
#define BUILD_FAILED_TASK \
	"SELECT a.id, a.node FROM job AS j JOIN allocation AS a ON a.job = j.id WHERE j.name = ?1 AND j.type = 'build'" \
	" AND j.version = CAST(?2 AS INTEGER) ORDER BY j.id DESC, a.state IN ('failed', 'completed') DESC, a.id DESC"

/* A sentence, if ?1 is a worker job that has failed. */
#define WORKER_FAILURE \
	"SELECT printf('job %s has failed: %s', name, error) FROM job" \
	" WHERE id = CAST(?1 AS INTEGER) AND error IS NOT NULL AND type = 'worker'"

/* A worker job ends when its first build is refused. A client that waits for the rollout must still see it fail. */
#define ROLLOUTS_AND_REFUSALS \
	"(SELECT job, kind, state, version, previous_version, reason, started_ms, finished_ms, promoted, restart," \
	" first_allocation, revision FROM rollout UNION ALL SELECT id, 'start', 'failed', version, NULL, error, submitted_ms," \
	" finished_ms, 0, 0, 0, 0 FROM job WHERE type = 'worker' AND state = 'failed' AND started_ms IS NULL)"

/* For the space that the old builds of the job ?1 take. */
#define FROM_BUILDS "FROM build AS b WHERE b.job = (SELECT name FROM job WHERE id = CAST(?1 AS INTEGER))"

#define SIZE_OF_HASH \
	"iif(instr(hash, ':'), CAST(substr(hash, 66) AS INTEGER), coalesce((SELECT size FROM private_file" \
	" WHERE hash = h.hash), (SELECT length(content) FROM file WHERE hash = h.hash)))"

/* A file counts for the newest build that has it, so the sizes add up to what the old builds hold together. */
#define OLD_BUILD_FILES \
	"WITH kept AS MATERIALIZED (SELECT job, build, state " FROM_BUILDS " AND state <> 'released')," \
	" h AS MATERIALIZED (SELECT json_extract(a.value, '$.hash') AS hash, max(iif(k.state = 'old', k.build, 1e18)) AS build" \
	"  FROM kept AS k JOIN process AS p ON p.name = k.job AND p.version = k.build JOIN unit AS u ON u.id = p.unit," \
	"  json_each(u.attachments) AS a GROUP BY 1), sizes AS MATERIALIZED (SELECT build, sum(" SIZE_OF_HASH ") AS bytes FROM h" \
	" WHERE build < 1e18 GROUP BY build)" \
	" SELECT build, coalesce(bytes, 0), job FROM kept LEFT JOIN sizes USING (build) WHERE state = 'old'" \
	" ORDER BY build DESC LIMIT 200"

/* Only a job with `prepare` has such directories. */
#define NODES_WITH_PREPARED_BUILDS \
	"SELECT id, name FROM node WHERE state <> 'left' AND EXISTS (SELECT 1 " FROM_BUILDS " AND state = 'old' AND EXISTS" \
	" (SELECT 1 FROM definition_reference WHERE name = b.job AND version = b.build AND kind = 'prepared')) ORDER BY name"

/* A row if a task of the worker job named ?1 is older than the secret ?2 that it has. */
#define TASK_HAS_OLD_SECRET \
	"SELECT 1 FROM job AS j JOIN allocation AS a ON a.job = j.id JOIN secret AS s ON s.name = ?2" \
	" JOIN definition_reference AS r ON r.name = j.name AND r.version = j.version AND kind = 'secret' AND target = ?2" \
	" WHERE j.name = ?1 AND j.type = 'build' AND a.finished_ms IS NULL AND a.placed_ms < s.updated_ms LIMIT 1"

/* clang-format on */

#endif
