#include "files.h"

#include "base/json.h"
#include "base/memory.h"
#include "base/utf8.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool parse_id(struct context *context, const char *word, uint64_t *ret_id)
{
	long long id;
	(void)context;
	if (json_integer(slice_of(word), 1, (long long)1 << 53, &id) != 0) {
		fprintf(stderr, "clusterctl: the workflow id must be a positive integer, not \"%s\"\n", word);
		return false;
	}
	*ret_id = (uint64_t)id;
	return true;
}

int ask_simple(struct context *context, Clusterd__Wire__Request *request, struct slice payload)
{
	struct reply reply;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (client_ask(context->client, request, payload, &reply, &context->error) != 0)
		return report(context);
	reply_finish(&reply);
	return EXIT_DONE;
}

int ask_query(struct context *context, const char *sql, const char *const *parameters, size_t count, struct reply *ret_reply)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Query body = CLUSTERD__WIRE__QUERY__INIT;
	int code = need_client(context);
	if (code != 0)
		return code;
	body.sql = (char *)(uintptr_t)sql;
	body.parameters = (char **)(uintptr_t)parameters;
	body.n_parameters = count;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_QUERY;
	request.query = &body;
	return client_ask(context->client, &request, SLICE(""), ret_reply, &context->error) != 0 ? report(context) : 0;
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
	fprintf(stderr, "clusterctl: there is no %s with the id %s\n", what, id);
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

/* --- start, wait --------------------------------------------------------------------------------------------------- */

static int check_words(const char *const *words, int count, const char *key, struct error *error)
{
	for (int i = 0; i < count; i++) {
		if (!utf8_is_text(slice_of(words[i])))
			return error_set(error, ERR_INVALID, "argument %d is not UTF-8 text", i + 1);
	}
	return key == NULL || utf8_is_text(slice_of(key)) ? 0 : error_set(error, ERR_INVALID, "--key is not UTF-8 text");
}

int start_workflow(struct context *context, const char *name, const char *const *words, int word_count, const char *key,
                   uint64_t *ret_id)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Start body = CLUSTERD__WIRE__START__INIT;
	struct reply reply;
	int code = check_words(words, word_count, key, &context->error);
	if (code == 0)
		code = parse_version(name, &body.process, &body.version, &context->error);
	if (code != 0)
		return code;
	body.key = (char *)(uintptr_t)(key != NULL ? key : "");
	body.words = (char **)(uintptr_t)words;
	body.n_words = (size_t)word_count;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_START;
	request.start = &body;
	struct arena uploaded = {0};
	code = upload_arguments(context, body.process, body.version, &uploaded, &body.words, body.n_words, NULL);
	if (code == 0)
		code = client_ask(context->client, &request, SLICE(""), &reply, &context->error);
	arena_finish(&uploaded);
	mem_free(body.process);
	if (code != 0)
		return code;
	if (reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED)
		*ret_id = reply.response->started->instance;
	reply_finish(&reply);
	return 0;
}

int run_start(struct context *context, const struct arguments *arguments)
{
	uint64_t id = 0;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (start_workflow(context, arguments->values[0], arguments->values + 1, arguments->value_count - 1,
	                   arguments->flags[0], &id) != 0)
		return report(context);
	if (arguments->flags[1] != NULL)
		return await_end(context, id);
	printf("%" PRIu64 "\n", id);
	return EXIT_DONE;
}

int run_wait(struct context *context, const struct arguments *arguments)
{
	uint64_t id;
	if (!parse_id(context, arguments->values[0], &id))
		return EXIT_USAGE;
	int code = need_client(context);
	return code != 0 ? code : await_end_with_files(context, id, flag_value(arguments, "--output-dir"));
}

/* --- cancel, retry, signal ----------------------------------------------------------------------------------------- */

int run_cancel(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Cancel body = CLUSTERD__WIRE__CANCEL__INIT;
	if (!parse_id(context, arguments->values[0], &body.instance))
		return EXIT_USAGE;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CANCEL;
	request.cancel = &body;
	return ask_simple(context, &request, SLICE(""));
}

int run_retry(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Retry body = CLUSTERD__WIRE__RETRY__INIT;
	if (!parse_id(context, arguments->values[0], &body.instance))
		return EXIT_USAGE;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_RETRY;
	request.retry = &body;
	body.same_versions = arguments->flags[0] != NULL;
	return ask_simple(context, &request, SLICE(""));
}

int run_signal(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Signal body = CLUSTERD__WIRE__SIGNAL__INIT;
	const char *value = arguments->value_count > 2 ? arguments->values[2] : "null";
	if (!parse_id(context, arguments->values[0], &body.instance))
		return EXIT_USAGE;
	body.name = (char *)(uintptr_t)arguments->values[1];
	if (arguments->flags[0] != NULL)
		body.key = (char *)(uintptr_t)arguments->flags[0];
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_SIGNAL;
	request.signal = &body;
	return ask_simple(context, &request, slice_of(value));
}

/* --- looking ------------------------------------------------------------------------------------------------------- */

static bool is_state(const char *word)
{
	static const char *const states[] = {"", "running", "completed", "failed", "cancelled", "stuck"};
	for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
		if (strcmp(word, states[i]) == 0)
			return true;
	}
	return false;
}

int run_workflow_list(struct context *context, const struct arguments *arguments)
{
	const char *parameters[2] = {arguments->flags[0] != NULL ? arguments->flags[0] : "",
	                             arguments->flags[1] != NULL ? arguments->flags[1] : "50"};
	long long limit;
	if (json_integer(slice_of(parameters[1]), 1, 1000000, &limit) != 0) {
		fprintf(stderr, "clusterctl: --limit must be a number from 1 to 1000000\n");
		return EXIT_USAGE;
	}
	if (!is_state(parameters[0])) {
		fprintf(stderr, "clusterctl: --state must be running, completed, failed, cancelled or stuck, not \"%s\"\n", parameters[0]);
		return EXIT_USAGE;
	}
	const char *sql = context->form == OUTPUT_TABLE
	                          ? "SELECT id, process || '@' || version AS process, state, key, "
	                            "datetime(started_ms / 1000, 'unixepoch') AS started, "
	                            "finished_ms - started_ms AS ms, "
	                            "coalesce(result, error) AS outcome FROM pi_instance "
	                            "WHERE ?1 = '' OR state = ?1 ORDER BY id DESC LIMIT CAST(?2 AS INTEGER)"
	                          : "SELECT id, key, process, version, state, args, result, error, started_ms, finished_ms "
	                            "FROM pi_instance WHERE ?1 = '' OR state = ?1 ORDER BY id DESC LIMIT CAST(?2 AS INTEGER)";
	return print_query(context, sql, parameters, 2);
}

/* A text; JSON: an object that has it as `member`. */
static int print_inspected(struct context *context, Clusterd__Wire__Inspect *what, const char *member)
{
	struct buffer quoted = BUFFER_EMPTY;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	struct reply reply;
	int code = need_client(context);
	if (code != 0)
		return code;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_INSPECT;
	request.inspect = what;
	if (client_ask(context->client, &request, SLICE(""), &reply, &context->error) != 0)
		return report(context);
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
	int code = ask_query(context,
	                     "SELECT name, version, kind, signature, source, registered_ms FROM process "
	                     "WHERE name = ?1 AND CAST(?2 AS INTEGER) IN (0, version) ORDER BY version DESC LIMIT 1",
	                     parameters, 2, &reply);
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
	process.term = arguments->flags[0] != NULL;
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

int run_process_list(struct context *context, const struct arguments *arguments)
{
	if (arguments->flags[0] != NULL)
		return print_query(context, "SELECT name, version, kind, signature, registered_ms FROM process ORDER BY name, version",
		                   NULL, 0);
	return print_query(context,
	                   "SELECT name, max(version) AS version, kind, signature, registered_ms FROM process "
	                   "GROUP BY name ORDER BY name",
	                   NULL, 0);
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

static const char instance_sql[] = "SELECT id, key, process, version, state, args, result, error, started_ms, finished_ms "
                                   "FROM pi_instance WHERE id = CAST(?1 AS INTEGER)";

static char *reply_as_json(struct reply *take_reply)
{
	char *text = NULL;
	size_t size;
	FILE *file = open_memstream(&text, &size);
	output_rows(OUTPUT_JSON, take_reply, file);
	fclose(file);
	reply_finish(take_reply);
	return text;
}

/* One value: the workflow, whose last member is its calls. */
static int print_with_calls(struct context *context, const char *id)
{
	struct reply reply;
	char *instance = NULL;
	char *calls = NULL;
	int code = ask_record(context, "workflow", id, instance_sql, &reply);
	if (code == 0) {
		instance = reply_as_json(&reply);
		code = ask_query(context,
		                 "SELECT ref, process, state, args, result, error, attempts, node, called_ms, returned_ms "
		                 "FROM pi_call WHERE instance = CAST(?1 AS INTEGER) ORDER BY ref",
		                 &id, 1, &reply);
	}
	if (code == 0)
		calls = reply_as_json(&reply);
	if (code == 0) {
		bool lines = context->form == OUTPUT_JSONL;
		const char *row = instance + 1;              /* behind the [ */
		size_t size = strlen(row) - strlen("}]\n");
		calls[strlen(calls) - 1] = '\0';
		for (char *end = strchr(calls, '\n'); end != NULL; end = strchr(end, '\n'))
			*end = ' ';
		printf("%s%.*s,\"calls\":%s}%s\n", lines ? "" : "[", (int)size, row, calls, lines ? "" : "]");
	}
	free(instance);
	free(calls);
	return code;
}

int run_workflow_show(struct context *context, const struct arguments *arguments)
{
	uint64_t id;
	const char *parameters[1] = {arguments->values[0]};
	if (!parse_id(context, arguments->values[0], &id))
		return EXIT_USAGE;
	if (arguments->flags[0] != NULL || arguments->flags[1] != NULL)
		return inspect_instance(context, id, arguments->flags[1]);
	if (context->form != OUTPUT_TABLE)
		return print_with_calls(context, parameters[0]);
	int code = print_record(context, "workflow", parameters[0], instance_sql);
	if (code != 0)
		return code;
	putchar('\n');
	return print_query(context,
	                   "SELECT ref, process, state, attempts, returned_ms - called_ms AS ms, args, "
	                   "coalesce(result, error) AS outcome FROM pi_call WHERE instance = CAST(?1 AS INTEGER) ORDER BY ref",
	                   parameters, 1);
}

/* --- history ------------------------------------------------------------------------------------------------------- */

/* One answer; *ret_more: it was cut at its limit, and others follow. */
static int print_some_events(struct context *context, const char *id, uint64_t *last_seq, struct output_table *table,
                             bool *ret_more)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Query body = CLUSTERD__WIRE__QUERY__INIT;
	char after[24];
	const char *parameters[2] = {id, after};
	struct reply reply;
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	snprintf(after, sizeof after, "%" PRIu64, *last_seq);
	body.sql = (char *)(uintptr_t)(context->form == OUTPUT_TABLE
	                                       ? "SELECT seq, strftime('%H:%M:%f', time_ms / 1000.0, 'unixepoch') AS time, "
	                                         "kind, nullif(ref, 0) AS ref, process, "
	                                         "coalesce(args, result, detail) AS what "
	                                         "FROM pi_event WHERE instance = CAST(?1 AS INTEGER) AND seq > CAST(?2 AS INTEGER) "
	                                         "ORDER BY seq"
	                                       : "SELECT seq, instance, time_ms, kind, ref, process, args, result, detail "
	                                         "FROM pi_event WHERE instance = CAST(?1 AS INTEGER) AND seq > CAST(?2 AS INTEGER) "
	                                         "ORDER BY seq");
	body.parameters = (char **)(uintptr_t)parameters;
	body.n_parameters = 2;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_QUERY;
	request.query = &body;
	if (client_ask(context->client, &request, SLICE(""), &reply, &context->error) != 0)
		return report(context);
	json_iterate(&rows, reply.payload);
	bool any = false;
	while (json_next(&rows, &key, &row)) {
		struct json_iterator cells;
		struct slice value;
		long long seq;
		json_iterate(&cells, row);
		if (json_next(&cells, &key, &value) && json_integer(value, 0, INT64_MAX, &seq) == 0)
			*last_seq = (uint64_t)seq;
		any = true;
	}
	*ret_more = any && reply.response->rows->truncated;
	if (any || table->begun)
		output_more_rows(context->form, table, &reply, *ret_more, stdout);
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
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Watch body = CLUSTERD__WIRE__WATCH__INIT;
	struct reply reply;
	body.instance = id;
	body.after = after;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_WATCH;
	request.watch = &body;
	client_set_timeout(context->client, MSEC_NEVER);
	int code = client_ask(context->client, &request, SLICE(""), &reply, &context->error);
	client_set_timeout(context->client, context->timeout);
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
	if (!parse_id(context, arguments->values[0], &id))
		return EXIT_USAGE;
	if (arguments->flags[0] != NULL && context->form == OUTPUT_JSON)
		context->form = OUTPUT_JSONL;
	int code = need_row(context, "workflow", "pi_instance", arguments->values[0]);
	if (code == 0)
		code = print_events(context, arguments->values[0], &last_seq, &table);
	if (code == 0 && arguments->flags[0] != NULL)
		client_end_with_reader(context->client);
	while (code == 0 && arguments->flags[0] != NULL && !finished) {
		code = await_growth(context, id, last_seq, &finished);
		if (code == 0)
			code = print_events(context, arguments->values[0], &last_seq, &table);
	}
	return code;
}
