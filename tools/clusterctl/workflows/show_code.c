/* Reads and prints an instance's parent, children and published values. A server of an earlier release has neither
 * these tables nor such instances. */
#include "show_code.h"

#include "base/json_reader.h"
#include "queries/instance_statements.h"

#include <inttypes.h>

#define CHILDREN_SHOWN 1000
#define ROWS_SHOWN 5 /* of each table, unless all are asked for */

static int ask_rows(struct context *context, const char *sql, const char *id, struct buffer *rows)
{
	struct reply reply;
	int code = ask_query(context, sql, &id, id != NULL, &reply);
	if (code != 0)
		return code;
	buffer_clear(rows);
	buffer_append_slice(rows, reply.payload);
	reply_finish(&reply);
	return 0;
}

/* The first cell of the first row, or 0. */
static int ask_number(struct context *context, const char *sql, const char *id, uint64_t *ret_number)
{
	struct buffer rows = BUFFER_EMPTY;
	int code = ask_rows(context, sql, id, &rows);
	*ret_number = (uint64_t)json_number(json_at(json_at(buffer_slice(&rows), 0), 0));
	buffer_finish(&rows);
	return code;
}

static int load_requests(struct context *context, const char *id, struct buffer *rows)
{
	uint64_t has_table;
	int code = ask_number(context, SQL_HAS_REQUESTS, NULL, &has_table);
	return code != 0 || !has_table ? code : ask_rows(context, SQL_REQUESTS_OWED, id, rows);
}

int code_details_load(struct context *context, uint64_t id, struct code_details *ret_details)
{
	char text[24];
	char sql[300];
	uint64_t has_tables;
	*ret_details = (struct code_details){0};
	buffer_append_string(&ret_details->children, "[]");
	buffer_append_string(&ret_details->published, "[]");
	buffer_append_string(&ret_details->warnings, "[]");
	buffer_append_string(&ret_details->requests, "[]");
	snprintf(text, sizeof text, "%" PRIu64, id);
	int code = instance_options_load(context, id, &ret_details->options);
	if (code == 0)
		code = ask_number(context, SQL_HAS_PARENTS, NULL, &has_tables);
	if (code != 0 || !has_tables)
		return code;
	code = ask_number(context, SQL_PARENT, text, &ret_details->parent);
	snprintf(sql, sizeof sql, SQL_CHILDREN, (unsigned long long)CHILDREN_SHOWN);
	if (code == 0)
		code = ask_rows(context, sql, text, &ret_details->children);
	if (code == 0 && json_count(buffer_slice(&ret_details->children)) == CHILDREN_SHOWN)
		fprintf(stderr, "clusterctl: showing the first %d children; the table \"instance_parent\" has all\n",
		        CHILDREN_SHOWN);
	if (code == 0 && context->form == OUTPUT_TABLE)
		code = ask_rows(context, SQL_WARNINGS, text, &ret_details->warnings);
	if (code == 0 && context->form == OUTPUT_TABLE)
		code = load_requests(context, text, &ret_details->requests);
	const char *published = context->form == OUTPUT_TABLE ? SQL_PUBLISHED(SQL_SHORT_VALUE)
	                                                      : SQL_PUBLISHED(SQL_WHOLE_VALUE);
	return code != 0 ? code : ask_rows(context, published, text, &ret_details->published);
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
	JSON_EACH (row, buffer_slice(&details->children)) {
		json_begin_object(json, NULL);
		for (size_t i = 0; i < 4; i++)
			json_write_raw(json, child_keys[i], json_at(row, i));
		json_end_object(json);
	}
	json_end_array(json);
	json_begin_object(json, "published");
	JSON_EACH (row, buffer_slice(&details->published)) {
		json_write_raw(json, timeline_text(timeline, json_at(row, 0)),
		               slice_of(timeline_text(timeline, json_at(row, 1))));
	}
	json_end_object(json);
}

static void print_table(const char *const *columns, const struct buffer *rows, bool all)
{
	struct buffer last = BUFFER_EMPTY;
	struct json_writer json = {.out = &last};
	size_t index = 0;
	size_t count = json_count(buffer_slice(rows));
	size_t skipped = all || count <= ROWS_SHOWN ? 0 : count - ROWS_SHOWN;
	if (count == 0)
		return;
	json_begin_array(&json, NULL);
	JSON_EACH (row, buffer_slice(rows)) {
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
	print_table((const char *const[]){"ref", "child", "process", "state", NULL}, &details->children, all);
	print_table((const char *const[]){"published", "value", NULL}, &details->published, all);
	print_table((const char *const[]){"request", "received without a reply", "sent", NULL}, &details->requests,
	            all);
	print_table((const char *const[]){"ref", "warning", NULL}, &details->warnings, all);
}

void code_details_finish(struct code_details *details)
{
	instance_options_finish(&details->options);
	buffer_finish(&details->children);
	buffer_finish(&details->warnings);
	buffer_finish(&details->requests);
	buffer_finish(&details->published);
}
