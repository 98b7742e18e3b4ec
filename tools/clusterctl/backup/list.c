/* `clusterctl backup list`. The cluster keeps a copy of the repository's list, which each run rewrites. */
#include "support.h"
#include "cluster/local_backups.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "queries/backups.h"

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
		if (context_of(backup)->form != OUTPUT_TABLE) {
			json_write_string(json, "snapshot", snapshots.all[i].snapshot);
			json_write_string(json, "taken_by", snapshots.all[i].cluster);
		}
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

static int list(struct backup *backup)
{
	struct buffer rows = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	json_begin_array(&json, NULL);
	int code = flag_given(arguments_of(backup), "--repository") ? list_repository(backup, &json)
	                                                            : list_cluster(backup, &json);
	json_end_array(&json);
	if (code == EXIT_DONE)
		output_objects_report(context_of(backup)->form, buffer_slice(&rows), stdout);
	buffer_finish(&rows);
	return code;
}
BACKUP_HANDLER(backup_list, list)
