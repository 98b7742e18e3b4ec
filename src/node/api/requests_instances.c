/* Requests that start and control workflow instances. Values are checked here, on the leader, before a command is
 * proposed, so the state machine only sees valid ones. */
#include "node/api/handlers.h"

#include "base/json.h"

#include <inttypes.h>

#define PRIORITY_MAX 1000

static void propose_start(const struct request *request, const struct definition *workflow)
{
	const Clusterd__Wire__Start *body = request->message->start;
	struct buffer args = BUFFER_EMPTY;
	struct buffer warning = BUFFER_EMPTY;
	if (request_args(request, workflow, body->key, body->words, body->n_words, &args, &warning)) {
		struct command command = {.kind = COMMAND_START};
		command.start.process = workflow->name;
		command.start.version = workflow->version;
		command.start.key = slice_of(body->key);
		command.start.args = buffer_slice(&args);
		command.start.priority = body->priority;
		if (versions_current(request->node) >= FEATURE_ARGUMENT_WARNINGS)
			command.start.warning = buffer_slice(&warning);
		request_propose(request, &command);
	}
	buffer_finish(&warning);
	buffer_finish(&args);
}

void request_start(const struct request *request)
{
	const Clusterd__Wire__Start *body = request->message->start;
	struct slice name = slice_of(body->process);
	const struct definition *workflow = registry_find(machine_registry(request->node->machine), name,
	                                                  body->version);
	if (workflow == NULL)
		request_unknown(request, "workflow", name, body->version);
	else if (workflow->kind != DEFINITION_WORKFLOW)
		request_refuse(request, ERR_INVALID, "%s is a %s; only a workflow can be started", body->process,
		               definition_kind_name(workflow->kind));
	else if (body->priority < -PRIORITY_MAX || body->priority > PRIORITY_MAX)
		request_refuse(request, ERR_INVALID, "the priority must be between %d and %d, not %d", -PRIORITY_MAX,
		               PRIORITY_MAX, body->priority);
	else if (body->priority == 0 || request_supported(request, FEATURE_INSTANCE_CONTROL, "a priority"))
		propose_start(request, workflow);
}

/* Loads an unfinished instance, or NULL. Returns false if the node has failed. Call machine_trim when done with it. */
static bool load_instance(struct node *node, uint64_t id, struct running **ret_running)
{
	struct error error = {0};
	if (machine_load(node->machine, id, ret_running, &error) == 0)
		return true;
	node_fail(node, &error);
	return false;
}

static int need_json(const char *what, struct slice text, struct error *error)
{
	if (json_check(text, error) == 0)
		return 0;
	return error_prefix(error, "%s is not valid JSON (strings need \"quotes\")", what);
}

/* `command` holds the signal as the client sent it. */
static void propose_signal(const struct request *request, struct command *command)
{
	const char *name = request->message->signal->name;
	uint32_t limit = machine_settings(request->node->machine)->value_max;
	struct running *running;
	if (!load_instance(request->node, command->signal.instance, &running))
		return;
	if (running == NULL) {
		request_refuse(request, ERR_CONFLICT, "workflow %" PRIu64 " does not exist or is not running",
		               command->signal.instance);
		return;
	}
	const struct type *type = NULL;
	for (uint32_t i = 0; i < running->workflow->signal_count; i++) {
		if (slice_is(running->workflow->signals[i].name, name))
			type = running->workflow->signals[i].type;
	}
	if (type == NULL) {
		request_refuse(request, ERR_NOT_FOUND, "workflow %.*s does not accept a signal named \"%s\"",
		               SLICE_ARGS(running->workflow->name), name);
		return;
	}
	struct error error = {0};
	struct buffer value = BUFFER_EMPTY;
	int code = need_json("the key", command->signal.key, &error);
	if (code == 0)
		code = need_json("the value", command->signal.value, &error);
	if (code == 0)
		code = type_accept(type, command->signal.value, TYPE_ARGUMENT, &value, &error);
	if (code == 0 && value.size > limit)
		code = error_set(&error, ERR_LIMIT,
		                 "the value has %zu bytes; at most %u are allowed (setting value_max)", value.size,
		                 limit);
	if (code != 0) {
		request_refuse(request, code, "signal \"%s\": %s", name, error.text);
	} else if (request_value_ready(request, type, buffer_slice(&value))) {
		command->signal.key = json_trim(command->signal.key);
		command->signal.value = buffer_slice(&value);
		request_propose(request, command);
	}
	buffer_finish(&value);
}

void request_signal(const struct request *request)
{
	const Clusterd__Wire__Signal *body = request->message->signal;
	struct command command = {.kind = COMMAND_SIGNAL};
	command.signal.instance = body->instance;
	command.signal.name = slice_of(body->name);
	command.signal.key = body->key[0] != '\0' ? slice_of(body->key) : SLICE("null");
	command.signal.value = request->payload.size != 0 ? request->payload : SLICE("null");
	propose_signal(request, &command);
	machine_trim(request->node->machine);
}

void request_cancel(const struct request *request)
{
	struct command command = {.kind = COMMAND_CANCEL};
	command.cancel.instance = request->message->cancel->instance;
	request_propose(request, &command);
}

void request_control(const struct request *request)
{
	const Clusterd__Wire__Control *body = request->message->control;
	struct command command = {.kind = COMMAND_CONTROL};
	command.control.instance = body->instance;
	switch (body->action) {
	case CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_PAUSE:
		command.control.action = CONTROL_PAUSE;
		break;
	case CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_RESUME:
		command.control.action = CONTROL_RESUME;
		break;
	case CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_TERMINATE:
		command.control.action = CONTROL_TERMINATE;
		break;
	default:
		request_refuse(request, ERR_INVALID, "the action must be pause, resume or terminate");
		return;
	}
	if (request_supported(request, FEATURE_INSTANCE_CONTROL, "pausing, resuming or terminating a workflow"))
		request_propose(request, &command);
}

void request_retry(const struct request *request)
{
	const Clusterd__Wire__Retry *body = request->message->retry;
	struct command command = {.kind = COMMAND_RETRY};
	/* The numbers of new attempts must be higher than those of all dispatched ones. */
	node_calls_propose_assigned(request->node);
	command.retry.instance = body->instance;
	command.retry.more = machine_has_more_for(request->node->machine, body->instance);
	command.retry.renew = !body->same_versions && versions_current(request->node) >= FEATURE_RENEW;
	request_propose(request, &command);
}

void request_explain_instance(const struct request *request)
{
	struct running *running;
	struct buffer json = BUFFER_EMPTY;
	if (!load_instance(request->node, request->message->explain_instance->instance, &running))
		return;
	node_calls_explain(request->node, running, &json);
	machine_trim(request->node->machine);
	respond_text(request, buffer_slice(&json));
	buffer_finish(&json);
}
