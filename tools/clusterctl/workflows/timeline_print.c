/* Prints a timeline as a table, JSON or CSV, and implements `workflow metrics`. */
#include "ask.h"
#include "csv.h"
#include "timeline.h"

#include "base/memory.h"

#include <inttypes.h>
#include <string.h>

#define BAR_CELLS 20

const char *duration_text(msec duration, char text[DURATION_TEXT_SIZE])
{
	static const struct {
		msec size;
		char name;
	} units[] = {{86400000, 'd'}, {3600000, 'h'}, {60000, 'm'}};
	int size = 0;
	if (duration < 1000) {
		snprintf(text, DURATION_TEXT_SIZE, "%" PRId64 "ms", duration);
		return text;
	}
	for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
		if (duration >= units[i].size)
			size += snprintf(text + size, (size_t)(DURATION_TEXT_SIZE - size), "%" PRId64 "%c",
			                 duration / units[i].size, units[i].name);
		duration %= units[i].size;
	}
	if (duration != 0)
		snprintf(text + size, (size_t)(DURATION_TEXT_SIZE - size), "%gs", (double)duration / 1000);
	return text;
}

void print_rows(const char *const *columns, struct slice rows)
{
	size_t count = 0;
	while (columns[count] != NULL)
		count++;
	output_report(OUTPUT_TABLE, ROWS(columns, count, rows), stdout);
}

/* The boundary between cells that is nearest to a time. */
static int boundary_at(const struct timeline *timeline, msec time)
{
	msec elapsed = timeline->end_ms - timeline->started_ms;
	return elapsed > 0 ? (int)(((time - timeline->started_ms) * BAR_CELLS + elapsed / 2) / elapsed) : 0;
}

void timeline_write_bar(struct json_writer *json, const struct timeline *timeline, const struct timeline_call *call)
{
	struct buffer bar = BUFFER_EMPTY;
	int first = boundary_at(timeline, call->called_ms);
	int end = boundary_at(timeline, timeline_call_end(timeline, call));
	/* Even the shortest call gets one cell. */
	first = first < BAR_CELLS ? first : BAR_CELLS - 1;
	end = end > first ? end : first + 1;
	int running = call->started_ms != 0 ? boundary_at(timeline, call->started_ms) : BAR_CELLS;
	if (call->started_ms != 0 && running >= end)
		running = end - 1;
	for (int i = 0; i < BAR_CELLS; i++) {
		const char *cell = i < running ? "░" : "█";
		buffer_append_string(&bar, i >= first && i < end ? cell : "·");
	}
	json_write_slice(json, NULL, buffer_slice(&bar));
	buffer_finish(&bar);
}

void timeline_write_time(struct json_writer *json, const char *key, msec time)
{
	if (time != 0)
		json_write_int(json, key, time);
	else
		json_write_null(json, key);
}

static void print_critical_path(const struct timeline *timeline)
{
	enum { SHOWN_MAX = 20 };
	size_t count = 0;
	for (size_t i = 0; i < timeline->count; i++) {
		const struct timeline_call *call = &timeline->calls[i];
		if (call->critical && ++count <= SHOWN_MAX)
			printf("%s%s (%u)", count == 1 ? "\ncritical path: " : " → ", call->process, call->ref);
	}
	if (count > SHOWN_MAX)
		printf(" → %zu more", count - SHOWN_MAX);
	if (count > 0)
		putchar('\n');
}

static void print_summary(const struct timeline *timeline)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	char duration[DURATION_TEXT_SIZE];
	msec waited = timeline->between_ms;
	msec ran = 0;
	for (size_t i = 0; i < timeline->count; i++) {
		waited += timeline_wait_ms(timeline, &timeline->calls[i]);
		ran += timeline_run_ms(timeline, &timeline->calls[i]);
	}
	json_begin_object(&json, NULL);
	json_write_string(&json, "workflow", timeline->process);
	json_write_string(&json, "state", timeline->state);
	if (timeline->waiting != NULL)
		json_write_string(&json, "waiting", timeline->waiting);
	if (timeline->result != NULL)
		json_write_string(&json, "result", timeline->result);
	if (timeline->error != NULL)
		json_write_string(&json, "error", timeline->error);
	json_write_string(&json, "elapsed", duration_text(timeline->end_ms - timeline->started_ms, duration));
	json_write_uint(&json, "calls", timeline->count);
	json_write_string(&json, "total wait", duration_text(waited, duration));
	if (timeline->between_ms > 0)
		json_write_string(&json, "between calls", duration_text(timeline->between_ms, duration));
	json_write_string(&json, "total run", duration_text(ran, duration));
	json_end_object(&json);
	output_object(OUTPUT_TABLE, buffer_slice(&text), stdout);
	buffer_finish(&text);
}

static void print_table(const struct timeline *timeline)
{
	static const char *const columns[] = {"ref",  "process", "state",    "attempts", "at",
	                                      "wait", "run",     "timeline", "waiting",  NULL};
	struct buffer rows = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	char text[DURATION_TEXT_SIZE];
	print_summary(timeline);
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < timeline->count; i++) {
		const struct timeline_call *call = &timeline->calls[i];
		json_begin_array(&json, NULL);
		json_write_uint(&json, NULL, call->ref);
		json_write_string(&json, NULL, call->process);
		json_write_string(&json, NULL, call->state);
		json_write_uint(&json, NULL, call->attempts);
		json_write_string(&json, NULL, duration_text(call->called_ms - timeline->started_ms, text));
		json_write_string(&json, NULL, duration_text(timeline_wait_ms(timeline, call), text));
		json_write_string(&json, NULL, duration_text(timeline_run_ms(timeline, call), text));
		timeline_write_bar(&json, timeline, call);
		json_write_string(&json, NULL, call->waiting);
		json_end_array(&json);
	}
	json_end_array(&json);
	if (timeline->count > 0) {
		putchar('\n');
		print_rows(columns, buffer_slice(&rows));
	}
	print_critical_path(timeline);
	buffer_finish(&rows);
}

static void write_wait(struct json_writer *json, const char *reason, const char *message)
{
	if (reason == NULL)
		return;
	json_write_string(json, "reason", reason);
	json_write_string(json, "waiting", message);
}

static void write_call(struct json_writer *json, const struct timeline *timeline, const struct timeline_call *call)
{
	json_begin_object(json, NULL);
	json_write_uint(json, "ref", call->ref);
	json_write_string(json, "kind", call->kind);
	json_write_string(json, "process", call->process);
	json_write_string(json, "state", call->state);
	json_write_uint(json, "attempts", call->attempts);
	json_write_string(json, "node", call->node);
	json_write_int(json, "offset_ms", call->called_ms - timeline->started_ms);
	json_write_int(json, "wait_ms", timeline_wait_ms(timeline, call));
	json_write_int(json, "run_ms", timeline_run_ms(timeline, call));
	json_write_int(json, "elapsed_ms", timeline_call_end(timeline, call) - call->called_ms);
	write_wait(json, call->reason, call->waiting);
	if (call->args != NULL) {
		json_write_raw(json, "args", slice_of(call->args));
		json_write_raw(json, "result", slice_of(call->result != NULL ? call->result : ""));
		json_write_string(json, "error", call->error);
	}
	json_end_object(json);
}

static void print_json(const struct timeline *timeline)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_write_uint(&json, "id", timeline->id);
	json_write_string(&json, "process", timeline->process);
	json_write_string(&json, "state", timeline->state);
	json_write_raw(&json, "result", slice_of(timeline->result != NULL ? timeline->result : ""));
	json_write_string(&json, "error", timeline->error);
	json_write_int(&json, "started_ms", timeline->started_ms);
	timeline_write_time(&json, "finished_ms", timeline->finished_ms);
	json_write_int(&json, "elapsed_ms", timeline->end_ms - timeline->started_ms);
	json_write_int(&json, "between_calls_ms", timeline->between_ms);
	write_wait(&json, timeline->reason, timeline->waiting);
	json_begin_array(&json, "calls");
	for (size_t i = 0; i < timeline->count; i++)
		write_call(&json, timeline, &timeline->calls[i]);
	json_end_array(&json);
	json_begin_array(&json, "critical_path");
	for (size_t i = 0; i < timeline->count; i++) {
		if (timeline->calls[i].critical)
			json_write_uint(&json, NULL, timeline->calls[i].ref);
	}
	json_end_array(&json);
	json_end_object(&json);
	output_json(buffer_slice(&text), stdout);
	buffer_finish(&text);
}

static void print_csv_text(const char *text)
{
	putchar(',');
	csv_print_text(slice_of(text != NULL ? text : ""), false);
}

static void print_csv_rows(const struct timeline *timeline)
{
	printf("%" PRIu64, timeline->id);
	print_csv_text(timeline->key);
	printf(",,workflow,%s,%s,,,0,,,%" PRId64 "\n", timeline->process, timeline->state,
	       timeline->end_ms - timeline->started_ms);
	for (size_t i = 0; i < timeline->count; i++) {
		const struct timeline_call *call = &timeline->calls[i];
		printf("%" PRIu64, timeline->id);
		print_csv_text(timeline->key);
		printf(",%u,%s", call->ref, call->kind);
		print_csv_text(call->process);
		print_csv_text(call->state);
		print_csv_text(call->node);
		printf(",%u,%" PRId64 ",%" PRId64 ",%" PRId64 ",%" PRId64 "\n", call->attempts,
		       call->called_ms - timeline->started_ms, timeline_wait_ms(timeline, call),
		       timeline_run_ms(timeline, call), timeline_call_end(timeline, call) - call->called_ms);
	}
}

static void print_csv_header(void)
{
	puts("instance,key,ref,kind,process,state,node,attempts,offset_ms,wait_ms,run_ms,elapsed_ms");
}

static void print_csv(const struct timeline *timeline)
{
	print_csv_header();
	print_csv_rows(timeline);
}

bool timeline_format_of(const struct context *context, const struct arguments *arguments,
                        enum timeline_format *ret_format)
{
	static const char *const names[] = {"table", "json", "csv", "html"};
	const char *name = flag_value(arguments, "--format");
	if (name == NULL)
		name = context->form == OUTPUT_TABLE ? "table" : "json";
	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
		if (strcmp(name, names[i]) == 0) {
			*ret_format = (enum timeline_format)i;
			return true;
		}
	}
	return FAIL_WITH(false, "--format must be table, json, csv or html, not \"%s\"", name);
}

void timeline_print(const struct timeline *timeline, enum timeline_format format)
{
	static void (*const printers[])(const struct timeline *) = {print_table, print_json, print_csv,
	                                                            timeline_print_html};
	printers[format](timeline);
}

/* `position` is that of the instance among several, or -1 if it is the only one that was asked for. */
static int print_metrics(struct context *context, uint64_t id, enum timeline_format format, long position)
{
	struct timeline timeline;
	int code = timeline_load(timeline_source_of(context), id, VALUES_NONE, &timeline);
	if (code == 0)
		code = timeline_mark_critical_path(timeline_source_of(context), &timeline);
	if (code == 0 && timeline.finished_ms == 0)
		timeline_add_reasons(context, &timeline);
	if (code == 0 && position >= 0 && format == TIMELINE_TABLE)
		printf("%sinstance %" PRIu64 "\n", position > 0 ? "\n" : "", id);
	if (code == 0 && format == TIMELINE_CSV && position > 0)
		print_csv_rows(&timeline);
	else if (code == 0)
		timeline_print(&timeline, format);
	timeline_finish(&timeline);
	return code;
}

int run_workflow_metrics(struct context *context, const struct arguments *arguments)
{
	enum timeline_format format;
	uint64_t *ids = NULL;
	size_t count = 0;
	bool single = arguments->value_count == 1;
	if (!timeline_format_of(context, arguments, &format))
		return EXIT_USAGE;
	if (format == TIMELINE_HTML && !single)
		return FAIL_WITH(EXIT_USAGE, "--format html shows one workflow; give its id, or use csv");
	int code = select_instances(context, arguments, &ids, &count);
	if (code == 0 && count == 0)
		print_error("no workflow matches the filters");
	if (code == 0 && count == 0 && format == TIMELINE_CSV)
		print_csv_header();
	for (size_t i = 0; i < count && code == 0; i++)
		code = print_metrics(context, ids[i], format, single ? -1 : (long)i);
	mem_free(ids);
	return code;
}
