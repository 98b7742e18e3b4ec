/* See listeners.h. */
#include "coordinator/state/instances/listeners.h"

#include "base/memory.h"
#include "catalog/tables/event_log.h"
#include "catalog/tables/replay.h"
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

/* Returns 1 if the instance can keep an event of this size. Otherwise it marks the listener, and returns 0. */
static int listener_has_room(struct machine *machine, uint64_t instance, struct event_address event, size_t size)
{
	int full = catalog_listener_missed(machine->catalog, instance, event);
	if (full == 0)
		full = signal_queue_is_full(machine, instance, event.signal, event.key, size);
	if (full != 1)
		return full < 0 ? full : 1;
	return catalog_listener_put(machine->catalog, instance, event, 0);
}

/* Keeps an event for a listener that has finished, if it has failed and has room. */
static int listener_keep_for_retry(struct machine *machine, uint64_t instance, struct event_address event,
                                   struct slice value, struct slice types)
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

/* Counts the waits of an instance that still need a value. One whose timeout has fired needs none, and each earlier event
 * that is queued behind the function's other messages will serve one. Returns that number or an ERR_. */
static int count_unserved(const struct copied_event *event, const struct running *running)
{
	struct slice signal = event->address.signal;
	int open = 0, queued = 0, more = 0;
	for (const struct call *call = running->calls; call != NULL; call = call->next) {
		if (call->kind == INSTANCE_CALL_SIGNAL && call->state == CALL_RUNNING && call->attempt == 0 &&
		    wait_matches(event->machine, call, signal, event->address.key)) {
			open++;
			more |= call->queued_seq != 0;
		}
	}
	while (more == 1 && queued < open &&
	       (more = catalog_signals_exceed(event->machine->catalog, running->id, signal, event->address.key,
	                                      (uint32_t)queued, INT64_MAX)) == 1)
		queued++;
	return more < 0 ? more : open - queued;
}

/* Each open wait of the instance gets the event. If none needs it, the instance keeps one copy. */
static int wake(const struct copied_event *event, uint64_t id, uint32_t *woken, struct error *error)
{
	const Log__Emit *body = event->command->emit;
	Log__Entry signal = LOG_ENTRY(BODY_SIGNAL(.instance = id, .name = to_bytes(event->address.signal),
	                                          .key = to_bytes(event->address.key), .value = body->value,
	                                          .types = body->types),
	                              .traceparent = event->command->traceparent);
	struct running *running;
	int code = machine_load(event->machine, id, &running, error);
	if (code == 0 && running == NULL) {
		code = listener_keep_for_retry(event->machine, id, event->address, to_slice(body->value),
		                               to_slice(body->types));
		return code_catalog_error(event->machine, code, error);
	}
	if (code != 0 || !runs_code(running))
		return code;
	int count = count_unserved(event, running);
	bool keeps = count == 0;
	if (keeps) {
		count = listener_has_room(event->machine, id, event->address, body->value.len);
		signal.traceparent.len = 0; /* A trace context would count against the instance's open requests. */
	}
	for (int i = 0; i < count && code == 0; i++) {
		struct answer answer = {0};
		code = apply_signal(event->machine, &signal, FROM_CLIENT, &answer, error);
		*woken += answer.code == 0 && !keeps;
		text_release(answer.text);
	}
	return count < 0 ? code_catalog_error(event->machine, count, error) : code;
}

int listeners_deliver(const struct copied_event *event, uint32_t *woken, struct error *error)
{
	const Log__Emit *body = event->command->emit;
	size_t room = EVENT_BYTES_MAX / (body->value.len + body->types.len);
	room = (room < EVENT_RECEIVERS_MAX ? room : EVENT_RECEIVERS_MAX) - event->subscriber_count - event->wait_count;
	uint64_t *listeners = mem_array(EVENT_RECEIVERS_MAX + 1, sizeof *listeners);
	int count = catalog_listeners_choose(event->machine->catalog, event->address, (uint32_t)room, listeners);
	int code = code_catalog_error(event->machine, count < 0 ? count : 0, error);
	for (int i = 0; i < count && code == 0; i++)
		code = wake(event, listeners[i], woken, error);
	for (size_t i = 0; i < event->wait_count && code == 0; i++) {
		if (i == 0 || event->waits[i] != event->waits[i - 1])
			code = wake(event, event->waits[i], woken, error);
	}
	mem_free(listeners);
	return code;
}

int listeners_take_over(struct machine *machine, uint64_t origin, struct running *fork)
{
	if (machine->version < FEATURE_START_RULES || machine->version >= FEATURE_EVENT_LOG)
		return 0;
	fork->has_no_signals = false;
	return catalog_listeners_move(machine->catalog, origin, fork->id);
}

int listeners_resume(struct machine *machine, struct running *running)
{
	if (machine->version < FEATURE_START_RULES)
		return 0;
	running->has_no_signals = false;
	if (machine->version >= FEATURE_EVENT_LOG)
		return catalog_cursors_hold(machine->catalog, running->id, true);
	return catalog_listeners_restore(machine->catalog, running->id, (uint32_t)running->code->is.first_ref,
	                                 name_prefix(running->workflow->name), machine->history_seq, SLICE(DENIED_KEY));
}
