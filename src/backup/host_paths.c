/* Finds the directories of nodes that active jobs mount and may write to. One that has a `backup` method is saved like a
 * shared volume of the jobs on that node, under its path as the name. */
#include "backup/backup.h"

#include "base/json_writer.h"
#include "lang/parser.h"
#include "records/version.h"

#include <stdlib.h>

#define IS_ACTIVE "(name, version) IN (SELECT name, max(version) FROM job WHERE finished_ms IS NULL GROUP BY name)"

static const char mounts_sql[] =
	"SELECT json_group_array(json_object('job', name, 'path', target)) FROM definition_reference"
	" WHERE kind = 'host_path' AND target NOT GLOB '/dev/*' AND " IS_ACTIVE;

/* Until all servers are upgraded there are no such rows, so the jobs' source is parsed. */
static const char old_jobs_sql[] = "SELECT json_group_array(json_object('name', name, 'source', source)) FROM process"
				   " WHERE (instr(source, 'host') OR instr(source, 'writable')) AND " IS_ACTIVE;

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

static void write_path(struct backup *backup, struct json_writer *json, struct slice job,
                       const struct syntax_value *value)
{
	for (uint32_t i = 0; value->kind == SYNTAX_VALUE_LIST && i < value->item_count; i++)
		write_path(backup, json, job, value->items[i]);
	const char *path = value->kind == SYNTAX_VALUE_STRING ? json_keep(&backup->arena, value->text) : NULL;
	if (path == NULL || strncmp(path, "/dev/", strlen("/dev/")) == 0)
		return;
	json_begin_object(json, NULL);
	json_write_raw(json, "job", job);
	json_write_string(json, "path", path);
	json_end_object(json);
}

static void write_mount(struct backup *backup, struct json_writer *json, struct slice job,
                        const struct syntax_value *mount)
{
	const struct syntax_value *path = NULL;
	bool read_only = false;
	for (uint32_t i = 0; mount->kind == SYNTAX_VALUE_OBJECT && i < mount->entry_count; i++) {
		const struct syntax_entry *entry = &mount->entries[i];
		if (slice_is(entry->key.text, "host"))
			path = entry->value;
		if (slice_is(entry->key.text, "read_only"))
			read_only = entry->value->kind == SYNTAX_VALUE_TRUE;
	}
	if (path != NULL && !read_only)
		write_path(backup, json, job, path);
}

static void write_mounts(struct backup *backup, struct json_writer *json, struct slice job)
{
	struct source source = {SLICE("job.flow"), slice_of(backup_member(backup, job, "source")), 0};
	struct diagnostics diagnostics = {0};
	struct syntax syntax = {0};
	int code = parser_parse(&source, 1, &syntax, &diagnostics, &backup->error);
	const struct syntax_settings *settings = code == 0 && syntax.files->declaration_count == 1
	                                                 ? syntax.files->declarations->settings
	                                                 : NULL;
	for (uint32_t i = 0; settings != NULL && i < settings->count; i++) {
		const struct syntax_value *mounts = settings->entries[i].value;
		if (slice_is(settings->entries[i].key.text, "writable"))
			write_path(backup, json, json_get(job, "name"), settings->entries[i].value);
		if (!slice_is(settings->entries[i].key.text, "mounts") || mounts->kind != SYNTAX_VALUE_OBJECT)
			continue;
		for (uint32_t k = 0; k < mounts->entry_count; k++)
			write_mount(backup, json, json_get(job, "name"), mounts->entries[k].value);
	}
	syntax_finish(&syntax);
	diagnostics_finish(&diagnostics);
	if (code != 0)
		fprintf(stderr,
		        "the host paths of the job %s, if any, are left out, because this node cannot read its "
		        "definition\n",
		        backup_member(backup, job, "name"));
}

static int find_mounts(struct backup *backup, const char **ret_mounts)
{
	struct buffer mounts = BUFFER_EMPTY;
	struct json_writer json = {.out = &mounts};
	const char *text = "";
	int code = backup_query(backup, "SELECT value FROM meta WHERE key = 'machine_version'", NULL, &text);
	if (code != EXIT_SUCCESS || strtol(text, NULL, 10) >= FEATURE_REFERENCES)
		return code != EXIT_SUCCESS ? code : backup_query(backup, mounts_sql, NULL, ret_mounts);
	code = backup_query(backup, old_jobs_sql, NULL, &text);
	json_begin_array(&json, NULL);
	JSON_EACH (job, slice_of(text))
		write_mounts(backup, &json, job);
	json_end_array(&json);
	*ret_mounts = arena_string(&backup->arena, buffer_slice(&mounts));
	buffer_finish(&mounts);
	return code;
}

int backup_list_host_paths(struct backup *backup, struct backup_volume **ret_paths, size_t *ret_count)
{
	const char *mounts = "";
	const char *listing = "";
	int code = find_mounts(backup, &mounts);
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
