/* Commands for extensions and RPC. Each is a call of an RPC service, most of them of the node's own. */
#include "ask.h"
#include "safe_streams.h"

#include "extension/clusterd_extension.h"

#include <errno.h>
#include <unistd.h>

#define NODE_SERVICE "clusterd"
#define GRACE_MS 2000 /* lets the node report the deadline before the client gives up */

int ask_service(struct context *context, const char *node, const char *service, const char *method,
                struct slice request, bool *ret_answered)
{
	int timeout = timeout_of(context);
	Clusterd__Wire__Request *message = REQUEST(call_service, CallService, .member = unconst(node),
	                                           .service = unconst(service), .method = unconst(method),
	                                           .timeout_ms = timeout < 0 ? INT32_MAX : (uint32_t)timeout);
	client_set_timeout(context->client, timeout < 0 ? MSEC_NEVER : (msec)timeout + GRACE_MS);
	*ret_answered = try_send(context, message, request) == 0;
	if (!*ret_answered)
		return context->error.code;
	const Clusterd__Wire__Response *response = context->last_reply.response;
	if (response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_SERVICE_REPLY)
		return error_set(&context->error, ERR_INVALID, "the node sent an unexpected response");
	int code = response->service_reply->code;
	return code != 0 ? error_set(&context->error, code, "%.*s", SLICE_ARGS(context->last_reply.payload)) : 0;
}

int call_service(struct context *context, const char *node, const char *service, const char *method,
                 struct slice request)
{
	bool answered;
	if (!check_text(node != NULL ? node : "", "the node") || !check_text(service, "the service") ||
	    !check_text(method, "the method"))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != 0 || ask_service(context, node, service, method, request, &answered) == 0)
		return code;
	if (!answered)
		return report(context);
	print_error("%s", context->error.text);
	return context->error.code == ERR_TIMEOUT ? EXIT_TIME : EXIT_FAILED;
}

static int show(struct context *context, const struct arguments *arguments, const char *method,
                void (*print)(enum output_form form, struct slice json, FILE *file))
{
	int code = call_service(context, flag_value(arguments, "--node"), NODE_SERVICE, method, SLICE(""));
	if (code == 0)
		print(context->form, context->last_reply.payload, stdout);
	return code;
}

static int change(struct context *context, const struct arguments *arguments, const char *method)
{
	struct buffer words = BUFFER_EMPTY;
	for (int i = 0; i < arguments->value_count; i++)
		buffer_append(&words, arguments->values[i], strlen(arguments->values[i]) + 1);
	int code = call_service(context, flag_value(arguments, "--node"), NODE_SERVICE, method, buffer_slice(&words));
	if (code == 0)
		fprintf(stderr, "%.*s", SLICE_ARGS(context->last_reply.payload));
	buffer_finish(&words);
	return code;
}

int run_extension_load(struct context *context, const struct arguments *arguments)
{
	return change(context, arguments, "load");
}

int run_extension_unload(struct context *context, const struct arguments *arguments)
{
	return change(context, arguments, "unload");
}

int run_extension_list(struct context *context, const struct arguments *arguments)
{
	return show(context, arguments, "extensions", output_objects);
}

int run_rpc_list(struct context *context, const struct arguments *arguments)
{
	return show(context, arguments, "services", output_objects);
}

int run_clock(struct context *context, const struct arguments *arguments)
{
	return show(context, arguments, "clock", output_object);
}

int run_stats(struct context *context, const struct arguments *arguments)
{
	return show(context, arguments, "stats", output_object);
}

static int read_request(struct context *context, struct buffer *out)
{
	size_t room = CLUSTERD_RPC_MESSAGE_MAX + 1;
	out->size = fread(buffer_reserve(out, room), 1, room, stdin);
	if (ferror(stdin))
		error_set(&context->error, ERR_IO, "cannot read standard input: %s", strerror(errno));
	else if (out->size == room)
		error_set(&context->error, ERR_LIMIT, "the request exceeds the limit of %u bytes",
		          CLUSTERD_RPC_MESSAGE_MAX);
	else
		return 0;
	return report(context);
}

int run_rpc_call(struct context *context, const struct arguments *arguments)
{
	const char *data = arguments->value_count > 2 ? arguments->values[2] : "";
	struct buffer request = BUFFER_EMPTY;
	int code = 0;
	if (strcmp(data, "-") == 0)
		code = read_request(context, &request);
	else
		buffer_append_string(&request, data);
	if (code == 0)
		code = call_service(context, flag_value(arguments, "--node"), arguments->values[0],
		                    arguments->values[1], buffer_slice(&request));
	buffer_finish(&request);
	if (code != 0)
		return code;
	struct slice answer = context->last_reply.payload;
	safe_streams_payload(answer.data, answer.size);
	if (isatty(STDOUT_FILENO) && answer.size > 0 && answer.data[answer.size - 1] != '\n')
		putchar('\n');
	return EXIT_DONE;
}
