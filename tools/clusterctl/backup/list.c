/* `clusterctl backup list`. The cluster keeps a copy of the repository's list, which each run rewrites. */
#include "support.h"
#include "cluster/local_backups.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "queries/backups.h"

#include <unistd.h>

static int list_repository(struct backup *backup, struct json_writer *json)
{
	struct backup_snapshots snapshots = {0};
	int code = backup_use_repository(backup);
	if (code == EXIT_DONE)
		code = backup_read_snapshots(backup, &snapshots);
	for (size_t i = 0; i < snapshots.count; i++) {
		if (!snapshots.all[i].is_last)
			continue;
		backup_describe(json, &snapshots.all[i]);
		json_write_string(json, "cluster", snapshots.all[i].origin);
		if (context_of(backup)->form != OUTPUT_TABLE)
			json_write_string(json, "snapshot", snapshots.all[i].snapshot);
		backup_describe_branch(json, &snapshots.all[i]);
		json_end_object(json);
	}
	return code;
}

static int list_cluster(struct backup *backup, struct json_writer *json)
{
	const char *list;
	bool paused = false;
	int code = backup_query(backup, BACKUP_OBJECTS, NULL, &list);
	if (code == EXIT_DONE)
		code = backup_is_paused(backup, &paused);
	if (paused)
		print_error("backups are paused since the restore, and the repository may have newer ones; see "
		            "`clusterctl backup resume --help`");
	if (code == EXIT_DONE)
		code = local_backups_list(context_of(backup), json);
	JSON_EACH (row, slice_of(list))
		json_write_raw(json, NULL, row);
	return code;
}

/* A table shows branches only if there are any, and not in a pipe, where programs rely on its columns. */
static bool shows_branches(enum output_form form, struct slice rows)
{
	bool found = false;
	JSON_EACH (row, rows)
		found |= json_kind(json_get(row, "parent")) == JSON_STRING;
	return form != OUTPUT_TABLE || (found && isatty(STDOUT_FILENO));
}

/* They are the last members of each row. */
static void remove_branches(struct buffer *rows)
{
	struct buffer shorter = BUFFER_EMPTY;
	struct json_writer json = {.out = &shorter};
	struct json_iterator members;
	struct slice key, value;
	json_begin_array(&json, NULL);
	JSON_EACH (row, buffer_slice(rows)) {
		json_begin_object(&json, NULL);
		for (json_iterate(&members, row); json_next(&members, &key, &value) && !slice_is(key, "taken_by");) {
			json_write_key(&json, key);
			json_write_raw(&json, NULL, value);
		}
		json_end_object(&json);
	}
	json_end_array(&json);
	buffer_finish(rows);
	*rows = shorter;
}

static int list(struct backup *backup)
{
	struct buffer rows = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	json_begin_array(&json, NULL);
	int code = flag_given(arguments_of(backup), "--repository") ? list_repository(backup, &json)
	                                                            : list_cluster(backup, &json);
	json_end_array(&json);
	if (!shows_branches(context_of(backup)->form, buffer_slice(&rows)))
		remove_branches(&rows);
	if (code == EXIT_DONE)
		output_objects_report(context_of(backup)->form, buffer_slice(&rows), stdout);
	buffer_finish(&rows);
	return code;
}
BACKUP_HANDLER(backup_list, list)
