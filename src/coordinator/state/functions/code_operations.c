/* The operations of a workflow function. Each becomes a call of the instance, so that dispatch, retries, timers and the
 * listings treat it like a call of a .flow workflow. An operation that cannot be carried out fails, which the function
 * can catch. */
#include "coordinator/state/functions/code_internal.h"

#include "coordinator/state/functions/code_events.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/instances/unhandled.h"
#include "coordinator/state/jobs/internal.h"
#include "base/json.h"
#include "base/json_writer.h"
#include "base/traceparent.h"
#include "coordinator/state/instances/listeners.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/instances/signals.h"
#include "records/events.h"
#include "workflow/code/run_settings.h"

#include <assert.h>

static const enum instance_call_kind call_kinds[] = {
	[CODE_RUN] = INSTANCE_CALL_PROCESS,     [CODE_CALL] = INSTANCE_CALL_PROCESS,
	[CODE_SLEEP] = INSTANCE_CALL_SLEEP,     [CODE_SIGNAL] = INSTANCE_CALL_SIGNAL,
	[CODE_START] = INSTANCE_CALL_CHILD,     [CODE_SEND] = INSTANCE_CALL_SEND,
	[CODE_STOP] = INSTANCE_CALL_STOP,       [CODE_IDENTIFY] = INSTANCE_CALL_IDENTIFY,
	[CODE_CHANGED] = INSTANCE_CALL_CHANGED, [CODE_RESTART] = INSTANCE_CALL_RESTART,
	[CODE_ASK] = INSTANCE_CALL_ASK,         [CODE_AWAIT] = INSTANCE_CALL_AWAIT,
};

enum code_op operation_of_kind(struct slice kind)
{
	enum code_op op = CODE_RUN;
	if (slice_is(kind, "process") || slice_is(kind, "child"))
		return slice_is(kind, "child") ? CODE_START : CODE_CALL;
	while (op < CODE_RESTART && !slice_is(kind, code_op_names[op]))
		op++;
	return op;
}

static void set_name(struct call *call, struct slice name)
{
	call->own_name = text_create(name);
	call->name = text_slice(call->own_name);
}

struct call *operation_create(struct machine *machine, struct running *running, uint32_t ref, enum code_op op,
                              struct slice name)
{
	struct call *call = call_create(machine, running, ref, call_kinds[op]);
	set_name(call, name);
	call->called_ms = machine->now;
	call->state = call->kind == INSTANCE_CALL_PROCESS ? CALL_READY : CALL_RUNNING;
	if (op == CODE_RUN)
		call->process = &running->workflow->duties[DUTY_RUN];
	call_dirty(machine, call);
	return call;
}

void code_call_loaded(struct call *call, const struct catalog_call *row)
{
	set_name(call, row->process);
	if (slice_is(row->kind, "run"))
		call->process = &call->owner->workflow->duties[DUTY_RUN];
}

int operation_refuse(struct machine *machine, struct call *call, const struct error *why)
{
	const char *cause = why->code == ERR_NOT_FOUND ? "not_found"
	                    : why->code == ERR_LIMIT   ? "limit"
	                    : why->code == ERR_TYPE    ? "type"
	                                               : "error";
	struct buffer text = BUFFER_EMPTY;
	namespace_omit(name_prefix(call->owner->workflow->name), slice_of(why->text), &text);
	int code = code_call_failed(machine, call, cause, slice_of(buffer_string(&text)), SLICE(""));
	buffer_finish(&text);
	return code;
}

int value_check_size(const struct machine *machine, const char *what, struct slice value, struct error *why)
{
	if (value.size <= machine->settings.value_max)
		return 0;
	return error_set(why, ERR_LIMIT, "%s: %zu bytes, but at most %u are allowed (setting value_max)", what,
	                 value.size, machine->settings.value_max);
}

struct slice operation_traceparent(struct machine *machine, const struct call *call, const struct code_command *command)
{
	struct slice own = traceparent_accept(command->traceparent);
	return own.size != 0 ? own : running_traceparent(machine, call->owner);
}

/* --- runs --- */

static msec later(msec one, msec other)
{
	return one > other ? one : other;
}

struct retry_policy call_retry_policy(const struct call *call)
{
	const struct process_settings *settings = &call->process->settings;
	if (call->process->duty == DUTY_CALL)
		return (struct retry_policy){settings->retries, settings->backoff, settings->backoff_max,
		                             settings->jitter};
	msec backoff = run_setting_number(text_slice(call->args), "backoff_ms", settings->backoff);
	msec backoff_max = run_setting_number(text_slice(call->args), "backoff_max_ms",
	                                      later(backoff, settings->backoff_max));
	/* Attempts that use no retry would otherwise follow one another at a constant rate for ever. */
	msec least = call->lost != 0 ? delay_after(call->lost - 1) : 0;
	return (struct retry_policy){(uint32_t)run_setting_number(text_slice(call->args), "retries", settings->retries),
	                             later(backoff, least), later(backoff_max, least),
	                             run_setting_number(text_slice(call->args), "jitter", 0) != 0};
}

static int fail_first_attempt(struct machine *machine, struct call *call, const struct code_command *command)
{
	struct buffer message = BUFFER_EMPTY;
	struct buffer metadata = BUFFER_EMPTY;
	struct json_writer json = {.out = &metadata};
	code_error_print(command->error, &message);
	code_error_write(command->error, &json);
	const Log__Returned returned = LOG_RETURNED(.ref = call->ref,
	                                            .attempt = attempt_after(0, machine->applied_term), .failed = true,
	                                            .final = !command->retry,
	                                            .cause = command->timed_out ? CAUSE_TIMEOUT : CAUSE_ERROR,
	                                            .value = bytes_of(buffer_string(&message)),
	                                            .metadata = to_bytes(buffer_slice(&metadata)));
	int code = call_failed(machine, call, &returned);
	buffer_finish(&message);
	buffer_finish(&metadata);
	return code;
}

static int begin_run(struct machine *machine, struct call *call, const struct code_command *command)
{
	struct error why;
	if (call->args == NULL) {
		if (run_settings_check(command, &why) != 0)
			return operation_refuse(machine, call, &why);
		buffer_clear(&machine->scratch);
		run_settings_write(command, &machine->scratch);
		call->args = text_create(buffer_slice(&machine->scratch));
	}
	if (command->started) {
		/* Only a hint for the dispatcher: after a reload it is an ordinary run. */
		call->process = &call->owner->workflow->duties[DUTY_STARTED];
		call->worker = call->owner->code->is.worker;
	}
	if (command->value.data == NULL && !command->failed)
		return call_ready(machine, call);
	call->started_ms = machine->now;
	if (command->failed) {
		ended_attempts_add(machine, call, 0, command->timed_out ? ATTEMPT_TIMED_OUT : ATTEMPT_FAILED);
		return fail_first_attempt(machine, call, command);
	}
	call->attempts = 1;
	if (value_check_size(machine, "its output", command->value, &why) != 0) {
		ended_attempts_add(machine, call, 0, ATTEMPT_INVALID_RESULT);
		return operation_refuse(machine, call, &why);
	}
	ended_attempts_add(machine, call, 0, ATTEMPT_SUCCEEDED);
	return journal_output(machine, call, command);
}

/* --- calls of processes --- */

/* While old and new workers run side by side, old code can thus still call a step that has gained a parameter. */
const struct definition *operation_resolve(struct machine *machine, const struct code_command *command,
                                           enum definition_kind kind, struct buffer *out, struct error *why)
{
	const struct definition *newest = registry_find(machine->registry, command->name, 0);
	newest = kind == DEFINITION_PROCESS ? definition_to_call(newest) : newest;
	if (newest == NULL) {
		error_set(why, ERR_NOT_FOUND, "there is no %s %.*s", definition_kind_name(kind),
		          SLICE_ARGS(command->name));
		return NULL;
	}
	if (newest->kind != kind) {
		error_set(why, ERR_TYPE, "%.*s is a %s, not a %s", SLICE_ARGS(command->name),
		          definition_kind_name(newest->kind), definition_kind_name(kind));
		return NULL;
	}
	if (value_check_size(machine, "the arguments", command->value, why) != 0)
		return NULL;
	struct error ignored;
	for (uint32_t version = newest->version; version > 0; version--) {
		const struct definition *definition = registry_find(machine->registry, command->name, version);
		definition = kind == DEFINITION_PROCESS ? definition_to_call(definition) : definition;
		if (definition->kind == kind &&
		    definition_accept_sent_args(machine->version, definition, command->value, out,
		                                definition == newest ? why : &ignored) == 0)
			return value_check_size(machine, "the arguments", buffer_slice(out), why) == 0 ? definition
			                                                                               : NULL;
	}
	return NULL;
}

static void keep_args(struct machine *machine, struct call *call, struct slice json)
{
	struct text *args = json.size <= machine->settings.value_max ? text_create(json) : NULL;
	text_release(call->args); /* In a retry, `json` points into it. */
	call->args = args;
}

static int begin_call(struct machine *machine, struct call *call, const struct code_command *command)
{
	struct buffer args = BUFFER_EMPTY;
	struct error why;
	call->process = instance_own_step(machine, call->owner, command->name);
	if (call->process == NULL ||
	    definition_accept_sent_args(machine->version, call->process, command->value, &args, &why) != 0 ||
	    value_check_size(machine, "the arguments", buffer_slice(&args), &why) != 0) {
		buffer_clear(&args);
		call->process = operation_resolve(machine, command, DEFINITION_PROCESS, &args, &why);
	}
	keep_args(machine, call, call->process != NULL ? buffer_slice(&args) : command->value);
	buffer_finish(&args);
	if (call->process == NULL)
		return operation_refuse(machine, call, &why);
	int code = reuse_note_cleanup(machine, call);
	return code != 0 ? code : call_ready(machine, call);
}

/* --- sleeps and signals --- */

int operation_set_timer(struct machine *machine, struct call *call, msec due)
{
	call->due_ms = due;
	effect_add(machine, EFFECT_TIMERS_CHANGED, call->owner->id);
	return catalog_timer_insert(machine->catalog, due, call->owner->id, call->ref);
}

static int begin_sleep(struct machine *machine, struct call *call, const struct code_command *command)
{
	msec due = command->ms >= 0 ? machine->now + command->ms : command->until_ms;
	due = due > machine->now ? due : machine->now;
	/* A sleep that a retry opens again has its arguments already, and comes with a date in any case. */
	int code = command->ms < 0 && call->args == NULL ? clock_note_date(machine, call->owner->id, call->ref, due)
	                                                 : 0;
	if (code != 0)
		return code;
	if (call->args == NULL) {
		buffer_clear(&machine->scratch);
		buffer_append_decimal(&machine->scratch, due - machine->now);
		call->args = text_create(buffer_slice(&machine->scratch));
	}
	return operation_set_timer(machine, call, due);
}

static int begin_wait(struct machine *machine, struct call *call, const struct code_command *command)
{
	struct error why;
	if (value_check_size(machine, "the key", command->key, &why) != 0)
		return operation_refuse(machine, call, &why);
	struct slice event = event_of_signal(machine->version >= FEATURE_START_RULES ? command->name : SLICE(""));
	if (event.data != NULL && event_name_check(event, &why) != 0)
		return operation_refuse(machine, call, &why);
	struct buffer own = BUFFER_EMPTY; /* The catalog finds the waits for an event by the text of their keys. */
	keep_args(machine, call, event.data != NULL ? signal_key(machine, command->key, &own) : command->key);
	buffer_finish(&own);
	bool has_log = machine->version >= FEATURE_EVENT_LOG;
	int code = event.data != NULL && has_log ? event_wait_open(machine, call, command) : 0;
	if (code == 0 && call->state == CALL_RUNNING)
		code = message_look_up(machine, call);
	if (code == 0 && event.data != NULL && !has_log)
		code = listener_wait(machine, call);
	if (code != 0 || call->state != CALL_RUNNING || command->ms < 0)
		return code;
	return operation_set_timer(machine, call, machine->now + command->ms);
}

/* --- opening and cancelling --- */

int operation_begin(struct machine *machine, struct call *call, const struct code_command *command, struct error *error)
{
	struct error why;
	why.code = 0;
	int code = command->op == CODE_RUN ? 0 : operation_check_namespace(machine, call, command, &why);
	if (code != 0 || why.code != 0)
		return code_catalog_error(machine, code != 0 ? code : operation_refuse(machine, call, &why), error);
	switch (command->op) {
	case CODE_RUN:
		return code_catalog_error(machine, begin_run(machine, call, command), error);
	case CODE_CALL:
		return code_catalog_error(machine, begin_call(machine, call, command), error);
	case CODE_SLEEP:
		return code_catalog_error(machine, begin_sleep(machine, call, command), error);
	case CODE_SIGNAL:
		return code_catalog_error(machine, begin_wait(machine, call, command), error);
	case CODE_CHANGED:
		call->state = CALL_DONE;
		call->returned_ms = machine->now;
		return 0;
	default:
		if (call->args == NULL && command->value.size <= machine->settings.value_max &&
		    command->args.size <= machine->settings.value_max)
			call->args = text_create(command->json);
		if (hold_start(call, command))
			return 0;
		/* This operation may concern a child whose start is held, and so must not overtake it. */
		if (call->owner->code->is.event_hold == HOLD_EVENT_DUE)
			code = hold_release_starts(machine, call->owner->code, error);
		return code != 0 ? code : child_operation_begin(machine, call, command, error);
	}
}

int operation_open(struct machine *machine, struct running *running, const struct code_command *command,
                   struct call **ret_call)
{
	struct json_writer detail = {.out = &machine->detail};
	const char *why = machine->version >= FEATURE_SETTLED_ENDS ? "it did not fit the type of its wait"
	                                                           : "the type of its wait has no JSON form";
	int code = command->dropped ? signal_dropped(machine, running, command->name, why) : 0;
	*ret_call = operation_create(machine, running, command->ref, command->op, command->name);
	(*ret_call)->cleanup = command->cleanup;
	(*ret_call)->batch_max = (uint32_t)command->batch_max;
	(*ret_call)->takes_any_type = command->accepts.size == 0;
	if (code == 0 && command->op == CODE_CALL)
		code = types_put(machine, running, VALUE_ARGS, command->ref, command->args_types);
	buffer_clear(detail.out);
	json_begin_object(&detail, NULL);
	json_write_slice(&detail, "process", command->name);
	if (command->value_type.size != 0)
		json_write_slice(&detail, "value_type", command->value_type);
	if (command->accepts.size != 0)
		json_write_raw(&detail, "accepts", command->accepts);
	if (command->batch_max != 0)
		json_write_int(&detail, "batch_max", command->batch_max);
	if (command->has_since)
		json_write_int(&detail, "since_ms", command->since_ms);
	if (command->draws != 0)
		json_write_int(&detail, "draws", command->draws);
	if (command->mark.size != 0)
		json_write_raw(&detail, "mark", command->mark);
	json_end_object(&detail);
	return code != 0 ? code : history(machine, running->id, "call", command->ref, buffer_slice(detail.out));
}

struct row_copy {
	struct arena *arena;
	struct catalog_call *row;
};

static void copy_row(void *context, const struct catalog_call *row)
{
	const struct row_copy *copy = context;
	struct catalog_call *own = copy->row;
	struct slice *texts[] = {&own->kind,   &own->process, &own->state, &own->args,
	                         &own->result, &own->error,   &own->node};
	*own = *row;
	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
		texts[i]->data = texts[i]->data != NULL ? arena_string(copy->arena, *texts[i]) : NULL;
}

int operation_read(struct machine *machine, struct arena *arena, uint64_t instance, uint32_t ref,
                   struct catalog_call *ret_row)
{
	*ret_row = (struct catalog_call){0};
	int code = machine_flush_closed(machine);
	return code != 0 ? code
	                 : catalog_call_read(machine->catalog, instance, ref, copy_row,
	                                     &(struct row_copy){arena, ret_row});
}

int operation_record_cancelled(struct machine *machine, struct call *call)
{
	call->step = call->owner->step + 1; /* This tells it from a call that was cancelled by the instance's end. */
	return history(machine, call->owner->id, "call_cancelled", call->ref, SLICE("{}"));
}

static int cancel_closed(struct machine *machine, struct running *running, uint32_t ref)
{
	struct arena arena = {0};
	struct catalog_call row;
	int code = operation_read(machine, &arena, running->id, ref, &row);
	if (code == 0 && machine->version >= FEATURE_SETTLED_ENDS && slice_is(row.kind, "send") &&
	    slice_is(row.state, "failed"))
		code = signal_dropped(machine, running, row.process, arena_string(&arena, row.error));
	else if (code == 0)
		code = wait_give_back(machine, running, &row);
	arena_finish(&arena);
	return code;
}

int operation_cancel(struct machine *machine, struct running *running, uint32_t ref)
{
	struct call *call = machine_call(machine, running->id, ref);
	if (ref < running->code->is.first_ref)
		return 0;
	if (call == NULL || call->state >= CALL_DONE)
		return call == NULL || call->kind == INSTANCE_CALL_SIGNAL ||
		                       (call->kind == INSTANCE_CALL_SEND && machine->version >= FEATURE_SETTLED_ENDS)
		               ? cancel_closed(machine, running, ref)
		               : 0;
	int code = call->kind == INSTANCE_CALL_CHILD ? child_abandon(machine, call, false) : 0;
	if (code == 0)
		code = call_cancel(machine, call);
	return code != 0 ? code : operation_record_cancelled(machine, call);
}
