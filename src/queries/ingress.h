/* The SQL of the ingress and of its commands. */
#ifndef CLUSTERD_QUERIES_INGRESS_H
#define CLUSTERD_QUERIES_INGRESS_H

#include "apps/ingress/caddy.h"
#include "catalog/tables/jobs/ingress_table.h"

/* clang-format off */

/* How many nodes miss fewer tasks than the node ?2, by their keys with the prefix ?1. Only live nodes that run the job ?3
 * count, because the others may have left a key behind. */
#define INGRESS_BETTER_NODES \
	"WITH report AS (SELECT key, CAST(value AS INTEGER) AS missed," \
	" count(*) OVER (PARTITION BY value) AS alike FROM kv WHERE key IN (SELECT ?1 || n.name FROM job AS j" \
	"  JOIN allocation AS a ON a.job = j.id JOIN node AS n ON n.id = a.node" \
	"  WHERE j.name = ?3 AND a.finished_ms IS NULL AND a.state = 'running' AND n.state = 'alive'))" \
	" SELECT count(*) FROM report AS own, report AS other" \
	" WHERE own.key = ?1 || ?2 AND (other.missed, own.alike) < (own.missed, other.alike)"

/* A row if the ingress has a healthy task, and no rollout of it is running. */
#define INGRESS_IS_SERVING \
	"SELECT 1 FROM endpoint AS e WHERE job = '" INGRESS_JOB "' AND NOT EXISTS" \
	" (SELECT 1 FROM rollout WHERE job = e.job_id AND state = 'running')"

/* For the members ?1 and the names ?2 of the ingress's nodes, both JSON arrays: each routed job in a network, with one of
 * those nodes that cannot join networks. */
#define INGRESS_UNREACHABLE \
	"SELECT s.job, min(m.value ->> 'name') FROM json_each(?1) AS m, network_service AS s" \
	" WHERE m.value ->> 'network' = 'unavailable'" \
	" AND s.job IN (SELECT job FROM route WHERE redirect IS NULL)" \
	" AND (?2 = '[]' OR m.value ->> 'name' IN (SELECT value FROM json_each(?2))) GROUP BY 1"

/* Whether the active ingress is that of release 0.4, and whether a task of it runs. */
#define INGRESS_STATE \
	"SELECT type = 'service', EXISTS (SELECT 1 FROM allocation WHERE job = job.id" \
	" AND finished_ms IS NULL AND state = 'running') FROM job WHERE name = '" INGRESS_JOB \
	"' AND finished_ms IS NULL"


/* The ingress of release 0.4 serves the routes of the newest version, from the tasks of all versions. */
#define INGRESS_OLD_TABLE \
	"WITH rollout AS (SELECT * FROM main.rollout WHERE 0), endpoint AS (SELECT job, job_id, allocation, address," \
	" port_name, port, (SELECT version FROM job WHERE id = job_id) AS version FROM main.endpoint) " INGRESS_TABLE_SQL

/* The encrypted value of the secret ?1. */
#define SECRET_ENVELOPE \
	"SELECT hex(envelope) FROM secret WHERE name = ?1"
#define INGRESS_OLD_VOLUME "data"
/* The node with the volume of release 0.4, and its id if it is alive. */
#define INGRESS_OLD_VOLUME_NODE \
	"SELECT v.node, (SELECT id FROM node WHERE name = v.node AND state = 'alive')" \
	" FROM volume AS v WHERE job = '" INGRESS_JOB "' AND name = '" INGRESS_OLD_VOLUME "'"

/* The running allocations of the ingress, with their nodes. */
#define INGRESS_RUNNING_TASKS \
	"SELECT a.id, a.node FROM job AS j JOIN allocation AS a ON a.job = j.id" \
	" WHERE j.name = '" INGRESS_JOB "' AND a.finished_ms IS NULL AND a.state = 'running'"

/* The first name in the JSON array ?1 that no node has; and that array, or else the array ?2, the node with the volume of
 * release 0.4, or the node ?3. */
#define INGRESS_CHOOSE_NODES \
	"WITH given AS (SELECT DISTINCT value FROM json_each(?1) ORDER BY 1)" \
	" SELECT (SELECT min(value) FROM given WHERE value NOT IN (SELECT name FROM node))," \
	" coalesce(nullif((SELECT json_group_array(value) FROM given), '[]'), nullif(?2, '')," \
	"  (SELECT json_array(node) FROM volume WHERE job = '" INGRESS_JOB \
	"'), json_array(?3))"

/* With the parameters of INGRESS_UNREACHABLE: the names of the nodes with a healthy Caddy, and then of those without. */
#define INGRESS_LISTENERS \
	"SELECT up, group_concat(name, ', ') FROM (SELECT value ->> 'name' AS name," \
	" max(value ->> 'state' = 'alive'" \
	" AND value ->> 'name' IN (SELECT node FROM endpoint WHERE job = '" INGRESS_JOB "')) AS up" \
	" FROM json_each(?1) WHERE value ->> 'state' <> 'left' GROUP BY 1)" \
	" WHERE ?2 = '[]' OR name IN (SELECT value FROM json_each(?2)) GROUP BY up ORDER BY up DESC"

/* clang-format on */

#endif
