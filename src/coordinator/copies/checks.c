/* See checks.h. */
#include "coordinator/copies/checks.h"

#include "base/json_reader.h"
#include "base/json_writer.h"

static bool is_only_on(const struct data_set *data, const struct member_facts *member)
{
	return data_has_single_copy(data) && data->count > 0 && data->copies[0].member == member;
}

static bool is_item_of(const struct data_set *data, const struct member_facts *member)
{
	return data->kind != DATA_JOB_FILES && is_only_on(data, member);
}

void inventory_write_items(const struct copy_inventory *inventory, const struct member_facts *member,
                           struct buffer *out)
{
	struct json_writer json = {.out = out};
	json_begin_array(&json, NULL);
	for (const struct data_set *data = inventory->first; data != NULL; data = data->next) {
		if (!is_item_of(data, member))
			continue;
		json_begin_object(&json, NULL);
		json_write_string(&json, "kind", data_kind_names[data->kind]);
		json_write_string(&json, "name", data->name);
		json_write_string(&json, "stamp", data->stamp);
		json_write_bool(&json, "sought", data->is_sought);
		json_end_object(&json);
	}
	json_end_array(&json);
}

/* A path that is not there may be on a disk that is not mounted, so its node still has the last copy. */
static void take_item(struct data_set *data, long long check, const char *stamp)
{
	struct data_copy *copy = &data->copies[0];
	if (check == ITEM_NOT_LOCAL || (check == ITEM_MISSING && (data->is_optional || data->is_sought)))
		data->count = 0;
	if (check == ITEM_PRESENT && data->unstamped_user != NULL)
		data->stamp = stamp;
	copy->state = check == ITEM_PRESENT ? COPY_WHOLE : COPY_MISSING;
	copy->has_data = check != ITEM_MISSING || data->kind != DATA_VOLUME;
}

static void take_files(struct member_facts *member, struct slice files)
{
	member->has_files = json_get_bool(files, "any");
	member->is_joining |= !json_get_bool(files, "known");
	member->missing = (struct file_count){(uint64_t)json_get_number(files, "missing"),
	                                      (uint64_t)json_get_number(files, "bytes")};
}

void inventory_take_check(struct copy_inventory *inventory, struct member_facts *member, struct slice response)
{
	const struct slice items = json_get(response, "items");
	long long store = json_get_number(response, "store");
	const struct slice stamps = json_get(response, "stamps");
	struct slice item = {0}, stamp = {0};
	if (member->presence != MEMBER_LIVE)
		return;
	if (response.size == 0) {
		member->presence = MEMBER_DOWN;
		if (member->store != REPLICA_NONE && member->record == RECORD_NONE)
			member->record = RECORD_COPYING; /* Its replica is so new that the catalog lacks it. */
		return;
	}
	if (member->is_server)
		take_files(member, json_get(response, "files"));
	member->store = store <= REPLICA_WHOLE ? (enum replica_report)store : REPLICA_COPYING;
	member->has_unshared_writes = json_get_bool(response, "unshared");
	for (struct data_set *data = inventory->first; data != NULL; data = data->next) {
		if (is_item_of(data, member) && json_step(items, &item))
			take_item(data, json_number(item),
			          json_step(stamps, &stamp) ? json_keep(&inventory->arena, stamp) : "");
		else if (data->kind == DATA_JOB_FILES && is_only_on(data, member))
			data->count = 0; /* The response says which of those jobs have left files. */
	}
	const char *jobs = json_keep(&inventory->arena, json_get(response, "job_files"));
	if (jobs[0] != '\0')
		inventory_add_path(inventory, DATA_JOB_FILES, slice_of(jobs), member->name);
}

void inventory_end_checks(struct copy_inventory *inventory)
{
	for (struct data_set **link = &inventory->first; *link != NULL;) {
		struct data_set *data = *link;
		for (struct data_copy *copy = data->copies; copy < data->copies + data->count; copy++)
			copy->state = copy->member->presence == MEMBER_DOWN ? COPY_DOWN : copy->state;
		if (data_has_single_copy(data) && data->count == 0) {
			*link = data->next;
		} else {
			inventory->last = data;
			link = &data->next;
		}
	}
	inventory_count(inventory);
}
