#include "coordinator/state/instances/starts.h"

#include "coordinator/state/cluster/problems.h"
#include "coordinator/state/cluster/stored_files.h"
#include "coordinator/state/functions/code_events.h"
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/process_facts.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/jobs/internal.h"
#include "base/json.h"
#include "base/memory.h"
#include "catalog/tables/code.h"
#include "catalog/tables/held.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/deadlines.h"
#include "coordinator/state/instances/emitting.h"
#include "coordinator/state/instances/failure_handlers.h"
#include "coordinator/state/instances/flow_control.h"
#include "coordinator/state/instances/instance_keys.h"
#include "coordinator/state/jobs/job_moves.h"
#include "coordinator/state/jobs/step_jobs.h"
#include "coordinator/state/workload.h"
#include "workflow/types/encoded_value.h"
#include "records/unknown_id.h"

#include <assert.h>
#include <inttypes.h>

/* How calls fail and instances end. A call that has failed for good makes its instance failing: what has not started is
 * cancelled, what runs is awaited, then comes one finishing failure (INVARIANTS, 20). */

static const char *const cause_names[] = {"error", "timeout", "type", "limit", "raised"};

/* --- attempts that failed ------------------------------------------------------------------------------------------ */

/* The attempts that count against `retries`. */
static uint32_t attempts_used(const struct call *call)
{
	return call->attempts - call->lost - call->earlier;
}

uint32_t call_retries_left(const struct call *call)
{
	uint32_t used = attempts_used(call) - (call->state == CALL_RUNNING);
	uint32_t retries = call_retry_policy(call).retries;
	return retries > used ? retries - used : 0;
}

bool call_runs_alone(const struct call *call)
{
	return call->crashes > 1 || (call->crashes == 1 && call_retry_policy(call).retries == 1);
}

/* A crash uses a retry only if the call ran alone, since another call may have caused it. But no call is in more crashes
 * in a row than it has attempts. Returns whether it may be tried again. */
static bool count_crash(const struct machine *machine, struct call *call, const Log__Returned *returned)
{
	bool crashed = machine->version >= FEATURE_DISPOSABLE_WORKERS &&
	               slice_is(to_slice(returned->metadata), CRASH_METADATA);
	uint32_t retries = call_retry_policy(call).retries;
	call->lost += crashed && retries > 0 && !call_runs_alone(call);
	call->crashes = crashed ? call->crashes + 1 : 0;
	return call->crashes <= retries;
}

uint32_t call_attempt_number(const struct machine *machine, const struct call *call)
{
	return machine->version >= FEATURE_ATTEMPT_NUMBERS ? attempt_number(call->attempt) : call->attempts;
}

/* Doubles from `backoff` up to `backoff_max`, then up to a tenth less, derived from who waits, so that calls that failed together
 * do not come back together. With `jitter` it is up to all of it less. `after` is the delay that the step has asked for, or -1. */
static msec backoff_of(const struct call *call, msec after)
{
	const struct retry_policy policy = call_retry_policy(call);
	msec wait = backoff_after(attempts_used(call), policy.backoff, policy.backoff_max);
	uint64_t mixed = (call->owner->id * 1000003u + call->ref) * 1000003u + call->attempts;
	mixed = (mixed ^ (mixed >> 29)) * 0xBF58476D1CE4E5B9u;
	if (policy.jitter)
		return (after > 0 ? after : 0) + (msec)((mixed >> 16) % (uint64_t)(wait + 1));
	return after >= 0 ? after : wait - (msec)((mixed >> 32) % (uint64_t)(wait / 10 + 1));
}

static void failure_detail(struct machine *machine, const struct call *call, const Log__Returned *returned)
{
	struct buffer *out = &machine->scratch;
	buffer_clear(out);
	buffer_format(out, "{\"attempt\":%u,\"cause\":\"%s\",\"message\":", call_attempt_number(machine, call),
	              cause_names[returned->cause]);
	json_quote(out, to_slice(returned->value));
}

/* After a change of leader a call may be recorded as running and wait to be handed out again at the same time: whatever its
 * state, nobody is to begin with it any more. */
void call_withdraw(struct machine *machine, const struct call *call)
{
	effect_add(machine, EFFECT_CALL_WITHDRAWN, call->owner->id)->ref = call->ref;
}

static int back_off(struct machine *machine, struct call *call, const Log__Returned *returned)
{
	call->state = CALL_BACKOFF;
	call_note_trouble(machine, call);
	msec after = machine->version >= FEATURE_RETRY_TIMES ? code_error_retry_after(to_slice(returned->metadata))
	                                                     : -1;
	call->due_ms = machine->now + backoff_of(call, after);
	if (call->lost != 0 && failure_is_unreadable(machine->version, to_slice(returned->metadata)))
		call->due_ms = machine->now + delay_after(call->lost - 1); /* it uses no retry, so nothing else slows it */
	failure_detail(machine, call, returned);
	buffer_format(&machine->scratch, ",\"next_ms\":%lld}", (long long)call->due_ms);
	effect_add(machine, EFFECT_TIMERS_CHANGED, call->owner->id);
	int code = catalog_timer_insert(machine->catalog, call->due_ms, call->owner->id, call->ref);
	if (code != 0)
		return code;
	return history(machine, call->owner->id, "attempt_failed", call->ref, buffer_slice(&machine->scratch));
}

int call_cancel(struct machine *machine, struct call *call)
{
	int code = 0;
	if (call_runs_as_job(call) && call->state == CALL_RUNNING) {
		call->owner->running_count--;
		code = job_call_end(machine, call);
	} else if (call->kind == INSTANCE_CALL_PROCESS && call->state == CALL_RUNNING) {
		struct effect *effect = effect_add(machine, EFFECT_CALL_ABANDONED, call->owner->id);
		effect->ref = call->ref;
		effect->attempt = call->attempt;
		call->owner->running_count--;
		call_withdraw(machine, call);
	} else if (call->state == CALL_READY) {
		code = step_job_withdraw(machine, call);
		call_withdraw(machine, call);
	} else if (call->due_ms != 0) {
		call->owner->signals_due -= call->kind == INSTANCE_CALL_SIGNAL;
		/* due_ms stays in the row: a retried sleep ends when it was to end. */
		code = catalog_timer_delete(machine->catalog, call->due_ms, call->owner->id, call->ref);
		effect_add(machine, EFFECT_TIMERS_CHANGED, call->owner->id);
	}
	call->state = CALL_CANCELLED;
	call->returned_ms = machine->now;
	call_dirty(machine, call);
	return code != 0 ? code : event_wait_withdraw(machine, call);
}

static int cancel_calls(struct machine *machine, struct running *running, bool also_running)
{
	int code = 0;
	for (struct call *call = running->calls; call != NULL && code == 0; call = call->next) {
		bool runs = call->kind == INSTANCE_CALL_PROCESS && call->state == CALL_RUNNING;
		if (call->state < CALL_DONE && (also_running || !runs))
			code = call_cancel(machine, call);
	}
	return code;
}

int running_begin_failing(struct machine *machine, struct running *running, enum failing why, struct text *take_error)
{
	assert(!running->failing);
	running->failing = why;
	running->error = take_error;
	running_dirty(machine, running);
	effect_add(machine, EFFECT_FAILING, running->id);
	return cancel_calls(machine, running, false);
}

int call_failed(struct machine *machine, struct call *call, const Log__Returned *returned)
{
	struct running *running = call->owner;
	if (call->stop != INSTANCE_STOP_NONE && call->state == CALL_READY && !running->failing)
		return scopes_drop_call(machine, call);
	int code = call_runs_as_job(call) ? job_call_end(machine, call) : 0;
	if (code != 0)
		return code;
	if (call->state == CALL_RUNNING)
		running->running_count--;
	text_release(call->error);
	call->error = text_create(to_slice(returned->value));
	call_dirty(machine, call);
	call_withdraw(machine, call);
	/* An attempt that timed out before it was started has not begun: it counts as one all the same, and its number is used up. */
	call->attempts += call->state == CALL_READY;
	if (returned->attempt > call->attempt)
		call->attempt = returned->attempt;
	bool wanted = !running->failing && call->stop == INSTANCE_STOP_NONE;
	if (count_crash(machine, call, returned) && wanted && !returned->final && attempts_used(call) <= call_retry_policy(call).retries)
		return back_off(machine, call, returned);
	if (runs_code(running))
		return code_call_failed(machine, call, cause_names[returned->cause], to_slice(returned->value),
		                        to_slice(returned->metadata));
	call->state = CALL_FAILED;
	call->returned_ms = machine->now;
	failure_detail(machine, call, returned);
	buffer_append_char(&machine->scratch, '}');
	code = history(machine, running->id, "call_failed", call->ref, buffer_slice(&machine->scratch));
	if (code != 0 || running->failing)
		return code;
	if ((running->workflow->scoped || running->limits.keep_going) &&
	    instance_handles_failure(running->engine, call->ref)) {
		scopes_fail_call(call, cause_names[returned->cause]);
		return 0;
	}
	struct buffer *text = &machine->scratch;
	buffer_clear(text);
	buffer_format(text, "%.*s (call %u) failed: ", SLICE_ARGS(call->name), call->ref);
	buffer_append_slice(text, to_slice(returned->value));
	return running_begin_failing(machine, running, FAILING_CALL, text_create(buffer_slice(text)));
}

int running_end_if_quiet(struct machine *machine, struct running *running)
{
	static const char *const events[] = {
		[FAILING_CALL] = "failed", [FAILING_RUNAWAY] = "runaway", [FAILING_OVERFLOW] = "overflow"};
	assert(running->failing);
	if (running->running_count != 0)
		return 0;
	return running_finish(machine, running, "failed", events[running->failing], NULL, text_hold(running->error));
}

/* --- the end ------------------------------------------------------------------------------------------------------- */

/* An instance that its deadline has cancelled gets another error, and counts as a failure in the charts. */
static int account_for_end(struct machine *machine, struct running *running, const char *state, const char *event,
                           struct text **error)
{
	bool exceeded = false;
	enum activity_event outcome = strcmp(state, "completed") == 0   ? ACTIVITY_COMPLETED
	                              : strcmp(state, "cancelled") == 0 ? ACTIVITY_CANCELLED
	                                                                : ACTIVITY_FAILED;
	int code = deadline_finish(machine, running, &exceeded);
	if (exceeded && strcmp(event, "cancelled") == 0) {
		text_release(*error);
		*error = text_create(SLICE(DEADLINE_ERROR));
		outcome = ACTIVITY_FAILED;
	}
	if (outcome == ACTIVITY_FAILED)
		failure_handler_request(machine, running);
	return code != 0 ? code : activity_count(machine, running, outcome);
}

/* Whether the end of the instance has to stop a running step or a child. */
static int find_work(struct machine *machine, const struct running *running, bool *ret_found)
{
	int code = 0;
	for (const struct call *call = running->calls; call != NULL && code == 0 && !*ret_found; call = call->next) {
		struct catalog_link link = {0};
		if (call->kind == INSTANCE_CALL_CHILD && call->state < CALL_DONE)
			code = catalog_link_of_parent(machine->catalog, running->id, call->ref, &link);
		*ret_found = (call->kind == INSTANCE_CALL_PROCESS && call->state == CALL_RUNNING) ||
		             (link.started && !link.detached);
	}
	return code;
}

int running_finish(struct machine *machine, struct running *running, const char *state, const char *event,
                   struct text *take_result, struct text *take_error)
{
	int code = account_for_end(machine, running, state, event, &take_error);
	struct catalog_instance row = {
		.id = running->id,
		.state = slice_of(state),
		.result = take_result != NULL ? text_slice(take_result) : (struct slice){NULL, 0},
		.error = take_error != NULL ? text_slice(take_error) : (struct slice){NULL, 0},
		.finished_ms = machine->now,
		.step = running->step,
	};
	machine->finished_count++;
	struct effect *effect = effect_add(machine, EFFECT_FINISHED, running->id);
	effect->state = state;
	effect->workflow = running->workflow;
	effect->elapsed = machine->now - running->started_ms;
	effect->result = take_result;
	effect->may_have_types = !running->has_no_types && running->workflow->declared;
	effect->error = take_error;
	if (code == 0 && !running->has_no_keys && slice_is(row.state, "completed"))
		code = release_files_on_completion(machine, running->id);
	if (code == 0)
		code = flow_finished(machine, running);
	bool leaves_work = false;
	if (code == 0 && running->queue != NULL)
		code = find_work(machine, running, &leaves_work);
	if (code == 0)
		code = code_finishing(machine, running, effect, strcmp(event, "terminated") == 0);
	if (code == 0)
		code = cancel_calls(machine, running, true);
	if (code == 0)
		code = running_leave_queue(machine, running, leaves_work);
	if (code == 0)
		code = job_workflow_finished(machine, running->id, state, take_error);
	/* Signals that no wait has consumed stay with the instance, to be shown. Earlier versions kept them only for a retry. */
	if (code == 0 && machine->version < FEATURE_SIGNAL_KEY_VALUES && running->workflow->signal_count != 0 &&
	    !slice_is(row.state, "failed"))
		code = catalog_signals_drop(machine->catalog, running->id, SIGNALS_AT_ONCE);
	if (code == 0)
		code = catalog_instance_update(machine->catalog, &row);
	if (code == 0 && take_error != NULL) {
		buffer_clear(&machine->scratch);
		buffer_append_string(&machine->scratch, "{\"message\":");
		json_quote(&machine->scratch, text_slice(take_error));
		buffer_append_char(&machine->scratch, '}');
		code = history(machine, running->id, event, 0, buffer_slice(&machine->scratch));
	} else if (code == 0) {
		code = history(machine, running->id, event, 0, SLICE("{}"));
	}
	if (code == 0)
		code = retention_note_end(machine, running->id, slice_is(row.state, "failed"));
	uint64_t successor = 0;
	if (code == 0)
		code = instance_key_finished(machine, running->id, &successor);
	if (code == 0 && successor != 0)
		code = running_call_up(machine, successor);
	if (running_waits(running))
		running_set_phase(machine, running, PHASE_NONE);
	/* Out of sight at once; its calls are written, and its memory released, by the flush. */
	cache_remove(machine, running);
	HASH_DELETE(hh, machine->instances, running);
	running->finished = true;
	running->next_finished = machine->finished;
	machine->finished = running;
	return code;
}

int refuse_finished(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code == 0)
		*ret_answer = answer_error(ERR_CONFLICT, "workflow %" PRIu64 " is %.*s", id, SLICE_ARGS(row.state));
	else if (code == ERR_NOT_FOUND)
		*ret_answer = answer_error(ERR_NOT_FOUND, NO_INSTANCE_STORED(machine->version), id);
	return code == ERR_NOT_FOUND ? 0 : code;
}

int running_mark_cancelling(struct machine *machine, struct running *running, struct error *error)
{
	if (machine->version < FEATURE_QUEUES)
		return 0;
	running_set_phase(machine, running, PHASE_CANCELLING);
	running_calls_changed(machine, running);
	int code = running_flush(machine, running);
	return code != 0 ? error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog)) : 0;
}

int apply_cancel(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	struct running *running;
	int code = machine_load(machine, command->cancel->instance, &running, error);
	if (code != 0)
		return code;
	if (running != NULL && running->code != NULL)
		return code_cancel(machine, running, error);
	if (running != NULL && running->workflow->scoped && !running->failing && !running_waits(running) &&
	    instance_must_unwind(running->engine))
		return (code = running_mark_cancelling(machine, running, error)) != 0 ? code : scopes_cancel(machine, running, error);
	if (running == NULL)
		code = refuse_finished(machine, command->cancel->instance, ret_answer);
	else
		code = running_finish(machine, running, "cancelled", "cancelled", NULL, text_create(SLICE("cancelled")));
	if (code != 0)
		return error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
	return 0;
}
