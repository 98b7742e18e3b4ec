/* The bulk forms of the actions in wire/instance_action_table.h. */
#include "queries/instance_actions.h"

#include "base/json.h"
#include "wire/content.h"
#include "wire/instance_action_table.h"

#include <inttypes.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

static void fill_retry(void *body, const struct action_options *options)
{
	((Clusterd__Wire__Retry *)body)->same_versions = options->same_versions;
	((Clusterd__Wire__Retry *)body)->force = options->force;
}

static void fill_move(void *body, const struct action_options *options)
{
	((Clusterd__Wire__MoveInstance *)body)->force = options->force;
}

static void fill_fork(void *body, const struct action_options *options)
{
	Clusterd__Wire__Fork *fork = body;
	fork->from_ref = options->from;
	fork->force = options->force;
	fork->once = options->is_bulk;
}

static void fill_signal(void *body, const struct action_options *options)
{
	Clusterd__Wire__Signal *signal = body;
	signal->name = (char *)(uintptr_t)options->signal;
	signal->key = (char *)(uintptr_t)(options->signal_key != NULL ? options->signal_key : "");
	signal->types = options->types;
}

#define CONTROL(action, label, past, node, route, bulk) \
	{.name = label, past, .request = BODY(CONTROL), .control = CONTROL_ON_WIRE(action), MEMBERS_OF bulk},
#define OTHER(...) {__VA_ARGS__},
static const struct instance_action actions[] = {INSTANCE_ACTIONS(CONTROL, OTHER)};

int action_find(const char *name, const struct instance_action **ret_action, struct error *error)
{
	struct buffer names = BUFFER_EMPTY;
	for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++) {
		if (strcmp(name, actions[i].name) == 0) {
			*ret_action = &actions[i];
			return 0;
		}
	}
	for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++)
		buffer_format(&names, "%s%s", i != 0 ? ", " : "", actions[i].name);
	error_set(error, ERR_NOT_FOUND, "the action must be one of %s, not \"%s\"", buffer_string(&names), name);
	buffer_finish(&names);
	return ERR_NOT_FOUND;
}

static bool takes_state(const struct instance_action *action, const char *state)
{
	bool unfinished = strcmp(state, "running") == 0 || strcmp(state, "paused") == 0;
	if (action->state != NULL && !action->takes_other_state)
		return strcmp(state, action->state) == 0;
	return (action->only & (unfinished ? ONLY_FINISHED : ONLY_UNFINISHED)) == 0;
}

int action_narrow(const struct instance_action *action, struct instance_filter *filter, struct error *error)
{
	if (action->request == BODY(RETRY) && filter->waiting != NULL)
		return 0; /* A blocked instance is still running. */
	if (action->request == BODY(CANCEL) && filter->state != NULL && strcmp(filter->state, "failed") == 0)
		return 0; /* Failed instances could still be retried, so the filter has to name them. */
	if (filter->state != NULL && !takes_state(action, filter->state))
		return error_set(error, ERR_INVALID, "a %s workflow cannot be %s", filter->state, action->past);
	if (filter->state == NULL)
		filter->state = action->state;
	filter->only |= action->only;
	return 0;
}

enum action_pass action_first_pass(const struct instance_action *action, const struct instance_filter *filter)
{
	return action->ends && filter->phase == NULL ? PASS_QUEUED : PASS_REST;
}

struct instance_filter action_filter_of_pass(const struct instance_filter *filter, enum action_pass pass)
{
	struct instance_filter narrowed = *filter;
	if (pass == PASS_QUEUED) {
		narrowed.phase = "queued";
		narrowed.only |= filter->queue == NULL ? ONLY_UNAWAITED : 0;
	}
	narrowed.only |= pass == PASS_AWAITING ? ONLY_BEHIND_QUEUE : 0;
	return narrowed;
}

/* The cluster's keys are global, so the one of a request names its action and its instance. */
static void add_key(const struct instance_action *action, const struct action_options *options, uint64_t id,
                    struct arena *arena, Clusterd__Wire__Request *request)
{
	struct buffer text = BUFFER_EMPTY;
	if (options->signal != NULL) {
		json_quote(&text, slice_of(options->signal));
		json_quote(&text, slice_of(options->signal_key != NULL ? options->signal_key : ""));
		buffer_append_slice(&text, options->value);
	} else {
		buffer_format(&text, "%d %u %d", options->same_versions, options->from, options->force);
	}
	request->fingerprint = arena_alloc(arena, CONTENT_HASH_SIZE);
	content_hash(buffer_slice(&text), request->fingerprint);
	buffer_clear(&text);
	buffer_format(&text, "%s/%" PRIu64 "/%s", action->name, id, options->idempotency_key);
	request->idempotency_key = arena_string(arena, buffer_slice(&text));
	buffer_finish(&text);
}

void action_prepare(const struct instance_action *action, const struct action_options *options, uint64_t id,
                    struct arena *arena, Clusterd__Wire__Request *request)
{
	const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(
		&clusterd__wire__request__descriptor, action->request);
	const ProtobufCMessageDescriptor *type = field->descriptor;
	char *body = arena_alloc(arena, type->sizeof_message);
	type->message_init((ProtobufCMessage *)(void *)body);
	memcpy(body + protobuf_c_message_descriptor_get_field_by_name(type, "instance")->offset, &id, sizeof id);
	if (action->control != 0)
		((Clusterd__Wire__Control *)(void *)body)->action = action->control;
	if (action->fill != NULL)
		action->fill(body, options);
	request->body_case = action->request;
	memcpy((char *)request + field->offset, &body, sizeof body);
	if (options->idempotency_key != NULL)
		add_key(action, options, id, arena, request);
}
