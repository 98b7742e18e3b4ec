/* A request is a signal with a row in the table request. The signal travels like any other, so signals and requests have
 * one order. The row has the same `seq`, and follows the signal's progress:
 *
 *   pending, not received   The signal is in the instance's queue.
 *   pending, received       A wait has taken it. A function that cancels that wait unseen gives it back.
 *   replied, refused        The function has replied. A .flow workflow and a batch reply null when they take the signal.
 *   unanswered              The instance has ended or restarted first.
 *
 * The last three are final, which is why a request has exactly one reply. When an instance ends, a request that it has
 * not received leaves its queue, so that a retry cannot act on it after the caller was told. If the request came with a
 * start, that start is repeated once instead, and the row moves to the instance that then has the key.
 *
 * A signal that expects no reply has a row too if it may be redelivered or has a traceparent. That row is closed when the
 * signal is received. */
#include "coordinator/state/instances/requests.h"

#include "base/json.h"
#include "base/traceparent.h"
#include "catalog/tables/replay.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/types.h"
#include "coordinator/state/instances/unhandled.h"

#include <assert.h>
#include <inttypes.h>

/* --- what an instance keeps in memory --- */

static int load_open_count(struct machine *machine, struct running *running)
{
	if (running->knows_requests || machine->version < FEATURE_REQUESTS)
		return 0;
	running->knows_requests = true;
	return catalog_requests_count_open(machine->catalog, running->id, &running->open_requests);
}

struct slice running_traceparent(struct machine *machine, struct running *running)
{
	struct buffer detail = BUFFER_EMPTY;
	struct slice quoted;
	/* A failure of the catalog recurs in its next use. */
	if (!running->knows_traceparent && machine->version >= FEATURE_REQUESTS &&
	    catalog_start_detail(machine->catalog, running->id, &detail) == 0 && detail.size != 0 &&
	    json_member(buffer_slice(&detail), SLICE("traceparent"), &quoted))
		running->traceparent = text_create((struct slice){quoted.data + 1, quoted.size - 2});
	running->knows_traceparent = true;
	buffer_finish(&detail);
	return running->traceparent != NULL ? text_slice(running->traceparent) : SLICE("");
}

struct slice requests_begin(struct machine *machine, struct running *running, struct slice traceparent,
                            struct buffer *detail)
{
	struct json_writer json = {.out = detail, .comma = true};
	running->knows_requests = running->knows_traceparent = running->has_no_signals = true;
	traceparent = traceparent_accept(traceparent);
	if (traceparent.size != 0 && machine->version >= FEATURE_REQUESTS) {
		running->traceparent = text_create(traceparent);
		detail->size--; /* the closing brace */
		json_write_slice(&json, "traceparent", traceparent);
		json_end_object(&json);
	}
	return buffer_slice(detail);
}

/* --- arriving --- */

static int check_room(struct machine *machine, struct running *running, const Log__Entry *command, struct error *why)
{
	int code = load_open_count(machine, running);
	if (code == 0 && running->open_requests >= OPEN_REQUESTS_MAX && (command->wants_reply || command->redeliver))
		error_set(why, ERR_LIMIT,
		          "workflow %" PRIu64 " has %d open requests, which is the limit; "
		          "wait until it has replied to some, or divide the work among more instances",
		          running->id, OPEN_REQUESTS_MAX);
	return code;
}

static int insert_row(struct machine *machine, struct running *running, const Log__Entry *command,
                      struct signal_source source, struct slice key, uint64_t *ret_id)
{
	struct buffer start = BUFFER_EMPTY;
	struct slice traceparent = traceparent_accept(to_slice(command->traceparent));
	bool is_default = redelivery_is_default(machine, command, source);
	if (is_default || (command->redeliver && source.start != NULL))
		redelivery_describe(source, is_default, &start);
	const struct catalog_request row = {
		.id = source.moved != NULL ? source.moved->id : machine->history_seq,
		.instance = running->id,
		.seq = machine->history_seq,
		.name = to_slice(command->signal->name),
		.key = key,
		.wants_reply = command->wants_reply,
		.created_ms = source.moved != NULL ? source.moved->created_ms : machine->now,
		.asker = source.asker,
		.asker_ref = source.asker_ref,
		.traceparent = {traceparent.size != 0 ? traceparent.data : NULL, traceparent.size},
		.start = {start.size != 0 ? start.data : NULL, start.size},
	};
	running->open_requests++;
	*ret_id = row.id;
	int code = catalog_request_put(machine->catalog, &row);
	buffer_finish(&start);
	return code;
}

static int add_signal_event(struct machine *machine, struct running *running, const Log__Entry *command,
                            const struct catalog_request *moved)
{
	struct json_writer json = {.out = &machine->scratch};
	buffer_clear(json.out);
	json_begin_object(&json, NULL);
	json_write_slice(&json, "name", to_slice(command->signal->name));
	if (command->wants_reply)
		json_write_uint(&json, "request", moved != NULL ? moved->id : machine->history_seq + 1);
	if (moved != NULL)
		json_write_uint(&json, "redelivered_from", moved->instance);
	json_end_object(&json);
	int code = history(machine, running->id, "signal", 0, buffer_slice(json.out));
	return code != 0 ? code
	                 : types_put(machine, running, VALUE_SIGNAL, machine->history_seq,
	                             to_slice(command->signal->types));
}

int signal_record(struct machine *machine, struct running *running, const Log__Entry *command,
                  struct signal_source source, struct slice key, struct answer *ret_answer)
{
	bool needs_row = command->wants_reply || command->redeliver || source.moved != NULL;
	struct error why = {0};
	uint64_t id = 0;
	running->has_no_signals = false;
	if (machine->version < FEATURE_REQUESTS ||
	    (!needs_row && command->traceparent.len == 0 && !redelivery_is_default(machine, command, source)))
		return add_signal_event(machine, running, command, source.moved);
	int code = check_room(machine, running, command, &why);
	if (why.code != 0)
		*ret_answer = answer_error(why.code, "%s", why.text);
	if (code != 0 || why.code != 0 || (code = add_signal_event(machine, running, command, source.moved)) != 0)
		return code;
	/* Neither tracing nor the default redelivery may make a signal fail, so one above the limit only loses those. */
	if (needs_row || running->open_requests < OPEN_REQUESTS_MAX)
		code = insert_row(machine, running, command, source, key, &id);
	if (command->wants_reply)
		ret_answer->number = id;
	return code;
}

/* --- closing --- */

static int request_settle(struct machine *machine, struct catalog_request *row, enum request_state state,
                          struct slice reply)
{
	assert(row->state == REQUEST_PENDING && row->finished_ms == 0 && state != REQUEST_PENDING);
	row->state = state;
	row->reply = reply;
	row->finished_ms = machine->now;
	if (row->wants_reply) {
		struct effect *effect = effect_add(machine, EFFECT_REPLIED, row->instance);
		effect->seq = row->id;
		effect->state = request_state_names[state];
	}
	if (row->asker != 0)
		code_defer(machine, ask_settle, row->id);
	return catalog_request_update(machine->catalog, row);
}

static struct slice event_detail(struct machine *machine, const struct catalog_request *row, struct slice message)
{
	struct json_writer json = {.out = &machine->detail};
	buffer_clear(json.out);
	json_begin_object(&json, NULL);
	json_write_slice(&json, "name", row->name);
	if (row->wants_reply)
		json_write_uint(&json, "request", row->id);
	if (message.size != 0)
		json_write_slice(&json, "message", message);
	json_end_object(&json);
	return buffer_slice(json.out);
}

static int add_event(struct machine *machine, const char *kind, const struct catalog_request *row, struct slice message)
{
	return history(machine, row->instance, kind, 0, event_detail(machine, row, message));
}

static void note_closed(struct running *running)
{
	assert(running->knows_requests && running->open_requests > 0);
	running->open_requests--;
}

static int reply_with(struct machine *machine, struct running *running, struct catalog_request *row, struct slice value)
{
	note_closed(running);
	int code = request_settle(machine, row, REQUEST_REPLIED, value);
	return code != 0 ? code : add_event(machine, "replied", row, SLICE(""));
}

int request_settle_error(struct machine *machine, struct catalog_request *row, enum request_state state,
                         struct code_error error)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "message", error.message);
	if (error.type.size != 0)
		json_write_slice(&json, "type", error.type);
	code_error_write_details(error, &json);
	json_end_object(&json);
	int code = request_settle(machine, row, state, buffer_slice(&text));
	buffer_finish(&text);
	return code;
}

static int fail_with(struct machine *machine, struct running *running, struct catalog_request *row,
                     enum request_state state, struct code_error error)
{
	note_closed(running);
	int code = request_settle_error(machine, row, state, error);
	return code != 0 ? code : add_event(machine, request_state_names[state], row, error.message);
}

/* --- receiving --- */

static int receive(struct machine *machine, struct running *running, struct catalog_request *row, bool may_reply,
                   struct json_writer *outcome)
{
	row->received = true;
	if (row->wants_reply && !may_reply)
		return reply_with(machine, running, row, SLICE("null"));
	if (row->wants_reply) {
		json_write_uint(outcome, "request", row->id);
	} else {
		row->finished_ms = machine->now;
		note_closed(running);
	}
	if (outcome != NULL && row->traceparent.size != 0)
		json_write_slice(outcome, "traceparent", row->traceparent);
	return catalog_request_update(machine->catalog, row);
}

int signal_received(struct machine *machine, struct running *running, uint64_t seq, bool may_reply,
                    struct json_writer *outcome)
{
	struct arena arena = {0};
	struct catalog_request row = {0};
	int code = load_open_count(machine, running);
	if (code == 0 && running->open_requests != 0)
		code = catalog_request_of_signal(machine->catalog, running->id, seq, &arena, &row);
	if (code == 0 && row.id != 0 && row.finished_ms == 0)
		code = receive(machine, running, &row, may_reply, outcome);
	arena_finish(&arena);
	return code;
}

int signal_taking(struct machine *machine, const struct call *wait, struct slice key)
{
	struct running *running = wait->owner;
	uint64_t seq = 0;
	int code = runs_code(running) ? 0 : load_open_count(machine, running);
	if (code == 0 && !runs_code(running) && running->open_requests != 0)
		code = catalog_signal_peek(machine->catalog, running->id, wait->name, key, &seq);
	return code != 0 || seq == 0 ? code : signal_received(machine, running, seq, false, NULL);
}

int signal_given_back(struct machine *machine, struct running *running, uint64_t seq)
{
	struct arena arena = {0};
	struct catalog_request row = {0};
	int code = load_open_count(machine, running);
	if (code == 0 && machine->version >= FEATURE_REQUESTS)
		code = catalog_request_of_signal(machine->catalog, running->id, seq, &arena, &row);
	if (code == 0 && row.id != 0 && row.state == REQUEST_PENDING) {
		running->open_requests += row.finished_ms != 0;
		row.received = false;
		row.finished_ms = 0;
		code = catalog_request_update(machine->catalog, &row);
	}
	arena_finish(&arena);
	return code;
}

/* --- replying --- */

static int take_reply(struct machine *machine, struct running *running, struct catalog_request *row,
                      const struct code_command *command)
{
	struct error why;
	bool is_own = row->instance == running->id && row->wants_reply && row->received;
	if (is_own && (row->state == REQUEST_REPLIED || row->state == REQUEST_REFUSED))
		return 0; /* A retry repeats the answer that failed the instance. */
	if (!is_own || row->state != REQUEST_PENDING)
		return history_format(machine, running->id, "reply_warning", 0,
		                      "{\"message\":\"the reply to request %" PRIu64 " was dropped, because %s\"}",
		                      command->request,
		                      is_own ? "its caller has been told that there is none"
		                             : "this instance has not received such a request");
	if (command->failed)
		return fail_with(machine, running, row, REQUEST_REFUSED, command->error);
	if (value_check_size(machine, "the reply", command->value, &why) != 0)
		return fail_with(machine, running, row, REQUEST_REFUSED,
		                 (struct code_error){.message = slice_of(why.text), .type = SLICE("Limit")});
	int code = types_put(machine, running, VALUE_REPLY, row->id, command->types);
	return code != 0 ? code : reply_with(machine, running, row, command->value);
}

int request_reply(struct machine *machine, struct running *running, const struct code_command *command)
{
	struct arena arena = {0};
	struct catalog_request row;
	int code = load_open_count(machine, running);
	if (code == 0)
		code = catalog_request_read(machine->catalog, command->request, &arena, &row);
	if (code == 0)
		code = take_reply(machine, running, &row, command);
	arena_finish(&arena);
	return code;
}

/* --- the end of a journal or an instance --- */

/* `how` continues the sentence "workflow 7 …". */
static int abandon(struct machine *machine, struct running *running, struct catalog_request *row, const char *how)
{
	struct buffer unused = BUFFER_EMPTY;
	struct error why;
	if (!row->received && row->start.data != NULL) {
		int redelivers = redelivery_decide(machine, row, strcmp(how, "completed") == 0);
		if (redelivers != 1)
			return redelivers;
		note_closed(running);
		code_defer(machine, redelivery_settle, row->id);
		return add_event(machine, "redelivered", row, SLICE(""));
	}
	/* A signal stays in the queue, like any that no wait has consumed. Only a redelivery gives a row a new `seq`. */
	if (!row->wants_reply && row->seq != row->id)
		return signal_unhandled(machine, running->id, row->name,
		                        "the workflow ended first, and a signal is redelivered only once");
	if (!row->wants_reply)
		return 0;
	int code = row->received ? 0 : catalog_request_take_signal(machine->catalog, row, &unused);
	buffer_finish(&unused);
	error_set(&why, ERR_CONFLICT, "workflow %" PRIu64 " %s %s", running->id, how,
	          row->received ? "without replying" : "before it received the request");
	const struct code_error error = {.message = slice_of(why.text),
	                                 .type = slice_of(row->received ? NO_REPLY : NOT_RECEIVED)};
	return code != 0 ? code : fail_with(machine, running, row, REQUEST_UNANSWERED, error);
}

static int abandon_all(struct machine *machine, struct running *running, bool received, const char *how)
{
	struct buffer ids = BUFFER_EMPTY;
	struct arena arena = {0};
	int code = load_open_count(machine, running);
	if (code == 0 && running->open_requests != 0)
		code = catalog_requests_open(machine->catalog, running->id, received, &ids);
	for (size_t at = 0; at < ids.size && code == 0; at += sizeof(uint64_t)) {
		struct catalog_request row;
		uint64_t id;
		memcpy(&id, ids.data + at, sizeof id);
		code = catalog_request_read(machine->catalog, id, &arena, &row);
		if (code == 0)
			code = abandon(machine, running, &row, how);
		arena_reset(&arena);
	}
	arena_finish(&arena);
	buffer_finish(&ids);
	return code;
}

int requests_forget(struct machine *machine, struct running *running)
{
	return abandon_all(machine, running, true, "restarted");
}

int requests_end(struct machine *machine, struct running *running, const char *state)
{
	const char *how = strcmp(state, "cancelled") == 0 ? "was cancelled"
	                  : strcmp(state, "stuck") == 0   ? "got stuck"
	                                                  : state;
	int code = abandon_all(machine, running, true, how);
	if (code == 0)
		code = abandon_all(machine, running, false, how);
	return code != 0 ? code : unhandled_end(machine, running, state);
}
