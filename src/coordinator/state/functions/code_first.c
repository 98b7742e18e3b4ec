/* Handles the first activation of a function. Its answer also tells whether the function accepts its arguments, which
 * decides whether a start displaces others (instances/displaced_starts.c and instances/flow_control.c).
 *
 * A probe is a first activation that is sent only to learn that. The worker starts no run within it. If the function accepts
 * the arguments, its commands are discarded, and the instance has still not begun. */
#include "coordinator/state/functions/code_internal.h"

#include "coordinator/state/instances/displaced_starts.h"
#include "coordinator/state/instances/flow_control.h"

/* Probes are numbered from here, so that a late answer to one is not taken for that of an ordinary activation. */
#define PROBES_FROM (1u << 30)

int code_begin(struct machine *machine, struct running *running)
{
	return code_begin_after(machine, running, 0);
}

int code_probe(struct machine *machine, struct running *running)
{
	return code_begin_after(machine, running, PROBES_FROM);
}

bool code_is_probed(const struct running *running)
{
	return running->code != NULL && running->step == 1 && running->code->is.activations > PROBES_FROM;
}

bool code_call_is_probe(const struct call *call)
{
	return ref_is_activation(call->ref) && code_is_probed(call->owner);
}

const struct call *code_first_activation(const struct running *running)
{
	const struct code_state *state = running->code;
	if (state == NULL || state->activation == NULL || state->is.activations > 1 || state->is.next_ref != 1)
		return NULL;
	return state->activation->attempt == 0 ? state->activation : NULL;
}

/* Returns the instance to its state before the probe. */
static int end_probe(struct machine *machine, struct running *running)
{
	int code = activation_close(machine, running->code);
	if (code == 0)
		code = code_save_finished(machine, running->code, false);
	code_release(running);
	running->code = NULL;
	running->step = 0;
	return code != 0 ? code : flow_accepted(machine, running);
}

/* Prepares another first activation, for the arguments that the instance has now. */
static int start_over(struct machine *machine, struct code_state *state)
{
	state->is.failures = state->is.losses = 0;
	text_release(state->obstacle);
	state->obstacle = NULL;
	int code = activation_close(machine, state);
	return code != 0 ? code : journal_start(machine, state, text_slice(state->owner->args), 0);
}

int code_apply_first_answer(struct machine *machine, struct running *running, const struct code_answer *answer,
                            struct slice metadata, struct error *error)
{
	const struct code_command *last = answer->count > 0 ? &answer->commands[answer->count - 1] : NULL;
	bool accepts = last == NULL || !last->error.rejected;
	struct running *rejected = NULL;
	/* A cancelled instance has no work to save, and a fork that has reused results cannot change its arguments. */
	bool may_start_over = running->code->is.cancel == CANCEL_NONE && running->code->is.next_ref == 1;
	int code = !accepts && may_start_over ? displaced_restore(machine, running, &rejected)
	                                      : displaced_forget(machine, running);
	if (code == 0 && rejected != NULL) {
		code = code_fail(machine, rejected, last);
		code = code != 0 ? code : start_over(machine, running->code);
	} else if (code == 0 && accepts && code_is_probed(running)) {
		code = end_probe(machine, running);
	} else if (code == 0) {
		return code_apply_answer(machine, running->code, answer, metadata, error);
	}
	return code_catalog_error(machine, code, error);
}
