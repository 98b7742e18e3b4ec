/* Runs a plain task, which is an instance of one step. It has the state of a function, so that retries, forks and errors
 * work in the same way. But it has no activations: this file issues the one call, and ends the instance with its outcome. */
#include "coordinator/state/functions/code_internal.h"

#include "base/json_reader.h"
#include "coordinator/state/instances/displaced_starts.h"
#include "workflow/types/encoded_value.h"

#include <assert.h>

#define TASK_REF 1

static int offer(struct machine *machine, struct call *call)
{
	struct running *running = call->owner;
	int code = types_copy(machine, (struct value_place){running->id, VALUE_ARGS, 0}, running, VALUE_ARGS, TASK_REF);
	call->process = running->workflow->step;
	text_release(call->args);
	call->args = text_hold(running->args);
	return code != 0 ? code : call_ready(machine, call);
}

static int begin(struct machine *machine, struct running *running)
{
	const struct code_command command = {.op = CODE_CALL, .ref = TASK_REF, .name = running->workflow->name};
	struct call *call;
	running->code->is.next_ref++;
	code_dirty(machine, running->code);
	int code = operation_open(machine, running, &command, &call);
	return code != 0 ? code : offer(machine, call);
}

int task_take_verdict(struct machine *machine, struct call *call, Log__Returned *returned, bool *ret_again)
{
	struct running *rejected = NULL;
	struct slice metadata = to_slice(returned->metadata);
	/* An attempt that was lost, or that could not read the arguments, gives no verdict. */
	if (!returned->failed || returned->attempt != call->attempt || metadata.size == 0 ||
	    slice_is(metadata, CRASH_METADATA) || failure_is_unreadable(machine->version, metadata))
		return 0;
	if (!code_error_is_rejection(metadata))
		return displaced_forget(machine, call->owner);
	/* A validator that has thrown an error may accept the arguments in the next attempt. */
	if (!returned->final && call_retries_left(call) > 0)
		return 0;
	int code = displaced_restore(machine, call->owner, &rejected);
	if (code != 0 || rejected == NULL)
		return code;
	returned->final = true;
	code = call_failed(machine, machine_call(machine, rejected->id, TASK_REF), returned);
	returned->final = false;
	call->earlier = call->attempts - call->lost; /* The earlier arguments get all retries. */
	*ret_again = true;
	return code != 0 ? code : task_continue(machine, rejected);
}

int task_call_again(struct machine *machine, struct call *call)
{
	assert(call->state == CALL_BACKOFF);
	int code = catalog_timer_delete(machine->catalog, call->due_ms, call->owner->id, call->ref);
	return code != 0 ? code : offer(machine, call);
}

/* `outcome` is the result, or the failure as code_call_failed has recorded it. */
static int end(struct machine *machine, struct running *running, bool failed, struct slice outcome, struct arena *arena)
{
	if (!failed) {
		int code = types_copy(machine, (struct value_place){running->id, VALUE_RESULT, TASK_REF}, running,
		                      VALUE_RESULT, 0);
		return code != 0 ? code
		                 : running_finish(machine, running, "completed", "result", text_create(outcome), NULL);
	}
	struct code_command command = {.op = CODE_FAIL};
	command.error.message = slice_of(json_keep(arena, json_get(outcome, "message")));
	command.error.type = slice_of(json_keep(arena, json_get(outcome, "type")));
	command.error.traceback = slice_of(json_keep(arena, json_get(outcome, "traceback")));
	code_error_read_details(outcome, &command.error);
	return code_fail(machine, running, &command);
}

int task_continue(struct machine *machine, struct running *running)
{
	const struct call *call = machine_call(machine, running->id, TASK_REF);
	struct arena arena = {0};
	struct catalog_call row;
	int code = 0;
	if (running->code->is.next_ref == TASK_REF)
		code = begin(machine, running);
	else if (call != NULL && call->state >= CALL_DONE)
		code = end(machine, running, call->state == CALL_FAILED, text_slice(call->result), &arena);
	else if (call == NULL && (code = operation_read(machine, &arena, running->id, TASK_REF, &row)) == 0)
		code = end(machine, running, slice_is(row.state, "failed"), row.result,
		           &arena); /* It has left memory. */
	arena_finish(&arena);
	return code;
}
