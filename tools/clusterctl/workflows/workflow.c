#include "ask.h"
#include "show_values.h"

#include "base/memory.h"
#include "queries/instance_statements.h"
#include "queries/workflows.h"
#include "records/unknown_id.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void print_warning(struct slice payload)
{
	struct buffer text = BUFFER_EMPTY;
	if (json_check(payload, NULL) == 0 && *json_get_text(payload, "warning", &text) != '\0')
		fprintf(stderr, "clusterctl: warning: %s\n", buffer_string(&text));
	buffer_finish(&text);
}

int ask_simple(struct context *context, Clusterd__Wire__Request *request, struct slice payload)
{
	struct reply reply;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (client_ask(context->client, request, payload, &reply, &context->error) != 0)
		return report(context);
	print_warning(reply.payload);
	reply_finish(&reply);
	return EXIT_DONE;
}

int ask_query(struct context *context, const char *sql, const char *const *parameters, size_t count, struct reply *ret_reply)
{
	return ask(context, QUERY(sql, parameters, count), ret_reply);
}

int print_query(struct context *context, const char *sql, const char *const *parameters, size_t count)
{
	struct reply reply;
	int code = ask_query(context, sql, parameters, count, &reply);
	if (code != 0)
		return code;
	output_report(context->form, &reply, stdout);
	reply_finish(&reply);
	return EXIT_DONE;
}

/* EXIT_FAILED and a message when there is no such row. */
static int ask_record(struct context *context, const char *what, const char *id, const char *sql, struct reply *ret_reply)
{
	int code = ask_query(context, sql, &id, 1, ret_reply);
	if (code != 0 || json_count(ret_reply->payload) > 0)
		return code;
	fprintf(stderr, "clusterctl: there is no %s with the id %s" RETENTION_HINT "\n", what, id);
	reply_finish(ret_reply);
	return EXIT_FAILED;
}

int need_row(struct context *context, const char *what, const char *table, const char *id)
{
	char sql[100];
	struct reply reply;
	snprintf(sql, sizeof sql, "SELECT 1 FROM %s WHERE id = CAST(?1 AS INTEGER)", table);
	int code = ask_record(context, what, id, sql, &reply);
	if (code == 0)
		reply_finish(&reply);
	return code;
}

int print_record(struct context *context, const char *what, const char *id, const char *sql)
{
	struct reply reply;
	int code = ask_record(context, what, id, sql, &reply);
	if (code != 0)
		return code;
	output_record(context->form, &reply, stdout);
	reply_finish(&reply);
	return EXIT_DONE;
}

int parse_version(const char *word, char **ret_name, uint32_t *ret_version, struct error *error)
{
	const char *at = strchr(word, '@');
	long long version = 0;
	if (at != NULL && json_integer(slice_of(at + 1), 1, UINT32_MAX, &version) != 0)
		return error_set(error, ERR_INVALID, "\"%s\": the version after @ must be a positive integer", word);
	*ret_name = at != NULL ? mem_format("%.*s", (int)(at - word), word) : mem_string(word);
	*ret_version = (uint32_t)version;
	return 0;
}

/* --- looking ------------------------------------------------------------------------------------------------------- */

/* A text; JSON: an object that has it as `member`. */
static int print_inspected(struct context *context, Clusterd__Wire__Inspect *what, const char *member)
{
	struct buffer quoted = BUFFER_EMPTY;
	struct reply reply;
	int code = ask(context, REQUEST_WITH(inspect, what), &reply);
	if (code != 0)
		return code;
	const char *text = reply.payload.data;
	size_t length = reply.payload.size;
	json_quote(&quoted, reply.payload);
	if (context->form == OUTPUT_TABLE)
		printf("%s%s", text, length > 0 && text[length - 1] == '\n' ? "" : "\n");
	else
		printf("{\"%s\":%s}\n", member, buffer_string(&quoted));
	buffer_finish(&quoted);
	reply_finish(&reply);
	return EXIT_DONE;
}

/* As JSON. When there is none, the node says so best. */
static int print_process(struct context *context, Clusterd__Wire__Inspect *what)
{
	char version[16];
	const char *parameters[2] = {what->process->name, version};
	struct reply reply;
	snprintf(version, sizeof version, "%u", what->process->version);
	int code = ask_query(context, DEFINITION_OF_NAME, parameters, 2, &reply);
	if (code != 0)
		return code;
	bool is_there = json_count(reply.payload) > 0;
	if (is_there)
		output_rows(context->form, &reply, stdout);
	reply_finish(&reply);
	return is_there ? EXIT_DONE : print_inspected(context, what, "source");
}

int run_process_show(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Inspect what = CLUSTERD__WIRE__INSPECT__INIT;
	Clusterd__Wire__InspectProcess process = CLUSTERD__WIRE__INSPECT_PROCESS__INIT;
	if (parse_version(arguments->values[0], &process.name, &process.version, &context->error) != 0)
		return report(context);
	process.term = flag_given(arguments, "--term");
	what.what_case = CLUSTERD__WIRE__INSPECT__WHAT_PROCESS;
	what.process = &process;
	int code;
	if (context->form == OUTPUT_TABLE || process.term)
		code = print_inspected(context, &what, "term");
	else
		code = print_process(context, &what);
	mem_free(process.name);
	return code;
}

int run_workflow_graph(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Inspect what = CLUSTERD__WIRE__INSPECT__INIT;
	Clusterd__Wire__InspectGraph graph = CLUSTERD__WIRE__INSPECT_GRAPH__INIT;
	const char *format = flag_value(arguments, "--format");
	if (format == NULL)
		format = context->form == OUTPUT_TABLE ? "dot" : "json";
	if (!check_text(format, "--format") || !check_text(arguments->values[0], "the workflow's name"))
		return EXIT_USAGE;
	if (parse_version(arguments->values[0], &graph.name, &graph.version, &context->error) != 0)
		return report(context);
	graph.format = unconst(format);
	what.what_case = CLUSTERD__WIRE__INSPECT__WHAT_GRAPH;
	what.graph = &graph;
	context->form = OUTPUT_TABLE; /* print the response as it is */
	int code = print_inspected(context, &what, NULL);
	mem_free(graph.name);
	return code;
}

static int inspect_instance(struct context *context, uint64_t id, const char *step)
{
	Clusterd__Wire__Inspect what = CLUSTERD__WIRE__INSPECT__INIT;
	Clusterd__Wire__InspectInstance instance = CLUSTERD__WIRE__INSPECT_INSTANCE__INIT;
	long long number = 0;
	if (step != NULL && json_integer(slice_of(step), 1, UINT32_MAX, &number) != 0) {
		fprintf(stderr, "clusterctl: --step must be a positive integer\n");
		return EXIT_USAGE;
	}
	instance.instance = id;
	instance.step = (uint32_t)number;
	what.what_case = CLUSTERD__WIRE__INSPECT__WHAT_INSTANCE;
	what.instance = &instance;
	return print_inspected(context, &what, "state");
}

int run_workflow_show(struct context *context, const struct arguments *arguments)
{
	uint64_t id;
	int code = find_instance(context, arguments->values[0], &id);
	if (code != 0)
		return code;
	if (flag_given(arguments, "--state") || flag_given(arguments, "--step"))
		return inspect_instance(context, id, flag_value(arguments, "--step"));
	return show_instance(context, id, flag_given(arguments, "--all"), flag_given(arguments, "--usage"));
}

/* --- history ------------------------------------------------------------------------------------------------------- */

/* One answer; *ret_more: it was cut at its limit, and others follow. */
static int print_some_events(struct context *context, const char *id, uint64_t *last_seq, struct output_table *table,
                             bool *ret_more)
{
	char after[24];
	const char *parameters[2] = {id, after};
	struct reply reply;
	snprintf(after, sizeof after, "%" PRIu64, *last_seq);
	Clusterd__Wire__Request *request = QUERY(context->form == OUTPUT_TABLE ? SQL_HISTORY_TABLE : SQL_HISTORY, parameters, 2);
	if (try_ask(context, request, &reply) != 0)
		return report(context);
	bool any = false;
	JSON_EACH (row, reply.payload) {
		*last_seq = (uint64_t)json_number(json_at(row, 0));
		any = true;
	}
	*ret_more = any && reply.response->rows->truncated;
	struct buffer shortened = BUFFER_EMPTY;
	struct reply shown = shorten_column(context, &reply, "what", &shortened);
	if (any || table->begun)
		output_more_rows(context->form, table, &shown, *ret_more, stdout);
	buffer_finish(&shortened);
	fflush(stdout);
	reply_finish(&reply);
	return EXIT_DONE;
}

static int print_events(struct context *context, const char *id, uint64_t *last_seq, struct output_table *table)
{
	bool more = true;
	int code = 0;
	while (code == 0 && more)
		code = print_some_events(context, id, last_seq, table, &more);
	return code;
}

/* Waits until the history has grown past what was shown; *ret_finished: it will not any more. */
static int await_growth(struct context *context, uint64_t id, uint64_t after, bool *ret_finished)
{
	struct reply reply;
	int code = try_ask_within(context, MSEC_NEVER, REQUEST(watch, Watch, .instance = id, .after = after), &reply);
	if (code != 0)
		return report(context);
	*ret_finished = reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_GROWN && reply.response->grown->finished;
	reply_finish(&reply);
	client_leave(context->client);
	return EXIT_DONE;
}

int run_history(struct context *context, const struct arguments *arguments)
{
	uint64_t id;
	uint64_t last_seq = 0;
	struct output_table table = {0};
	bool finished = false;
	char id_text[24];
	int code = find_instance(context, arguments->values[0], &id);
	if (code != 0)
		return code;
	snprintf(id_text, sizeof id_text, "%" PRIu64, id);
	if (flag_given(arguments, "--follow") && context->form == OUTPUT_JSON)
		context->form = OUTPUT_JSONL;
	code = need_row(context, "workflow", "pi_instance", id_text);
	if (code == 0)
		code = print_events(context, id_text, &last_seq, &table);
	if (code == 0 && flag_given(arguments, "--follow"))
		client_end_with_reader(context->client);
	while (code == 0 && flag_given(arguments, "--follow") && !finished) {
		code = await_growth(context, id, last_seq, &finished);
		if (code == 0)
			code = print_events(context, id_text, &last_seq, &table);
	}
	return code;
}
