/* The SQL about backups. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_BACKUPS_H
#define CLUSTERD_QUERIES_BACKUPS_H

#include "catalog/tables/backups.h"

/* clang-format off */

/* In a restored cluster, the value of a volume's key once the user has accepted its directory. */
#define BACKUP_ACCEPTANCE \
	"SELECT value || ' done' FROM meta WHERE key = 'cluster_id'" \
	" AND EXISTS (SELECT 1 FROM meta WHERE key = 'restored_jobs')"

/* The job ?1, its last allocation, whether that has printed why it failed, and whether it has a question
 * (backup/backup.h). */
#define BACKUP_RUN_STATE \
	"SELECT j.state, j.finished_ms, a.id, a.node, a.state = 'failed' AND a.exit_code = 1, j.error," \
	" EXISTS (SELECT 1 FROM kv WHERE key = '" BACKUP_KEY_QUESTION "' || j.id)" \
	" FROM job AS j LEFT JOIN allocation AS a ON a.job = j.id" \
	" WHERE j.id = CAST(?1 AS INTEGER) ORDER BY a.id DESC LIMIT 1"

#define HAS_EARLIER_REPOSITORY "SELECT 1 FROM kv WHERE key = '" BACKUP_KEY_EARLIER_REPOSITORY "'"

/* A JSON array with the repository's backups. */
#define BACKUP_OBJECTS \
	"WITH branch AS MATERIALIZED (SELECT e.key, e.value FROM kv, json_each(iif(json_valid(kv.value), kv.value, '[]')) AS e" \
	" WHERE kv.key = '" BACKUP_KEY_LIST "' AND e.type = 'object' AND e.value ->> 'taken_by' IS NOT NULL) " \
	"SELECT json_group_array(json_object('id', id, 'time_ms', time_ms, 'location', 'repository'," \
	" 'state', state, 'volumes', volumes, 'possibly_inconsistent', possibly_inconsistent," \
	" 'bytes', NULL, 'taken_by', entry ->> 'taken_by', 'parent', entry ->> 'parent'," \
	" 'restored_from', entry ->> 'restored_from')) FROM (SELECT *," \
	" (SELECT value FROM branch WHERE key < position ORDER BY key DESC) AS entry FROM (" BACKUP_LIST_SQL "))"

#define BACKUP_IS_COMPLETE "SELECT 1 FROM (" BACKUP_LIST_SQL ") WHERE state = 'complete'"

/* A line for each volume whose backup is only a dump. */
#define BACKUP_DUMP_NOTES \
	"SELECT group_concat(printf('The backup of %s of the job %s is only the dump %s," \
	" which may need loading.%s', e.key, s.name, e.value ->> 'file', char(10)), '') FROM job_setting AS s," \
	" json_each(iif(s.setting = 'backup', s.value, '{}')) AS e WHERE e.value ->> 'file' IS NOT NULL" \
	" AND s.version = (SELECT version FROM job WHERE name = s.name ORDER BY id DESC LIMIT 1)"

#define CLUSTER_WAS_RESTORED "SELECT 1 FROM meta WHERE key = 'restored_jobs'"

/* The remaining statements read the file of a backup. */
#define BACKUP_TABLES \
	"SELECT name FROM sqlite_schema WHERE (type = 'table' OR name = 'pi_call') AND name NOT LIKE 'sqlite_%'" \
	" AND name NOT GLOB 'guard_*' AND name NOT GLOB 'pi_call_*' ORDER BY name"
#define BACKUP_MEMBERS \
	"SELECT json_group_array(json_object('id', m.id, 'name', n.name, 'address', n.address, 'voter', json(m.voter)))" \
	" FROM (SELECT json_extract(value, '$.id') AS id, CASE json_extract(value, '$.voter')" \
	" WHEN 1 THEN 'true' ELSE 'false' END AS voter" \
	" FROM json_each((SELECT value FROM meta WHERE key = 'raft_configuration'), '$.members')) AS m" \
	" LEFT JOIN node AS n ON n.id = m.id"
#define REVIVED_SHOWN "20"

/* The number of these rows, and the names of the first ones. */
#define REVIVED(name, rows) \
	"SELECT n || ' (' || (SELECT group_concat(x, ', ') FROM (SELECT " name " AS x " rows " ORDER BY 1" \
	" LIMIT " REVIVED_SHOWN ")) || iif(n > " REVIVED_SHOWN ", ', ...)', ')')" \
	" FROM (SELECT count(*) AS n " rows ") WHERE n > 0"
#define REVIVED_TOKENS REVIVED("name", "FROM token WHERE expires_ms IS NULL OR expires_ms > unixepoch() * 1000")
#define REVIVED_SECRETS REVIVED("name", "FROM secret WHERE name NOT GLOB 'ingress:*'")
#define REVIVED_CERTIFICATES REVIVED("substr(name, 18)", "FROM secret WHERE name GLOB 'ingress:uploaded:*'")
#define REVIVED_SCHEDULES REVIVED("name", "FROM job WHERE type = 'periodic' AND state = 'running'")
#define REVIVED_JOBS REVIVED("name", "FROM job WHERE type <> 'periodic' AND state IN ('pending', 'running')")
#define REVIVED_VOLUMES REVIVED("job || '/' || name || '.' || task || ' on ' || node", "FROM volume WHERE created")
#define REVIVED_OLD_VOLUMES \
	REVIVED("job || '/' || name || '.' || task", \
	"FROM volume WHERE created" \
	" AND (SELECT CAST(value AS INTEGER) FROM meta WHERE key = 'machine_version') < 7")
#define REVIVED_HOST_PATHS \
	REVIVED("e.key", \
	"FROM job JOIN job_setting AS s USING (name, version)," \
	" json_each(iif(s.setting = 'backup', s.value, '{}')) AS e" \
	" WHERE finished_ms IS NULL AND e.key GLOB '/*' AND e.value ->> 'method' <> 'skip'")
#define REVIVED_WORKFLOWS REVIVED("process || ' ' || id", "FROM pi_instance WHERE finished_ms IS NULL")
#define REVIVED_SETTINGS REVIVED("name || '=' || value", "FROM setting")

/* clang-format on */

#endif
