/* The part of migration 11 that shows what runs and what waits. coordinator/state/workload.h describes the two tables. The
 * cost of the views grows with the running work and the kinds of waiting work, but not with the number of waiting steps.
 * Of the JSON functions, SQLite 3.40 allows only json_each in a view. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA11_WORKLOAD_H
#define CLUSTERD_CATALOG_SCHEMA11_WORKLOAD_H

/* clang-format off */
/* Joins, as `r`, what one task or attempt asks for. The row of its job comes first, if there is one. */
#define JOIN_REQUEST(name, version, job, attempt) \
	" LEFT JOIN task_request AS r ON r.name = " name " AND r.version = " version " AND r.attempt =" \
	" coalesce((SELECT attempt FROM task_request WHERE name = " name " AND version = " version " AND attempt = -" job ")," \
	"  (SELECT max(attempt) FROM task_request WHERE name = " name " AND version = " version " AND attempt <= " attempt "))"
#define JOB_ATTEMPT "coalesce(j.attempt & 65535, 1)"
#define KIND_OF_JOB "iif(j.type = 'step', 'step', 'job')"
#define LIVE_TASKS \
	" FROM allocation AS a INDEXED BY allocation_finished CROSS JOIN job AS j ON j.id = a.job" \
	JOIN_REQUEST("j.name", "a.version", "j.id", JOB_ATTEMPT)
/* The steps that the leader keeps in memory, without those that a job stands for. */
#define ACTIVE_STEPS \
	" FROM call_entry AS e INDEXED BY call_entry_lane CROSS JOIN pi_call AS c USING (instance, ref)" \
	" CROSS JOIN pi_instance AS i ON i.id = e.instance WHERE e.queue = 1 AND e.instance || ' ' || e.ref NOT IN" \
	"  (SELECT instance || ' ' || ref FROM job INDEXED BY job_finished WHERE finished_ms IS NULL AND ref IS NOT NULL)"

#define SCHEMA_11_WORKLOAD \
	"ALTER TABLE pi_instance ADD COLUMN started_by TEXT;" \
	"ALTER TABLE job ADD COLUMN started_by TEXT;" \
	"CREATE TABLE task_request (" \
	"  name TEXT NOT NULL, version INTEGER NOT NULL, attempt INTEGER NOT NULL, cpu INTEGER, memory INTEGER, resources TEXT," \
	"  PRIMARY KEY (name, version, attempt)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE call_share (" \
	"  queue INTEGER NOT NULL, started_by TEXT NOT NULL, calls INTEGER NOT NULL, since_ms INTEGER NOT NULL," \
	"  instance INTEGER NOT NULL, PRIMARY KEY (queue, started_by)" \
	") STRICT, WITHOUT ROWID;" \
	"INSERT INTO call_share SELECT queue, '', count(*), min(ready_ms), max(instance) FROM call_entry WHERE queue <> 1 GROUP BY 1;" \
	NODE_ROOM_VIEW WORKLOAD_VIEW("c.called_ms")

#define NODE_ROOM_VIEW \
	"CREATE VIEW node_room AS WITH task AS MATERIALIZED" \
	" (SELECT a.node, r.cpu, r.memory, a.resources" LIVE_TASKS " WHERE a.finished_ms IS NULL)," \
	" used AS (SELECT node, sum(cpu) AS cpu, sum(memory) AS memory FROM task GROUP BY 1)," \
	" held AS MATERIALIZED (SELECT node, e.key AS resource, count(*) AS number" \
	"  FROM task, json_each(resources) AS e, json_each(e.value) GROUP BY 1, 2)" \
	" SELECT n.id AS node, n.name, coalesce(u.cpu, 0) AS reserved_cpu, max(n.cpu - coalesce(u.cpu, 0), 0) AS free_cpu," \
	"  coalesce(u.memory, 0) AS reserved_memory, max(n.memory - coalesce(u.memory, 0), 0) AS free_memory," \
	"  (SELECT '{' || group_concat('\"' || e.key || '\":' ||" \
	"    max((SELECT count(*) FROM json_each(e.value)) - coalesce(number, 0), 0)) || '}'" \
	"   FROM json_each(n.resources) AS e LEFT JOIN held ON held.node = n.id AND resource = e.key) AS free_resources" \
	" FROM node AS n LEFT JOIN used AS u ON u.node = n.id WHERE n.cpu IS NOT NULL;"

#define CALL_READY_MS \
	"coalesce((SELECT nullif(ready_ms, 0) FROM call_entry WHERE instance = c.instance AND ref = c.ref), c.called_ms)"

/* `ready_ms` is the time since which the call `c` has waited. */
#define WORKLOAD_VIEW(ready_ms) \
	"CREATE VIEW workload AS WITH room AS MATERIALIZED" \
	" (SELECT r.* FROM node_room AS r JOIN node AS n ON n.id = r.node WHERE n.state = 'alive' AND n.eligible" \
	"  AND coalesce(n.drain, '') = '' AND NOT EXISTS (SELECT 1 FROM json_each(n.tags) WHERE key = 'clusterd.only-selected'))," \
	" waiting AS (SELECT " KIND_OF_JOB " AS kind, j.name, j.version," \
	"  max(j.count - j.next_task, 0) + (SELECT count(*) FROM job_task WHERE job = j.id) AS count, j.id AS job, j.instance," \
	"  j.started_by, iif(j.type = 'step', i.priority, j.priority) AS priority, r.cpu, r.memory, r.resources," \
	"  coalesce(" ready_ms ", j.submitted_ms) AS since_ms, NULL AS queue," \
	"  CASE WHEN i.state = 'paused' OR c.process IN (SELECT name FROM paused_process) THEN 'paused'" \
	"   WHEN EXISTS (SELECT 1 FROM schedule WHERE job = j.id AND paused) THEN 'paused'" \
	"   WHEN j.next_task >= j.count AND (SELECT min(coalesce(due_ms, 0)) FROM job_task WHERE job = j.id) > unixepoch() * 1000" \
	"   THEN 'backoff' END AS reason" \
	"  FROM job AS j INDEXED BY job_finished LEFT JOIN pi_instance AS i ON i.id = j.instance" \
	"  LEFT JOIN pi_call AS c ON c.instance = j.instance AND c.ref = j.ref" JOIN_REQUEST("j.name", "j.version", "j.id", JOB_ATTEMPT) \
	"  WHERE j.finished_ms IS NULL AND j.state <> 'stopping' AND j.type NOT IN ('worker', 'periodic')" \
	"  UNION ALL SELECT 'step', q.process, q.version, s.calls, NULL, s.instance, nullif(s.started_by, ''), q.priority," \
	"  r.cpu, r.memory, r.resources, s.since_ms, q.id," \
	"  CASE WHEN i.state = 'paused' OR q.process IN (SELECT name FROM paused_process) THEN 'paused'" \
	"   WHEN q.state = 'backoff' THEN 'backoff' WHEN q.state = 'held' THEN 'stopping' END" \
	"  FROM call_share AS s CROSS JOIN call_queue AS q ON q.id = s.queue LEFT JOIN pi_call AS c ON (c.instance, c.ref) =" \
	"   (SELECT instance, ref FROM call_entry INDEXED BY call_entry_lane WHERE queue = q.id LIMIT 1)" \
	"  LEFT JOIN pi_instance AS i ON i.id = c.instance" \
	JOIN_REQUEST("q.process", "q.version", "0", "coalesce(c.attempt & 65535, 0) + 1") \
	"  UNION ALL SELECT 'step', c.process, c.version, 1, NULL, c.instance, i.started_by, i.priority, NULL, NULL, NULL," \
	"  " ready_ms ", NULL, CASE WHEN i.state = 'paused' THEN 'paused' WHEN c.state = 'backoff' THEN 'backoff' END" \
	ACTIVE_STEPS " AND c.state <> 'running')" \
	" SELECT " KIND_OF_JOB " AS kind, j.name, 'running' AS state, 1 AS count, j.id AS job," \
	"  iif(j.type = 'step', NULL, a.task) AS task, j.instance, j.ref, j.started_by," \
	"  iif(j.type = 'step', i.priority, j.priority) AS priority, r.cpu, r.memory, r.resources, a.resources AS resource_ids," \
	"  n.name AS node, coalesce(a.started_ms, a.placed_ms) AS since_ms, NULL AS reason, NULL AS call_queue" LIVE_TASKS \
	"  LEFT JOIN pi_instance AS i ON i.id = j.instance LEFT JOIN node AS n ON n.id = a.node WHERE a.finished_ms IS NULL" \
	" UNION ALL SELECT 'step', c.process, 'running', 1, NULL, NULL, c.instance, c.ref, i.started_by, i.priority, NULL, NULL," \
	"  NULL, NULL, c.node, coalesce(c.started_ms, c.called_ms), NULL, NULL" ACTIVE_STEPS " AND c.state = 'running'" \
	" UNION ALL SELECT kind, name, 'waiting', sum(count), min(job), NULL, max(instance), NULL, started_by, priority, cpu, memory," \
	"  resources, NULL, NULL, min(since_ms)," \
	"  CASE WHEN reason IS NOT NULL THEN reason" \
	"   WHEN EXISTS (SELECT 1 FROM setting WHERE name = 'paused' AND value = 'true') THEN 'paused'" \
	"   WHEN coalesce(cpu, memory, resources) IS NOT NULL AND NOT EXISTS (SELECT 1 FROM room" \
	"    WHERE free_cpu >= coalesce(w.cpu, 0) AND free_memory >= coalesce(w.memory, 0) AND NOT EXISTS" \
	"    (SELECT 1 FROM json_each(w.resources) AS e WHERE NOT EXISTS" \
	"     (SELECT 1 FROM json_each(free_resources) AS f WHERE f.key = e.key AND f.value >= e.value)))" \
	"   THEN 'no_room' ELSE 'queued' END, min(queue)" \
	"  FROM waiting AS w WHERE count > 0" \
	"  GROUP BY kind, name, version, iif(kind = 'job', job, 0), started_by, priority, cpu, memory, resources, reason;"
/* clang-format on */

#endif
