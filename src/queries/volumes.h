/* The SQL about volumes. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_VOLUMES_H
#define CLUSTERD_QUERIES_VOLUMES_H

#include "queries/jobs.h"
#include "records/volume_stamp.h"

/* clang-format off */

/* Whether `v` is a shared volume of a version of the job `j`. */
#define VOLUME_IS_SHARED_BY(version) \
	"(v.job = 'all-jobs' AND EXISTS (SELECT 1 FROM job_setting AS s WHERE s.name = j.name AND s.version = " version \
	" AND s.setting = 'shared_volume.' || v.name))"
/* Whether the allocation `a` of the job `j` has the volume `v`. */
#define VOLUME_IS_OF_TASK "(v.job = j.name AND v.task = a.task OR " VOLUME_IS_SHARED_BY("a.version") ")"

/* Volumes, with the id of their node while that is alive, and whether their task is running there. */
#define VOLUME_LISTING \
	"SELECT v.job, v.name, v.task, v.node, v.created," \
	" (SELECT max(id) FROM node WHERE name = v.node AND state = 'alive') AS node_id," \
	" EXISTS (SELECT 1 FROM job AS j INDEXED BY job_finished CROSS JOIN allocation AS a ON a.job = j.id" \
	"  CROSS JOIN node AS n ON n.id = a.node WHERE j.finished_ms IS NULL AND v.job IN (j.name, 'all-jobs')" \
	"  AND " VOLUME_IS_OF_TASK \
	"  AND a.state = 'running' AND n.name = v.node AND n.state = 'alive') AS in_use FROM volume AS v"

/* For the volume ?2 of task ?3 of the job ?1, always one row: its node; the node ?4, or else that one, and its id if
 * it is alive; whether the volume is in use; the id of its node; and its stamp. */
#define VOLUME_WHERE \
	"SELECT v.node, coalesce(nullif(?4, ''), v.node) AS wanted," \
	" (SELECT max(id) FROM node WHERE name = coalesce(nullif(?4, ''), v.node) AND state = 'alive'), v.in_use," \
	" v.node_id, iif(v.created, " VOLUME_STAMP_SQL ", '')" \
	" FROM (SELECT 1) LEFT JOIN (" VOLUME_LISTING ") AS v ON v.job = ?1 AND v.name = ?2 AND v.task = CAST(?3 AS INTEGER)"

#define VOLUME_EXISTS "SELECT 1 FROM volume WHERE job = ?1 AND name = ?2 AND task = CAST(?3 AS INTEGER)"

/* The node of the shared volume ?1, or else the name of the node with the id ?2. */
#define VOLUME_NODE_OR_DEFAULT \
	"SELECT coalesce((SELECT node FROM volume WHERE job = 'all-jobs' AND name = ?1)," \
	" (SELECT name FROM node WHERE id = CAST(?2 AS INTEGER)))"

/* A JSON object for each volume of the job ?1, or of all jobs if that is empty. */
#define VOLUME_OBJECTS \
	"SELECT json_object('job', job, 'name', name, 'task', task, 'node', node, 'id', coalesce(node_id, 0)," \
	" 'in_use', in_use, 'created', created, 'stamp', " VOLUME_STAMP_SQL ") FROM (" VOLUME_LISTING ") AS v" \
	" WHERE ?1 IN ('', job)"

/* The volumes of the job with the id ?1. */
#define VOLUMES_OF_JOB \
	"SELECT v.name, iif(v.job = j.name, v.task, 'shared') AS task, v.node FROM job AS j" \
	" JOIN volume AS v ON v.job IN (j.name, 'all-jobs') WHERE j.id = CAST(?1 AS INTEGER)" \
	" AND (v.job = j.name OR " VOLUME_IS_SHARED_BY("j.version") ") ORDER BY v.task, v.name LIMIT 40"

/* The id of the live node with the shared volume ?1, and the volume's stamp. */
#define SHARED_VOLUME_LOCATION \
	"SELECT node_id, " VOLUME_STAMP_SQL " FROM (" VOLUME_LISTING ") AS v WHERE job = 'all-jobs' AND name = ?1"

/* How many of DRAINED_UNHEALTHY have a volume or a host path on that node. */
#define DRAINED_BOUND \
	DRAINED_TASKS(" AND (EXISTS (SELECT 1 FROM volume AS v WHERE v.job IN (j.name, 'all-jobs') AND " VOLUME_IS_OF_TASK \
	" AND v.node = (SELECT name FROM node WHERE id = a.node)) OR EXISTS (SELECT 1 FROM host_path AS h" \
	" WHERE h.job = j.name AND h.task = a.task AND h.node = (SELECT name FROM node WHERE id = a.node)))")

/* The nodes that may take over the data of the node ?1: servers first, and those with few volumes. ?2 may name the only one. */
#define RETIREMENT_TARGETS \
	"SELECT name FROM node AS n WHERE state = 'alive' AND eligible AND coalesce(drain, '') = '' AND name <> ?1" \
	" AND ?2 IN ('', name) ORDER BY role <> 'server', (SELECT count(*) FROM volume WHERE node = n.name), name"

/* The members "volumes" and "alive" of ListHoldings, for the node with the name or id ?1. */
#define VOLUMES_OF_NODE \
	"SELECT json_object('volumes', json_group_array(json_object('job', job, 'name', name, 'task', task)), 'alive'," \
	" json(iif(node IN (SELECT name FROM node WHERE state = 'alive'), 'true', 'false'))) FROM volume" \
	" WHERE node = ?1 OR node IN (SELECT name FROM node WHERE CAST(id AS TEXT) = ?1)"

/* Whether the shared volume `v` can no longer be given another node: it has files, or an active job mounts it. */
#define VOLUME_IS_SETTLED \
	"(v.created OR EXISTS (SELECT 1 FROM job AS j JOIN job_setting AS s USING (name, version)" \
	" WHERE j.finished_ms IS NULL AND s.setting = 'shared_volume.' || v.name))"

/* The node of the shared volume ?1, once that has been created. */
#define CREATED_VOLUME_NODE "SELECT node FROM volume WHERE job = 'all-jobs' AND name = ?1 AND created"

/* If the job named ?1 exists and has no max_per_node: the most of its tasks whose volumes are on one node. */
#define MOST_VOLUMES_ON_A_NODE \
	"SELECT (SELECT count(*) FROM volume WHERE job = ?1 GROUP BY name, node ORDER BY 1 DESC LIMIT 1)" \
	" FROM process AS p WHERE name = ?1 AND version = (SELECT max(version) FROM process WHERE name = ?1)" \
	" AND NOT EXISTS" \
	" (SELECT 1 FROM job_setting WHERE name = ?1 AND version = p.version AND setting = 'max_per_node')"

#define CREATED_VOLUMES_OF "SELECT name FROM volume WHERE job = ?1 AND created"
#define SETTLED_VOLUMES "SELECT name FROM volume AS v WHERE job = 'all-jobs' AND " VOLUME_IS_SETTLED

/* The node of the shared volume ?1, and its id if it is alive. */
#define SHARED_VOLUME_NODE \
	"SELECT node, (SELECT max(id) FROM node WHERE name = v.node AND state = 'alive')" \
	" FROM volume AS v WHERE job = 'all-jobs' AND name = ?1"

#define CREATED_VOLUMES "SELECT job || ' ' || name FROM volume WHERE created"
#define OWN_VOLUMES_OF_JOB \
	"SELECT v.job, v.name FROM volume AS v JOIN job AS j ON j.name = v.job" \
	" WHERE j.id = CAST(?1 AS INTEGER)"

/* clang-format on */

#endif
