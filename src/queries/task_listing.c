/* See task_listing.h. */
#include "queries/task_listing.h"

#include "base/json_reader.h"

enum { ALLOCATION, NODE, JOB, TASK, NODE_NAME, IMAGE, VOLUMES, COLUMNS };

static bool next_row(struct json_iterator *rows, struct slice *cells)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice row;
	if (!json_next(rows, &key, &row))
		return false;
	json_iterate(&iterator, row);
	for (size_t i = 0; i < COLUMNS; i++) {
		if (!json_next(&iterator, &key, &cells[i]))
			cells[i] = SLICE("null");
	}
	return true;
}

bool task_listing_next(struct slice rows, uint64_t *node, uint64_t *job)
{
	struct json_iterator iterator;
	struct slice cells[COLUMNS];
	uint64_t last_node = *node;
	uint64_t last_job = *job;
	bool found = false;
	for (json_iterate(&iterator, rows); next_row(&iterator, cells);) {
		uint64_t its_node = (uint64_t)json_number(cells[NODE]);
		uint64_t its_job = (uint64_t)json_number(cells[JOB]);
		if (its_node == 0 || its_node < last_node || (its_node == last_node && its_job <= last_job) ||
		    (found && (its_node > *node || (its_node == *node && its_job > *job))))
			continue;
		*node = its_node;
		*job = its_job;
		found = true;
	}
	return found;
}

void task_listing_add_usage(struct buffer *usage, struct slice payload)
{
	if (json_check(payload, NULL) != 0 || payload.data[0] != '[' || json_count(payload) == 0)
		return;
	payload = json_trim(payload);
	size_t skipped = usage->size != 0;
	if (skipped != 0)
		usage->data[usage->size - 1] = ',';
	buffer_append(usage, payload.data + skipped, payload.size - skipped);
}

static void write_usage(struct json_writer *json, struct slice allocation, struct slice usage)
{
	static const char *const names[] = {"cpu", "cpu_ms", "memory"};
	struct json_iterator iterator;
	struct slice own = SLICE("{}");
	struct slice key;
	struct slice item;
	struct slice value;
	for (json_iterate(&iterator, usage.size != 0 ? usage : SLICE("[]")); json_next(&iterator, &key, &item);) {
		if (json_kind(item) == JSON_OBJECT && json_member(item, SLICE("allocation"), &value) &&
		    slice_equal(value, allocation))
			own = item;
	}
	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		json_write_raw(json, names[i], json_member(own, slice_of(names[i]), &value) ? value : SLICE(""));
}

void task_listing_write(struct json_writer *json, const char *key, struct slice rows, struct slice usage)
{
	struct json_iterator iterator;
	struct slice cells[COLUMNS];
	struct buffer volumes = BUFFER_EMPTY;
	json_begin_array(json, key);
	for (json_iterate(&iterator, rows); next_row(&iterator, cells);) {
		buffer_clear(&volumes);
		if (json_kind(cells[VOLUMES]) == JSON_STRING)
			json_unquote(&volumes, cells[VOLUMES]);
		json_begin_object(json, NULL);
		json_write_raw(json, "allocation", cells[ALLOCATION]);
		json_write_raw(json, "task", cells[TASK]);
		json_write_raw(json, "node", cells[NODE_NAME]);
		write_usage(json, cells[ALLOCATION], usage);
		json_write_raw(json, "image", cells[IMAGE]);
		json_write_raw(json, "volumes", buffer_slice(&volumes));
		json_end_object(json);
	}
	json_end_array(json);
	buffer_finish(&volumes);
}
