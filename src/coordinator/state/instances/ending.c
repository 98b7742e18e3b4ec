#include "coordinator/state/instances/starts.h"

#include "coordinator/state/cluster/problems.h"
#include "coordinator/state/cluster/stored_files.h"
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/retry_versions.h"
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
#include "coordinator/state/instances/fork.h"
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
	return code;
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
	running->phase = PHASE_CANCELLING;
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

/* --- retry --------------------------------------------------------------------------------------------------------- */

struct reopening {
	struct machine *machine;
	struct running *running;
	bool early; /* a signal has come that is waited for */
	int code;
};

static int reopen_row(void *context, const struct catalog_call *row)
{
	struct reopening *reopening = context;
	struct machine *machine = reopening->machine;
	const struct call_options *options = NULL;
	enum instance_stop_kind stop = INSTANCE_STOP_NONE;
	/* Not one whose failure was caught, or that has lost a race. */
	if (reopening->running->workflow->scoped && !instance_describe_call(reopening->running->engine, row->ref, &options, &stop))
		return 0;
	enum instance_call_kind kind = slice_is(row->kind, "process") ? INSTANCE_CALL_PROCESS
	                               : slice_is(row->kind, "sleep") ? INSTANCE_CALL_SLEEP
	                                                              : INSTANCE_CALL_SIGNAL;
	struct call *call = call_create(machine, reopening->running, row->ref, kind);
	call->args = text_create(row->args);
	call->called_ms = row->called_ms;
	if (kind == INSTANCE_CALL_PROCESS && machine->version >= FEATURE_ATTEMPT_NUMBERS) {
		/* The row has the last attempt that was dispatched, even if that was after the failure: see attempt_used. */
		call->attempt = row->attempt;
		call->attempts = row->attempts;
		call->lost = row->lost;
		call->earlier = row->attempts - row->lost;
	} else if (kind == INSTANCE_CALL_PROCESS) {
		call->attempt = attempt_after(row->attempt, machine->applied_term);
	}
	call->state = CALL_RUNNING;
	call_dirty(machine, call);
	if (kind == INSTANCE_CALL_PROCESS) {
		call->process = registry_find(machine->registry, row->process, row->version);
		assert(call->process != NULL);
		if (reopening->running->renewed)
			call->process = registry_newest_of(machine->registry, call->process);
		call->process = registry_override(machine->registry, call->process, options);
		call->stop = stop;
		call->name = call->process->name;
		return call_ready(machine, call);
	}
	if (kind == INSTANCE_CALL_SLEEP) {
		call->name = SLICE("sleep");
		call->due_ms = row->due_ms;
		effect_add(machine, EFFECT_TIMERS_CHANGED, reopening->running->id);
		return catalog_timer_insert(machine->catalog, call->due_ms, reopening->running->id, call->ref);
	}
	for (uint32_t i = 0; i < reopening->running->workflow->signal_count; i++) {
		if (slice_equal(reopening->running->workflow->signals[i].name, row->process))
			call->name = reopening->running->workflow->signals[i].name;
	}
	return signal_take_early(machine, call, &reopening->early);
}

static int reopen_call(void *context, const struct catalog_call *row)
{
	struct running *running = ((struct reopening *)context)->running;
	enum call_state state = call_state_parse(row->state);
	if (state != CALL_FAILED && state != CALL_CANCELLED)
		return 0;
	/* An instance that has run its cleanups first returns to the state in which this call was open. */
	if (running->workflow->scoped && instance_retry_undos(running->engine))
		running->must_checkpoint = true;
	/* The engine decides when a call whose failure it has held opens again. */
	return !running->workflow->scoped && running->limits.keep_going && row->step != 0 ? 0 : reopen_row(context, row);
}

static void reopen_held(void *reopening, const struct catalog_call *row)
{
	((struct reopening *)reopening)->code = reopen_row(reopening, row);
}

int call_reopen(struct machine *machine, struct running *running, uint32_t ref)
{
	struct reopening reopening = {machine, running, false, ERR_NOT_FOUND};
	int code = catalog_call_read(machine->catalog, running->id, ref, reopen_held, &reopening);
	return code != 0 ? code : reopening.code;
}

struct retried {
	const struct definition *workflow;
	struct text *args;
	struct instance_limits limits;
	bool renewed;
	int32_t priority;
	struct text *queue, *started_by;
	msec started_ms, due_ms;
	uint32_t step;
	bool stays; /* on its build */
	struct buffer changes; /* see retry_versions_write */
};

/* Steps that were made have kept to their limits, and so come out the same under larger ones: but not with another window. */
static bool limits_grow(const struct machine *machine, struct instance_limits *limits)
{
	const struct instance_limits now = machine_limits(machine);
	const struct instance_limits before = *limits;
	limits->reductions = now.reductions > before.reductions ? now.reductions : before.reductions;
	limits->value_size = now.value_size > before.value_size ? now.value_size : before.value_size;
	return limits->reductions != before.reductions || limits->value_size != before.value_size;
}

bool machine_has_more_for(struct machine *machine, uint64_t id)
{
	struct catalog_instance row;
	struct instance_limits limits;
	bool renewed;
	return catalog_ended_by_limits(machine->catalog, id) == 1 &&
	       catalog_instance_read(machine->catalog, id, &row) == 0 &&
	       limits_parse(row.limits, &limits, &renewed) && limits_grow(machine, &limits);
}

/* Reads what is to be retried; ret->workflow NULL: refused, the answer is set. */
static int read_retried(struct machine *machine, const Log__Entry *command, struct retried *ret,
                        struct answer *ret_answer)
{
	uint64_t id = command->retry->instance;
	struct catalog_instance row;
	ret->workflow = NULL;
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code == ERR_NOT_FOUND) {
		*ret_answer = answer_error(ERR_NOT_FOUND, NO_INSTANCE_STORED(machine->version), id);
		return 0;
	}
	if (code != 0)
		return code;
	if (!slice_is(row.state, "failed")) {
		*ret_answer = answer_error(ERR_CONFLICT, "workflow %" PRIu64 " is %.*s; only a failed one can be retried", id,
		                           SLICE_ARGS(row.state));
		return 0;
	}
	if (row.step == 0) {
		*ret_answer = answer_error(ERR_CONFLICT, WORDING(machine->version, "workflow %" PRIu64
		                           " went beyond its limits in its first step, and would again: start it anew",
		        "workflow %" PRIu64 " failed in its first step, before any call, and cannot be retried; start a new one"), id);
		return 0;
	}
	ret->workflow = registry_find(machine->registry, row.process, row.version);
	assert(ret->workflow != NULL);
	ret->args = text_create(row.args);
	ret->limits = machine_limits(machine);
	ret->renewed = false;
	limits_parse(row.limits, &ret->limits, &ret->renewed);
	if (command->retry->more)
		limits_grow(machine, &ret->limits);
	ret->renewed = ret->renewed || command->retry->renew;
	ret->started_ms = row.started_ms;
	ret->priority = row.priority;
	ret->queue = row.queue.data != NULL ? text_create(row.queue) : NULL;
	ret->started_by = started_by_text(row.started_by);
	ret->due_ms = row.due_ms;
	ret->step = row.step;
	return 0;
}

static int reopen_calls(struct machine *machine, struct running *running, struct error *error)
{
	struct reopening reopening = {machine, running, false, 0};
	int code = running->workflow->scoped ? running_need_engine(machine, running, error) : 0;
	if (code != 0)
		return code;
	code = catalog_calls(machine->catalog, running->id, CATALOG_CALLS_BY_REF, reopen_call, &reopening);
	if (code == 0 && reopening.early)
		code = signals_return_early(machine, running, 0);
	if (code == 0 && !running->retry_recorded)
		code = history(machine, running->id, "retried", 0, SLICE("{}"));
	return code != 0 ? error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog)) : 0;
}

static int go_on_after_retry(struct machine *machine, struct running *running, struct error *error)
{
	/* Results and signals that came while it was failing were kept for the next step. */
	int code = running_need_engine(machine, running, error);
	if (code != 0)
		return code;
	running->must_checkpoint = running->must_checkpoint || instance_retry_undos(running->engine);
	bool posted = running->pending || running->must_checkpoint;
	if (!posted && running->workflow->scoped && (code = scopes_take_signal(machine, running, &posted)) != 0)
		return error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
	if (posted)
		return running_reduce(machine, running, error);
	return 0;
}

int running_resume_failed(struct machine *machine, struct running *running, struct error *error)
{
	if (runs_code(running))
		return code_resume(machine, running, error);
	int code = reopen_calls(machine, running, error);
	return code != 0 ? code : go_on_after_retry(machine, running, error);
}

/* Each retry decides again whether the instance is to move to the current build. */
static void choose_build(struct machine *machine, struct running *running, bool stays)
{
	if (stays)
		instance_withdraw_move(machine, running);
	else
		instance_ask_move(machine, running);
}

/* An instance with a queue goes to its tail, and a run of a schedule may wait for the others. Both keep their failed calls
 * until it is their turn. */
static int reopen(struct machine *machine, uint64_t id, struct retried *retried, struct error *error)
{
	struct running *running = running_create(machine, id, retried->workflow, retried->args);
	struct catalog_instance row = {.id = id, .state = SLICE("running"), .step = retried->step};
	machine->finished_count--;
	running->started_ms = retried->started_ms;
	running->priority = retried->priority;
	running->queue = text_hold(retried->queue);
	running->started_by = text_hold(retried->started_by);
	running->due_ms = retried->due_ms;
	running->limits = retried->limits;
	running->renewed = retried->renewed;
	running->step = retried->step;
	buffer_clear(&machine->scratch);
	limits_print(&running->limits, running->renewed, &machine->scratch);
	row.limits = buffer_slice(&machine->scratch);
	bool overlaps = false;
	int code = catalog_instance_update(machine->catalog, &row);
	if (code == 0)
		code = catalog_unhold(machine->catalog, id);
	if (code == 0)
		code = deadline_restart(machine, running);
	if (code == 0)
		code = activity_count(machine, running, ACTIVITY_RETRIED);
	if (code == 0)
		code = instance_key_take_back(machine, id);
	if (code == 0)
		code = instance_load_build(machine, running, id);
	if (code == 0)
		choose_build(machine, running, retried->stays);
	if (code == 0)
		code = schedule_adopt_retry(machine, id, text_slice(retried->args), &overlaps);
	if (code == 0)
		code = retry_versions_write(machine, running, &retried->changes);
	running->retry_recorded = running->queue != NULL || overlaps || retried->changes.size != 0;
	if (code == 0 && running->retry_recorded)
		code = history(machine, id, "retried", 0,
		               retried->changes.size != 0 ? buffer_slice(&retried->changes) : SLICE("{}"));
	if (code == 0)
		code = overlaps ? running_hold(machine, running) : running_join_queue(machine, running);
	if (code != 0)
		return error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
	return running_waits(running) ? 0 : running_resume_failed(machine, running, error);
}

/* Sets the answer if the instance cannot be retried. The caller releases the texts of `retried`. */
static int prepare_retry(struct machine *machine, const Log__Entry *command, struct retried *retried,
                         struct answer *ret_answer, struct error *error)
{
	int code = machine_flush(machine); /* it may have failed a moment ago */
	if (code == 0)
		code = schedule_check_retry(machine, command->retry->instance, ret_answer);
	if (code == 0 && ret_answer->code == 0)
		code = fork_check_retry(machine, command->retry->instance, ret_answer);
	if (code == 0 && ret_answer->code == 0)
		code = instance_key_check_retry(machine, command->retry->instance, ret_answer);
	if (code == 0 && ret_answer->code == 0)
		code = read_retried(machine, command, retried, ret_answer);
	if (code == 0 && retried->queue != NULL)
		code = flow_check_rerun(machine, retried->workflow, text_slice(retried->queue),
		                        command->retry->instance, ret_answer);
	if (code != 0)
		return error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
	if (retried->workflow != NULL && retried->queue != NULL)
		misfit_check_retry(machine, retried->workflow, text_slice(retried->queue), text_slice(retried->args),
		                   ret_answer);
	if (ret_answer->code == 0 && retried->workflow != NULL && retried->workflow->duties != NULL)
		return code_prepare_retry(machine, command->retry->instance, command->retry->force, ret_answer, error);
	if (ret_answer->code == 0 && retried->workflow != NULL && retried->workflow->scoped)
		return scopes_prepare_retry(machine, command, retried->step, ret_answer, error);
	return 0;
}

int instance_retry(struct machine *machine, const Log__Entry *command, bool stays, struct answer *ret_answer,
                   struct error *error)
{
	struct retried retried = {.stays = stays};
	struct running *running = NULL;
	bool was_blocked;
	int code = code_retry_blocked(machine, command->retry->instance, &was_blocked, error);
	if (code == 0 && !was_blocked)
		code = prepare_retry(machine, command, &retried, ret_answer, error);
	if (code == 0 && !was_blocked && ret_answer->code == 0 && command->retry->force && retried.workflow->duties != NULL)
		code = code_catalog_error(machine, code_supersede_handlers(machine, command->retry->instance), error);
	if (code == 0 && !was_blocked && ret_answer->code == 0)
		code = reopen(machine, command->retry->instance, &retried, error);
	if (code == 0 && ret_answer->code == 0 && machine->version >= FEATURE_FIRST_BUILD &&
	    (was_blocked || retried.workflow->duties != NULL))
		code = machine_load(machine, command->retry->instance, &running, error);
	if (running != NULL && was_blocked)
		choose_build(machine, running, retried.stays);
	if (running != NULL && !command->retry->renew && instance_moves_automatically(machine, running))
		ret_answer->text = text_create(SLICE("{\"warning\":\"the workflow may not stay on its build, because the"
		                                     " current build moves instances automatically\"}"));
	else if (ret_answer->code == 0 && retried.renewed && !command->retry->renew &&
	         machine->version >= FEATURE_QUEUES)
		ret_answer->text = text_create(SLICE("{\"warning\":\"the same versions cannot be kept: since an earlier retry,"
		                                     " this workflow calls the newest versions of its processes\"}"));
	else if (retried.changes.size != 0)
		ret_answer->text = retry_versions_warning(buffer_slice(&retried.changes));
	buffer_finish(&retried.changes);
	text_release(retried.args);
	text_release(retried.queue);
	text_release(retried.started_by);
	return code;
}

int apply_retry(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	int code = command->retry->force ? 0 : code_check_children(machine, command->retry->instance, ret_answer);
	if (code != 0 || ret_answer->code != 0)
		return code_catalog_error(machine, code, error);
	return instance_retry(machine, command, !command->retry->renew, ret_answer, error);
}

int machine_retry_obstacle(struct machine *machine, uint64_t id, struct buffer *out, struct error *error)
{
	const Log__Entry command = ENTRY_RETRY(.instance = id);
	struct retried retried = {0};
	struct answer answer = {0};
	int code = prepare_retry(machine, &command, &retried, &answer, error);
	if (code == 0 && answer.code == 0)
		code = code_catalog_error(machine, code_check_children(machine, id, &answer), error);
	if (answer.text != NULL)
		buffer_append_slice(out, text_slice(answer.text));
	text_release(answer.text);
	text_release(retried.args);
	text_release(retried.queue);
	text_release(retried.started_by);
	return code;
}
