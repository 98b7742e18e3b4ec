/* See recovered_volume.h. The key is that of backup_restored_key. */
#include "recovered_volume.h"

#include "ask.h"
#include "base/arena.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "queries/backups.h"
#include "queries/cluster.h"

void recover_accept_volume(struct context *context, const char *job, const char *name, unsigned task)
{
	struct slice row;
	if (try_row(context, SQL(BACKUP_ACCEPTANCE), &row) != 0 || row.size == 0)
		return; /* a caller that cannot read this cannot run `recover` either */
	char *key = mem_format("cluster_backup/restored/%s/%s/%u", job, name, task);
	if (client_ask(context->client, REQUEST(put, Put, .key = key), slice_of(cell_text(context, row, 0)), NULL,
	               &context->error) != 0)
		fprintf(stderr, "warning: `recover` will not know of this choice: %s\n", context->error.text);
	mem_free(key);
}

int volume_find_newer_copies(struct context *context, const char *job, const char *name, unsigned task, const char *own,
                             const char *stamp, struct slice *ret_copies)
{
	const struct volume_stamp catalog = volume_stamp_parse(slice_of(stamp));
	struct buffer copies = BUFFER_EMPTY;
	struct json_writer json = {.out = &copies};
	struct slice nodes, list;
	char text[VOLUME_STAMP_SIZE];
	int code = ask_json(context, SQL(LIVE_NODES), &nodes);
	json_begin_array(&json, NULL);
	JSON_EACH (node, nodes) {
		if (cell_is(node, 1, own))
			continue;
		uint64_t id = (uint64_t)cell_number(node, 0);
		bool answers = try_json(context, REQUEST(measure_volume, VolumeFiles, .node = id, .job = unconst(job)),
		                        &list) == 0;
		const struct volume_copy copy = volume_copy_find(list, name, task);
		if (answers && !volume_may_be_newer(&catalog, &copy))
			continue;
		json_begin_object(&json, NULL);
		json_write_raw(&json, "node", json_at(node, 1));
		json_write_string(&json, "stamp", answers ? volume_stamp_print(&copy.stamp, text) : NULL);
		json_end_object(&json);
	}
	json_end_array(&json);
	*ret_copies = slice_of(arena_string(&context->arena, buffer_slice(&copies)));
	buffer_finish(&copies);
	return code;
}

char *volume_replace_copies(struct context *context, const char *stamp, struct slice copies)
{
	struct volume_stamp all = volume_stamp_parse(slice_of(stamp));
	JSON_EACH (copy, copies) {
		const struct volume_version version = volume_copy_parse(copy).stamp.versions[0];
		if (version.id == 0)
			continue;
		all = volume_stamp_with(&all, version);
		stamp = volume_stamp_print(&all, arena_alloc(&context->arena, VOLUME_STAMP_SIZE));
	}
	return unconst(stamp);
}
