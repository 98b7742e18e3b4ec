/* Asks a node which snapshots the servers keep. It knows that from gossip. */
#include "local_backups.h"

#include "ask.h"

#include "daemon/backups/backup_id.h"

static void write_snapshot(struct json_writer *json, struct slice row)
{
	struct slice node, alive, time, bytes;
	struct buffer location = BUFFER_EMPTY;
	char id[BACKUP_ID_SIZE];
	long long time_ms;
	if (!json_member(row, SLICE("node"), &node) || !json_member(row, SLICE("alive"), &alive) ||
	    !json_member(row, SLICE("bytes"), &bytes) || !json_member(row, SLICE("time_ms"), &time) ||
	    json_integer(time, 0, INT64_MAX, &time_ms) != 0)
		return;
	backup_id_format((time_t)(time_ms / 1000), id);
	json_unquote(&location, node);
	buffer_format(&location, ":backups/%s.db", id);
	json_begin_object(json, NULL);
	json_write_string(json, "id", id);
	json_write_int(json, "time_ms", time_ms);
	json_write_slice(json, "location", buffer_slice(&location));
	json_write_string(json, "state", slice_is(alive, "true") ? "verified" : "unreachable");
	json_write_uint(json, "volumes", 0);
	json_write_uint(json, "possibly_inconsistent", 0);
	json_write_raw(json, "bytes", bytes);
	json_write_null(json, "taken_by");
	json_write_null(json, "parent");
	json_write_null(json, "restored_from");
	json_end_object(json);
	buffer_finish(&location);
}

int local_backups_list(struct context *context, struct json_writer *json)
{
	struct slice payload;
	int code = ask_json(context, REQUEST(members, Members, .backups = true), &payload);
	JSON_EACH (row, payload)
		write_snapshot(json, row);
	return code;
}
