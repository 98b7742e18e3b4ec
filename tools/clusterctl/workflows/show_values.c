/* See show_values.h. A failed query is not reported here: the output is right without these details. */
#include "show_values.h"

#include "ask.h"

#include "base/error_summary.h"
#include "base/utf8.h"
#include "queries/instance_statements.h"
#include "queries/workflows.h"
#include "workflow/types/file_names.h"

#include <unistd.h>

#define SHOWN_MAX 1000 /* bytes of a value */
#define SUMMARY_MAX 200
#define CUT_ERROR_MIN 256 /* SQL_SHORT_CALL_VALUES cuts an error at this length. */
#define CALLS_PER_QUERY 200
#define ITEMS_TIMEOUT_MS 5000

void write_short_value(struct json_writer *json, const char *value)
{
	struct buffer text = BUFFER_EMPTY;
	if (value != NULL)
		file_names_print(slice_of(value), &text);
	json_write_string(json, NULL, value != NULL ? buffer_string(&text) : NULL);
	buffer_finish(&text);
}

void write_error_summary(struct json_writer *json, const char *error, size_t size_max)
{
	struct buffer text = BUFFER_EMPTY;
	if (error != NULL)
		error_summary_append(&text, slice_of(error), size_max);
	json_write_string(json, NULL, error != NULL ? buffer_string(&text) : NULL);
	buffer_finish(&text);
}

struct reply shorten_column(const struct context *context, const struct reply *rows, const char *name,
                            struct buffer *out)
{
	struct json_writer json = {.out = out};
	struct buffer text = BUFFER_EMPTY;
	const Clusterd__Wire__Rows *header = rows->response->rows;
	if (context->form != OUTPUT_TABLE || !isatty(STDOUT_FILENO))
		return *rows;
	json_begin_array(&json, NULL);
	JSON_EACH (row, rows->payload) {
		size_t column = 0;
		json_begin_array(&json, NULL);
		JSON_EACH (cell, row) {
			if (column < header->n_columns && strcmp(header->columns[column++], name) == 0 &&
			    json_kind(cell) == JSON_STRING)
				write_short_value(&json, json_text(cell, &text));
			else
				json_write_raw(&json, NULL, cell);
		}
		json_end_array(&json);
	}
	json_end_array(&json);
	buffer_finish(&text);
	return (struct reply){.response = rows->response, .payload = buffer_slice(out)};
}

static const char *keep_shortened(struct arena *arena, struct slice cell)
{
	struct buffer value = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	file_names_print(slice_of(json_text(cell, &value)), &text);
	if (text.size > SHOWN_MAX) {
		text.size = utf8_cut(buffer_slice(&text), SHOWN_MAX).size;
		buffer_append_string(&text, "…");
	}
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] == '\n' || text.data[i] == '\r')
			text.data[i] = ' ';
	}
	const char *kept = arena_string(arena, buffer_slice(&text));
	buffer_finish(&value);
	buffer_finish(&text);
	return kept;
}

static bool may_have_cut_files(const char *value)
{
	return value != NULL && strstr(value, "\"name\"") != NULL && json_check(slice_of(value), NULL) != 0;
}

/* Returns the index after the last call in the response, which may be truncated. */
static size_t reload_calls(struct context *context, struct timeline *timeline, const char *refs)
{
	struct reply reply;
	size_t next = timeline->count;
	if (try_ask(context, SQL(SQL_VALUES_OF_CALLS, DECIMAL(timeline->id), refs), &reply) != 0)
		return next;
	JSON_EACH (row, reply.payload) {
		struct timeline_call *call = timeline_find(timeline, (uint64_t)cell_number(row, 0));
		if (call == NULL)
			continue;
		if (call->args != NULL)
			call->args = keep_shortened(&timeline->arena, json_at(row, 1));
		if (call->result != NULL)
			call->result = keep_shortened(&timeline->arena, json_at(row, 2));
		next = (size_t)(call - timeline->calls) + 1;
	}
	reply_finish(&reply);
	return next;
}

void reload_cut_values(struct context *context, struct timeline *timeline, const bool *shown)
{
	for (size_t i = 0; i < timeline->count; i++) {
		struct timeline_call *call = &timeline->calls[i];
		struct slice row;
		if (shown[i] && call->error != NULL && strlen(call->error) >= CUT_ERROR_MIN &&
		    try_row(context, SQL(SQL_ERROR_OF_CALL, DECIMAL(timeline->id), DECIMAL(call->ref)), &row) == 0 &&
		    row.size != 0)
			call->error = cell_text(context, row, 0);
	}
	for (size_t at = 0; at < timeline->count;) {
		struct buffer refs = BUFFER_EMPTY;
		struct json_writer json = {.out = &refs};
		size_t count = 0;
		json_begin_array(&json, NULL);
		for (; at < timeline->count && count < CALLS_PER_QUERY; at++) {
			const struct timeline_call *call = &timeline->calls[at];
			if (shown[at] && (may_have_cut_files(call->args) || may_have_cut_files(call->result))) {
				json_write_uint(&json, NULL, call->ref);
				count++;
			}
		}
		json_end_array(&json);
		if (count > 0)
			at = reload_calls(context, timeline, buffer_string(&refs));
		buffer_finish(&refs);
	}
}

bool print_failed_items(struct context *context, uint64_t id, FILE *file)
{
	struct reply reply;
	if (try_ask_within(context, timeout_or(context, ITEMS_TIMEOUT_MS), SQL(SQL_FAILED_ITEMS, DECIMAL(id)),
	                   &reply) != 0)
		return false;
	JSON_EACH (row, reply.payload)
		fprintf(file, "%s (call %lld) had the arguments %s\n", cell_text(context, row, 1), cell_number(row, 0),
		        keep_shortened(&context->arena, json_at(row, 2)));
	bool printed = json_count(reply.payload) > 0;
	reply_finish(&reply);
	return printed;
}

void print_caught_failures(struct context *context, uint64_t id)
{
	struct buffer summary = BUFFER_EMPTY;
	struct reply reply;
	if (try_ask_within(context, timeout_or(context, ITEMS_TIMEOUT_MS), SQL(CAUGHT_FAILURES, DECIMAL(id)), &reply) !=
	    0)
		return;
	JSON_EACH (row, reply.payload) {
		const char *args = keep_shortened(&context->arena, json_at(row, 2));
		buffer_clear(&summary);
		error_summary_append(&summary, slice_of(cell_text(context, row, 3)), SUMMARY_MAX);
		if (strcmp(args, "{}") != 0)
			buffer_format(&summary, "; it had the arguments %s", args);
		print_error("warning: the workflow caught a failure of %s (call %lld): %s", cell_text(context, row, 1),
		            cell_number(row, 0), buffer_string(&summary));
	}
	long long others = cell_number(json_at(reply.payload, 0), 4) - (long long)json_count(reply.payload);
	if (others > 0)
		print_error("warning: it caught %lld more; see: clusterctl workflow show %s --all", others,
		            DECIMAL(id));
	buffer_finish(&summary);
	reply_finish(&reply);
}
