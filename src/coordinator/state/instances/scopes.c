/* What the state machine does for a scoped workflow, one with try, race or undo. The engine decides which calls are stopped
 * and which undos run; this file applies that to the calls, and tells the engine of every call that ends without a result.
 * Such a call gets the number of the step that takes it, like one that returned, so that replay finds it. Scoped workflows
 * exist only from state machine version 3 on. */
#include "coordinator/state/instances/internal.h"

#include "coordinator/state/jobs/step_jobs.h"
#include <assert.h>
#include <inttypes.h>

/* A dropped call can cause a step that opens and drops another one, without end. After this many such steps in one command,
 * calls are left for the leader to drop with later commands. */
#define DROP_STEPS_MAX 64

/* --- calls that end without a result --- */

static int cancel_with_event(struct machine *machine, struct call *call)
{
	int code = call_cancel(machine, call);
	return code != 0 ? code : history(machine, call->owner->id, "call_cancelled", call->ref, SLICE("{}"));
}

int scopes_drop_call(struct machine *machine, struct call *call)
{
	struct running *running = call->owner;
	int dropped = instance_drop(running->engine, call->ref);
	assert(dropped == 0);
	call->step = running->step + 1;
	running->pending = true;
	return cancel_with_event(machine, call);
}

void scopes_fail_call(struct call *call, const char *cause)
{
	struct running *running = call->owner;
	call->result = instance_failure(call->name, cause, text_slice(call->error));
	call->step = running->step + 1;
	running->pending = true;
	int failed = instance_fail(running->engine, call->ref, call->result);
	assert(failed == 0);
}

/* A call that is ready in the log may have been dispatched already. That is harmless unless it has an undo: then only the
 * leader can tell whether it is to be awaited. */
static bool can_drop(const struct machine *machine, const struct call *call)
{
	if (call->state != CALL_READY)
		return call->state == CALL_BACKOFF;
	return machine->drop_steps < DROP_STEPS_MAX && (call->stop == INSTANCE_STOP_AWAIT || call_runs_as_job(call));
}

static int stop_calls(struct machine *machine, struct running *running, const struct instance_step *step)
{
	bool awaited = false;
	int code = 0;
	for (uint32_t i = 0; i < step->stop_count && code == 0; i++) {
		struct call *call = machine_call(machine, running->id, step->stops[i].ref);
		assert(call != NULL && call->state < CALL_DONE);
		call->stop = step->stops[i].kind;
		if (call->stop == INSTANCE_STOP_KILL)
			code = cancel_with_event(machine, call);
		else if (can_drop(machine, call))
			code = scopes_drop_call(machine, call);
		else if ((code = step_job_requeue(machine, call)) == 0)
			awaited = true;
	}
	if (awaited)
		effect_add(machine, EFFECT_FAILING, running->id);
	return code;
}

/* --- queued signals --- */

static bool has_queued_signal(const struct call *call)
{
	return call->queued_seq != 0 && call->state == CALL_RUNNING;
}

static struct call *oldest_queued(const struct running *running)
{
	struct call *oldest = NULL;
	for (struct call *call = running->calls; call != NULL; call = call->next)
		if (has_queued_signal(call) && (oldest == NULL || call->queued_seq < oldest->queued_seq))
			oldest = call;
	return oldest;
}

/* Other waits for the same signal get the next one in its queue. */
static int peek_again(struct machine *machine, struct running *running, uint64_t taken)
{
	int code = 0;
	for (struct call *call = running->calls; call != NULL && code == 0; call = call->next)
		if (has_queued_signal(call) && call->queued_seq == taken)
			code = signal_peek(machine, call);
	return code;
}

static int defer_queued(struct machine *machine, struct running *running)
{
	int code = 0;
	for (struct call *call = running->calls; call != NULL && code == 0; call = call->next) {
		if (!has_queued_signal(call))
			continue;
		call->queued_seq = 0;
		call_dirty(machine, call);
		code = signal_defer(machine, call);
	}
	return code;
}

int scopes_take_signal(struct machine *machine, struct running *running, bool *ret_posted)
{
	struct call *call = running->workflow->signal_count > 0 ? oldest_queued(running) : NULL;
	*ret_posted = false;
	if (call == NULL)
		return 0;
	if (machine->signals_taken >= SIGNALS_AT_ONCE)
		return defer_queued(machine, running);
	int code = signal_take(machine, call, ret_posted);
	if (code == 0)
		code = signals_return_early(machine, running, call->ref);
	return code != 0 ? code : peek_again(machine, running, call->queued_seq);
}

int scopes_follow_step(struct machine *machine, struct running *running, const struct instance_step *step,
                       bool *ret_posted)
{
	int code = stop_calls(machine, running, step);
	if (code != 0 || !running->pending)
		return code != 0 ? code : scopes_take_signal(machine, running, ret_posted);
	running->pending = false;
	machine->drop_steps++;
	*ret_posted = true;
	return 0;
}

/* --- cancel and retry --- */

int scopes_cancel(struct machine *machine, struct running *running, struct error *error)
{
	if (!instance_cancel(running->engine))
		return 0;
	int code = history(machine, running->id, "cancelling", 0, SLICE("{}"));
	if (code != 0)
		return error_set(error, code, "cannot write the catalog: %s", catalog_error(machine->catalog));
	running->must_checkpoint = true;
	return running_reduce(machine, running, error);
}

int scopes_prepare_retry(struct machine *machine, const Log__Entry *command, uint32_t step, struct answer *ret_answer,
                         struct error *error)
{
	uint64_t id = command->retry->instance;
	struct instance *engine = NULL;
	struct buffer saved = BUFFER_EMPTY;
	int code = replay_instance(machine, id, step, &engine, error);
	if (code != 0)
		return code;
	/* A `try` may have caught a limit, so the steps so far must not be replayed under higher ones. */
	if (command->retry->more && (code = checkpoint_write(machine, id, step, engine, &saved)) != 0)
		error_set(error, code, "cannot write the catalog: %s", catalog_error(machine->catalog));
	if (instance_state(engine) == INSTANCE_FAILED && !instance_retry_undos(engine))
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "workflow %" PRIu64
		                           " cannot be retried: it has handled its failure and run its undos,"
		                           " so no step is left to resume; start a new one",
		                           id);
	buffer_finish(&saved);
	instance_destroy(engine);
	return code;
}
