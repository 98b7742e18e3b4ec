/* Reads and prints an instance's parent, children, events and published values. */
#include "show_code.h"
#include "ask.h"
#include "registration.h"

#include "base/json_reader.h"
#include "queries/instance_statements.h"
#include "records/version.h"

#include <inttypes.h>

#define CHILDREN_SHOWN 1000
#define ROWS_SHOWN 5 /* of each table, unless all are asked for */

int code_details_load(struct context *context, uint64_t id, struct code_details *ret_details)
{
	const char *text = DECIMAL(id);
	bool for_people = context->form == OUTPUT_TABLE;
	struct slice row;
	char sql[300];
	*ret_details = (struct code_details){0};
	int code = instance_options_load(context, id, &ret_details->options);
	if (code != 0)
		return code;
	code = ask_row(context, SQL(SQL_PARENT, text), &row);
	ret_details->parent = (uint64_t)cell_number(row, 0);
	snprintf(sql, sizeof sql, SQL_CHILDREN, (unsigned long long)CHILDREN_SHOWN);
	if (code == 0 && (code = ask_json(context, SQL(sql, text), &ret_details->children)) == 0 &&
	    json_count(ret_details->children) == CHILDREN_SHOWN)
		print_error("showing the first %d children; the table \"instance_parent\" has all", CHILDREN_SHOWN);
	if (code == 0 && for_people)
		code = ask_json(context, SQL(SQL_WARNINGS, text), &ret_details->warnings);
	if (code == 0 && for_people)
		code = ask_json(context, SQL(SQL_REQUESTS_OWED, text), &ret_details->requests);
	int has_log = code == 0 ? cluster_has_feature(context, FEATURE_EVENT_LOG) : 0;
	if (has_log != 0)
		code = has_log < 0 ? report(context) : ask_json(context, SQL(SQL_RECEIPTS, text), &ret_details->events);
	const char *published = for_people ? SQL_PUBLISHED(SQL_SHORT_VALUE) : SQL_PUBLISHED(SQL_WHOLE_VALUE);
	return code != 0 ? code : ask_json(context, SQL(published, text), &ret_details->published);
}

void code_details_write(const struct code_details *details, struct timeline *timeline, struct json_writer *json)
{
	static const char *const child_keys[] = {"ref", "id", "process", "state"};
	instance_options_write(&details->options, json);
	if (details->parent != 0)
		json_write_uint(json, "parent", details->parent);
	else
		json_write_null(json, "parent");
	json_begin_array(json, "children");
	JSON_EACH (row, details->children) {
		json_begin_object(json, NULL);
		for (size_t i = 0; i < 4; i++)
			json_write_raw(json, child_keys[i], json_at(row, i));
		json_end_object(json);
	}
	json_end_array(json);
	json_begin_array(json, "events");
	JSON_EACH (row, details->events.size != 0 ? details->events : SLICE("[]")) {
		const char *key = timeline_text(timeline, json_at(row, 2)); /* The role view sees no key. */
		json_begin_object(json, NULL);
		json_write_raw(json, "id", json_at(row, 0));
		json_write_raw(json, "name", json_at(row, 1));
		json_write_raw(json, "key", slice_of(key != NULL ? key : "null"));
		json_write_raw(json, "role", json_at(row, 3));
		json_write_raw(json, "ref", json_at(row, 4));
		json_end_object(json);
	}
	json_end_array(json);
	json_begin_object(json, "published");
	JSON_EACH (row, details->published) {
		json_write_raw(json, timeline_text(timeline, json_at(row, 0)),
		               slice_of(timeline_text(timeline, json_at(row, 1))));
	}
	json_end_object(json);
}

static void print_table(const char *const *columns, struct slice rows, bool all)
{
	struct buffer last = BUFFER_EMPTY;
	struct json_writer json = {.out = &last};
	size_t index = 0;
	size_t count = rows.size != 0 ? json_count(rows) : 0;
	size_t skipped = all || count <= ROWS_SHOWN ? 0 : count - ROWS_SHOWN;
	if (count == 0)
		return;
	json_begin_array(&json, NULL);
	JSON_EACH (row, rows) {
		if (index++ >= skipped)
			json_write_raw(&json, NULL, row);
	}
	json_end_array(&json);
	putchar('\n');
	print_rows(columns, buffer_slice(&last));
	if (skipped > 0)
		printf("(%d of %zu; --all shows the others)\n", ROWS_SHOWN, count);
	buffer_finish(&last);
}

void code_details_print(const struct code_details *details, bool all)
{
	print_table((const char *const[]){"ref", "child", "process", "state", NULL}, details->children, all);
	print_table((const char *const[]){"event", "name", "key", "role", "ref", NULL}, details->events, all);
	print_table((const char *const[]){"published", "value", NULL}, details->published, all);
	print_table((const char *const[]){"request", "received without a reply", "sent", NULL}, details->requests, all);
	print_table((const char *const[]){"ref", "warning", NULL}, details->warnings, all);
}
