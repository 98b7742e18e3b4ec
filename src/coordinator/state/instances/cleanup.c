/* Recognizes instances that are cleaning up, and warns the sender of a signal that such an instance may never receive.
 *
 * The signal is stored all the same: the clean-up may wait for it later, and a failed instance may be retried. The
 * cluster cannot see the `finally` of a function, so it knows of a function's clean-up only after a cancellation. */
#include "coordinator/state/instances/cleanup.h"

#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/signals.h"
#include "workflow/engine/cleanup.h"

#include <inttypes.h>

#define SIGNAL_WARNING                                                                              \
	"workflow %" PRIu64                                                                         \
	" is cleaning up before it ends, and does not wait for this signal; the signal is stored, " \
	"but may never be received"

/* Until a function has answered its cancellation, its open waits are those that it is about to cancel. */
static bool cleanup_waits_for(const struct running *running, struct slice signal)
{
	const struct code_state *function = running->code;
	if (function != NULL && (function->is.cancel != CANCEL_RAISED || function->activation != NULL))
		return false;
	for (const struct call *call = running->calls; call != NULL; call = call->next) {
		if (call->kind == INSTANCE_CALL_SIGNAL && call->state == CALL_RUNNING && wait_has_name(call, signal))
			return true;
	}
	return false;
}

bool running_is_ending(const struct machine *machine, const struct running *running, struct slice signal)
{
	if (machine->version < FEATURE_ORDERED_RETRIES || running_waits(running))
		return false;
	/* A scoped instance that is loaded has its engine, unless it is failing. */
	bool ending = running->failing || running->phase == PHASE_CANCELLING ||
	              (running->workflow->scoped && running->engine != NULL &&
	               instance_only_cleans_up(running->engine));
	return ending && (signal.size == 0 || !cleanup_waits_for(running, signal));
}

int apply_signal_or_warn(struct machine *machine, const Log__Entry *command, struct answer *ret_answer,
                         struct error *error)
{
	struct running *running;
	int code = machine_load(machine, command->signal->instance, &running, error);
	if (code != 0)
		return code;
	if (running != NULL && (code = signal_check_room(machine, command, ret_answer)) != 0)
		return code_catalog_error(machine, code, error);
	if (ret_answer->code != 0)
		return 0;
	bool ending = running != NULL && running_is_ending(machine, running, to_slice(command->signal->name));
	code = apply_signal(machine, command, FROM_CLIENT, ret_answer, error);
	if (code != 0 || !ending || ret_answer->code != 0)
		return code;
	buffer_clear(&machine->scratch);
	buffer_format(&machine->scratch, "{\"warning\":\"" SIGNAL_WARNING "\"}", command->signal->instance);
	ret_answer->text = text_create(buffer_slice(&machine->scratch));
	return 0;
}

int warn_of_signal_to_cleanup(struct machine *machine, uint64_t sender, uint64_t target)
{
	return history_format(machine, sender, "signal_warning", 0, "{\"message\":\"" SIGNAL_WARNING "\"}", target);
}
