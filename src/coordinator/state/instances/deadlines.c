/* Cancels an instance when its deadline has passed. That is an ordinary cancellation, so undos and clean-ups run. Only
 * the error with which the instance ends is different. */
#include "coordinator/state/instances/deadlines.h"

#include "coordinator/state/instances/control.h"

#include <assert.h>

int deadline_set(struct machine *machine, const struct running *running, msec duration)
{
	if (duration == 0)
		return 0;
	msec from = running->due_ms > machine->now ? running->due_ms : machine->now;
	const struct catalog_deadline deadline = {.duration = duration, .due = from + duration};
	effect_add(machine, EFFECT_TIMERS_CHANGED, running->id);
	int code = catalog_deadline_put(machine->catalog, running->id, &deadline);
	return code != 0 ? code : catalog_timer_insert(machine->catalog, deadline.due, running->id, DEADLINE_TIMER);
}

int deadline_restart(struct machine *machine, const struct running *running)
{
	struct catalog_deadline deadline;
	int code = catalog_deadline_read(machine->catalog, running->id, &deadline);
	return code != 0 ? code : deadline_set(machine, running, deadline.duration);
}

static int mark_exceeded(struct machine *machine, uint64_t id)
{
	struct catalog_deadline deadline;
	int code = catalog_deadline_read(machine->catalog, id, &deadline);
	if (code != 0)
		return code;
	assert(deadline.duration != 0);
	deadline.exceeded = true;
	code = catalog_deadline_put(machine->catalog, id, &deadline);
	return code != 0 ? code : history(machine, id, "deadline_exceeded", 0, SLICE("{}"));
}

int deadline_fire(struct machine *machine, struct running *running, struct error *error)
{
	const Log__Entry cancel = ENTRY_CANCEL(.instance = running->id);
	struct answer ignored = {0};
	if (running->phase == PHASE_CANCELLING)
		return 0;
	int code = mark_exceeded(machine, running->id);
	if (code != 0)
		return error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
	code = apply_control(machine, &cancel, &ignored, error);
	text_release(ignored.text);
	return code;
}

int deadline_finish(struct machine *machine, const struct running *running, bool *ret_exceeded)
{
	struct catalog_deadline deadline = {0};
	int code = machine->version >= FEATURE_DEADLINES
	                   ? catalog_deadline_read(machine->catalog, running->id, &deadline)
	                   : 0;
	*ret_exceeded = deadline.exceeded;
	if (code != 0 || deadline.duration == 0)
		return code;
	effect_add(machine, EFFECT_TIMERS_CHANGED, running->id);
	return catalog_timer_delete(machine->catalog, deadline.due, running->id, DEADLINE_TIMER);
}
