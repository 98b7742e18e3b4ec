/* Writes the inventory as JSON, for `clusterctl copies`, GET /v1/copies and backups. */
#include "coordinator/copies/inventory.h"

#include "base/json_writer.h"

const char *const data_kind_names[DATA_KIND_COUNT] = {"catalog",   "stored_files", "store",      "volume",
                                                      "host_path", "job_files",    "repository", "cluster_secret"};

static void write_copy(struct json_writer *json, enum data_kind kind, const struct data_copy *copy)
{
	static const char *const states[] = {
		[COPY_WHOLE] = "whole",   [COPY_ARRIVING] = "copying", [COPY_UNLOADED] = "unloaded",
		[COPY_DOWN] = "down",     [COPY_MISSING] = "missing",  [COPY_GONE] = "gone",
		[COPY_BEHIND] = "behind", [COPY_DAMAGED] = "damaged",
	};
	const struct member_facts *member = copy->member;
	const struct file_count files = member->backlog.files > member->missing.files ? member->backlog
	                                                                              : member->missing;
	json_begin_object(json, NULL);
	json_write_string(json, "node", member->name);
	if (member->id != 0)
		json_write_uint(json, "id", member->id);
	else
		json_write_null(json, "id");
	json_write_string(json, "state", states[copy->state]);
	if (copy->state == COPY_ARRIVING && kind == DATA_CATALOG && member->entries_missing > 0)
		json_write_uint(json, "entries_missing", member->entries_missing);
	if (copy->state == COPY_ARRIVING && kind == DATA_STORED_FILES && files.files > 0) {
		json_write_uint(json, "files_missing", files.files);
		json_write_uint(json, "bytes_missing", files.bytes);
	}
	json_end_object(json);
}

static void begin_data(struct json_writer *json, const struct data_set *data)
{
	json_begin_object(json, NULL);
	json_write_string(json, "kind", data_kind_names[data->kind]);
	json_write_string(json, "name", data->name);
}

static void write_data(struct json_writer *json, const struct data_set *data)
{
	begin_data(json, data);
	json_write_uint(json, "whole", data_whole_copies(data));
	json_write_uint(json, "wanted", data_wanted_copies(data));
	json_begin_array(json, "copies");
	for (size_t i = 0; i < data->count; i++)
		write_copy(json, data->kind, &data->copies[i]);
	json_end_array(json);
	json_end_object(json);
}

static void write_member(struct json_writer *json, const struct copy_inventory *inventory,
                         const struct member_facts *member)
{
	static const char *const presences[] = {
		[MEMBER_LIVE] = "alive", [MEMBER_DOWN] = "down", [MEMBER_GONE] = "gone"};
	bool may_lose = inventory_may_lose(inventory, member);
	if (may_lose && member->presence == MEMBER_GONE)
		return;
	json_begin_object(json, NULL);
	json_write_string(json, "node", member->name);
	json_write_uint(json, "id", member->id);
	json_write_string(json, "state", presences[member->presence]);
	json_write_bool(json, "may_lose", may_lose);
	json_write_bool(json, "needed_for_quorum", inventory_quorum_needs(inventory, member));
	json_write_bool(json, "has_unknown_writes", inventory_has_unknown_writes(inventory, member));
	json_begin_array(json, "last_copy_of");
	for (const struct data_set *data = inventory->first; data != NULL; data = data->next) {
		if (!data_depends_on(data, member))
			continue;
		begin_data(json, data);
		json_end_object(json);
	}
	json_end_array(json);
	json_end_object(json);
}

void inventory_print(const struct copy_inventory *inventory, struct buffer *out)
{
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	json_begin_array(&json, "kinds");
	for (size_t i = 0; i < DATA_KIND_COUNT; i++)
		json_write_string(&json, NULL, data_kind_names[i]);
	json_end_array(&json);
	json_begin_array(&json, "data");
	for (const struct data_set *data = inventory->first; data != NULL; data = data->next)
		write_data(&json, data);
	json_end_array(&json);
	json_begin_array(&json, "nodes");
	for (size_t i = 0; i < inventory->member_count; i++)
		write_member(&json, inventory, &inventory->members[i]);
	json_end_array(&json);
	json_end_object(&json);
}
