/* The commands that start a workflow and control it while it runs: start, wait, signal, pause, resume, cancel,
 * terminate, retry, fork and delete. */
#include "ask.h"
#include "dry_run.h"
#include "files.h"
#include "input.h"
#include "parse_time.h"
#include "named_arguments.h"
#include "queries/instance_statements.h"
#include "workflow_filter.h"

#include "base/memory.h"
#include "base/utf8.h"
#include "lang/parser.h"
#include "wire/start.h"
#include "registration.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

/* An empty text is most likely an unset variable, so it is not taken for an absent option. */
static int read_text_option(const struct arguments *arguments, const char *option, char **ret_text, struct error *error)
{
	const char *text = flag_value(arguments, option);
	if (text != NULL && (text[0] == '\0' || !utf8_is_text(slice_of(text))))
		return error_set(error, ERR_INVALID, "%s must be UTF-8 text and not empty", option);
	*ret_text = (char *)(uintptr_t)(text != NULL ? text : "");
	return 0;
}

static int read_duration_option(const struct arguments *arguments, const char *option, uint64_t *ret_ms,
                                struct error *error)
{
	const char *text = flag_value(arguments, option);
	msec ms = 0;
	if (text != NULL && (parser_duration(slice_of(text), &ms) != 0 || ms == 0))
		return error_set(error, ERR_INVALID, "%s must be a duration such as 90s or 2h, not \"%s\"", option,
		                 text);
	*ret_ms = (uint64_t)ms;
	return 0;
}

static int read_waiting_options(const struct arguments *arguments, Clusterd__Wire__Start *body, struct error *error)
{
	const char *at = flag_value(arguments, "--at");
	const char *delay = flag_value(arguments, "--delay");
	msec at_ms = 0;
	msec delay_ms = 0;
	if (at != NULL && (parser_duration(slice_of(at), &at_ms) == 0 || !parse_time(at, 0, &at_ms)))
		return error_set(
			error, ERR_INVALID,
			"--at must be a time such as 2026-03-01T14:30:00Z, not \"%s\"; for a duration, use --delay",
			at);
	if (delay != NULL && strcmp(delay, "0") != 0 && parser_duration(slice_of(delay), &delay_ms) != 0)
		return error_set(error, ERR_INVALID, "--delay must be a duration such as 90s or 2h, not \"%s\"", delay);
	if (read_duration_option(arguments, "--deadline", &body->deadline_ms, error) != 0 ||
	    read_duration_option(arguments, "--debounce", &body->debounce_ms, error) != 0 ||
	    read_duration_option(arguments, "--debounce-max", &body->debounce_max_ms, error) != 0)
		return error->code;
	body->at_ms = (uint64_t)at_ms;
	body->delay_ms = (uint64_t)delay_ms;
	return read_text_option(arguments, "--queue", &body->queue, error);
}

static int read_signal_options(const struct arguments *arguments, struct arena *arena, Clusterd__Wire__Start *body,
                               struct error *error)
{
	struct buffer json = BUFFER_EMPTY;
	char *value = NULL;
	int code = read_text_option(arguments, "--signal", &body->signal, error);
	if (code == 0)
		code = read_text_option(arguments, "--signal-key", &body->signal_key, error);
	if (code == 0)
		code = read_text_option(arguments, "--signal-value", &value, error);
	if (code == 0)
		code = read_json_word(value, &json, error);
	body->signal_value = (ProtobufCBinaryData){json.size, (uint8_t *)arena_string(arena, buffer_slice(&json))};
	buffer_finish(&json);
	body->reuse_key = flag_given(arguments, "--reuse-key");
	body->redeliver = flag_given(arguments, "--redeliver");
	return code;
}

/* `clusterctl run` does not have this option. */
static const char *each_path(const struct arguments *arguments)
{
	return arguments->command->run == run_start ? flag_value(arguments, "--each") : NULL;
}

static int read_start_options(const struct arguments *arguments, Clusterd__Wire__Start *body, struct buffer *json,
                              struct error *error)
{
	const char *key = flag_value(arguments, "--key");
	const char *priority_text = flag_value(arguments, "--priority");
	const char *path = flag_value(arguments, "--args");
	long long priority = 0;
	for (int i = 1; i < arguments->value_count; i++) {
		if (!utf8_is_text(slice_of(arguments->values[i])))
			return error_set(
				error, ERR_INVALID,
				"argument %d is not UTF-8 text; if it is a path, rename the file or its directory", i);
	}
	if (key != NULL && !utf8_is_text(slice_of(key)))
		return error_set(error, ERR_INVALID, "--key is not UTF-8 text");
	if (priority_text != NULL && json_integer(slice_of(priority_text), INT32_MIN, INT32_MAX, &priority) != 0)
		return error_set(error, ERR_INVALID, "--priority must be an integer, not \"%s\"", priority_text);
	if (path != NULL && arguments->value_count > 1)
		return error_set(error, ERR_INVALID,
		                 "pass the arguments either on the command line or with --args, not both; "
		                 "--set NAME=VALUE adds an argument to those of --args");
	if (each_path(arguments) != NULL &&
	    (path != NULL || flag_given(arguments, "--sheet") || flag_given(arguments, "--set") ||
	     arguments->value_count > 1 || flag_given(arguments, "--wait")))
		return error_set(error, ERR_INVALID, "--each cannot be combined with other arguments or with --wait");
	body->key = unconst(key != NULL ? key : "");
	body->priority = (int32_t)priority;
	body->words = unconst(arguments->values + 1);
	body->n_words = (size_t)arguments->value_count - 1;
	return path != NULL ? read_json(path, json, error) : 0;
}

uint64_t started_id(const Clusterd__Wire__Started *started)
{
	if (started->warning[0] != '\0')
		print_error("warning: %s", started->warning);
	return started->instance;
}

void tell_of_known_key(const Clusterd__Wire__Started *started, const char *key, const char *what)
{
	if (started->existed && started->warning[0] == '\0' && key[0] != '\0' && isatty(STDERR_FILENO))
		print_error("the key \"%s\" already started %s %" PRIu64 ", so no new %s was started", key, what,
		            started->instance, what);
}

static int read_result_options(struct context *context, const struct arguments *arguments, Clusterd__Wire__Start *body)
{
	struct buffer names = BUFFER_EMPTY;
	FLAG_EACH (rerun, arguments, "--rerun")
		buffer_format(&names, "%s,", rerun->value);
	body->rerun = arena_string(&context->arena, buffer_slice(&names));
	buffer_finish(&names);
	body->resume = flag_given(arguments, "--resume");
	body->no_cache = flag_given(arguments, "--no-cache");
	body->release_files = flag_given(arguments, "--release-files");
	body->keep_failed = flag_given(arguments, "--keep-failed");
	body->keep_going = flag_given(arguments, "--keep-going");
	body->expires = arguments->command->run == run_run;
	if (!utf8_is_text(slice_of(body->rerun)))
		return error_set(&context->error, ERR_INVALID, "--rerun is not UTF-8 text");
	return check_needs(context, REQUEST_WITH(start, body));
}

int prepare_start(struct context *context, const char *name, const struct arguments *arguments,
                  Clusterd__Wire__Start *body, struct slice *ret_payload)
{
	struct buffer json = BUFFER_EMPTY;
	struct buffer labels = BUFFER_EMPTY;
	char *process = NULL;
	int code = read_start_options(arguments, body, &json, &context->error);
	if (code == 0)
		code = read_waiting_options(arguments, body, &context->error);
	if (code == 0)
		code = read_signal_options(arguments, &context->arena, body, &context->error);
	if (code == 0)
		code = read_labels(arguments, &labels, &context->error);
	if (code == 0)
		code = read_result_options(context, arguments, body);
	body->labels = arena_string(&context->arena, buffer_slice(&labels));
	if (code == 0)
		code = parse_version(name, &process, &body->version, &context->error);
	if (code == 0) {
		body->process = arena_string(&context->arena, slice_of(process));
		code = add_named_arguments(context, arguments, body, &json);
	}
	*ret_payload = (struct slice){arena_string(&context->arena, buffer_slice(&json)), json.size};
	if (code == 0)
		code = upload_start_arguments(context, body, json.size != 0 ? ret_payload : NULL);
	mem_free(process);
	buffer_finish(&labels);
	buffer_finish(&json);
	return code;
}

int start_workflow(struct context *context, const char *name, const struct arguments *arguments, uint64_t *ret_id)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Start body = CLUSTERD__WIRE__START__INIT;
	struct slice payload;
	struct reply reply;
	int code = prepare_start(context, name, arguments, &body, &payload);
	start_attach(&request, &body);
	const char *each = each_path(arguments);
	if (code == 0)
		code = each != NULL ? start_each(context, &body, each)
		                    : client_ask(context->client, &request, payload, &reply, &context->error);
	if (code != 0 || each != NULL)
		return code;
	if ((code = check_same_start(reply.response, &context->error)) == 0 &&
	    reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED) {
		*ret_id = started_id(reply.response->started);
		/* A signal and a debounce are meant for an existing workflow, and have their effect on it. */
		if (body.signal[0] == '\0' && body.debounce_ms == 0)
			tell_of_known_key(reply.response->started, body.key, "workflow");
	}
	reply_finish(&reply);
	return code;
}

int run_start(struct context *context, const struct arguments *arguments)
{
	if (check_result_options(arguments, flag_given(arguments, "--wait")) != EXIT_DONE)
		return EXIT_USAGE;
	uint64_t id = 0;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (start_workflow(context, arguments->values[0], arguments, &id) != 0)
		return report(context);
	if (flag_given(arguments, "--wait"))
		return await_end_with_files(context, id, arguments);
	if (each_path(arguments) == NULL)
		printf("%" PRIu64 "\n", id);
	return EXIT_DONE;
}

int run_wait(struct context *context, const struct arguments *arguments)
{
	if (check_result_options(arguments, true) != EXIT_DONE)
		return EXIT_USAGE;
	uint64_t id;
	int code = find_instance(context, arguments->values[0], &id);
	if (code == 0)
		code = need_client(context);
	return code != 0 ? code : await_end_with_files(context, id, arguments);
}

int run_plain_action(struct context *context, const struct arguments *arguments)
{
	return run_action(context, arguments, strrchr(arguments->command->words, ' ') + 1, &(struct action_options){0});
}

int run_keep(struct context *context, const struct arguments *arguments)
{
	const char *action = flag_given(arguments, "--undo") ? "unkeep" : "keep";
	return run_action(context, arguments, action, &(struct action_options){0});
}

int run_purge(struct context *context, const struct arguments *arguments)
{
	struct slice row;
	int code = ask_row(context, SQL(SQL_PURGEABLE), &row);
	if (code != 0)
		return code;
	if (!flag_given(arguments, "--force"))
		return FAIL_WITH(EXIT_FAILED,
		                 "this would give up %lld failed workflows or their children, which could no longer be "
		                 "retried, and %lld keys, whose starts would run again; add --force to do so",
		                 cell_number(row, 0), cell_number(row, 1));
	do {
		if (try_send(context, REQUEST(purge, Purge, NO_FIELDS), SLICE("")) != 0)
			return report(context);
	} while (context->last_reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED);
	print_error("deleted %lld failed workflows or their children, and %lld keys", cell_number(row, 0),
	            cell_number(row, 1));
	return EXIT_DONE;
}

int run_move(struct context *context, const struct arguments *arguments)
{
	const struct action_options options = {.force = flag_given(arguments, "--force")};
	return run_action(context, arguments, "move", &options);
}

int run_retry(struct context *context, const struct arguments *arguments)
{
	const struct action_options options = {.same_versions = flag_given(arguments, "--same-versions"),
	                                       .force = flag_given(arguments, "--force")};
	return run_action(context, arguments, "retry", &options);
}

int run_fork(struct context *context, const struct arguments *arguments)
{
	const char *from = flag_value(arguments, "--from");
	long long ref = 0;
	if (from != NULL && json_integer(slice_of(from), 1, INT32_MAX, &ref) != 0)
		return FAIL_WITH(EXIT_USAGE, "--from must be the ref of a call, as in workflow show, not \"%s\"", from);
	const struct action_options options = {.from = (uint32_t)ref, .force = flag_given(arguments, "--force")};
	return run_action(context, arguments, "fork", &options);
}

int run_signal(struct context *context, const struct arguments *arguments)
{
	struct action_options options = {.signal_key = flag_value(arguments, "--key"),
	                                 .idempotency_key = flag_value(arguments, "--idempotency-key")};
	const char *path = flag_value(arguments, "--file");
	struct arguments target = *arguments;
	struct buffer value = BUFFER_EMPTY;
	int name_at = target.value_count = !flag_given(arguments, "--all");
	int given = arguments->value_count - name_at;
	if (given < 1 || given > 2) {
		fprintf(stderr, "usage: clusterctl workflow signal %s\nSee: clusterctl workflow signal --help\n",
		        arguments->command->usage);
		return EXIT_USAGE;
	}
	if (path != NULL && given == 2)
		return FAIL_WITH(EXIT_USAGE, "pass the value either on the command line or with --file, not both");
	if (options.idempotency_key != NULL &&
	    (options.idempotency_key[0] == '\0' || !utf8_is_text(slice_of(options.idempotency_key))))
		return FAIL_WITH(EXIT_USAGE, "--idempotency-key must be UTF-8 text and not empty");
	int code = path != NULL ? read_json(path, &value, &context->error)
	                        : read_json_word(given == 2 ? arguments->values[name_at + 1] : "null", &value,
	                                         &context->error);
	options.signal = arguments->values[name_at];
	options.value = buffer_slice(&value);
	code = code == 0 ? run_action(context, &target, "signal", &options) : report(context);
	buffer_finish(&value);
	return code;
}
