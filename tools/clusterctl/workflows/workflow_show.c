/* `workflow show`: an instance and its calls, with a time bar for each call and the reason why it waits. */
#include "ask.h"
#include "show_code.h"
#include "show_usage.h"
#include "show_values.h"
#include "timeline.h"

#include "base/memory.h"
#include "base/terminal.h"
#include "queries/instance_statements.h"
#include "recreate.h"

#include <inttypes.h>
#include <string.h>

#define SIGNALS_SHOWN 100
#define PROCESSES_EXPLAINED 10
#define CALLS_SHOWN 20 /* in a table, unless all are asked for */

/* A workflow value is embedded in JSON output, and is a text in a table. */
static void write_value(struct json_writer *json, const char *key, const char *value)
{
	if (key != NULL && value != NULL)
		json_write_raw(json, key, slice_of(value));
	else
		json_write_string(json, key, value);
}

static const char *const instance_columns[] = {"id",   "key",    "process", "version",    "state",
                                               "args", "result", "error",   "started_ms", "finished_ms"};

/* The rows are seq, name, key, value and the number of all such signals. */
static int ask_signals(struct context *context, uint64_t id, struct slice *ret_rows)
{
	char sql[300];
	snprintf(sql, sizeof sql,
	         context->form == OUTPUT_TABLE ? SQL_SIGNALS(SQL_SHORT_VALUE) : SQL_SIGNALS(SQL_WHOLE_VALUE),
	         (unsigned long long)id, (unsigned long long)id, (unsigned long long)SIGNALS_SHOWN);
	return ask_json(context, SQL(sql), ret_rows);
}

/* Writes each signal as an object, or as a row of a table. */
static void write_signals(struct json_writer *json, struct timeline *timeline, struct slice rows, bool as_objects)
{
	long long total = 0;
	JSON_EACH (row, rows) {
		total = cell_number(row, 4);
		(as_objects ? json_begin_object : json_begin_array)(json, NULL);
		json_write_raw(json, as_objects ? "seq" : NULL, json_at(row, 0));
		json_write_raw(json, as_objects ? "name" : NULL, json_at(row, 1));
		write_value(json, as_objects ? "key" : NULL, timeline_text(timeline, json_at(row, 2)));
		write_value(json, as_objects ? "value" : NULL, timeline_text(timeline, json_at(row, 3)));
		(as_objects ? json_end_object : json_end_array)(json);
	}
	if ((size_t)total > json_count(rows))
		print_error("showing %zu of %lld unconsumed signals; the table \"signal\" has all", json_count(rows),
		            total);
}

static void print_signals(struct timeline *timeline, struct slice signals)
{
	static const char *const columns[] = {"seq", "unconsumed signal", "key", "value", NULL};
	struct buffer rows = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	if (json_count(signals) == 0)
		return;
	json_begin_array(&json, NULL);
	write_signals(&json, timeline, signals, false);
	json_end_array(&json);
	putchar('\n');
	print_rows(columns, buffer_slice(&rows));
	buffer_finish(&rows);
}

static void write_instance(struct json_writer *json, const struct timeline *timeline, const char *const *keys)
{
	json_write_uint(json, keys[0], timeline->id);
	json_write_string(json, keys[1], timeline->key);
	json_write_string(json, keys[2], timeline->process);
	json_write_uint(json, keys[3], timeline->version);
	json_write_string(json, keys[4], timeline->state);
	write_value(json, keys[5], timeline->args);
	write_value(json, keys[6], timeline->result);
	json_write_string(json, keys[7], timeline->error);
	json_write_int(json, keys[8], timeline->started_ms);
	timeline_write_time(json, keys[9], timeline->finished_ms);
}

static void print_json(struct timeline *timeline, struct slice signals, struct slice usage,
                       const struct code_details *details, enum output_form form)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_array(&json, NULL);
	json_begin_object(&json, NULL);
	write_instance(&json, timeline, instance_columns);
	json_write_string(&json, "queue", timeline->queue);
	json_write_string(&json, "phase", timeline->phase);
	timeline_write_time(&json, "due_ms", timeline->due_ms);
	json_write_string(&json, "reason", timeline->reason);
	json_write_string(&json, "waiting", timeline->waiting);
	code_details_write(details, timeline, &json);
	json_begin_array(&json, "unconsumed_signals");
	write_signals(&json, timeline, signals, true);
	json_end_array(&json);
	usage_write(usage, &json);
	json_begin_array(&json, "calls");
	for (size_t i = 0; i < timeline->count; i++) {
		const struct timeline_call *call = &timeline->calls[i];
		json_begin_object(&json, NULL);
		json_write_uint(&json, "ref", call->ref);
		json_write_string(&json, "process", call->process);
		json_write_string(&json, "state", call->state);
		write_value(&json, "args", call->args);
		write_value(&json, "result", call->result);
		json_write_string(&json, "error", call->error);
		json_write_uint(&json, "attempts", call->attempts);
		json_write_string(&json, "node", call->node);
		json_write_int(&json, "called_ms", call->called_ms);
		timeline_write_time(&json, "returned_ms", call->returned_ms);
		timeline_write_time(&json, "started_ms", call->started_ms);
		json_write_string(&json, "reason", call->reason);
		json_write_string(&json, "waiting", call->waiting);
		if (call->source_instance != 0) {
			json_begin_object(&json, "reused_from");
			json_write_uint(&json, "instance", call->source_instance);
			json_write_uint(&json, "ref", call->source_ref);
			json_end_object(&json);
		}
		json_end_object(&json);
	}
	json_end_array(&json);
	json_end_object(&json);
	json_end_array(&json);
	output_array(form, buffer_slice(&text), stdout);
	buffer_finish(&text);
}

/* Ends the error after its first line, and returns the others, or NULL. */
static const char *split_error(struct timeline *timeline, struct buffer *first_line)
{
	const char *end = timeline->error != NULL ? strchr(timeline->error, '\n') : NULL;
	if (end == NULL)
		return NULL;
	buffer_append_slice(first_line, (struct slice){timeline->error, (size_t)(end - timeline->error)});
	timeline->error = buffer_string(first_line);
	return end[1] != '\0' ? end + 1 : NULL;
}

static void print_indented(struct slice text)
{
	for (bool at_start = true; text.size > 0;) {
		bool ends = text.data[0] == '\n';
		struct slice shown = terminal_next(&text);
		printf("%s%.*s", at_start && !ends ? "  " : "", ends ? 0 : (int)shown.size, shown.data);
		if (ends || text.size == 0)
			putchar('\n');
		at_start = ends;
	}
}

static void print_instance(const struct timeline *timeline, const struct code_details *details)
{
	enum { COUNT = sizeof instance_columns / sizeof instance_columns[0] };
	const char *columns[COUNT + 5 + OPTION_COLUMNS_MAX];
	static const char *const no_keys[COUNT] = {NULL};
	struct buffer rows = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	memcpy(columns, instance_columns, sizeof instance_columns);
	size_t count = COUNT;
	json_begin_array(&json, NULL);
	json_begin_array(&json, NULL);
	write_instance(&json, timeline, no_keys);
	if (timeline->queue != NULL) {
		columns[count++] = "queue";
		json_write_string(&json, NULL, timeline->queue);
	}
	if (timeline->phase != NULL) {
		columns[count++] = "phase";
		json_write_string(&json, NULL, timeline->phase);
	}
	count += instance_options_add(&details->options, columns + count, &json);
	if (details->parent != 0) {
		columns[count++] = "parent";
		json_write_uint(&json, NULL, details->parent);
	}
	if (timeline->waiting != NULL) {
		struct buffer text = BUFFER_EMPTY;
		columns[count++] = "waiting";
		buffer_format(&text, "%s: %s", timeline->reason, timeline->waiting);
		json_write_slice(&json, NULL, buffer_slice(&text));
		buffer_finish(&text);
	}
	if (timeline->due_ms != 0) {
		columns[count++] = "due_ms";
		json_write_int(&json, NULL, timeline->due_ms);
	}
	json_end_array(&json);
	json_end_array(&json);
	output_record(OUTPUT_TABLE, ROWS(columns, count, buffer_slice(&rows)), stdout);
	buffer_finish(&rows);
}

/* An operation on another instance is shown with what it does, such as "send paid". */
static void write_name(struct json_writer *json, const struct timeline_call *call)
{
	static const char *const plain[] = {"process", "run", "sleep", "signal", "child", NULL};
	struct buffer text = BUFFER_EMPTY;
	const char *const *kind = plain;
	while (*kind != NULL && strcmp(*kind, call->kind) != 0)
		kind++;
	if ((*kind == NULL || call->process[0] == '\0') && strcmp(call->kind, call->process) != 0)
		buffer_format(&text, "%s%s", call->kind, call->process[0] != '\0' ? " " : "");
	buffer_append_string(&text, call->process);
	json_write_string(json, NULL, buffer_string(&text));
	buffer_finish(&text);
}

static void write_row(struct json_writer *json, const struct timeline *timeline, const struct timeline_call *call)
{
	char source[80];
	snprintf(source, sizeof source, "reused from workflow %" PRIu64 ", call %u", call->source_instance,
	         call->source_ref);
	json_begin_array(json, NULL);
	json_write_uint(json, NULL, call->ref);
	write_name(json, call);
	json_write_string(json, NULL, call->state);
	json_write_uint(json, NULL, call->attempts);
	json_write_int(json, NULL, timeline_call_end(timeline, call) - call->called_ms);
	timeline_write_bar(json, timeline, call);
	json_write_string(json, NULL, call->source_instance != 0 ? source : call->waiting);
	write_short_value(json, call->args);
	if (call->result != NULL && strcmp(call->state, "failed") != 0)
		write_short_value(json, call->result);
	else
		write_error_summary(json, call->error, output_cell_width(true));
	json_end_array(json);
}

/* Marks up to `limit` more calls, the newest first, and returns their number. A NULL state stands for any. */
static size_t choose(const struct timeline *timeline, bool closed, const char *state, size_t limit, bool *shown)
{
	size_t count = 0;
	for (size_t i = timeline->count; i-- > 0 && count < limit;) {
		const struct timeline_call *call = &timeline->calls[i];
		if (shown[i] || (call->returned_ms != 0) != closed ||
		    (state != NULL && strcmp(call->state, state) != 0))
			continue;
		shown[i] = true;
		count++;
	}
	return count;
}

/* The scheduler's reasons are too long for their column, so the first one of each process precedes the table. */
static void print_reasons_of_jobs(const struct timeline *timeline, const bool *shown)
{
	struct buffer text = BUFFER_EMPTY;
	const char *named[PROCESSES_EXPLAINED];
	size_t count = 0;
	for (size_t i = 0; i < timeline->count && count < PROCESSES_EXPLAINED; i++) {
		const struct timeline_call *call = &timeline->calls[i];
		size_t known = 0;
		while (known < count && strcmp(named[known], call->process) != 0)
			known++;
		if (!shown[i] || !call->lacks_room || known < count)
			continue;
		named[count++] = call->process;
		buffer_format(&text, "%s: %s\n", call->process, call->waiting);
	}
	if (count > 0) {
		puts("waiting for room:");
		print_indented(buffer_slice(&text));
		putchar('\n');
	}
	buffer_finish(&text);
}

/* The open calls come first. Among too many, those that explain most are chosen. */
static void print_calls(struct context *context, struct timeline *timeline, size_t limit)
{
	bool *shown = mem_zero(timeline->count + 1);
	size_t count = choose(timeline, true, "failed", limit / 4, shown);
	count += choose(timeline, false, "backoff", limit / 4, shown);
	count += choose(timeline, false, "running", limit / 4, shown);
	count += choose(timeline, false, NULL, limit - count, shown);
	count += choose(timeline, true, NULL, limit - count, shown);
	reload_cut_values(context, timeline, shown);
	static const char *const columns[] = {"ref",      "process", "state", "attempts", "ms",
	                                      "timeline", "waiting", "args",  "outcome",  NULL};
	struct buffer rows = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	json_begin_array(&json, NULL);
	for (int closed = 0; closed < 2; closed++) {
		for (size_t i = 0; i < timeline->count; i++) {
			if (shown[i] && (timeline->calls[i].returned_ms != 0) == closed)
				write_row(&json, timeline, &timeline->calls[i]);
		}
	}
	json_end_array(&json);
	print_reasons_of_jobs(timeline, shown);
	print_rows(columns, buffer_slice(&rows));
	if (count < timeline->count)
		printf("(%zu of %zu calls; --all shows the others)\n", count, timeline->count);
	buffer_finish(&rows);
	mem_free(shown);
}

int show_instance(struct context *context, uint64_t id, bool all, bool with_usage)
{
	struct timeline timeline;
	enum timeline_values values = context->form == OUTPUT_TABLE ? VALUES_FOR_TABLE : VALUES_WHOLE;
	int code = timeline_load(timeline_source_of(context), id, values, &timeline);
	struct slice signals;
	struct code_details details = {0};
	struct buffer usage = BUFFER_EMPTY;
	if (code == 0)
		code = code_details_load(context, id, &details);
	if (code == 0)
		code = ask_signals(context, id, &signals);
	if (code == 0)
		code = timeline_add_sources(context, &timeline);
	if (code == 0 && (with_usage || context->form != OUTPUT_TABLE))
		code = usage_load(context, &timeline, &usage);
	if (code != 0) {
		buffer_finish(&usage);
		timeline_finish(&timeline);
		return code;
	}
	if (timeline.finished_ms == 0)
		timeline_add_reasons(context, &timeline);
	if (context->form != OUTPUT_TABLE) {
		print_json(&timeline, signals, buffer_slice(&usage), &details, context->form);
	} else {
		struct buffer first_line = BUFFER_EMPTY;
		const char *traceback = split_error(&timeline, &first_line);
		print_instance(&timeline, &details);
		putchar('\n');
		if (traceback != NULL) {
			print_indented(slice_of(traceback));
			putchar('\n');
		}
		if (timeline.error != NULL && print_failed_items(context, id, stdout))
			putchar('\n');
		if (timeline.error != NULL && print_recreate_hint(context, id, stdout))
			putchar('\n');
		if (with_usage)
			usage_print(buffer_slice(&usage), all ? SIZE_MAX : CALLS_SHOWN);
		print_calls(context, &timeline, all ? SIZE_MAX : CALLS_SHOWN);
		print_signals(&timeline, signals);
		code_details_print(&details, all);
		buffer_finish(&first_line);
	}
	buffer_finish(&usage);
	timeline_finish(&timeline);
	return 0;
}
