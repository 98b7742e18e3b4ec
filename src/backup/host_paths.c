/* Finds the paths of nodes that active jobs mount and may write to. Each is saved like a shared volume of the jobs on that
 * node, under its path as the name. A path that the catalog does not track, because it is on a network file system or is
 * no file or directory, is saved only if it has a `backup` method. */
#include "backup/backup.h"

#include "queries/instance_statements.h"
#include "records/version.h"

#include <stdlib.h>

#define IS_ACTIVE "(name, version) IN (SELECT name, max(version) FROM job WHERE finished_ms IS NULL GROUP BY name)"

/* A path belongs to the node on which each task of the job has last been placed, and to those on which the table `stamps`
 * has it for that job. The result has the form of BACKUP_VOLUMES_SQL. The stamp of a path that is not tracked is null. */
/* clang-format off */
#define PATHS_SQL(stamps) \
	"WITH mount AS MATERIALIZED (SELECT DISTINCT name, target AS path FROM definition_reference" \
	"  WHERE kind = 'host_path' AND target NOT GLOB '/dev/*' AND " IS_ACTIVE ")," \
	" latest AS (SELECT j.name, a.node, a.state, max(a.id) AS id FROM job AS j JOIN allocation AS a ON a.job = j.id" \
	"  WHERE j.name IN (SELECT name FROM mount) AND (j.finished_ms IS NULL OR j.parent IS NOT NULL)" \
	"  AND a.state <> 'stopped' GROUP BY j.name, a.task)," \
	" place AS (SELECT m.name, m.path, n.name AS node, iif(l.state = 'running', l.id, NULL) AS allocation" \
	"  FROM mount AS m JOIN latest AS l USING (name) JOIN node AS n ON n.id = l.node" \
	"  UNION ALL SELECT m.name, m.path, h.node, NULL FROM mount AS m JOIN " stamps " AS h" \
	"  ON h.job = m.name AND h.path = m.path)," \
	" user AS (SELECT m.path, m.node, json_object('name', m.name, 'active', 1, 'allocation', max(m.allocation)," \
	"  'method', json((SELECT e.value FROM job_setting AS s, json_each(s.value) AS e" \
	"   WHERE s.name = m.name AND s.setting = 'backup' AND e.key = m.path" \
	"   AND s.version = (SELECT max(version) FROM job WHERE name = m.name AND finished_ms IS NULL)))) AS user" \
	"  FROM place AS m GROUP BY m.path, m.node, m.name)" \
	" SELECT json_group_array(json(path)) FROM (SELECT json_object('job', 'all-jobs', 'name', path, 'task', 0," \
	"  'node', node, 'node_id', (SELECT max(id) FROM node WHERE name = user.node AND state = 'alive')," \
	"  'stamp', (SELECT max(iif(h.job = '', '', h.stamp)) FROM " stamps " AS h" \
	"   WHERE h.node = user.node AND h.path = user.path)," \
	"  'users', json_group_array(json(user))) AS path FROM user GROUP BY node, user.path ORDER BY node, user.path)"
/* During an upgrade, some servers lack the table. */
#define NO_STAMPS "(SELECT '' AS job, '' AS path, '' AS node, '' AS stamp WHERE 0)"
/* clang-format on */

static bool has_method(const struct backup_volume *path)
{
	JSON_EACH (user, slice_of(path->users)) {
		struct slice method = json_get(json_get(user, "method"), "method");
		if (json_kind(method) == JSON_STRING && !json_is(method, "skip"))
			return true;
	}
	return false;
}

int backup_list_host_paths(struct backup *backup, struct backup_volume **ret_paths, size_t *ret_count)
{
	const char *version = "";
	const char *listing = "";
	int code = backup_query(backup, SQL_MACHINE_VERSION, NULL, &version);
	bool has_stamps = strtol(version, NULL, 10) >= FEATURE_HOST_PATHS;
	if (code == EXIT_SUCCESS)
		code = backup_query(backup, has_stamps ? PATHS_SQL("host_path") : PATHS_SQL(NO_STAMPS), NULL, &listing);
	const struct slice rows = slice_of(code == EXIT_SUCCESS ? listing : "[]");
	backup_plan_volumes(&backup->arena, rows, ret_paths);
	struct backup_volume *path = *ret_paths;
	*ret_count = 0;
	JSON_EACH (row, rows) {
		bool is_tracked = json_kind(json_get(row, "stamp")) == JSON_STRING;
		path->label = backup_format(backup, "the path %s on %s", path->name, path->node);
		if (has_method(path) || (is_tracked && path->plan.method != BACKUP_SKIP))
			(*ret_paths)[(*ret_count)++] = *path;
		path++;
	}
	return code;
}
