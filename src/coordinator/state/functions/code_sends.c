/* The operations `send` and `ask` of a workflow function. Each becomes the command that a client would have sent: a
 * signal, or a start with a signal. An `ask` stays open until its request is settled, and keeps the request's id in place
 * of an attempt's number. */
#include "coordinator/state/functions/code_internal.h"

#include "base/json.h"
#include "coordinator/state/instances/cleanup.h"
#include "coordinator/state/instances/emitting.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/instances/signals.h"
#include "coordinator/state/workload.h"
#include "records/events.h"

#include <inttypes.h>

/* Adds to a start or a signal what the operation asks for. */
static struct signal_source address(struct machine *machine, const struct call *call,
                                    const struct code_command *command, Log__Entry *entry)
{
	bool asks = command->op == CODE_ASK;
	entry->wants_reply = asks;
	entry->redeliver = command->workflow.size != 0 && (asks || command->redeliver);
	entry->traceparent = to_bytes(operation_traceparent(machine, call, command));
	return (struct signal_source){.asker = asks ? call->owner->id : 0, .asker_ref = asks ? call->ref : 0};
}

/* --- sending --- */

static int send_to_instance(struct machine *machine, const struct call *call, const struct code_command *command,
                            uint64_t id, struct answer *ret_answer, struct error *error)
{
	struct buffer key = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	struct running *target;
	struct error why = {0};
	int code = machine_load(machine, id, &target, error);
	if (code != 0)
		return code;
	if (target == NULL)
		error_set(&why, ERR_NOT_FOUND, "workflow %" PRIu64 " does not exist or is not running", id);
	else if (value_check_size(machine, "the key", command->key, &why) == 0)
		signal_accept(machine, target->workflow, command->name, command->key, command->value, &key, &value,
		              &why);
	if (why.code != 0)
		*ret_answer = answer_error(why.code, "%s", why.text);
	else if (command->op == CODE_SEND && running_is_ending(machine, target, command->name))
		code = code_catalog_error(machine, warn_of_signal_to_cleanup(machine, call->owner->id, id), error);
	if (why.code == 0 && code == 0) {
		Log__Entry signal = ENTRY_SIGNAL(.instance = id, .name = to_bytes(command->name),
		                                 .key = to_bytes(buffer_slice(&key)),
		                                 .value = to_bytes(buffer_slice(&value)),
		                                 .types = to_bytes(command->types));
		code = apply_signal(machine, &signal, address(machine, call, command, &signal), ret_answer, error);
	}
	buffer_finish(&key);
	buffer_finish(&value);
	return code;
}

static int send_with_start(struct machine *machine, const struct call *call, const struct code_command *command,
                           struct answer *ret_answer, struct error *error)
{
	const struct code_command wanted = {.name = command->workflow, .value = command->args};
	const struct definition *workflow = NULL;
	struct buffer args = BUFFER_EMPTY;
	struct error why;
	int code = 0;
	if (value_check_size(machine, "the key", command->key, &why) == 0)
		workflow = operation_resolve(machine, &wanted, DEFINITION_WORKFLOW, &args, &why);
	if (workflow == NULL) {
		*ret_answer = answer_error(why.code, "%s", why.text);
	} else {
		Log__Entry start = LOG_ENTRY(
			BODY_START(.process = to_bytes(workflow->name), .version = workflow->version,
		                   .key = to_bytes(command->instance_key), .args = to_bytes(buffer_slice(&args)),
		                   .priority = call->owner->priority, .reuse_key = true,
		                   .signal = to_bytes(command->name), .signal_key = to_bytes(command->key),
		                   .signal_value = to_bytes(command->value), .signal_types = to_bytes(command->types),
		                   .args_types = to_bytes(command->args_types)),
			.started_by = to_bytes(started_by_slice(call->owner->started_by)));
		code = apply_start(machine, &start, address(machine, call, command, &start), ret_answer, error);
	}
	buffer_finish(&args);
	return code;
}

static int await_reply(struct machine *machine, struct call *call, const struct code_command *command, uint64_t request)
{
	call->attempt = request;
	call_dirty(machine, call);
	return command->ms >= 0 ? operation_set_timer(machine, call, machine->now + command->ms) : 0;
}

static int take_answer(struct machine *machine, struct call *call, const struct code_command *command,
                       const struct answer *answer)
{
	struct error why;
	if (answer->code != 0) {
		error_set(&why, answer->code, "%s", answer->text->data);
		return operation_refuse(machine, call, &why);
	}
	if (command->op == CODE_ASK)
		return await_reply(machine, call, command, answer->number);
	return code_call_returned(machine, call, text_create(SLICE("null")), SLICE(""));
}

int send_begin(struct machine *machine, struct call *call, const struct code_command *command, uint64_t target,
               struct error *error)
{
	struct answer answer = {0};
	int code = command->workflow.size != 0 ? send_with_start(machine, call, command, &answer, error)
	                                       : send_to_instance(machine, call, command, target, &answer, error);
	if (code == 0)
		code = code_catalog_error(machine, take_answer(machine, call, command, &answer), error);
	text_release(answer.text);
	return code;
}

int emit_begin(struct machine *machine, struct call *call, const struct code_command *command, struct error *error)
{
	struct arena arena = {0};
	struct answer answer = {0};
	struct error why;
	struct slice name = event_of_signal(command->name);
	if (event_name_check(name, &why) != 0)
		return code_catalog_error(machine, operation_refuse(machine, call, &why), error);
	name = name_with_prefix(&arena, name_prefix(call->owner->workflow->name), name);
	const Log__Entry emit = LOG_ENTRY(
		BODY_EMIT(.name = to_bytes(name), .key = to_bytes(command->key), .value = to_bytes(command->value),
	                  .types = to_bytes(command->types), .args_types = to_bytes(command->args_types)),
		.started_by = to_bytes(started_by_slice(call->owner->started_by)),
		.traceparent = to_bytes(operation_traceparent(machine, call, command)));
	int code = event_emit(machine, &emit, call->owner->id, &answer, error);
	if (code == 0)
		code = code_catalog_error(
			machine,
			answer.code != 0 ? take_answer(machine, call, command, &answer)
					 : code_call_returned(machine, call, text_hold(answer.text), SLICE("")),
			error);
	text_release(answer.text);
	arena_finish(&arena);
	return code;
}

/* --- the reply --- */

/* The error of a request has the members of a failed result's metadata. */
static int record_reply(struct machine *machine, struct call *call, const struct catalog_request *row)
{
	struct buffer message = BUFFER_EMPTY;
	struct slice quoted;
	int code = call->due_ms != 0 ? catalog_timer_delete(machine->catalog, call->due_ms, row->asker, call->ref) : 0;
	if (code != 0 || row->state == REQUEST_REPLIED)
		return code != 0 ? code
		                 : journal_pass_on(machine, call, text_create(row->reply),
		                                   (struct value_place){row->instance, VALUE_REPLY, row->id});
	if (json_member(row->reply, SLICE("message"), &quoted))
		json_unquote(&message, quoted);
	code = code_call_failed(machine, call, request_state_names[row->state], slice_of(buffer_string(&message)),
	                        row->reply);
	buffer_finish(&message);
	return code;
}

int ask_settle(struct machine *machine, uint64_t request, struct error *error)
{
	struct arena arena = {0};
	struct catalog_request row;
	struct running *asker = NULL;
	int code = code_catalog_error(machine, catalog_request_read(machine->catalog, request, &arena, &row), error);
	if (code == 0)
		code = machine_load(machine, row.asker, &asker, error);
	struct call *call = code == 0 && asker != NULL ? machine_call(machine, row.asker, row.asker_ref) : NULL;
	if (call != NULL && call->state < CALL_DONE && call->attempt == request) {
		code = record_reply(machine, call, &row);
		code = code_catalog_error(machine, code != 0 ? code : code_continue(machine, asker), error);
	}
	arena_finish(&arena);
	return code;
}

int ask_resume(struct machine *machine, struct call *call, const struct code_command *command, uint64_t request,
               bool *ret_done)
{
	struct arena arena = {0};
	struct catalog_request row;
	int code = catalog_request_read(machine->catalog, request, &arena, &row);
	*ret_done = code == 0 && row.id != 0 && (row.state == REQUEST_PENDING || row.state == REQUEST_REPLIED);
	if (*ret_done && row.state == REQUEST_REPLIED)
		code_defer(machine, ask_settle, request);
	arena_finish(&arena);
	return *ret_done ? await_reply(machine, call, command, request) : code;
}
