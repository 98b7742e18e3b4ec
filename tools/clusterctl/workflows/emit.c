/* The command `workflow emit`. */
#include "ask.h"
#include "input.h"
#include "workflow_filter.h"

#include "wire/content.h"
#include "commands_workflows.h"

/* The key of an event is nearly always a text, so only --json-key is read as JSON. */
static char *read_key(struct context *context, const struct arguments *arguments)
{
	struct buffer key = BUFFER_EMPTY;
	if (flag_given(arguments, "--key"))
		json_quote(&key, slice_of(flag_value(arguments, "--key")));
	else
		buffer_append_string(&key, flag_or(arguments, "--json-key", ""));
	char *kept = arena_string(&context->arena, buffer_slice(&key));
	buffer_finish(&key);
	return kept;
}

/* The cluster's idempotency keys are global, so this one is qualified with the event. */
static void make_idempotent(struct context *context, const char *key, struct slice value,
                            Clusterd__Wire__Request *request)
{
	struct buffer text = BUFFER_EMPTY;
	json_quote(&text, slice_of(request->emit->key));
	buffer_append_slice(&text, value);
	request->fingerprint = arena_alloc(&context->arena, CONTENT_HASH_SIZE);
	content_hash(buffer_slice(&text), request->fingerprint);
	buffer_clear(&text);
	buffer_format(&text, "emit/%s/%s", request->emit->name, key);
	request->idempotency_key = arena_string(&context->arena, buffer_slice(&text));
	buffer_finish(&text);
}

int run_emit(struct context *context, const struct arguments *arguments)
{
	const char *once = flag_value(arguments, "--idempotency-key");
	struct buffer value = BUFFER_EMPTY;
	if (flag_given(arguments, "--key") && flag_given(arguments, "--json-key"))
		return FAIL_WITH(EXIT_USAGE, "pass either --key or --json-key, not both");
	if (once != NULL && !check_text(once, "--idempotency-key"))
		return EXIT_USAGE;
	Clusterd__Wire__Request *request = REQUEST(emit, Emit, .name = unconst(arguments->values[0]),
	                                           .key = read_key(context, arguments));
	int code = need_client(context);
	if (code != 0)
		return code;
	code = read_json_word(arguments->value_count == 2 ? arguments->values[1] : "null", &value, &context->error);
	if (code == 0 && once != NULL)
		make_idempotent(context, once, buffer_slice(&value), request);
	if (code == 0)
		code = try_send(context, request, buffer_slice(&value));
	buffer_finish(&value);
	if (code != 0)
		return report(context);
	printf("%.*s\n", SLICE_ARGS(context->last_reply.payload));
	return EXIT_DONE;
}
