#include "coordinator/state/instances/control.h"

#include "coordinator/state/instances/step_warnings.h"
#include "records/node_faults.h"
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/usage.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/step_jobs.h"
#include "base/json.h"
#include "base/memory.h"
#include "catalog/tables/replay.h"
#include "coordinator/state/instances/deadlines.h"
#include "coordinator/state/instances/process_facts.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/instances/chunks.h"
#include "coordinator/state/cluster/file_owners.h"
#include "coordinator/state/instances/signals.h"
#include "coordinator/state/instances/starts.h"
#include "workflow/engine/timers.h"
#include "workflow/types/encoded_value.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#define TIMERS_AT_ONCE 256

static int catalog_failed(struct machine *machine, int code, struct error *error)
{
	if (code == 0)
		return 0;
	return error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
}

/* --- what a step opened -------------------------------------------------------------------------------------------- */

int call_ready(struct machine *machine, struct call *call)
{
	bool is_step = call->process->duty == DUTY_CALL;
	int code = is_step ? files_give(machine, call->owner->id, call->process->name, text_slice(call->args)) : 0;
	if (code != 0)
		return code;
	call_became_ready(machine, call);
	if (call->process->settings.job != NULL && !call->owner->paused && !reuse_is_wanted(machine, call))
		return job_call_begin(machine, call);
	call->state = CALL_READY;
	call->due_ms = 0;
	call_dirty(machine, call);
	effect_add(machine, EFFECT_CALL_READY, call->owner->id)->ref = call->ref;
	return 0;
}

static int open_sleep(struct machine *machine, struct call *call)
{
	long long duration = 0;
	int code = json_integer(text_slice(call->args), 0, INT64_MAX / 4, &duration);
	assert(code == 0);
	call->name = SLICE("sleep");
	call->state = CALL_RUNNING;
	call->due_ms = machine->now + duration;
	effect_add(machine, EFFECT_TIMERS_CHANGED, call->owner->id);
	return catalog_timer_insert(machine->catalog, call->due_ms, call->owner->id, call->ref);
}

int signal_peek(struct machine *machine, struct call *call)
{
	struct buffer own = BUFFER_EMPTY;
	int code = wait_has_several_names(call) ? signal_peek_several(machine, call, &own)
	           : catalog_signal_peek(machine->catalog, call->owner->id, call->name, signal_stored_key(machine, call, &own),
	                                 &call->queued_seq);
	buffer_finish(&own);
	return code;
}

int signal_take(struct machine *machine, struct call *call, bool *early)
{
	struct buffer value = BUFFER_EMPTY;
	struct buffer own = BUFFER_EMPTY;
	struct slice key = signal_stored_key(machine, call, &own);
	int code = signal_taking(machine, call, key);
	if (code == 0)
		code = catalog_signal_pop(machine->catalog, call->owner->id, call->name, key, &value);
	if (code == 0) {
		call->result = text_create(buffer_slice(&value));
		machine->signals_taken++;
		*early = true;
	}
	buffer_finish(&own);
	buffer_finish(&value);
	return code == ERR_NOT_FOUND ? 0 : code;
}

/* A workflow may take one signal after another, and have thousands that wait: after some of them the next ones are taken by the timers of
 * their calls, which are due now, and those of later calls behind them. */
int signal_take_early(struct machine *machine, struct call *call, bool *early)
{
	if (machine->signals_taken >= SIGNALS_AT_ONCE || call->owner->signals_due > 0)
		return signal_defer(machine, call);
	/* A scoped workflow takes one in each step, so that the loser of a race consumes none. */
	return call->owner->workflow->scoped ? signal_peek(machine, call) : signal_take(machine, call, early);
}

int signal_defer(struct machine *machine, struct call *call)
{
	call->owner->signals_due++;
	call->due_ms = machine->now;
	effect_add(machine, EFFECT_TIMERS_CHANGED, call->owner->id);
	return catalog_timer_insert(machine->catalog, call->due_ms, call->owner->id, call->ref);
}

int signals_return_early(struct machine *machine, struct running *running, uint32_t first)
{
	struct call *call = running->last_call;
	int code = 0;
	while (call != NULL && call->prev != NULL && call->prev->ref >= first)
		call = call->prev;
	for (; call != NULL && code == 0; call = call->next) {
		if (call->kind != INSTANCE_CALL_SIGNAL || call->state != CALL_RUNNING || call->result == NULL)
			continue;
		struct text *value = call->result;
		call->result = NULL;
		code = call_return(machine, call, value, SLICE(""));
	}
	return code;
}

/* The detail of a `start` or `call` event. It is built without printf, which would cost as much as storing the row. */
struct slice process_detail(struct machine *machine, struct slice name, uint32_t version)
{
	struct buffer *detail = &machine->detail;
	buffer_clear(detail);
	buffer_append_slice(detail, SLICE("{\"process\":\""));
	buffer_append_slice(detail, name);
	buffer_append_slice(detail, SLICE("\",\"version\":"));
	buffer_append_decimal(detail, version);
	buffer_append_char(detail, '}');
	return buffer_slice(detail);
}

int history_call(struct machine *machine, uint64_t id, const struct instance_call *call, const struct definition *process)
{
	const char *purpose = call->purpose;
	if (call->kind != INSTANCE_CALL_PROCESS)
		return history_format(machine, id, "call", call->ref, "{\"process\":\"%s\"}",
		                      call->kind == INSTANCE_CALL_SLEEP ? "sleep" : "signal");
	struct slice detail = process_detail(machine, process->name, definition_version(process));
	if (purpose != NULL && machine->version >= FEATURE_CALL_PURPOSE) {
		machine->detail.size--; /* the closing brace */
		buffer_format(&machine->detail, ",\"purpose\":\"%s\"}", purpose);
		detail = buffer_slice(&machine->detail);
	}
	return history(machine, id, "call", call->ref, detail);
}

static int open_call(struct machine *machine, struct running *running, const struct instance_call *opened, bool *early)
{
	struct call *call = call_create(machine, running, opened->ref, opened->kind);
	const struct definition *process = opened->process;
	if (opened->kind == INSTANCE_CALL_PROCESS)
		process = registry_resolve_call(machine->registry, process, opened->options, running->renewed);
	struct slice name = opened->kind == INSTANCE_CALL_PROCESS  ? process->name
	                    : opened->kind == INSTANCE_CALL_SIGNAL ? opened->signal
	                                                           : SLICE("sleep");
	call->args = text_hold(opened->args);
	call->called_ms = machine->now;
	call_dirty(machine, call);
	int code = history_call(machine, running->id, opened, process);
	if (code != 0)
		return code;
	switch (opened->kind) {
	case INSTANCE_CALL_PROCESS:
		call->process = process;
		call->name = name;
		return call_ready(machine, call);
	case INSTANCE_CALL_SLEEP:
		return open_sleep(machine, call);
	default:
		call->name = name;
		call->state = CALL_RUNNING;
		return signal_take_early(machine, call, early);
	}
}

/* Why is in `scratch`. */
static int fail_by_limit(struct machine *machine, struct running *running, enum failing why)
{
	instance_held_errors(running->engine, &machine->scratch);
	/* The step that failed does not count, but it may have closed calls in the engine. */
	if (running->workflow->scoped) {
		instance_destroy(running->engine);
		running->engine = NULL;
	}
	int code = running_begin_failing(machine, running, why, text_create(buffer_slice(&machine->scratch)));
	return code != 0 ? code : running_end_if_quiet(machine, running);
}

static int fail_by_held(struct machine *machine, struct running *running)
{
	buffer_clear(&machine->scratch);
	instance_held_errors(running->engine, &machine->scratch);
	int code = running_begin_failing(machine, running, FAILING_CALL, text_create(buffer_slice(&machine->scratch)));
	return code != 0 ? code : running_end_if_quiet(machine, running);
}

static int end_step(struct machine *machine, struct running *running, const struct instance_step *step)
{
	struct buffer *text = &machine->scratch;
	switch (step->state) {
	case INSTANCE_RUNNING:
		if (instance_gives_up(running->engine))
			return fail_by_held(machine, running);
		return step->call_count == 0 ? history(machine, running->id, "idle", 0, SLICE("{}")) : 0;
	case INSTANCE_COMPLETED:
		return running_finish(machine, running, "completed", "result", instance_result(running->engine), NULL);
	case INSTANCE_STUCK:
		buffer_clear(text);
		buffer_append_string(text, "no result: nothing is running, and these channels are blocked:\n");
		instance_blocked(running->engine, text);
		return running_finish(machine, running, "stuck", "no_result", NULL, text_create(buffer_slice(text)));
	case INSTANCE_RUNAWAY:
		buffer_clear(text);
		buffer_format(text, "runaway: more than %u reductions in one step (setting reductions_max)",
		              running->limits.reductions);
		return fail_by_limit(machine, running, FAILING_RUNAWAY);
	case INSTANCE_OVERFLOW:
		buffer_clear(text);
		buffer_append_string(text, "limit: ");
		if (!instance_error(running->engine, text))
			buffer_format(text, "a value is larger than %u bytes (setting value_max) or nested deeper than %d",
			              running->limits.value_size, JSON_DEPTH);
		return fail_by_limit(machine, running, FAILING_OVERFLOW);
	case INSTANCE_FAILED:
		buffer_clear(text);
		instance_error(running->engine, text);
		if (!running->workflow->scoped)
			return fail_by_limit(machine, running, FAILING_CALL);
		instance_held_errors(running->engine, text);
		return running_finish(machine, running, "failed", "failed", NULL, text_create(buffer_slice(text)));
	case INSTANCE_CANCELLED:
		return running_finish(machine, running, "cancelled", "cancelled", NULL, text_create(SLICE("cancelled")));
	}
	assert(false);
	return 0;
}

static void reduce(struct machine *machine, struct running *running, struct instance_step *ret_step)
{
	instance_set_each_allowance(running->engine, machine->version >= FEATURE_EACH_ALLOWANCE);
	instance_reduce(running->engine, ret_step);
}

/* Opens and stops the calls of a step, and posts what the next step can take right away. */
static int take_step(struct machine *machine, struct running *running, const struct instance_step *step, bool *ret_posted)
{
	struct instance *previous = NULL;
	int code = 0;
	running->step++;
	for (uint32_t i = 0; i < step->reopened_count && code == 0; i++)
		code = call_reopen(machine, running, step->reopened[i]);
	for (uint32_t i = 0; i < step->call_count && code == 0; i++)
		code = open_call(machine, running, &step->calls[i], ret_posted);
	if (code == 0)
		code = running_checkpoint(machine, running, &previous);
	if (code == 0 && running->workflow->scoped)
		code = scopes_follow_step(machine, running, step, ret_posted);
	else if (code == 0 && *ret_posted)
		code = signals_return_early(machine, running, step->calls[0].ref);
	instance_destroy(previous);
	return code;
}

/* Further steps follow as long as signals that wait are taken at once, or calls are dropped. */
static int take_steps(struct machine *machine, struct running *running, struct instance_step *step)
{
	for (;;) {
		bool posted = false;
		bool failed = step->state == INSTANCE_RUNAWAY || step->state == INSTANCE_OVERFLOW ||
		              (step->state == INSTANCE_FAILED && !running->workflow->scoped);
		struct error why;
		why.code = 0;
		int code = failed ? 0 : files_check_inputs(machine, step, &why);
		if (code == 0 && why.code != 0) {
			buffer_clear(&machine->scratch);
			buffer_append_string(&machine->scratch, why.text);
			return fail_by_limit(machine, running, FAILING_OVERFLOW);
		}
		if (code == 0 && !failed)
			code = take_step(machine, running, step, &posted);
		if (code != 0)
			return code;
		if (!posted)
			return end_step(machine, running, step);
		reduce(machine, running, step);
	}
}

int running_reduce(struct machine *machine, struct running *running, struct error *error)
{
	struct instance_step step;
	running->pending = false;
	reduce(machine, running, &step);
	int code = take_steps(machine, running, &step);
	return catalog_failed(machine, code, error);
}

/* --- start --------------------------------------------------------------------------------------------------------- */

int running_begin(struct machine *machine, struct running *running)
{
	if (runs_code(running))
		return code_begin(machine, running);
	struct instance_step step;
	struct instance_limits limits = running->limits;
	limits.no_each_allowance = machine->version < FEATURE_EACH_ALLOWANCE;
	instance_create(running->workflow, running->args, &limits, &running->engine, &step);
	return take_steps(machine, running, &step);
}

/* --- results ------------------------------------------------------------------------------------------------------- */

int call_return(struct machine *machine, struct call *call, struct text *take_result, struct slice metadata)
{
	struct running *running = call->owner;
	struct buffer *detail = &machine->scratch;
	assert(call->state < CALL_DONE);
	if (call->kind == INSTANCE_CALL_PROCESS && call->state == CALL_RUNNING)
		running->running_count--;
	int code = files_give_outputs(machine, call, text_slice(take_result));
	if (code == 0 && !runs_code(running))
		code = files_give(machine, running->id, running->workflow->name, text_slice(take_result));
	if (call->kind == INSTANCE_CALL_PROCESS)
		call_withdraw(machine, call);
	if (code == 0 && call_runs_as_job(call))
		code = job_call_end(machine, call);
	if (code == 0 && call->due_ms != 0 && call->state != CALL_READY)
		code = catalog_timer_delete(machine->catalog, call->due_ms, running->id, call->ref);
	if (runs_code(running)) {
		int recorded = code_call_returned(machine, call, take_result, metadata);
		return code != 0 ? code : recorded;
	}
	call->state = CALL_DONE;
	call->result = take_result;
	call->returned_ms = machine->now;
	call->step = running->step + 1;
	call_dirty(machine, call);
	if (running->engine != NULL) {
		int posted = instance_post(running->engine, call->ref, take_result);
		assert(posted == 0);
		running->engine_bytes += take_result->size;
	}
	buffer_clear(detail);
	buffer_append_slice(detail, SLICE("{\"step\":"));
	buffer_append_decimal(detail, call->step);
	if (metadata.size != 0) {
		buffer_append_string(detail, ",\"metadata\":");
		buffer_append_slice(detail, metadata);
	}
	buffer_append_char(detail, '}');
	return code != 0 ? code : history(machine, running->id, "return", call->ref, buffer_slice(detail));
}

void call_over(struct machine *machine, uint64_t instance, uint32_t ref, uint64_t attempt)
{
	struct effect *effect = effect_add(machine, EFFECT_CALL_CLOSED, instance);
	effect->ref = ref;
	effect->attempt = attempt;
}

bool call_has_filled_disk(const struct call *call)
{
	/* A worker chooses the words of its errors, and --protect-disk never ends its calls. */
	if (call->error == NULL || (call->process->settings.exec_count == 0 && call->process->settings.pool_count == 0))
		return false;
	return call->error->size >= strlen(FILLED_DISK_REASON) &&
	       memcmp(call->error->data, FILLED_DISK_REASON, strlen(FILLED_DISK_REASON)) == 0;
}

/* Only of the current attempt, and once: told again while the call waits for its next attempt, it is known. That it could not be started in
 * time is said with the number of the attempt that it would have been, also of one that is written down as running where it was lost. */
static bool failure_counts(const struct machine *machine, const struct call *call, const Log__Returned *returned)
{
	if (call->state == CALL_RUNNING && returned->attempt == call->attempt)
		return true;
	return call->state <= CALL_RUNNING && returned->attempt > call->attempt &&
	       (returned->cause == CAUSE_TIMEOUT || (machine->version >= FEATURE_FILLED_DISKS && call_has_filled_disk(call)));
}

static int take_returned(struct machine *machine, struct running *running, const Log__Returned *returned)
{
	if (returned->reused_instance != 0)
		return reuse_take_hit(machine, running, returned);
	struct call *call = machine_call(machine, running->id, returned->ref);
	call_over(machine, running->id, returned->ref, returned->attempt);
	if (call == NULL || call->state >= CALL_DONE || call->kind != INSTANCE_CALL_PROCESS)
		return 0;
	if (returned->failed && !failure_counts(machine, call, returned))
		return 0;
	process_facts_attempt_ended(machine, call, returned);
	if (returned->failed)
		return call_failed(machine, call, returned);
	int superseded = chunks_supersede(machine, call, returned->attempt);
	if (superseded != 0)
		return superseded < 0 ? superseded : 0;
	if (call->state == CALL_RUNNING && call->attempt != returned->attempt) {
		/* An earlier attempt was faster than the one that runs now. */
		struct effect *effect = effect_add(machine, EFFECT_CALL_ABANDONED, running->id);
		effect->ref = call->ref;
		effect->attempt = call->attempt;
	}
	running->pending = true;
	int code = step_has_keys(call->process) ? reuse_record(machine, call, returned) : 0;
	struct slice metadata = to_slice(returned->metadata);
	if (code == 0)
		code = step_warnings_take(machine, call, &metadata);
	return code != 0 ? code : call_return(machine, call, text_create(to_slice(returned->value)), metadata);
}

/* A run whose worker could not reach it in a replay has not been attempted. Nor has a step that it could not decode. */
static bool was_missed(const struct machine *machine, const struct call *call, const Log__Returned *returned)
{
	struct slice type;
	if (!returned->failed || !failure_counts(machine, call, returned))
		return false;
	return failure_is_unreadable(machine->version, to_slice(returned->metadata)) ||
	       (call->process->duty != DUTY_CALL && json_check(to_slice(returned->metadata), NULL) == 0 &&
	        json_kind(to_slice(returned->metadata)) == JSON_OBJECT &&
	        json_member(to_slice(returned->metadata), SLICE("type"), &type) && slice_is(type, "\"Mismatch\""));
}

static int take_for_code(struct machine *machine, struct running *running, Log__Returned returned, struct error *error)
{
	struct call *call = machine_call(machine, running->id, returned.ref);
	bool open = call != NULL && call->state < CALL_DONE && call->kind == INSTANCE_CALL_PROCESS;
	if (open && ref_is_activation(returned.ref)) {
		call_over(machine, running->id, returned.ref, returned.attempt);
		return code_take_answer(machine, call, &returned, error);
	}
	if (open && returned.failed && failure_counts(machine, call, &returned))
		code_note_unreadable(machine, call,
		                     failure_is_unreadable(machine->version, to_slice(returned.metadata)));
	if (open && was_missed(machine, call, &returned)) {
		call->lost++;
		returned.final = false;
	}
	bool attempted = open && call->state == CALL_RUNNING, again = false;
	int code = attempted && running->workflow->step != NULL ? task_take_verdict(machine, call, &returned, &again)
	                                                        : 0;
	if (code == 0)
		code = take_returned(machine, running, &returned);
	if (code == 0 && again)
		code = task_call_again(machine, call);
	if (open && call->state == CALL_BACKOFF && call->process->duty == DUTY_STARTED)
		call->process = &running->workflow->duties[DUTY_RUN]; /* Nobody has begun the next attempt. */
	if (code == 0 && attempted && call->state == CALL_BACKOFF && (returned.metadata.len == 0 || call->crashes > 0))
		code = code_attempt_lost(machine, call); /* What a worker reports has metadata. */
	return catalog_failed(machine, code, error);
}

int running_take(struct machine *machine, struct running *running, Log__Returned *const *returned, size_t count,
                 struct error *error)
{
	int code = 0;
	if (runs_code(running)) {
		for (size_t i = 0; i < count && code == 0; i++)
			code = take_for_code(machine, running, *returned[i], error);
		return code != 0 ? code : catalog_failed(machine, code_continue(machine, running), error);
	}
	code = running->failing || running_waits(running) ? 0 : running_need_engine(machine, running, error);
	for (size_t i = 0; i < count && code == 0; i++) {
		code = catalog_failed(machine, take_returned(machine, running, returned[i]), error);
		bool ends_step = running->workflow->scoped || i + 1 == count;
		if (code == 0 && ends_step && running->pending && !running->failing)
			code = running_reduce(machine, running, error);
	}
	if (code == 0 && running->failing && !running->finished)
		return catalog_failed(machine, running_end_if_quiet(machine, running), error);
	return code;
}

int apply_results(struct machine *machine, const Log__Entry *command, struct error *error)
{
	struct running *running;
	uint64_t id = command->results->instance;
	int code = machine_load(machine, id, &running, error);
	if (code != 0)
		return code;
	effect_add(machine, EFFECT_RESULTS_APPLIED, id);
	ended_attempts_begin(machine, command);
	if (running == NULL) {
		for (size_t i = 0; i < command->results->n_returned; i++) {
			const Log__Returned *returned = command->results->returned[i];
			if (returned->reused_instance != 0)
				effect_add(machine, EFFECT_HIT_APPLIED, id)->ref = returned->ref;
			else
				call_over(machine, id, returned->ref, returned->attempt);
		}
		return 0;
	}
	code = catalog_failed(machine, usage_record_results(machine, command), error);
	return code != 0 ? code : files_take_results(machine, running, command, error);
}

/* The number of an attempt that is of no use: another one of this call must not have it, also when its workflow has failed meanwhile and is
 * retried. */
static int attempt_used(struct machine *machine, struct call *call, const Log__Assignment *assignment)
{
	if (call == NULL)
		return catalog_call_used(machine->catalog, assignment->instance, assignment->ref, assignment->attempt);
	if (call->state != CALL_DONE && assignment->attempt > call->attempt) {
		call->attempt = assignment->attempt;
		call_dirty(machine, call);
	}
	return 0;
}

void call_start(struct machine *machine, struct call *call, uint64_t attempt, struct text *node)
{
	bool again = call->state == CALL_RUNNING;
	call->state = CALL_RUNNING;
	call->attempt = attempt;
	call->attempts += !again;
	call->started_ms = machine->now;
	call->due_ms = 0;
	text_release(call->node);
	call->node = text_hold(node);
	call->owner->running_count += !again;
	call_dirty(machine, call);
}

int apply_assigned(struct machine *machine, const Log__Entry *command, struct error *error)
{
	if (command->assigned->node.len == 0 && machine->version >= FEATURE_STEP_RESOURCES)
		return apply_admissions(machine, command, error);
	struct text *node = text_create(to_slice(command->assigned->node));
	int code = 0;
	for (size_t i = 0; i < command->assigned->n_calls && code == 0; i++) {
		const Log__Assignment *assignment = command->assigned->calls[i];
		struct running *running;
		code = machine_load(machine, assignment->instance, &running, error);
		if (code != 0)
			break;
		struct call *call = machine_call(machine, assignment->instance, assignment->ref);
		code = catalog_failed(machine, attempt_record(machine, call, assignment), error);
		if (code != 0)
			break;
		/* One that ran when its node was lost is handed out again without using up a retry. */
		bool again = call != NULL && call->state == CALL_RUNNING && assignment->attempt > call->attempt;
		if (call != NULL && call->state == CALL_RUNNING && assignment->attempt == call->attempt) {
			/* It came with its worker to another node, or had only waited in a pool's queue and starts now. */
			if (assignment->after_refusal && machine->version >= FEATURE_CALL_LIMITS)
				call->started_ms = machine->now;
			text_release(call->node);
			call->node = text_hold(node);
			call_dirty(machine, call);
			continue;
		}
		if (call == NULL || (call->state != CALL_READY && !again)) {
			struct effect *effect = effect_add(machine, EFFECT_CALL_ABANDONED, assignment->instance);
			effect->ref = assignment->ref;
			effect->attempt = assignment->attempt;
			code = attempt_used(machine, call, assignment);
			if (code != 0)
				code = catalog_failed(machine, code, error);
			continue;
		}
		call_start(machine, call, assignment->attempt, node);
	}
	text_release(node);
	return code;
}

/* --- timers and signals -------------------------------------------------------------------------------------------- */

static int fire(struct machine *machine, const struct catalog_timer *timer, struct error *error)
{
	struct running *running;
	int code = catalog_timer_delete(machine->catalog, timer->due, timer->instance, timer->ref);
	if (code != 0)
		return catalog_failed(machine, code, error);
	code = machine_load(machine, timer->instance, &running, error);
	if (code != 0 || running == NULL)
		return code;
	if (timer->ref == 0)
		return running_wake(machine, running, error);
	if (timer->ref == DEADLINE_TIMER)
		return deadline_fire(machine, running, error);
	struct call *call = machine_call(machine, timer->instance, timer->ref);
	if (call != NULL && call->state < CALL_DONE && runs_code(running) &&
	    (call->kind != INSTANCE_CALL_PROCESS || ref_is_activation(call->ref)))
		return catalog_failed(machine, code_fire(machine, call, timer->due), error);
	/* One before it may have made the instance fail, which has cancelled this call; its due_ms stays. */
	if (call == NULL || call->state >= CALL_DONE || call->due_ms != timer->due)
		return 0;
	if (call->kind == INSTANCE_CALL_PROCESS) {
		if (call->state == CALL_BACKOFF)
			return catalog_failed(machine, call_ready(machine, call), error);
		assert(call_has_job(call) && call->state == CALL_RUNNING);
		call->due_ms = 0;
		call_dirty(machine, call);
		if (call->started_ms == 0 && process_is_paused(machine, call->process))
			return 0; /* Resuming the process restarts the start_timeout. */
		return job_call_expired(machine, call, error);
	}
	assert(call->state == CALL_RUNNING);
	call->due_ms = 0;
	call_dirty(machine, call);
	code = running_need_engine(machine, running, error);
	if (code != 0)
		return code;
	if (call->kind == INSTANCE_CALL_SIGNAL) {
		bool early = false;
		running->signals_due--;
		code = signal_take(machine, call, &early);
		if (code != 0 || !early)
			return catalog_failed(machine, code, error);
		code = signals_return_early(machine, running, call->ref);
	} else {
		struct text *result = running->workflow->program != NULL
		                              ? instance_timer_result(running->engine, call->ref, call->called_ms)
		                              : text_create(SLICE("null"));
		code = call_return(machine, call, result, SLICE(""));
	}
	if (code != 0)
		return catalog_failed(machine, code, error);
	return running_reduce(machine, running, error);
}

int apply_timers(struct machine *machine, struct error *error)
{
	struct catalog_timer timers[TIMERS_AT_ONCE];
	int count = catalog_timers_due(machine->catalog, machine->now, timers, TIMERS_AT_ONCE);
	if (count < 0)
		return catalog_failed(machine, count, error);
	int code = 0;
	for (int i = 0; i < count && code == 0; i++)
		code = fire(machine, &timers[i], error);
	effect_add(machine, EFFECT_TIMERS_CHANGED, 0);
	return code;
}

int apply_signal(struct machine *machine, const Log__Entry *command, struct signal_source source,
                 struct answer *ret_answer, struct error *error)
{
	struct running *running;
	uint64_t id = command->signal->instance;
	struct buffer own = BUFFER_EMPTY;
	int code = machine_load(machine, id, &running, error);
	if (code != 0)
		return code;
	if (running == NULL) {
		*ret_answer = answer_error(ERR_CONFLICT, "instance %" PRIu64 " is not running", id);
		return 0;
	}
	struct slice key = signal_key(machine, to_slice(command->signal->key), &own);
	struct slice name = to_slice(command->signal->name);
	uint32_t ref = command->signal->ref;
	struct call *call = running->failing ? NULL : waiting_signal(machine, running, name, key, 0);
	if (ref != 0 && (call == NULL || waiting_signal(machine, running, name, key, ref) == NULL))
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "the wait %u of workflow %" PRIu64 " has ended, or is for another signal; "
		                           "see what the workflow waits for now",
		                           ref, id);
	else if (call != NULL && runs_code(running) && !command->wants_reply) /* The function itself refuses a request. */
		code = code_check_signal(machine, call, to_slice(command->signal->value), ret_answer);
	if (code == 0 && ret_answer->code == 0)
		code = signal_record(machine, running, command, source, key, ret_answer);
	if (code != 0 || ret_answer->code != 0) {
		buffer_finish(&own);
		return catalog_failed(machine, code, error);
	}
	if (call == NULL)
		code = catalog_signal_push(machine->catalog, id, to_slice(command->signal->name), key,
		                           machine->history_seq, to_slice(command->signal->value));
	else if (runs_code(running))
		code = code_signal_arrived(machine, call, to_slice(command->signal->name), key,
		                           to_slice(command->signal->value));
	if (code == 0 && call == NULL && runs_code(running) && !running->failing && slice_is(key, "null") &&
	    !signal_is_event(machine, name))
		code = code_signal_unmatched(machine, running);
	buffer_finish(&own);
	if (call == NULL || runs_code(running))
		return catalog_failed(machine, code, error);
	code = running_need_engine(machine, running, error);
	if (code != 0)
		return code;
	code = signal_received(machine, running, machine->history_seq, false, NULL);
	if (code == 0)
		code = call_return(machine, call, text_create(to_slice(command->signal->value)), SLICE(""));
	if (code != 0)
		return catalog_failed(machine, code, error);
	return running_reduce(machine, running, error);
}
