/* The command `workflow request`, which sends a request to an instance and prints the reply. */
#include "ask.h"
#include "files.h"
#include "input.h"
#include "named_arguments.h"
#include "interrupt.h"

#include "base/memory.h"
#include "base/utf8.h"
#include "wire/content.h"
#include "wire/start.h"

#include <inttypes.h>
#include <stdio.h>

#define KEY_PREFIX "key:"

/* The parts of the native request. */
struct question {
	Clusterd__Wire__Request request;
	Clusterd__Wire__Signal signal;
	Clusterd__Wire__Start start;
	struct buffer value, args, idempotency_key;
	char *workflow;
	char fingerprint[CONTENT_HASH_SIZE];
};

static int check_usage(const struct arguments *arguments, struct error *error)
{
	static const char *const texts[] = {"--key", "--idempotency-key", "--start"};
	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
		const char *text = flag_value(arguments, texts[i]);
		if (text != NULL && (text[0] == '\0' || !utf8_is_text(slice_of(text))))
			return error_set(error, ERR_INVALID, "%s must be UTF-8 text and not empty", texts[i]);
	}
	for (int i = 0; i < 2; i++) {
		if (arguments->values[i][0] == '\0' || !utf8_is_text(slice_of(arguments->values[i])))
			return error_set(error, ERR_INVALID, "ID and NAME must be UTF-8 text and not empty");
	}
	if (flag_given(arguments, "--file") && arguments->value_count > 2)
		return error_set(error, ERR_INVALID,
		                 "pass the value either on the command line or with --file, not both");
	if (flag_given(arguments, "--args") && !flag_given(arguments, "--start"))
		return error_set(error, ERR_INVALID, "--args needs --start");
	if (flag_given(arguments, "--sheet") && !flag_given(arguments, "--start"))
		return error_set(error, ERR_INVALID, "--sheet needs --start");
	if ((flag_given(arguments, "--set") || flag_given(arguments, "--sheet-encoding")) &&
	    !flag_given(arguments, "--start"))
		return error_set(error, ERR_INVALID, "--set and --sheet-encoding need --start");
	long long id;
	if (flag_given(arguments, "--start") && json_integer(slice_of(arguments->values[0]), 1, INT64_MAX, &id) == 0)
		return error_set(error, ERR_INVALID, "--start needs the key of the instance, not an id; write key:%lld",
		                 id);
	return 0;
}

static int read_values(const struct arguments *arguments, struct question *question, struct error *error)
{
	const char *file = flag_value(arguments, "--file");
	const char *args = flag_value(arguments, "--args");
	int code = file != NULL ? read_json(file, &question->value, error)
	                        : read_json_word(arguments->value_count > 2 ? arguments->values[2] : "null",
	                                         &question->value, error);
	return code == 0 && args != NULL ? read_json(args, &question->args, error) : code;
}

static int address(const struct arguments *arguments, struct question *question, struct error *error)
{
	char *word = unconst(arguments->values[0]);
	char *name = unconst(arguments->values[1]);
	char *key = strncmp(word, KEY_PREFIX, strlen(KEY_PREFIX)) == 0 ? word + strlen(KEY_PREFIX) : word;
	long long id = 0;
	bool is_id = json_integer(slice_of(word), 1, INT64_MAX, &id) == 0;
	if (!flag_given(arguments, "--start")) {
		question->signal.instance = is_id ? (uint64_t)id : 0;
		question->signal.instance_key = is_id ? question->signal.instance_key : key;
		question->signal.name = name;
		question->signal.key = unconst(flag_or(arguments, "--key", ""));
		question->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_ASK;
		question->request.ask = &question->signal;
		return 0;
	}
	int code = parse_version(flag_value(arguments, "--start"), &question->workflow, &question->start.version,
	                         error);
	question->start.process = question->workflow;
	question->start.key = key;
	question->start.signal = name;
	question->start.signal_key = unconst(flag_or(arguments, "--key", ""));
	question->start.signal_value = (ProtobufCBinaryData){question->value.size, (uint8_t *)question->value.data};
	question->start.ask = true;
	start_attach(&question->request, &question->start);
	return code;
}

/* The cluster's keys are global, so this one is qualified with the instance as the user has named it. */
static void make_idempotent(const struct arguments *arguments, struct question *question)
{
	struct buffer *text = &question->idempotency_key;
	char instance[CONTENT_HASH_SIZE];
	json_quote(text, slice_of(arguments->values[1]));
	json_quote(text, slice_of(flag_or(arguments, "--key", "")));
	buffer_append_slice(text, buffer_slice(&question->value));
	content_hash(buffer_slice(text), question->fingerprint);
	content_hash(slice_of(arguments->values[0]), instance);
	buffer_clear(text);
	buffer_format(text, "request/%s/%s", instance, flag_value(arguments, "--idempotency-key"));
	question->request.idempotency_key = (char *)(uintptr_t)buffer_string(text);
	question->request.fingerprint = question->fingerprint;
}

static int print_reply(const struct reply *reply)
{
	const Clusterd__Wire__Reply *body = reply->response->reply;
	struct buffer message = BUFFER_EMPTY;
	if (body->state == CLUSTERD__WIRE__REPLY_STATE__REPLY_STATE_REPLIED) {
		printf("%.*s\n", SLICE_ARGS(reply->payload));
		return EXIT_DONE;
	}
	json_get_text(reply->payload, "message", &message);
	if (body->state == CLUSTERD__WIRE__REPLY_STATE__REPLY_STATE_REFUSED)
		print_error("workflow %" PRIu64 " refused the request: %s", body->instance, buffer_string(&message));
	else
		print_error("%s", buffer_string(&message));
	buffer_finish(&message);
	return EXIT_FAILED;
}

static int await_reply(struct context *context, uint64_t id, uint64_t instance)
{
	struct reply reply;
	interrupt_say("clusterctl: workflow %" PRIu64 " keeps the request, and may still act on it\n", instance);
	allow_time(context, MSEC_NEVER);
	int code = try_ask(context, REQUEST(await_reply, AwaitReply, .request = id, .wait = true), &reply);
	if (code == ERR_TIMEOUT)
		return FAIL_WITH(EXIT_TIME,
		                 "workflow %" PRIu64 " did not reply before the timeout; it keeps the request, and may "
		                 "still act on it\nSee: clusterctl workflow show %" PRIu64,
		                 instance, instance);
	if (code != 0)
		return report(context);
	code = print_reply(&reply);
	reply_finish(&reply);
	return code;
}

static int prepare_arguments(struct context *context, const struct arguments *arguments, struct question *question)
{
	Clusterd__Wire__Start *start = &question->start;
	int code = add_named_arguments(context, arguments, start, &question->args);
	struct slice json = slice_of(arena_string(&context->arena, buffer_slice(&question->args)));
	if (code == 0)
		code = upload_arguments(context, start->process, start->version, &context->arena, &start->words, 0,
		                        &json);
	buffer_clear(&question->args);
	buffer_append_slice(&question->args, json);
	return code;
}

static int send_question(struct context *context, const struct arguments *arguments, struct question *question)
{
	const struct buffer *payload = question->workflow != NULL ? &question->args : &question->value;
	struct reply reply;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (question->workflow != NULL && prepare_arguments(context, arguments, question) != 0)
		return report(context);
	if (client_ask(context->client, &question->request, payload->size != 0 ? buffer_slice(payload) : SLICE(""),
	               &reply, &context->error) != 0)
		return report(context);
	const Clusterd__Wire__Reply *accepted = reply.response->reply;
	code = accepted->state == CLUSTERD__WIRE__REPLY_STATE__REPLY_STATE_PENDING
	               ? await_reply(context, accepted->request, accepted->instance)
	               : print_reply(&reply);
	reply_finish(&reply);
	return code;
}

int run_request(struct context *context, const struct arguments *arguments)
{
	struct question question = {.request = CLUSTERD__WIRE__REQUEST__INIT,
	                            .signal = CLUSTERD__WIRE__SIGNAL__INIT,
	                            .start = CLUSTERD__WIRE__START__INIT};
	if (check_usage(arguments, &context->error) != 0) {
		report(context);
		return EXIT_USAGE;
	}
	int code = read_values(arguments, &question, &context->error);
	if (code == 0)
		code = address(arguments, &question, &context->error);
	if (code == 0 && flag_given(arguments, "--idempotency-key"))
		make_idempotent(arguments, &question);
	code = code != 0 ? report(context) : send_question(context, arguments, &question);
	buffer_finish(&question.value);
	buffer_finish(&question.args);
	buffer_finish(&question.idempotency_key);
	mem_free(question.workflow);
	return code;
}
