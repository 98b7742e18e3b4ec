/* The commands `workflow emit` and `workflow events`. */
#include "ask.h"
#include "input.h"
#include "workflow_filter.h"

#include "base/json.h"
#include "queries/instance_statements.h"
#include "wire/content.h"
#include "workflow/types/normal_key.h"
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
	if (request->emit->again != 0)
		buffer_format(&text, "again %s", DECIMAL(request->emit->again));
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
	uint64_t again = 0;
	if (flag_given(arguments, "--key") && flag_given(arguments, "--json-key"))
		return FAIL_WITH(EXIT_USAGE, "pass either --key or --json-key, not both");
	if (!flag_number(arguments, "--again", &again))
		return EXIT_USAGE;
	if (flag_given(arguments, "--again") && (again == 0 || arguments->value_count == 2))
		return FAIL_WITH(EXIT_USAGE, "--again needs the id of an event, which has the value; omit the value");
	if (once != NULL && !check_text(once, "--idempotency-key"))
		return EXIT_USAGE;
	Clusterd__Wire__Request *request = REQUEST(emit, Emit, .name = unconst(arguments->values[0]),
	                                           .key = read_key(context, arguments), .again = again);
	int code = need_client(context);
	if (code != 0)
		return code;
	if (again == 0)
		code = read_json_word(arguments->value_count == 2 ? arguments->values[1] : "null", &value,
		                      &context->error);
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

/* Leaves the time at 0 if the option is not given. */
static bool read_bound(const char *option, const char *text, msec *ret_time)
{
	return text == nullptr || read_time_bound(option, text, ret_time);
}

int run_event_list(struct context *context, const struct arguments *arguments)
{
	const char *name = arguments->value_count == 1 ? arguments->values[0] : "";
	const char *key = read_key(context, arguments), *instance = flag_value(arguments, "--instance");
	uint64_t limit = 50, id = 0;
	msec since = 0, until = 0;
	if (flag_given(arguments, "--key") && flag_given(arguments, "--json-key"))
		return FAIL_WITH(EXIT_USAGE, "pass either --key or --json-key, not both");
	if (flag_given(arguments, "--json-key") && json_check(slice_of(key), nullptr) != 0)
		return FAIL_WITH(EXIT_USAGE, "--json-key must be JSON; use --key for a text");
	if (!check_text(name, "the name") || !check_text(key, "the key") ||
	    !flag_number(arguments, "--limit", &limit) ||
	    !read_bound("--since", flag_value(arguments, "--since"), &since) ||
	    !read_bound("--until", flag_value(arguments, "--until"), &until))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != 0 || (instance != nullptr && (code = find_instance(context, instance, &id)) != 0))
		return code;
	struct buffer own = BUFFER_EMPTY;
	if (key[0] != '\0')
		key = arena_string(&context->arena, key_normalize(json_trim(slice_of(key)), &own));
	buffer_finish(&own);
	const char *const parameters[] = {name,
	                                  key,
	                                  DECIMAL(since),
	                                  until != 0 ? DECIMAL(until) : "",
	                                  instance != nullptr ? DECIMAL(id) : "",
	                                  DECIMAL(limit)};
	const char *sql = instance != nullptr ? SQL_EVENTS_OF_INSTANCE
	                  : name[0] != '\0'   ? SQL_EVENTS_OF_NAME
	                                      : SQL_ALL_EVENTS;
	return print_query(context, sql, parameters, sizeof parameters / sizeof *parameters);
}
