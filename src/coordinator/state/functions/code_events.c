/* A wait gets the oldest event of its name and key that was emitted since its instance was accepted, and that the instance
 * has not had. An event is stored once (catalog/tables/event_log.h), and an instance has a cursor for each name and key.
 *
 * A wait searches the log when it is opened, and again when such an event is emitted or given back. The event that it finds
 * is only offered to it, and takes its place among the function's messages by the time of its emission (code_messages.c).
 * The instance has had the event once a wait has taken it. So waits that are open together are offered the same event,
 * whether that came before or after them, and a wait that is cancelled has consumed nothing.
 *
 * The instance's queue of signals comes before the log. It has the events that release 0.11 has kept, and one that a wait
 * has given back after the log lost its value. */
#include "coordinator/state/functions/code_events.h"

#include "catalog/tables/event_log.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/signals.h"
#include "records/events.h"

#include <assert.h>

constexpr uint64_t TRACES_MAX = 1000000;
constexpr msec HELD_CHECK_MS = 3600000; /* A held event is examined again after this time. */

bool wait_reads_log(const struct machine *machine, const struct call *wait)
{
	return machine->version >= FEATURE_EVENT_LOG && wait->kind == INSTANCE_CALL_SIGNAL && wait->batch_max == 0 &&
	       runs_code(wait->owner) && signal_is_event(machine, wait->name);
}

/* Returns 1, or 0 with a cursor at the end of the log if the instance has none. */
static int read_cursor(struct machine *machine, const struct running *running, struct slice signal, struct slice key,
                       struct event_cursor *ret_cursor)
{
	*ret_cursor = (struct event_cursor){running->id,
	                                    {name_prefix(running->workflow->name), signal, key},
	                                    .first = machine->last_event + 1,
	                                    .next = machine->last_event + 1};
	return catalog_cursor_read(machine->catalog, ret_cursor);
}

static int cursor_of(struct machine *machine, const struct call *wait, struct event_cursor *ret_cursor)
{
	return read_cursor(machine, wait->owner, wait->name, text_slice(wait->args), ret_cursor);
}

static struct event_receipt offer_to(const struct call *wait)
{
	return (struct event_receipt){wait->owner->id, wait->ref, EVENT_OFFERED, wait->event, wait->queued_seq};
}

/* The events that are available to the open waits have changed. A wait keeps an offer that another wait has taken, because
 * both were open when the event came, and the offer that it had when its timeout fired. */
static int search_again(struct machine *machine, struct running *running, struct event_address address)
{
	int code = 0;
	for (struct call *wait = running->calls; wait != nullptr && code >= 0; wait = wait->next) {
		if (wait->state != CALL_RUNNING || !wait_reads_log(machine, wait) || wait->args == nullptr ||
		    !wait_matches(machine, wait, address.signal, address.key) ||
		    (wait->event != 0 && wait->attempt != 0))
			continue;
		code = wait->event != 0 ? catalog_event_is_had(machine->catalog, running->id, wait->event) : 0;
		if (code == 0 && (code = event_wait_withdraw(machine, wait)) == 0)
			code = message_look_up(machine, wait);
	}
	return code < 0 ? code : 0;
}

/* --- opening --- */

/* A function that began before the cluster had the log was written for the rule that events count from the first wait. */
static int begin_at_acceptance(struct machine *machine, const struct running *running, struct event_cursor *cursor)
{
	uint64_t log_since = 0, first = 0;
	int code = catalog_meta_number(machine->catalog, META_EVENT_LOG_SINCE, &log_since);
	if (code == 0 && running->code->is.start_ms >= log_since)
		code = catalog_event_after_start(machine->catalog, running->id, &first);
	if (first != 0)
		cursor->first = cursor->next = first;
	return code;
}

/* Returns the number of events that it has deleted from the instance's queue of signals. */
static int skip_until(struct machine *machine, struct event_cursor *cursor, msec since)
{
	uint64_t first = 0;
	int code = catalog_event_at_time(machine->catalog, since, &first);
	first = first != 0 ? first : machine->last_event + 1;
	cursor->next = first > cursor->next ? first : cursor->next;
	cursor->since = since;
	return code != 0 ? code : catalog_cursor_drop_copies(machine->catalog, cursor);
}

int event_wait_open(struct machine *machine, struct call *wait, const struct code_command *command)
{
	struct event_cursor cursor;
	struct error why;
	if (wait->batch_max != 0) {
		error_set(&why, ERR_INVALID, "a wait for an event cannot take a batch; wait for one event at a time");
		return operation_refuse(machine, wait, &why);
	}
	wait->owner->has_no_signals = false; /* Its end then deletes the cursor. */
	int code = cursor_of(machine, wait, &cursor), dropped = 0;
	if (code == 0 && command->has_since)
		code = begin_at_acceptance(machine, wait->owner, &cursor);
	if (code >= 0 && command->since_ms > cursor.since)
		code = dropped = skip_until(machine, &cursor, command->since_ms);
	if (code >= 0 && cursor.has_missed)
		code = signal_peek(machine, wait);
	bool fails = cursor.has_missed && wait->queued_seq == 0;
	cursor.has_missed &= !fails;
	if (code < 0 || (code = catalog_cursor_put(machine->catalog, &cursor)) != 0)
		return code;
	if (fails && (code = event_wait_fail(machine, wait)) != 0)
		return code;
	return dropped > 0 ? search_again(machine, wait->owner, cursor.address) : 0;
}

/* --- offers --- */

int event_wait_search(struct machine *machine, struct call *wait)
{
	struct event_cursor cursor;
	struct catalog_event event;
	assert(wait->event == 0 && wait->queued_seq == 0);
	int code = cursor_of(machine, wait, &cursor);
	if (code < 0 || (code = catalog_cursor_search(machine->catalog, &cursor, &event)) != 0)
		return code;
	uint64_t next = event.id != 0 ? event.id : machine->last_event + 1;
	if (next != cursor.next) {
		cursor.next = next;
		code = catalog_cursor_put(machine->catalog, &cursor);
	}
	if (code != 0 || event.id == 0)
		return code;
	wait->event = event.id;
	wait->queued_seq = event.position;
	assert(wait->queued_seq != 0);
	return catalog_receipt_put(machine->catalog, offer_to(wait));
}

int event_wait_load(struct machine *machine, struct call *wait)
{
	struct event_receipt offer = offer_to(wait);
	int code = catalog_receipt_read(machine->catalog, &offer);
	wait->event = offer.event;
	wait->queued_seq = offer.position;
	return code;
}

int event_wait_withdraw(struct machine *machine, struct call *wait)
{
	if (wait->event == 0)
		return 0;
	const struct event_receipt offer = offer_to(wait);
	wait->event = wait->queued_seq = 0;
	return catalog_receipt_delete(machine->catalog, offer);
}

/* --- taking --- */

/* One failure stands for all the expired events up to the next one that has its value. */
static int note_missed(struct machine *machine, const struct call *wait)
{
	struct event_cursor cursor;
	uint64_t whole = 0;
	int code = cursor_of(machine, wait, &cursor);
	if (code < 0 || (code = catalog_event_next_whole(machine->catalog, cursor.address, wait->event, &whole)) != 0)
		return code;
	whole = whole != 0 ? whole : machine->last_event + 1;
	cursor.next = whole > cursor.next ? whole : cursor.next;
	return catalog_cursor_put(machine->catalog, &cursor);
}

/* Moving the cursor spares later searches the receipt, and keeps the event from counting against what the cursor holds. */
static int note_received(struct machine *machine, const struct call *wait, const struct catalog_event *event)
{
	struct event_cursor cursor;
	struct answer unused = {};
	const Log__Entry signal = LOG_ENTRY(
		BODY_SIGNAL(.instance = wait->owner->id, .name = to_bytes(wait->name), .types = to_bytes(event->types)),
		.traceparent = to_bytes(event->traceparent));
	int code = cursor_of(machine, wait, &cursor);
	if (code >= 0 && cursor.next == event->id) {
		cursor.next++;
		code = catalog_cursor_put(machine->catalog, &cursor);
	}
	return code < 0 ? code : signal_record(machine, wait->owner, &signal, FROM_CLIENT, event->key, &unused);
}

int event_wait_take(struct machine *machine, struct call *wait, struct text **ret_value)
{
	struct arena arena = {};
	struct catalog_event event;
	struct event_receipt receipt = offer_to(wait);
	int code = catalog_event_read(machine->catalog, wait->event, &arena, &event);
	receipt.role = event.id != 0 ? EVENT_RECEIVED : EVENT_MISSED;
	if (code == 0)
		code = catalog_receipt_put(machine->catalog, receipt);
	if (code == 0)
		code = event.id != 0 ? note_received(machine, wait, &event) : note_missed(machine, wait);
	*ret_value = code == 0 && event.id != 0 ? text_create(event.value) : nullptr;
	arena_finish(&arena);
	return code;
}

int event_wait_fail(struct machine *machine, struct call *wait)
{
	struct error why;
	error_set(
		&why, ERR_LIMIT,
		"the instance has missed events named %.*s, because the cluster no longer has them; the next wait gets "
		"the events after those, and a wait with `since` ignores older events",
		SLICE_ARGS(event_of_signal(wait->name)));
	return operation_refuse(machine, wait, &why);
}

/* --- giving back --- */

static int read_received(struct machine *machine, uint64_t instance, uint32_t ref, struct event_receipt *ret_receipt)
{
	*ret_receipt = (struct event_receipt){instance, ref, .role = EVENT_RECEIVED};
	return machine->last_event != 0 ? catalog_receipt_read(machine->catalog, ret_receipt) : 0;
}

int event_was_received(struct machine *machine, uint64_t instance, uint32_t ref)
{
	struct event_receipt receipt;
	int code = read_received(machine, instance, ref, &receipt);
	return code != 0 ? code : receipt.event != 0;
}

int event_find_unread(struct machine *machine, uint64_t instance, const struct catalog_call *wait, uint64_t *ref)
{
	struct event_receipt receipt = {};
	int code = signal_is_event(machine, wait->process) ? read_received(machine, instance, wait->ref, &receipt) : 0;
	if (code != 0 || receipt.event == 0 || *ref != 0)
		return code;
	return catalog_event_returned_by(machine->catalog, instance, receipt.event, ref);
}

int event_give_back(struct machine *machine, struct running *running, const struct catalog_call *wait, bool is_unread)
{
	struct arena arena = {};
	struct catalog_event event = {};
	struct event_cursor cursor;
	struct event_receipt receipt = {};
	int code = signal_is_event(machine, wait->process) ? read_received(machine, running->id, wait->ref, &receipt)
	                                                   : 0;
	if (code == 0 && receipt.event != 0)
		code = catalog_event_read(machine->catalog, receipt.event, &arena, &event);
	arena_finish(&arena);
	if (code != 0 || event.id == 0)
		return code;
	if (is_unread)
		receipt.role = EVENT_RETURNED;
	code = is_unread ? catalog_receipt_put(machine->catalog, receipt)
	                 : catalog_receipt_delete(machine->catalog, receipt);
	if (code != 0 || (code = read_cursor(machine, running, wait->process, wait->args, &cursor)) < 0)
		return code;
	cursor.next = event.id < cursor.next ? event.id : cursor.next;
	if ((code = catalog_cursor_put(machine->catalog, &cursor)) == 0)
		code = search_again(machine, running, cursor.address);
	return code != 0 ? code : 1;
}

/* --- forks, the upgrade and retention --- */

int events_fork(struct machine *machine, uint64_t origin, uint32_t from, struct running *fork)
{
	if (machine->version < FEATURE_EVENT_LOG || !runs_code(fork))
		return 0;
	const struct event_fork row = {
		fork->id, origin, from, name_prefix(fork->workflow->name), SLICE(DENIED_KEY), machine->last_event + 1};
	fork->has_no_signals = false;
	int code = machine_write_calls(machine, origin);
	return code != 0 ? code : catalog_events_fork(machine->catalog, &row);
}

int events_begin_log(struct machine *machine)
{
	if (machine->history_seq == 0)
		return 0;
	int code = catalog_meta_set_number(machine->catalog, META_EVENT_LOG_SINCE, (uint64_t)machine->now);
	return code != 0 ? code : catalog_cursors_begin(machine->catalog);
}

static uint64_t all_but_last(uint64_t last, uint64_t count)
{
	return last > count ? last - count : 0;
}

static struct event_retention retention_at(const struct machine *machine, msec now)
{
	uint64_t last_due = all_but_last(machine->last_event, machine->settings.retention_count);
	return (struct event_retention){
		.now = now,
		.before = machine_time_before(machine, now, machine->settings.retention),
		.last_due = last_due,
		.held_before = now - HELD_CHECK_MS,
		.last_traced = all_but_last(last_due, TRACES_MAX),
		.held_count = LINK_SIGNALS_MAX,
		.held_bytes = LINK_SIGNAL_BYTES_MAX,
	};
}

int events_are_due(struct machine *machine, msec now)
{
	const struct event_retention retention = retention_at(machine, now);
	return machine->last_event != 0 ? catalog_events_are_due(machine->catalog, &retention) : 0;
}

int events_expire(struct machine *machine)
{
	const struct event_retention retention = retention_at(machine, machine->now);
	return machine->last_event != 0 ? catalog_events_expire(machine->catalog, &retention) : 0;
}
