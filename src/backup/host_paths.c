/* Finds the directories of nodes that active jobs mount and may write to. One that has a `backup` method is saved like a
 * shared volume of the jobs on that node, under its path as the name. */
#include "backup/backup.h"

#include <stdlib.h>

#define IS_ACTIVE "(name, version) IN (SELECT name, max(version) FROM job WHERE finished_ms IS NULL GROUP BY name)"

static const char mounts_sql[] =
	"SELECT json_group_array(json_object('job', name, 'path', target)) FROM definition_reference"
	" WHERE kind = 'host_path' AND target NOT GLOB '/dev/*' AND " IS_ACTIVE;

/* ?1 is [{job, path}]. A path belongs to the node on which each task of the job has last been placed. The result has the
 * form of BACKUP_VOLUMES_SQL. */
static const char paths_sql[] =
	"WITH mount AS (SELECT DISTINCT value ->> 'job' AS name, value ->> 'path' AS path FROM json_each(?1)),"
	" latest AS (SELECT j.name, a.node, a.state, max(a.id) AS id FROM job AS j JOIN allocation AS a ON a.job = j.id"
	"  WHERE j.name IN (SELECT name FROM mount) AND (j.finished_ms IS NULL OR j.parent IS NOT NULL)"
	"  AND a.state <> 'stopped' GROUP BY j.name, a.task),"
	" user AS (SELECT m.path, n.name AS node, json_object('name', m.name, 'active', 1,"
	"  'allocation', max(iif(l.state = 'running', l.id, NULL)), 'method', json((SELECT e.value"
	"   FROM job_setting AS s, json_each(s.value) AS e WHERE s.name = m.name AND s.setting = 'backup' AND e.key = "
	"m.path"
	"   AND s.version = (SELECT max(version) FROM job WHERE name = m.name AND finished_ms IS NULL)))) AS user"
	"  FROM mount AS m JOIN latest AS l USING (name) JOIN node AS n ON n.id = l.node GROUP BY m.path, n.name, "
	"m.name)"
	" SELECT json_group_array(json(path)) FROM (SELECT json_object('job', 'all-jobs', 'name', path, 'task', 0, "
	"'node', node,"
	"  'node_id', (SELECT max(id) FROM node WHERE name = user.node AND state = 'alive'),"
	"  'users', json_group_array(json(user))) AS path FROM user GROUP BY node, user.path ORDER BY node, user.path)";

int backup_list_host_paths(struct backup *backup, struct backup_volume **ret_paths, size_t *ret_count)
{
	const char *mounts = "";
	const char *listing = "";
	int code = backup_query(backup, mounts_sql, NULL, &mounts);
	if (code == EXIT_SUCCESS)
		code = backup_query(backup, paths_sql, mounts, &listing);
	size_t count = backup_plan_volumes(&backup->arena, slice_of(code == EXIT_SUCCESS ? listing : "[]"), ret_paths);
	*ret_count = 0;
	for (struct backup_volume *path = *ret_paths; path < *ret_paths + count; path++) {
		bool wanted = false;
		JSON_EACH (user, slice_of(path->users)) {
			struct slice method = json_get(json_get(user, "method"), "method");
			wanted = wanted || (json_kind(method) == JSON_STRING && !json_is(method, "skip"));
		}
		path->label = backup_format(backup, "the path %s on %s", path->name, path->node);
		if (wanted)
			(*ret_paths)[(*ret_count)++] = *path;
		else if (path->plan.method != BACKUP_SKIP)
			fprintf(stderr,
			        "%s is left out; give it a `backup` method or `skip` in each job that mounts it\n",
			        path->label);
	}
	return code;
}
