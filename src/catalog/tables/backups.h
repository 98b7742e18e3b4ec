/* What the catalog has about backups to a repository: the names of their keys and of their setting, and the query for the
 * volumes. The node that takes a backup sends that query to a server, and the leader runs it to find problems. */
#ifndef CLUSTERD_CATALOG_BACKUPS_H
#define CLUSTERD_CATALOG_BACKUPS_H

#include "base/buffer.h"
#include "records/host_path_stamp.h"
#include "records/volume_stamp.h"

#define BACKUP_KEY_PREFIX "cluster_backup/"
#define BACKUP_KEY_CLUSTER "cluster_backup/cluster"   /* may take backups; a restored cluster has another id */
#define BACKUP_KEY_ORIGIN "cluster_backup/origin"     /* restic's host name for them; it survives a restore */
#define BACKUP_KEY_CURRENT "cluster_backup/current"   /* the id of the newest run; in a backup, therefore, its own */
#define BACKUP_KEY_LIST "cluster_backup/list"         /* what `backup list` shows */
#define BACKUP_KEY_VERIFIED "cluster_backup/verified" /* {time_ms, part} of the last verification that has passed */
#define BACKUP_KEY_DAMAGE "cluster_backup/damage"     /* what a verification has found, until a full one passes */
/* Followed by the cluster's id. The value is a backup that an ancestor has taken since `backup take-over`. */
#define BACKUP_KEY_ANCESTOR "cluster_backup/ancestor/"

/* Followed by the name of a cluster in the repository. The value is the time of `backup take-over`, or BACKUP_NO_TAKE_OVER. */
#define BACKUP_KEY_TAKE_OVER "cluster_backup/take_over/"
#define BACKUP_NO_TAKE_OVER "none"
#define BACKUP_KEY_EARLIER_REPOSITORY \
	"cluster_backup/earlier_repository" /* It exists once the repository has changed. */

/* The digests of the jobs that an administrator has configured. A strict node runs no other. */
#define BACKUP_APPROVAL_SETTING "backup_approval"

/* clang-format off */

/* One JSON array of the volumes, or of the one that ?1 names as JOB/NAME.TASK; see node/backups/plan.h. The users of a
 * volume are the jobs that mount it. Their methods are those of their newest versions, so that a change of the setting
 * needs no restart of their tasks. The empty volume that ties a Compose service of release 0.4 to its node needs none. */
#define BACKUP_VOLUMES_SQL \
	"WITH newest AS MATERIALIZED (SELECT p.name, coalesce(active.version, max(p.version)) AS version," \
	"  active.version IS NOT NULL AS active FROM process AS p LEFT JOIN" \
	"  (SELECT name, max(version) AS version FROM job WHERE finished_ms IS NULL GROUP BY name) AS active" \
	"  USING (name) GROUP BY p.name)," \
	" mount AS MATERIALIZED (SELECT 'all-jobs' AS job," \
	"  substr(s.setting, length('shared_volume.') + 1) AS volume, n.* FROM newest AS n" \
	"  JOIN job_setting AS s USING (name, version) WHERE s.setting GLOB 'shared_volume.*'" \
	"  UNION ALL SELECT DISTINCT v.job, v.name, n.* FROM volume AS v JOIN newest AS n ON n.name = v.job)" \
	" SELECT json_group_array(json(volume)) FROM (SELECT json_object('job', v.job, 'name', v.name, 'task', v.task," \
	" 'node', v.node, 'node_id', (SELECT max(id) FROM node WHERE name = v.node AND state = 'alive')," \
	" 'stamp', " VOLUME_STAMP_SQL "," \
	" 'users', (SELECT json_group_array(json_object('name', m.name, 'active', m.active," \
	"  'method', json((SELECT iif(s.setting = 'backup', e.value, json_object('method', 'live'))" \
	"   FROM job_setting AS s, json_each(s.value) AS e WHERE s.name = m.name AND s.version = m.version" \
	"   AND s.setting IN ('backup', 'volumes') AND e.key = v.name" \
	"   AND (s.setting = 'backup' OR e.value = '/.compose-node') ORDER BY s.setting))," \
	"  'allocation', (SELECT max(a.id) FROM job AS j CROSS JOIN allocation AS a ON a.job = j.id" \
	"   WHERE j.finished_ms IS NULL AND j.name = m.name AND a.finished_ms IS NULL AND a.state = 'running'" \
	"   AND iif(v.job = j.name, a.task = v.task, EXISTS (SELECT 1 FROM job_setting WHERE name = j.name" \
	"    AND version = a.version AND setting = 'shared_volume.' || v.name)))))" \
	"  FROM mount AS m WHERE m.job = v.job AND m.volume = v.name)) AS volume FROM volume AS v" \
	" WHERE v.created AND ?1 IN ('', v.job || '/' || v.name || '.' || v.task) ORDER BY v.job, v.task, v.name)"

/* The host paths, in the same form. A path belongs to the node on which each task of an active job has last been placed, and
 * to those on which the table host_path has it. The stamp of a path that is not in that table is null. A job that has ended needs
 * no stop or command. */
#define BACKUP_PATHS_SQL \
	"WITH active AS MATERIALIZED (SELECT name, max(version) AS version FROM job WHERE finished_ms IS NULL GROUP BY name)," \
	" mount AS MATERIALIZED (SELECT DISTINCT name, target AS path FROM active CROSS JOIN definition_reference" \
	"  USING (name, version) WHERE kind = 'host_path' AND target NOT GLOB '/dev/*')," \
	" latest AS (SELECT j.name, a.node, a.state, max(a.id) AS id FROM job AS j JOIN allocation AS a ON a.job = j.id" \
	"  WHERE j.name IN (SELECT name FROM mount) AND (j.finished_ms IS NULL OR j.parent IS NOT NULL)" \
	"  AND a.state <> 'stopped' GROUP BY j.name, a.task)," \
	" place AS (SELECT m.name, m.path, n.name AS node, iif(l.state = 'running', l.id, NULL) AS allocation" \
	"  FROM mount AS m JOIN latest AS l USING (name) JOIN node AS n ON n.id = l.node" \
	"  UNION ALL SELECT job, path, node, NULL FROM host_path WHERE " HOST_PATH_COUNTS ")," \
	" user AS (SELECT m.path, m.node, json_object('name', m.name, 'active', (m.name, m.path) IN mount," \
	"  'allocation', max(m.allocation), 'method', json((SELECT e.value FROM job_setting AS s, json_each(s.value) AS e" \
	"   WHERE s.name = m.name AND s.setting = 'backup' AND e.key = m.path AND s.version = coalesce(" \
	"   (SELECT version FROM active WHERE name = m.name), (SELECT max(version) FROM process WHERE name = m.name))" \
	"   AND (m.name IN (SELECT name FROM active) OR e.value ->> 'method' = 'skip'))))" \
	"  AS user FROM place AS m GROUP BY m.path, m.node, m.name)" \
	" SELECT json_group_array(json(path)) FROM (SELECT json_object('job', 'all-jobs', 'name', path, 'task', 0," \
	"  'node', node, 'node_id', (SELECT max(id) FROM node WHERE name = user.node AND state = 'alive')," \
	"  'stamp', (SELECT coalesce(max(iif(h.job = '', NULL, h.stamp)), max(h.stamp)) FROM host_path AS h" \
	"   WHERE h.node = user.node AND h.path = user.path AND " HOST_PATH_COUNTS ")," \
	"  'users', json_group_array(json(user))) AS path FROM user GROUP BY node, user.path ORDER BY node, user.path)"

/* The rows of the key BACKUP_KEY_LIST, newest first. */
#define BACKUP_LIST_SQL \
	"SELECT e.key + 1 AS position, e.value ->> 'id' AS id, e.value ->> 'time_ms' AS time_ms," \
	" e.value ->> 'state' AS state, e.value ->> 'volumes' AS volumes," \
	" e.value ->> 'possibly_inconsistent' AS possibly_inconsistent" \
	" FROM kv, json_each(iif(json_valid(kv.value), kv.value, '[]')) AS e" \
	" WHERE kv.key = '" BACKUP_KEY_LIST "' AND e.type = 'object'"

/* A JSON array of the ids of the cluster secrets that encrypt a value now, or did when the oldest backup began. */
#define BACKUP_SECRETS_SQL \
	"SELECT json_group_array(key_id) FROM (SELECT DISTINCT key_id FROM (SELECT key_id, 1 << 62 AS until FROM encrypted_value" \
	"  UNION ALL SELECT substr(key, length('reencrypted_ms.') + 1), CAST(value AS INTEGER) FROM meta" \
	"  WHERE key GLOB 'reencrypted_ms.*') WHERE until >= (SELECT min(time_ms) FROM (" BACKUP_LIST_SQL ")) ORDER BY 1)"

/* A JSON array with [NODE, JOBS] for each node on which tasks of submitted jobs have ended. Only such a job has a program. */
#define SUBMITTED_JOBS_SQL \
	"SELECT json_group_array(json_array(node, jobs)) FROM (SELECT a.node, iif(min(j.id) = max(j.id), '', min(j.id) || ' to ')" \
	" || max(j.id) AS jobs FROM definition_reference AS r CROSS JOIN job AS j USING (name, version)" \
	" CROSS JOIN allocation AS a ON a.job = j.id WHERE r.kind = 'retry_program' AND j.type = 'batch'" \
	" AND a.finished_ms IS NOT NULL GROUP BY a.node)"

/* The last job that has verified the repository on request, unless a run of the schedule has verified it since. */
#define BACKUP_VERIFICATION_SQL \
	"SELECT id, state, error, finished_ms FROM (SELECT * FROM job WHERE name = 'cluster_backup_tool' AND parent IS NULL" \
	"  AND state IN ('completed', 'failed') AND args ->> 'request' = json_array('verify') ORDER BY id DESC LIMIT 1)" \
	" WHERE NOT EXISTS (SELECT 1 FROM kv WHERE key = '" BACKUP_KEY_VERIFIED "' AND iif(json_valid(CAST(value AS TEXT))," \
	"  CAST(value AS TEXT) ->> 'time_ms', 0) > finished_ms)"

#define BACKUP_STATEMENTS(X) \
	X(STATEMENT_VERIFICATION_ERROR, "SELECT coalesce(error, '') FROM (" BACKUP_VERIFICATION_SQL ") WHERE state = ?1") \
	X(STATEMENT_SUBMITTED_JOBS, SUBMITTED_JOBS_SQL) \
	X(STATEMENT_BACKUP_SECRETS, BACKUP_SECRETS_SQL) \
	X(STATEMENT_HAS_VOLUMES, "SELECT 1 FROM volume WHERE created = ?1 LIMIT 1") \
	X(STATEMENT_BACKUP_VOLUMES, BACKUP_VOLUMES_SQL) \
	X(STATEMENT_BACKUP_PATHS, BACKUP_PATHS_SQL)
/* clang-format on */

struct catalog;

int catalog_has_volumes(struct catalog *catalog); /* returns 1, 0 or an ERR_ code */
/* Returns 1 and appends the error if the job of BACKUP_VERIFICATION_SQL has failed. */
int catalog_verification_error(struct catalog *catalog, struct buffer *out);
/* Appends the result of BACKUP_VOLUMES_SQL for all volumes. */
int catalog_backup_volumes(struct catalog *catalog, struct buffer *out);
int catalog_backup_secrets(struct catalog *catalog, struct buffer *out); /* The same for BACKUP_SECRETS_SQL. */
int catalog_submitted_jobs(struct catalog *catalog, struct buffer *out); /* The same for SUBMITTED_JOBS_SQL. */
int catalog_backup_paths(struct catalog *catalog, struct buffer *out);   /* The same for BACKUP_PATHS_SQL. */

#endif
