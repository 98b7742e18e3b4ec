/* See listeners.h. */
#include "coordinator/state/instances/listeners.h"

#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/signals.h"
#include "coordinator/state/instances/types.h"
#include "records/events.h"

int listener_wait(struct machine *machine, struct call *wait)
{
	struct running *running = wait->owner;
	const struct event_address event = {name_prefix(running->workflow->name), wait->name, text_slice(wait->args)};
	struct error why;
	int missed = catalog_listener_missed(machine->catalog, running->id, event);
	if (missed < 0 || (missed && wait->queued_seq != 0))
		return missed < 0 ? missed : 0;
	running->has_no_signals = false; /* Its end then deletes the listener. */
	int code = catalog_listener_put(machine->catalog, running->id, event, machine->history_seq);
	if (code != 0 || !missed)
		return code;
	error_set(&why, ERR_LIMIT,
	          "the instance has missed events named %.*s, because it had kept %d events or %u MiB, or because an "
	          "event had too many receivers; the next wait gets the events from now on",
	          SLICE_ARGS(event_of_signal(wait->name)), LINK_SIGNALS_MAX, LINK_SIGNAL_BYTES_MAX >> 20);
	return operation_refuse(machine, wait, &why);
}

int listener_has_room(struct machine *machine, uint64_t instance, struct event_address event, size_t size)
{
	int full = catalog_listener_missed(machine->catalog, instance, event);
	if (full == 0)
		full = signal_queue_is_full(machine, instance, event.signal, event.key, size);
	if (full != 1)
		return full < 0 ? full : 1;
	return catalog_listener_put(machine->catalog, instance, event, 0);
}

int listener_keep_for_retry(struct machine *machine, uint64_t instance, struct event_address event, struct slice value,
                            struct slice types)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, instance, &row);
	if (code != 0 || !slice_is(row.state, "failed")) /* A large instance is deleted in several steps. */
		return code;
	if ((code = listener_has_room(machine, instance, event, value.size)) != 1)
		return code;
	code = history_format(machine, instance, "signal", 0, "{\"name\":\"%.*s\"}", SLICE_ARGS(event.signal));
	uint64_t seq = machine->history_seq;
	if (code == 0 && types.size != 0)
		code = catalog_types_put(machine->catalog, (struct value_place){instance, VALUE_SIGNAL, seq}, types);
	return code != 0 ? code : catalog_signal_push(machine->catalog, instance, event.signal, event.key, seq, value);
}

int listeners_take_over(struct machine *machine, uint64_t origin, struct running *fork)
{
	if (machine->version < FEATURE_START_RULES)
		return 0;
	fork->has_no_signals = false;
	return catalog_listeners_move(machine->catalog, origin, fork->id);
}

int listeners_resume(struct machine *machine, struct running *running)
{
	if (machine->version < FEATURE_START_RULES)
		return 0;
	running->has_no_signals = false;
	return catalog_listeners_restore(machine->catalog, running->id, (uint32_t)running->code->is.first_ref,
	                                 name_prefix(running->workflow->name), machine->history_seq, SLICE(DENIED_KEY));
}
