/* Keeps the function of a scoped worker within its scope. The node that receives an answer adds the workflows of the
 * worker's credential to the answer's metadata, and an operation on anything else fails.
 *
 * A retry repeats failed operations without asking a worker, and so without a scope. A denied operation therefore keeps
 * a mark in place of its arguments, and fails again. */
#include "coordinator/state/functions/code_internal.h"

#include "base/json.h"
#include "base/utf8.h"
#include "catalog/tables/code.h"
#include "catalog/tables/control.h"
#include "coordinator/state/cluster/access.h"
#include "records/events.h"
#include "records/name_patterns.h"

#include <inttypes.h>

#define DENIED_ARGS "\"denied\""

struct slice scope_of_answer(const struct machine *machine, struct slice metadata)
{
	struct slice member;
	if (machine->version < FEATURE_SCOPED_TOKENS || json_check(metadata, NULL) != 0 ||
	    json_kind(metadata) != JSON_OBJECT || !json_member(metadata, SLICE("workflows"), &member) ||
	    json_kind(member) != JSON_STRING)
		return (struct slice){NULL, 0};
	return (struct slice){member.data + 1, member.size - 2};
}

static int check_queue(struct machine *machine, struct slice queue, struct slice scope, struct error *why)
{
	uint64_t first = 0;
	int code = catalog_queue_first(machine->catalog, queue, &first);
	if (code != 0 || first == 0 || (code = instance_in_scope(machine, first, scope)) < 0)
		return code;
	if (code == 0)
		error_set(why, ERR_DENIED, "permission denied: the worker's token cannot use the queue \"%.*s\"",
		          SLICE_ARGS(queue));
	return 0;
}

/* All workflows share keys and queues, so a scope may begin to use only those that are named after its workflows. */
static bool is_named_after(const struct call *call, struct slice workflow, struct slice name)
{
	return name.size == 0 || name_begins(workflow, name) || name_begins(call->owner->workflow->name, name);
}

static void deny_shared_name(const char *what, struct slice name, struct slice workflow, struct error *why)
{
	error_set(
		why, ERR_DENIED,
		"permission denied: the worker's token cannot use the %s \"%.*s\"; it must start with the name of the "
		"workflow in any case, as in \"%.*s-7\"",
		what, SLICE_ARGS(utf8_cut(name, 100)), SLICE_ARGS(workflow));
}

static int check_key(struct machine *machine, const struct call *call, struct slice workflow, struct slice key,
                     struct slice scope, struct error *why)
{
	uint64_t holder = 0;
	int code = key.size != 0 ? catalog_instance_by_key(machine->catalog, key, SLICE(""), &holder) : ERR_NOT_FOUND;
	if (code == ERR_NOT_FOUND && !is_named_after(call, workflow, key))
		deny_shared_name("key", key, workflow, why);
	if (code != 0 && code != ERR_CONFLICT)
		return code == ERR_NOT_FOUND ? 0 : code;
	if ((code = instance_in_scope(machine, holder, scope)) == 0)
		error_set(why, ERR_DENIED, KEY_OUTSIDE_SCOPE);
	return code < 0 ? code : 0;
}

static int check_start(struct machine *machine, const struct call *call, const struct code_command *command,
                       struct slice scope, struct error *why)
{
	int code = check_key(machine, call, command->name, command->key, scope, why);
	if (code != 0 || why->code != 0 || command->queue.size == 0)
		return code;
	if (!is_named_after(call, command->name, command->queue))
		deny_shared_name("queue", command->queue, command->name, why);
	return why->code != 0 ? 0 : check_queue(machine, command->queue, scope, why);
}

/* An instance outside the scope looks like one that does not exist. */
static int check_receiver(struct machine *machine, const struct call *call, const struct code_command *command,
                          struct slice scope, struct error *why)
{
	uint64_t id = 0;
	int code = operation_target(machine, call, command, &id);
	if (code != 0 || id == 0 || (code = instance_in_scope(machine, id, scope)) != 0)
		return code < 0 ? code : 0;
	if (command->instance_key.size != 0)
		error_set(why, ERR_NOT_FOUND, NO_SUCH_KEY, SLICE_ARGS(command->instance_key));
	else
		error_set(why, ERR_NOT_FOUND,
		          "workflow %" PRIu64 " does not exist, or is not among the workflows of the worker's token",
		          id);
	return 0;
}

static void check_event(const struct call *call, struct slice event, struct slice scope, struct error *why)
{
	struct arena arena = {0};
	if (!name_patterns_match(scope, name_with_prefix(&arena, name_prefix(call->owner->workflow->name), event)))
		error_set(why, ERR_DENIED,
		          "permission denied: the patterns of the worker's token do not match the event %.*s",
		          SLICE_ARGS(event));
	arena_finish(&arena);
}

/* A wait for several names keeps them in its key, and gets no events. */
static bool is_about_event(const struct machine *machine, const struct code_command *command)
{
	return machine->version >= FEATURE_START_RULES && event_of_signal(command->name).data != NULL &&
	       (command->op == CODE_SIGNAL || command_emits(command));
}

int operation_begin_in_scope(struct machine *machine, struct call *call, const struct code_command *command,
                             struct slice scope, struct error *error)
{
	struct error why = {0};
	int code = 0;
	if (scope.data == NULL || name_patterns_match_all(scope))
		return operation_begin(machine, call, command, error);
	struct slice name = command->op == CODE_CALL || command->op == CODE_START ? command->name : command->workflow;
	if (name.size != 0 && !name_patterns_match(scope, name))
		error_set(&why, ERR_DENIED, "permission denied: %.*s is not among the workflows of the worker's token",
		          SLICE_ARGS(name));
	else if (is_about_event(machine, command))
		check_event(call, event_of_signal(command->name), scope, &why);
	else if (command->op == CODE_START)
		code = check_start(machine, call, command, scope, &why);
	else if (command->workflow.size != 0)
		code = check_key(machine, call, command->workflow, command->instance_key, scope, &why);
	else if (command->op == CODE_SEND || command->op == CODE_ASK || command->op == CODE_AWAIT)
		code = check_receiver(machine, call, command, scope, &why);
	if (code != 0)
		return code_catalog_error(machine, code, error);
	if (why.code == 0)
		return operation_begin(machine, call, command, error);
	call->args = text_create(command->op == CODE_SIGNAL ? SLICE(DENIED_KEY) : SLICE(DENIED_ARGS));
	return code_catalog_error(machine, operation_refuse(machine, call, &why), error);
}

bool operation_was_denied(const struct machine *machine, const struct catalog_call *row)
{
	if (operation_of_kind(row->kind) == CODE_SIGNAL)
		return machine->version >= FEATURE_START_RULES && slice_is(row->args, DENIED_KEY);
	return machine->version >= FEATURE_SCOPED_TOKENS && slice_is(row->args, DENIED_ARGS);
}
