/* What runs and what waits, for `clusterctl workload` and its HTTP route. */
#ifndef CLUSTERD_QUERIES_WORKLOAD_H
#define CLUSTERD_QUERIES_WORKLOAD_H

/* clang-format off */
#define OF_WORK(column) "(SELECT " column " FROM job AS o WHERE o.id = workload.job)"

/* ?1 is the leader's answer to ExplainWorkload. ?2 to ?6 are a job, process or workflow, a state, a token, a node and an
 * owner. An empty one matches all. */
#define WITH_WORKLOAD \
	"WITH of_job AS MATERIALIZED (SELECT CAST(key AS INTEGER) AS job, value AS said FROM json_each(?1, '$.jobs'))," \
	" of_queue AS MATERIALIZED (SELECT CAST(key AS INTEGER) AS call_queue, value AS said FROM json_each(?1, '$.queues'))," \
	" listed AS (SELECT row_number() OVER (ORDER BY state DESC, priority DESC, since_ms, job, task, instance, ref) AS position," \
	"  kind, name, state, count, job, task, instance, ref, started_by, priority, cpu / 1000.0 AS cpu, memory, resources," \
	"  resource_ids, node, since_ms, reason, coalesce(" OF_WORK("job_owner") ", started_by) AS owner," \
	OF_WORK("job_label") " AS label," \
	"  iif(state = 'waiting', coalesce(nullif(j.said, ''), q.said, replace(reason, '_', ' ')), NULL) AS why" \
	"  FROM workload LEFT JOIN of_job AS j USING (job) LEFT JOIN of_queue AS q USING (call_queue)" \
	"  WHERE ?2 IN ('', name, label, job || '', (SELECT process FROM pi_instance WHERE id = instance))" \
	"  AND ?3 IN ('', state) AND ?4 IN ('', started_by) AND ?5 IN ('', node) AND ?6 IN ('', owner)) "
#define WORKLOAD_PAGE \
	WITH_WORKLOAD "SELECT position, kind, name, state, count, job, task, instance, ref, started_by, priority, cpu, memory," \
	" resources, resource_ids AS \"$resource_ids\", node, since_ms, reason, why, owner, label FROM listed" \
	" WHERE position > ?7 + 0"
#define WORKLOAD_JSON \
	WITH_WORKLOAD "SELECT json_group_array(json_object('kind', kind, 'name', name, 'state', state, 'count', count, 'job', job," \
	" 'task', task, 'instance', instance, 'ref', ref, 'started_by', started_by, 'priority', priority, 'cpu', cpu," \
	" 'memory', memory, 'resources', json(resources), 'resource_ids', json(resource_ids), 'node', node, 'since_ms', since_ms," \
	" 'reason', reason, 'why', why, 'owner', owner, 'label', label)) FROM (SELECT * FROM listed ORDER BY state, position)"
#define WORKLOAD_TABLE \
	WITH_WORKLOAD "SELECT kind, coalesce(label, name) AS name, state, count, job, task, instance, started_by, priority," \
	" cpu, memory," \
	" coalesce((SELECT group_concat(r.key || '=' || (SELECT group_concat(value) FROM json_each(r.value)), ' ')" \
	"  FROM json_each(resource_ids) AS r), (SELECT group_concat(value || ' ' || key, ', ') FROM json_each(resources)))" \
	"  AS resources, node, since_ms, why, iif(label IS NULL, NULL, owner) AS owner FROM listed ORDER BY state, position"
#define WORK_IS_KNOWN \
	"SELECT 1 FROM process WHERE name = ?1 UNION ALL SELECT 1 FROM job WHERE id = ?1 OR name = ?1" \
	" UNION ALL SELECT 1 FROM (SELECT NULL AS job_label) WHERE EXISTS (SELECT 1 FROM job WHERE job_label = ?1) LIMIT 1"
#define NODE_NAME_OF "SELECT name FROM node WHERE ?1 IN (name, id || '')"

/* The parameter ?3 of NODE_TABLE. */
#define NODE_ROOM \
	"SELECT json_group_object(CAST(node AS TEXT), json_array(reserved_cpu / 1000.0, free_cpu / 1000.0, reserved_memory," \
	" free_memory)) FROM node_room"
/* clang-format on */

#endif
