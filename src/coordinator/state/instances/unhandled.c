/* See unhandled.h. */
#include "coordinator/state/instances/unhandled.h"

#include "base/json_reader.h"
#include "catalog/tables/event_log.h"
#include "catalog/tables/forks.h"
#include "coordinator/state/functions/code_events.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/instance_keys.h"
#include "coordinator/state/instances/listeners.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/instances/signals.h"
#include "coordinator/state/instances/types.h"
#include "records/events.h"

#define VALUE_SHOWN_MAX 4096 /* The table `signal` has a larger value. */

/* Counts one signal. This is deferred, because the catalog lacks the final state while an instance is ending. */
static int note_problem(struct machine *machine, uint64_t instance, struct error *error)
{
	msec since = machine_time_before(machine, machine->now, machine->settings.problem_quiet);
	return code_catalog_error(
		machine,
		catalog_unhandled_put(machine->catalog, instance, machine->version >= FEATURE_SETTLED_ENDS, since, 0),
		error);
}

/* Counts one signal of an instance that goes on. */
static int note_problem_now(struct machine *machine, uint64_t instance, struct error *error)
{
	msec since = machine_time_before(machine, machine->now, machine->settings.problem_quiet);
	return code_catalog_error(machine, catalog_unhandled_put(machine->catalog, instance, true, since, machine->now),
	                          error);
}

/* An empty `value` is left out. */
static struct slice describe(struct machine *machine, struct slice name, const char *message, struct slice value)
{
	struct json_writer json = {.out = &machine->detail};
	buffer_clear(json.out);
	json_begin_object(&json, NULL);
	json_write_slice(&json, "name", name);
	json_write_string(&json, "message", message);
	if (value.size != 0 && value.size <= VALUE_SHOWN_MAX)
		json_write_raw(&json, "value", value);
	json_end_object(&json);
	return buffer_slice(json.out);
}

static int add_event(struct machine *machine, uint64_t instance, struct slice name, const char *why, struct slice value)
{
	struct error text;
	if (machine->version < FEATURE_UNHANDLED_SIGNALS)
		return 0;
	error_set(&text, ERR_CONFLICT, "the signal was not received, because %s", why);
	return history(machine, instance, "signal_unhandled", 0, describe(machine, name, text.text, value));
}

int signal_unhandled(struct machine *machine, uint64_t instance, struct slice name, const char *why)
{
	if (machine->version >= FEATURE_UNHANDLED_SIGNALS)
		code_defer(machine, note_problem, instance);
	return add_event(machine, instance, name, why, SLICE(""));
}

int signal_dropped(struct machine *machine, struct running *running, struct slice name, const char *why)
{
	uint64_t *dropped = &running->code->is.dropped;
	if (machine->version >= FEATURE_ROUNDS)
		code_defer(machine, note_problem_now, running->id);
	else
		*dropped = machine->version >= FEATURE_SETTLED_ENDS ? *dropped + 1 : 1;
	return add_event(machine, running->id, name, why, SLICE(""));
}

int signal_not_redelivered(struct machine *machine, const struct catalog_request *row, struct slice reason)
{
	struct error text;
	if (machine->version < FEATURE_UNHANDLED_SIGNALS)
		return 0;
	error_set(&text, ERR_CONFLICT, "the signal was not received, and could not be redelivered: %.*s",
	          SLICE_ARGS(reason));
	code_defer(machine, note_problem, row->instance);
	return catalog_redelivery_failed(machine->catalog, row, describe(machine, row->name, text.text, SLICE("")));
}

struct visit {
	struct machine *machine;
	struct running *running;
	struct error *error;
	uint64_t origin; /* Its signals go to `running`. */
};

static int send_queued(void *context, const struct queued_signal *signal);

/* The cluster redelivers the other signals by repeating their start. */
static int send_unsettled(void *context, const struct queued_signal *signal)
{
	return signal->is_settled ? 0 : send_queued(context, signal);
}

/* Sets `ret_successor` to the unfinished instance beside which this one has run, or to NULL. */
static int load_successor(struct machine *machine, const struct running *running, struct running **ret_successor,
                          struct error *error)
{
	struct buffer key = BUFFER_EMPTY;
	uint64_t id = 0;
	bool is_beside = running->code != NULL && running->code->is.is_beside;
	int code = is_beside ? instance_key_find_lost(machine, running->id, &key, &id) : 0;
	buffer_finish(&key);
	*ret_successor = NULL;
	return code != 0 || id == 0 ? code : machine_load(machine, id, ret_successor, error);
}

static int report_queued(void *context, const struct queued_signal *signal)
{
	const struct visit *visit = context;
	if (signal->is_settled)
		return 0;
	code_defer(visit->machine, note_problem, visit->origin);
	return add_event(visit->machine, visit->origin, signal->name, "the workflow ended first", signal->value);
}

int unhandled_end(struct machine *machine, struct running *running, const char *state)
{
	bool completes = strcmp(state, "completed") == 0;
	bool is_final = completes || (machine->version >= FEATURE_SETTLED_ENDS && strcmp(state, "cancelled") == 0);
	for (uint64_t i = 0; is_final && running->code != NULL && i < running->code->is.dropped; i++)
		code_defer(machine, note_problem, running->id);
	if (!is_final && !running->has_no_signals && runs_code(running) && machine->version >= FEATURE_EVENT_LOG)
		return catalog_cursors_hold(machine->catalog, running->id, false);
	if (!is_final || running->has_no_signals || machine->version < FEATURE_SETTLED_ENDS)
		return 0;
	/* Nobody has sent the kept events to this instance in particular, so they are not reported. */
	int code = runs_code(running) ? catalog_listeners_delete(machine->catalog, running->id) : 0;
	struct error error; /* Only the catalog can fail here. */
	struct visit visit = {machine, NULL, &error, running->id};
	if (code != 0 || (completes && (code = load_successor(machine, running, &visit.running, &error)) != 0))
		return code;
	if (visit.running != NULL)
		return catalog_queued_signals(machine->catalog, running->id, true, send_unsettled, &visit);
	return catalog_queued_signals(machine->catalog, running->id, completes, report_queued, &visit);
}

int unhandled_cancel_failed(struct machine *machine, uint64_t id)
{
	struct visit visit = {.machine = machine, .origin = id};
	int code = catalog_listeners_delete(machine->catalog, id);
	return code != 0 ? code : catalog_queued_signals(machine->catalog, id, false, report_queued, &visit);
}

static int count_queued(void *count, const struct queued_signal *signal)
{
	*(uint64_t *)count += !signal->is_settled && event_of_signal(signal->name).data == NULL;
	return 0;
}

int unhandled_delete(struct machine *machine, uint64_t id)
{
	struct catalog_instance row;
	struct code_numbers numbers = {0};
	struct buffer unread = BUFFER_EMPTY;
	uint64_t fork = 0;
	if (machine->version < FEATURE_SETTLED_ENDS)
		return 0;
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code != 0 || !slice_is(row.state, "failed"))
		return code;
	if ((code = catalog_fork_in_force(machine->catalog, id, &fork)) != 0 || fork != 0)
		return code;
	if ((code = code_read_numbers(machine, id, &numbers)) == 1)
		code = code_read_refs(machine, id, "unread", &unread);
	uint64_t count = numbers.dropped + (unread.size != 0 ? json_count(buffer_slice(&unread)) : 0);
	buffer_finish(&unread);
	if (code == 0)
		code = catalog_queued_signals(machine->catalog, id, false, count_queued, &count);
	msec since = machine_time_before(machine, machine->now, machine->settings.problem_quiet);
	for (; code == 0 && count > 0; count--)
		code = catalog_unhandled_put(machine->catalog, id, true, since, machine->now);
	return code;
}

/* The receiver may have another version, which need not take the signal. */
static int send_again(const struct visit *visit, const struct queued_signal *signal, struct slice types)
{
	struct buffer key = BUFFER_EMPTY, value = BUFFER_EMPTY;
	struct answer answer = {0};
	struct error why;
	int code;
	if (signal_accept(visit->machine, visit->running->workflow, signal->name, signal->key, signal->value, &key,
	                  &value, &why) != 0) {
		code = add_event(visit->machine, visit->running->id, signal->name, why.text, signal->value);
	} else {
		const Log__Entry command = ENTRY_SIGNAL(.instance = visit->running->id, .name = to_bytes(signal->name),
		                                        .key = to_bytes(buffer_slice(&key)),
		                                        .value = to_bytes(buffer_slice(&value)),
		                                        .types = to_bytes(types));
		code = apply_signal(visit->machine, &command, FROM_CLIENT, &answer, visit->error);
	}
	if (code == 0 && answer.code != 0 && visit->machine->version >= FEATURE_ROUNDS) {
		code_defer(visit->machine, note_problem_now, visit->running->id);
		code = add_event(visit->machine, visit->running->id, signal->name, answer.text->data, signal->value);
	}
	text_release(answer.text);
	buffer_finish(&key);
	buffer_finish(&value);
	return code;
}

static int send_with_types(const struct visit *visit, const struct queued_signal *signal, enum value_kind kind)
{
	struct buffer types = BUFFER_EMPTY;
	int code = catalog_types_read(visit->machine->catalog, (struct value_place){visit->origin, kind, signal->seq},
	                              &types);
	if (code == 0)
		code = send_again(visit, signal, buffer_slice(&types));
	buffer_finish(&types);
	return code;
}

static int send_taken(const struct visit *visit, const struct catalog_call *wait)
{
	struct queued_signal signal = {wait->process, wait->args, wait->result, wait->ref, false};
	int code = event_was_received(visit->machine, visit->origin, wait->ref);
	if (code != 0) /* The fork finds that event in the log. */
		return code < 0 ? code : 0;
	if (wait->process.size == 0) { /* A wait for several names has put that of its signal first. */
		struct buffer name = BUFFER_EMPTY;
		json_unquote(&name, json_at(wait->args, 0));
		signal.name = buffer_slice(&name);
		signal.key = SLICE("null");
		code = send_with_types(visit, &signal, VALUE_RESULT);
		buffer_finish(&name);
		return code;
	}
	if (wait->batch_max == 0)
		return send_with_types(visit, &signal, VALUE_RESULT);
	JSON_EACH (item, wait->result) {
		struct slice types = SLICE("");
		json_member(item, SLICE("types"), &types);
		signal.value = json_get(item, "value");
		code = code != 0 ? code : send_again(visit, &signal, types);
	}
	return code;
}

static int send_queued(void *context, const struct queued_signal *signal)
{
	return send_with_types(context, signal, VALUE_SIGNAL);
}

/* A signal that its wait has returned is in the queue again, or has gone to a later wait. */
static int send_if_taken(const struct visit *visit, const struct catalog_call *wait)
{
	uint64_t returned_by = 0;
	if (!slice_is(wait->kind, "signal") || !slice_is(wait->state, "done"))
		return 0;
	if (visit->machine->version < FEATURE_ROUNDS)
		return wait->process.size != 0 ? send_taken(visit, wait) : 0;
	if (wait->process.size == 0 && wait->attempt == 0)
		return 0;
	int code = catalog_signal_returned_by(visit->machine->catalog, visit->origin, wait->attempt, &returned_by);
	return code != 0 || returned_by == wait->ref ? code : send_taken(visit, wait);
}

int unhandled_pass_on(struct machine *machine, uint64_t origin, struct slice waits, struct running *fork,
                      struct error *error)
{
	struct visit visit = {machine, fork, error, origin};
	struct arena arena = {0};
	int code = 0;
	if (machine->version < FEATURE_SETTLED_ENDS)
		return 0;
	for (size_t at = 0; at < waits.size && code == 0; at += sizeof(uint32_t)) {
		struct catalog_call row;
		uint32_t ref;
		memcpy(&ref, waits.data + at, sizeof ref);
		if ((code = operation_read(machine, &arena, origin, ref, &row)) == 0)
			code = send_if_taken(&visit, &row);
		arena_reset(&arena);
	}
	arena_finish(&arena);
	if (code == 0 && runs_code(fork))
		code = listeners_take_over(machine, origin, fork);
	return code != 0 ? code : catalog_queued_signals(machine->catalog, origin, false, send_queued, &visit);
}
