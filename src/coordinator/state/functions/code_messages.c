/* Gives a workflow function its messages in the order of their arrival. The messages are signals, timers that fire, and
 * the cancellation. The position of each is the position in the history at which it arrived.
 *
 * What a function waits for next depends on what it has received. A signal is therefore recorded only after the function
 * has answered every outcome that came before it, and then it is the oldest one that an open wait matches. Until then it
 * stays in the instance's queue, and timers and the cancellation wait behind it. A signal that no wait matches delays
 * nothing.
 *
 * A wait has the position of its next signal in `queued_seq`. That is not stored: `started_ms` marks the waits for which
 * loading must look it up. A timer that has fired keeps its position in `attempt`. An event from the log has the last
 * position before its emission, and follows the signal and the older events with that position.
 *
 * A replay does not compare the names of a wait for several, so newer code may have more than the open wait. A signal that
 * nothing matches therefore ends such a wait without a name, and the function waits again with the names that it has now. */
#include "coordinator/state/functions/code_internal.h"

#include "base/json.h"
#include "base/memory.h"
#include "catalog/tables/event_log.h"
#include "coordinator/state/functions/code_events.h"
#include "coordinator/state/instances/signals.h"

#include <stdlib.h>

#define NO_POSITION UINT64_MAX

static bool is_ordered(const struct machine *machine)
{
	return machine->version >= FEATURE_MESSAGE_ORDER;
}

static bool is_open_wait(const struct call *call)
{
	return call->kind == INSTANCE_CALL_SIGNAL && call->state == CALL_RUNNING;
}

static bool has_fired(const struct call *call)
{
	return call->state == CALL_RUNNING && call->attempt != 0 &&
	       (call->kind == INSTANCE_CALL_SIGNAL || call->kind == INSTANCE_CALL_SLEEP);
}

static int peek(struct machine *machine, struct call *wait)
{
	if (wait->event != 0)
		return 0;
	return wait->batch_max != 0 ? batch_peek(machine, wait) : signal_peek(machine, wait);
}

/* --- recording --- */

/* The other waits that matched the signal at `taken` now match the one after it. A batch has no single position, so
 * with a batch on either side, the waits are looked up again. `taken` is 0 after a batch. */
static int advance_waits(struct machine *machine, struct running *running, uint64_t taken)
{
	const struct call *first = NULL;
	int code = 0;
	for (struct call *call = running->calls; call != NULL && code == 0; call = call->next) {
		if (!is_open_wait(call) || call->queued_seq == 0)
			continue;
		if (wait_reads_log(machine, call)) {
			code = call->queued_seq == taken ? message_look_up(machine, call) : 0;
		} else if (taken == 0 || call->batch_max != 0) {
			code = peek(machine, call);
		} else if (call->queued_seq == taken) {
			if (first == NULL || wait_has_several_names(first) || wait_has_several_names(call))
				code = signal_peek(machine, call);
			else
				call->queued_seq = first->queued_seq;
			first = call;
		}
	}
	return code;
}

static int give_batch(struct machine *machine, struct call *wait, uint64_t until)
{
	int code = batch_give(machine, wait,
	                      wait->queued_seq != 0 && wait->queued_seq < until ? wait->queued_seq : until);
	return code != 0 ? code : advance_waits(machine, wait->owner, 0);
}

static void list_first(struct call *wait, struct slice name)
{
	struct buffer names = BUFFER_EMPTY;
	struct slice listed = text_slice(wait->args);
	buffer_append_char(&names, '[');
	json_quote(&names, name);
	buffer_format(&names, ",%.*s", (int)listed.size - 1, listed.data + 1);
	text_release(wait->args);
	wait->args = text_create(buffer_slice(&names));
	buffer_finish(&names);
}

/* So that a wait can give its signal back, it keeps the position in place of an attempt's number, and puts the name before
 * its list of names. A `seq` of 0 ends it without a signal. */
static int give_signal(struct machine *machine, struct call *wait, struct slice name, uint64_t seq,
                       struct text *take_value)
{
	int code = wait->due_ms != 0 ? catalog_timer_delete(machine->catalog, wait->due_ms, wait->owner->id, wait->ref)
	                             : 0;
	wait->attempt = seq;
	if (seq != 0 && wait_has_several_names(wait))
		list_first(wait, name);
	int recorded = seq != 0 ? journal_signal(machine, wait, name, seq, take_value)
	                        : code_call_returned(machine, wait, take_value, SLICE(""));
	if (is_ordered(machine))
		wait->owner->code->is.last_message = wait->owner->code->is.latest;
	code = code != 0 ? code : recorded;
	return code != 0 ? code : event_wait_withdraw(machine, wait);
}

static int give_event(struct machine *machine, struct call *wait)
{
	struct text *value;
	struct code_state *state = wait->owner->code;
	bool is_next = state->is.latest == state->is.answered;
	int code = event_wait_take(machine, wait, &value);
	if (value != NULL) {
		code = give_signal(machine, wait, wait->name, machine->history_seq, value);
		if (is_next)
			hold_note_next(machine, state);
		return code;
	}
	wait->event = wait->queued_seq = wait->attempt = 0;
	if (code == 0 && wait->due_ms != 0)
		code = catalog_timer_delete(machine->catalog, wait->due_ms, wait->owner->id, wait->ref);
	return code != 0 ? code : event_wait_fail(machine, wait);
}

static int give_queued_signal(struct machine *machine, struct call *wait)
{
	uint64_t seq = wait->queued_seq;
	struct buffer name = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	bool taken = false;
	int code = wait_has_several_names(wait) ? signal_peek_several(machine, wait, &name)
	                                        : signal_take(machine, wait, &taken);
	if (code == 0 && name.size != 0) {
		code = catalog_signal_pop(machine->catalog, wait->owner->id, buffer_slice(&name), SLICE("null"),
		                          &value);
		taken = code == 0;
	}
	wait->queued_seq = 0;
	if (code == 0 && taken)
		code = give_signal(machine, wait, buffer_slice(&name), seq,
		                   name.size != 0 ? text_create(buffer_slice(&value)) : wait->result);
	buffer_finish(&name);
	buffer_finish(&value);
	return code;
}

static int give_timer(struct machine *machine, struct call *call)
{
	if (call->batch_max != 0)
		return give_batch(machine, call, call->attempt != 0 ? call->attempt : NO_POSITION);
	call->attempt = 0;
	if (call->kind == INSTANCE_CALL_SLEEP)
		return code_call_returned(machine, call, text_create(SLICE("null")), SLICE(""));
	int code = event_wait_withdraw(machine, call);
	return code != 0 ? code
	                 : code_call_failed(machine, call, "timeout", SLICE("no signal came in time"), SLICE(""));
}

/* --- choosing the next message --- */

static bool is_served_before(const struct call *one, const struct call *other)
{
	return one->queued_seq != other->queued_seq ? one->queued_seq < other->queued_seq : one->event < other->event;
}

/* Returns the wait with the oldest signal that came before its timeout, or NULL. */
static struct call *oldest_wait(struct code_state *state)
{
	struct call *oldest = NULL;
	struct call *first = state->may_hold_messages ? state->owner->calls : NULL;
	state->may_hold_messages = false;
	for (struct call *call = first; call != NULL; call = call->next) {
		bool queued = is_open_wait(call) && call->queued_seq != 0;
		state->may_hold_messages |= queued || has_fired(call);
		if (queued && (!has_fired(call) || call->queued_seq <= call->attempt) &&
		    (oldest == NULL || is_served_before(call, oldest)))
			oldest = call;
	}
	return oldest;
}

struct fired_timer {
	struct call *call;
};

static int by_firing(const void *left, const void *right)
{
	const struct call *one = ((const struct fired_timer *)left)->call;
	const struct call *other = ((const struct fired_timer *)right)->call;
	if (one->attempt != other->attempt)
		return one->attempt < other->attempt ? -1 : 1;
	if (one->due_ms != other->due_ms)
		return one->due_ms < other->due_ms ? -1 : 1;
	return one->ref < other->ref ? -1 : 1;
}

static int give_timers_before(struct machine *machine, struct code_state *state, uint64_t position)
{
	struct fired_timer *timers = NULL;
	size_t count = 0;
	size_t capacity = 0;
	int code = 0;
	for (struct call *call = state->owner->calls; call != NULL; call = call->next) {
		if (!has_fired(call) || call->attempt >= position)
			continue;
		mem_grow(timers, capacity, count + 1);
		timers[count++].call = call;
	}
	if (count > 1)
		qsort(timers, count, sizeof *timers, by_firing);
	for (size_t i = 0; i < count && code == 0; i++)
		code = give_timer(machine, timers[i].call);
	mem_free(timers);
	return code;
}

/* Finds the position before which timers precede the wait's message. An event has no row in the history, so it shares its
 * position with a timer that has fired just before or after it, and their times decide. */
static int position_among_timers(struct machine *machine, const struct call *wait, uint64_t *ret_position)
{
	*ret_position = wait->queued_seq;
	for (const struct call *call = wait->event != 0 ? wait->owner->calls : NULL; call != NULL; call = call->next) {
		uint64_t first_later = 0;
		if (call == wait || !has_fired(call) || call->attempt != wait->queued_seq)
			continue;
		int code = catalog_event_at_time(machine->catalog, call->due_ms, &first_later);
		if (code != 0 || (first_later != 0 && first_later <= wait->event)) {
			++*ret_position;
			return code;
		}
	}
	return 0;
}

int messages_deliver(struct machine *machine, struct code_state *state, uint64_t seen)
{
	if (!is_ordered(machine) || !state->may_hold_messages || state->is.last_message > state->is.answered)
		return 0;
	struct call *wait = oldest_wait(state);
	uint64_t signal = wait != NULL ? wait->queued_seq : NO_POSITION;
	bool cancelling = state->is.cancel == CANCEL_PENDING;
	uint64_t cancel = cancelling ? state->is.cancel_seq : NO_POSITION;
	uint64_t latest = state->is.latest, timers_end = NO_POSITION;
	int code = wait != NULL ? position_among_timers(machine, wait, &timers_end) : 0;
	if (code == 0)
		code = give_timers_before(machine, state, timers_end < cancel ? timers_end : cancel);
	if (code != 0 || signal >= cancel || state->is.latest != latest || (signal > seen && !cancelling))
		return code;
	if (wait->batch_max != 0)
		return give_batch(machine, wait, signal);
	if (wait->event != 0)
		return give_event(machine, wait);
	code = give_queued_signal(machine, wait);
	return code != 0 ? code : advance_waits(machine, state->owner, signal);
}

uint64_t messages_seen(const struct code_state *state)
{
	return state->is.latest == state->is.answered ? NO_POSITION : state->is.answered;
}

bool messages_precede_cancel(struct code_state *state)
{
	const struct call *wait = oldest_wait(state);
	return state->is.last_message > state->is.answered || (wait != NULL && wait->queued_seq < state->is.cancel_seq);
}

/* --- arriving --- */

int message_look_up(struct machine *machine, struct call *wait)
{
	int code = peek(machine, wait);
	if (code == 0 && wait->queued_seq == 0 && wait_reads_log(machine, wait) && !has_fired(wait))
		code = event_wait_search(machine, wait);
	if (code != 0 || wait->queued_seq == 0)
		return code;
	if (!is_ordered(machine))
		return give_queued_signal(machine, wait);
	if (wait_reads_log(machine, wait))
		hold_set(machine, wait->owner->code, HOLD_EVENT_DUE);
	wait->owner->code->may_hold_messages = true;
	wait->started_ms = machine->now;
	call_dirty(machine, wait);
	return 0;
}

int messages_load(struct machine *machine, struct code_state *state)
{
	int code = 0;
	state->may_hold_messages = true;
	for (struct call *call = state->owner->calls; call != NULL && code == 0; call = call->next) {
		if (!is_open_wait(call) || call->started_ms == 0)
			continue;
		if (!wait_reads_log(machine, call) || (code = event_wait_load(machine, call)) == 0)
			code = peek(machine, call);
	}
	return code;
}

static int hold_signal(struct machine *machine, struct call *wait, struct slice name, struct slice key,
                       struct slice value)
{
	int code = catalog_signal_push(machine->catalog, wait->owner->id, name, key, machine->history_seq, value);
	for (struct call *call = wait->owner->calls; call != NULL && code == 0; call = call->next) {
		if (is_open_wait(call) && call->queued_seq == 0 && wait_matches(machine, call, name, key))
			code = message_look_up(machine, call);
	}
	return code;
}

int code_signal_arrived(struct machine *machine, struct call *wait, struct slice name, struct slice key,
                        struct slice value)
{
	struct code_state *state = wait->owner->code;
	if (is_ordered(machine) && (state->is.latest != state->is.answered || state->is.cancel == CANCEL_PENDING))
		return hold_signal(machine, wait, name, key, value);
	int code = wait->batch_max != 0 ? hold_signal(machine, wait, name, key, value)
	                                : give_signal(machine, wait, name, machine->history_seq, text_create(value));
	if (code == 0 && wait->batch_max != 0)
		code = messages_deliver(machine, state, NO_POSITION);
	return code != 0 ? code : code_continue(machine, state->owner);
}

int message_event_arrived(struct machine *machine, struct running *running, struct slice name, struct slice key,
                          uint32_t *woken)
{
	struct code_state *state = running->code;
	int code = 0;
	for (struct call *call = running->calls; call != NULL && code == 0; call = call->next) {
		if (!is_open_wait(call) || call->queued_seq != 0 || !wait_reads_log(machine, call) ||
		    !wait_matches(machine, call, name, key))
			continue;
		code = message_look_up(machine, call);
		*woken += call->event != 0;
	}
	if (code != 0 || state->is.latest != state->is.answered || state->is.cancel == CANCEL_PENDING)
		return code;
	code = messages_deliver(machine, state, NO_POSITION);
	return code != 0 ? code : code_continue(machine, running);
}

int code_signal_unmatched(struct machine *machine, struct running *running)
{
	bool ended = false;
	int code = 0;
	for (struct call *call = running->calls; call != NULL && code == 0; call = call->next) {
		if (!is_open_wait(call) || !wait_has_several_names(call) || call->queued_seq != 0 || has_fired(call) ||
		    running->code->is.cancel == CANCEL_PENDING)
			continue;
		code = give_signal(machine, call, SLICE(""), 0, text_create(SLICE("null")));
		ended = true;
	}
	return code != 0 || !ended ? code : code_continue(machine, running);
}

int message_timer_fired(struct machine *machine, struct call *call)
{
	struct code_state *state = call->owner->code;
	if (call->kind == INSTANCE_CALL_ASK) /* Like its reply, this is the result of an operation, and no message. */
		return code_call_failed(machine, call, "timeout", SLICE("no reply came in time"), SLICE(""));
	bool behind = state->is.last_message > state->is.answered || state->is.cancel == CANCEL_PENDING;
	if (is_ordered(machine) && !behind)
		behind = oldest_wait(state) != NULL || state->may_hold_messages;
	if (!is_ordered(machine) || !behind)
		return give_timer(machine, call);
	state->may_hold_messages = true;
	call->attempt = machine->history_seq;
	call_dirty(machine, call);
	return 0;
}
