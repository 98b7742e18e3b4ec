/* Holds back the steps of a function until it has answered an event or its cancellation, since that answer may cancel them.
 *
 * The hold for an event begins when an open wait is offered one. It ends with the first whole answer after which no open wait
 * has an offer. An offer always leads to an activation, so the hold ends whatever the function does with the event.
 *
 * The leader does not dispatch a held run or call, and tells the worker to begin no run within an activation. The start of an
 * attached child is recorded, but is carried out only when the hold ends; until then, its call has 1 in `attempt`. */
#include "coordinator/state/functions/code_internal.h"

#include "coordinator/state/functions/code_events.h"

/* --- the hold for an event --- */

void hold_set(struct machine *machine, struct code_state *state, enum event_hold hold)
{
	if (state->is.event_hold == hold)
		return;
	if (state->is.event_hold == HOLD_NONE || hold == HOLD_NONE)
		effect_add(machine, EFFECT_PAUSE_CHANGED, state->owner->id);
	state->is.event_hold = hold;
	code_dirty(machine, state);
}

static bool has_offer(const struct machine *machine, const struct running *running)
{
	for (const struct call *wait = running->calls; wait != nullptr; wait = wait->next) {
		if (wait->state == CALL_RUNNING && wait_reads_log(machine, wait) && wait->queued_seq != 0)
			return true;
	}
	return false;
}

void hold_note_next(struct machine *machine, struct code_state *state)
{
	if (!has_offer(machine, state->owner))
		hold_set(machine, state, HOLD_EVENT_NEXT);
}

int hold_note_answer(struct machine *machine, struct code_state *state, struct error *error)
{
	if (state->is.event_hold == HOLD_NONE)
		return 0;
	hold_set(machine, state, has_offer(machine, state->owner) ? HOLD_EVENT_DUE : HOLD_NONE);
	return state->is.event_hold == HOLD_NONE ? hold_release_starts(machine, state, error) : 0;
}

/* --- children --- */

bool hold_start(struct call *call, const struct code_command *command)
{
	if (call->owner->code->is.event_hold != HOLD_EVENT_DUE || command->op != CODE_START || command->detached ||
	    call->args == nullptr)
		return false;
	call->attempt = 1;
	return true;
}

static int release_start(struct machine *machine, struct call *call, struct error *error)
{
	struct arena arena = {};
	struct code_command command;
	bool resumed = false;
	call->attempt = 0;
	call_dirty(machine, call);
	int code = answer_read_command(&arena, text_slice(call->args), &command, error);
	if (code == 0) {
		command_add_prefix(&arena, call->owner, &command);
		code = child_resume(machine, call, &command, &resumed, error);
	}
	if (code == 0 && !resumed)
		code = operation_begin(machine, call, &command, error);
	arena_finish(&arena);
	return code;
}

int hold_release_starts(struct machine *machine, struct code_state *state, struct error *error)
{
	uint64_t hold = state->is.event_hold;
	int code = 0;
	state->is.event_hold = HOLD_NONE; /* Otherwise each start would be held again. */
	for (struct call *call = state->owner->calls; call != nullptr && code == 0; call = call->next) {
		if (call->kind == INSTANCE_CALL_CHILD && call->state == CALL_RUNNING && call->attempt != 0)
			code = release_start(machine, call, error);
	}
	state->is.event_hold = hold;
	return code;
}

/* --- runs and calls --- */

bool code_call_is_cleanup(const struct call *call)
{
	const struct code_state *state = call->owner->code;
	return (call->cleanup || state->is.cancel == CANCEL_RAISED) && call != state->activation &&
	       call->process->duty != DUTY_STARTED;
}

bool code_cancel_is_unanswered(const struct running *running)
{
	const struct code_numbers *numbers = &running->code->is;
	return numbers->cancel == CANCEL_PENDING || numbers->cancel_seq > numbers->answered;
}

/* A pending cancellation keeps all activations back until its runs have ended, so those runs cannot wait for one. */
static bool awaits_event(const struct code_state *state, const struct call *call)
{
	return state->is.event_hold != HOLD_NONE && call->kind == INSTANCE_CALL_PROCESS &&
	       !ref_is_activation(call->ref) && call->process->duty != DUTY_STARTED &&
	       !(state->is.cancel == CANCEL_PENDING && code_call_delays_cancel(call));
}

bool code_call_awaits_answer(const struct call *call)
{
	const struct code_state *state = call->owner->code;
	if (state == nullptr)
		return false;
	return awaits_event(state, call) || (state->is.cancel == CANCEL_RAISED &&
	                                     code_cancel_is_unanswered(call->owner) && code_call_is_cleanup(call));
}

struct text *hold_activation_input(const struct call *activation)
{
	struct slice args = text_slice(activation->args);
	if (activation->owner->code->is.event_hold != HOLD_EVENT_DUE)
		return text_hold(activation->args);
	return text_join((const struct slice[]){{args.data, args.size - 2}, SLICE(",\"queue_runs\":true}}")}, 2);
}
