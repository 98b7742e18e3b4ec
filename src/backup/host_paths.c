/* Finds the paths of nodes that jobs and steps write to, or have written to. Each is saved like a shared volume of the jobs on that
 * node, under its path as the name. A path that the catalog does not track, because it is on a network file system or is
 * no file or directory, is saved only if an active job gives it a `backup` method. */
#include "backup/backup.h"

#include <stdlib.h>

static bool has_method(const struct backup_volume *path)
{
	JSON_EACH (user, slice_of(path->users)) {
		struct slice method = json_get(json_get(user, "method"), "method");
		if (json_kind(method) == JSON_STRING && !json_is(method, "skip"))
			return true;
	}
	return false;
}

/* The directory of a batch job may be deleted when the job has ended. */
static bool is_deleted(struct backup *backup, const struct backup_volume *path)
{
	Clusterd__Wire__VolumeFiles body = CLUSTERD__WIRE__VOLUME_FILES__INIT;
	JSON_EACH (user, slice_of(path->users)) {
		if (!json_is(json_get(user, "name"), ""))
			return false;
	}
	body.node = path->node_id;
	body.action = VOLUME_ACTION(FIND_PATH);
	body.host_path = BACKUP_FIELD(path->name);
	return body.node != 0 &&
	       backup_ask(backup, BACKUP_REQUEST(PREPARE_VOLUME, prepare_volume, &body), SLICE("")) == 0 &&
	       !json_get_bool(backup->payload, "exists");
}

int backup_find_host_paths(struct backup *backup)
{
	Clusterd__Wire__ListCopies body = CLUSTERD__WIRE__LIST_COPIES__INIT;
	return backup_ask(backup, BACKUP_REQUEST(LIST_COPIES, list_copies, &body), SLICE("")) == 0
	               ? EXIT_SUCCESS
	               : backup_fail("cannot look for host paths: %s", backup->error.text);
}

int backup_list_host_paths(struct backup *backup, struct backup_volume **ret_paths, size_t *ret_count)
{
	const char *listing = "";
	int code = backup_query(backup, BACKUP_PATHS_SQL, NULL, &listing);
	const struct slice rows = slice_of(code == EXIT_SUCCESS ? listing : "[]");
	backup_plan_volumes(&backup->arena, rows, ret_paths);
	struct backup_volume *path = *ret_paths;
	*ret_count = 0;
	JSON_EACH (row, rows) {
		bool is_tracked = json_kind(json_get(row, "stamp")) == JSON_STRING;
		path->label = backup_format(backup, "the path %s on %s", path->name, path->node);
		if (has_method(path) || (is_tracked && path->plan.method != BACKUP_SKIP && !is_deleted(backup, path)))
			(*ret_paths)[(*ret_count)++] = *path;
		path++;
	}
	return code;
}
