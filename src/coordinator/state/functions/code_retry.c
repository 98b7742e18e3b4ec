/* Retries a code instance. The failures that the function has not acted on are taken out of its journal, and their
 * operations are opened again. A worker then replays the function with its current code. In the same way, a cancellation
 * takes out a signal at which the function is blocked. */
#include "coordinator/state/functions/code_internal.h"

#include "base/json.h"
#include "base/json_reader.h"
#include "base/utf8.h"
#include "catalog/tables/code.h"
#include "coordinator/state/instances/chunks.h"
#include "coordinator/state/instances/control.h"
#include "coordinator/state/instances/instance_keys.h"
#include "coordinator/state/instances/listeners.h"

#include <inttypes.h>

constexpr size_t ARGUMENTS_SHOWN_MAX = 4096;

int code_retry_blocked(struct machine *machine, uint64_t id, bool force, bool *ret_done, struct error *error)
{
	struct running *running = NULL;
	int code = machine->version >= FEATURE_CODE_WORKFLOWS ? machine_load(machine, id, &running, error) : 0;
	*ret_done = code == 0 && running != NULL && running->code != NULL && running->code->obstacle != NULL;
	if (*ret_done && force && machine->version >= FEATURE_MARKS) {
		running->code->is.accepted_seq = machine->history_seq;
		code_dirty(machine, running->code);
	}
	if (!*ret_done || running->code->activation->state != CALL_BACKOFF)
		return code;
	struct call *activation = running->code->activation;
	code = catalog_timer_delete(machine->catalog, activation->due_ms, id, activation->ref);
	return code_catalog_error(machine, code != 0 ? code : activation_offer(machine, activation), error);
}

int code_read_refs(struct machine *machine, uint64_t id, const char *name, struct buffer *out)
{
	struct buffer exception = BUFFER_EMPTY;
	struct slice refs = SLICE("[]");
	int code = code_read_exception(machine, id, &exception);
	if (exception.size != 0)
		json_member(buffer_slice(&exception), slice_of(name), &refs);
	buffer_append_slice(out, refs);
	buffer_finish(&exception);
	return code;
}

int code_supersede_handlers(struct machine *machine, uint64_t id)
{
	struct buffer refs = BUFFER_EMPTY;
	int code = code_read_refs(machine, id, "handlers", &refs);
	if (code == 0)
		code = catalog_calls_supersede(machine->catalog, id, buffer_slice(&refs));
	buffer_finish(&refs);
	return code;
}

int code_prepare_retry(struct machine *machine, uint64_t id, bool force, struct answer *ret_answer, struct error *error)
{
	struct code_numbers numbers = {0};
	int found = code_read_numbers(machine, id, &numbers);
	if (found < 0)
		return code_catalog_error(machine, found, error);
	if (found == 1 && numbers.compensated && machine->version >= FEATURE_FORCED_RETRIES) {
		if (!force)
			*ret_answer = answer_error(
				ERR_CONFLICT,
				"workflow %" PRIu64 " cannot be retried: its function handled the failure with further "
				"operations, which may have undone its work; fork it%s, or if they "
				"have not, use `retry --force`, which repeats none of its finished steps",
				id,
				machine->version >= FEATURE_ROUNDS ? " with --force to repeat all of its steps" : "");
	} else if (found == 0 || numbers.compensated)
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "workflow %" PRIu64
		                           " cannot be retried: its function began further operations after "
		                           "the failure, which may have undone its work; start a new one",
		                           id);
	return 0;
}

static uint64_t last_settled(const struct code_numbers *numbers)
{
	return numbers->settled > numbers->start_seq ? numbers->settled : numbers->start_seq;
}

/* Appends the refs of the operations that a retry opens again. `failures` is that member of the command `fail`. */
static int list_reopened(struct machine *machine, uint64_t id, const struct code_numbers *numbers,
                         struct buffer *failures, struct buffer *refs)
{
	int code = code_read_refs(machine, id, "failures", failures);
	return code != 0 ? code
	                 : catalog_calls_unsettled(machine->catalog, id, (uint32_t)numbers->first_ref,
	                                           last_settled(numbers), buffer_slice(failures), refs);
}

static int find_lost_progress(struct machine *machine, uint64_t id, uint64_t *ret_child);

static int check_child(struct machine *machine, uint64_t parent, uint32_t ref, uint64_t *ret_child)
{
	struct catalog_link link;
	struct catalog_instance row;
	int code = catalog_link_of_parent(machine->catalog, parent, ref, &link);
	if (code == 0 && link.child != 0 && link.started)
		code = catalog_instance_read(machine->catalog, link.child, &row);
	if (code != 0 || link.child == 0 || !link.started)
		return code == ERR_NOT_FOUND ? 0 : code;
	if (slice_is(row.state, "failed"))
		return find_lost_progress(machine, link.child, ret_child);
	if (link.detached || !(slice_is(row.state, "cancelled") || slice_is(row.phase, "cancelling")))
		return 0;
	if ((code = catalog_has_progress(machine->catalog, link.child)) == 1)
		*ret_child = link.child;
	return code < 0 ? code : 0;
}

/* Finds a descendant that a retry would start from its beginning, although it has done work and has not undone that. */
static int find_lost_progress(struct machine *machine, uint64_t id, uint64_t *ret_child)
{
	struct buffer refs = BUFFER_EMPTY, failures = BUFFER_EMPTY;
	struct code_numbers numbers = {0};
	int code = code_read_numbers(machine, id, &numbers);
	if (code == 1)
		code = list_reopened(machine, id, &numbers, &failures, &refs);
	for (size_t at = 0; at < refs.size && code == 0 && *ret_child == 0; at += sizeof(uint32_t)) {
		uint32_t ref;
		memcpy(&ref, refs.data + at, sizeof ref);
		code = check_child(machine, id, ref, ret_child);
	}
	buffer_finish(&failures);
	buffer_finish(&refs);
	return code;
}

/* Sets the answer if the retry would only await an instance again that has ended without a result. */
static int check_awaited(struct machine *machine, uint64_t id, uint32_t ref, struct answer *ret_answer)
{
	struct catalog_link link;
	struct catalog_instance row;
	int code = catalog_link_of_parent(machine->catalog, id, ref, &link);
	if (code != 0 || link.child == 0 || (code = catalog_instance_read(machine->catalog, link.child, &row)) != 0)
		return code == ERR_NOT_FOUND ? 0 : code;
	bool has_failed = slice_is(row.state, "failed");
	if (has_failed ? !link.started : slice_is(row.state, "cancelled") && (!link.started || link.detached))
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "workflow %" PRIu64 " would fail again: it awaits workflow %" PRIu64
		                           ", which %s; if you have changed the function's code, use `retry --force`",
		                           id, link.child,
		                           has_failed ? "it has not started, so retry that one first" : "is cancelled");
	return 0;
}

/* Sets the answer if the retry would not repeat what has led to the failure. */
static int check_effect(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	struct buffer exception = BUFFER_EMPTY;
	struct code_numbers numbers = {0};
	struct slice failures = SLICE("[]"), caught = SLICE("");
	int code = code_read_numbers(machine, id, &numbers);
	if (code == 1 && (code = code_read_exception(machine, id, &exception)) == 0 && exception.size != 0) {
		json_member(buffer_slice(&exception), SLICE("failures"), &failures);
		json_member(buffer_slice(&exception), SLICE("caught"), &caught);
	}
	JSON_EACH (ref, failures) {
		if (code == 0 && ret_answer->code == 0 && !numbers.compensated)
			code = check_awaited(machine, id, (uint32_t)json_number(ref), ret_answer);
	}
	if (code == 0 && ret_answer->code == 0 && caught.size != 0 && !numbers.compensated)
		*ret_answer = answer_error(
			ERR_CONFLICT,
			"workflow %" PRIu64 " would fail again: a retry does not repeat its failed operation %.*s, "
			"because the function caught that error, and raised another without it as the cause; to repeat "
			"it, use `fork --from %.*s`, or if you have changed the function's code, `retry --force`",
			id, SLICE_ARGS(caught), SLICE_ARGS(caught));
	buffer_finish(&exception);
	return code;
}

int code_check_children(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	struct catalog_instance row;
	uint64_t child = 0;
	if (machine->version < FEATURE_FORCED_RETRIES)
		return 0;
	int code = machine_flush(machine);
	if (code == 0 && (code = catalog_instance_read(machine->catalog, id, &row)) == 0 &&
	    slice_is(row.state, "failed") &&
	    registry_find(machine->registry, row.process, row.version)->duties != NULL &&
	    (code = find_lost_progress(machine, id, &child)) == 0 && child == 0)
		code = check_effect(machine, id, ret_answer);
	if (child != 0)
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "workflow %" PRIu64
		                           " cannot be retried: its failure has cancelled workflow %" PRIu64
		                           " midway, which would begin again, repeat its steps and wait for its "
		                           "signals again; if that is safe, use `retry --force`",
		                           id, child);
	return code == ERR_NOT_FOUND ? 0 : code;
}

/* Rebuilds the command that opened a call. False if its arguments were too large to be kept. */
static bool command_of_row(struct arena *arena, const struct catalog_call *row, struct code_command *ret_command)
{
	struct error ignored;
	enum code_op op = operation_of_kind(row->kind);
	if (row->args.data == NULL)
		return false;
	if (op >= CODE_START)
		return answer_read_command(arena, row->args, ret_command, &ignored) == 0;
	*ret_command = (struct code_command){.op = op, .name = row->process, .key = row->args, .ms = -1};
	if (op == CODE_CALL)
		ret_command->value = row->args;
	else if (op == CODE_SLEEP)
		ret_command->until_ms = row->due_ms;
	else if (op == CODE_SIGNAL && row->due_ms != 0)
		ret_command->ms = row->due_ms > row->called_ms ? row->due_ms - row->called_ms : 0;
	return true;
}

static int reopen(struct machine *machine, struct running *running, struct arena *arena, const struct catalog_call *row,
                  struct error *error)
{
	struct code_command command;
	bool resumed = false;
	struct call *call = operation_create(machine, running, row->ref, operation_of_kind(row->kind), row->process);
	struct error why;
	call->batch_max = row->batch_max;
	if (operation_was_denied(machine, row)) {
		call->args = text_create(row->args);
		error_set(&why, ERR_DENIED,
		          "permission denied: the operation was outside the scope of the worker's token, and a retry "
		          "cannot change that; start a new instance");
		return code_catalog_error(machine, operation_refuse(machine, call, &why), error);
	}
	if (!command_of_row(arena, row, &command)) {
		if (operation_of_kind(row->kind) == CODE_RUN) /* Its settings were refused. */
			error_set(&why, ERR_INVALID, "%.*s", SLICE_ARGS(row->error));
		else
			error_set(&why, ERR_LIMIT, "its arguments were larger than the setting value_max allowed");
		return code_catalog_error(machine, operation_refuse(machine, call, &why), error);
	}
	if (command.op >= CODE_START) /* Its row has the command as the worker has written it. */
		command_add_prefix(arena, running, &command);
	call->args = text_create(row->args);
	if (call->kind == INSTANCE_CALL_PROCESS) {
		call->attempt = row->attempt;
		call->attempts = row->attempts;
		call->lost = row->lost;
		call->earlier = row->attempts - row->lost;
	}
	if (hold_start(call, &command))
		return 0;
	int code = command.op == CODE_START ? child_resume(machine, call, &command, &resumed, error) : 0;
	if (command.op == CODE_ASK)
		code = code_catalog_error(machine, ask_resume(machine, call, &command, row->attempt, &resumed), error);
	return code != 0 || resumed ? code : operation_begin(machine, call, &command, error);
}

static int reopen_all(struct machine *machine, struct running *running, struct slice refs, struct error *error)
{
	struct arena arena = {0};
	int code = 0;
	for (size_t at = 0; at < refs.size && code == 0; at += sizeof(uint32_t)) {
		struct catalog_call row;
		uint32_t ref;
		memcpy(&ref, refs.data + at, sizeof ref);
		code = code_catalog_error(machine, operation_read(machine, &arena, running->id, ref, &row), error);
		if (code == 0 && row.ref != 0)
			code = reopen(machine, running, &arena, &row, error);
		arena_reset(&arena);
	}
	arena_finish(&arena);
	return code;
}

static bool note_wait(void *context, const struct catalog_journal_row *row)
{
	*(uint32_t *)context = row->ref;
	return false;
}

/* Takes the last signal out of the journal and opens its wait again, unless a part of an answer to it is recorded. */
static int forget_signal(struct machine *machine, struct running *running, bool *ret_done, struct error *error)
{
	uint64_t seq = running->code->is.last_message;
	struct arena arena = {0};
	struct catalog_call row = {0};
	uint32_t ref = 0;
	int code = catalog_journal(machine->catalog, running->id, seq - 1, false, note_wait, &ref);
	if (code == 0)
		code = operation_read(machine, &arena, running->id, ref, &row);
	*ret_done = code == 0 && row.step > running->step;
	if (*ret_done) {
		running->code->is.last_message = running->code->is.answered;
		running->code->inbox_whole = false;
		code = catalog_signal_forget(machine->catalog, running->id, seq);
	}
	code = code == 0 && *ret_done ? reopen(machine, running, &arena, &row, error)
	                              : code_catalog_error(machine, code, error);
	arena_finish(&arena);
	return code;
}

bool code_is_blocked_at_signal(const struct machine *machine, const struct running *running)
{
	const struct code_state *state = running->code;
	return machine->version >= FEATURE_DROPPED_SIGNALS && state->obstacle != NULL &&
	       strncmp(state->obstacle->data, "error:", strlen("error:")) == 0 && state->is.cancel != CANCEL_RAISED &&
	       state->is.last_message > state->is.answered;
}

/* Otherwise a signal that no worker can decode would keep the cancellation behind it for ever. It is dropped only between
 * two attempts of the activation, so that no worker is acting on it. */
int code_drop_signal(struct machine *machine, struct code_state *state, struct error *error)
{
	bool dropped = false;
	if (state->is.cancel != CANCEL_PENDING || !code_is_blocked_at_signal(machine, state->owner) ||
	    state->activation->state != CALL_BACKOFF)
		return 0;
	int code = forget_signal(machine, state->owner, &dropped, error);
	if (code != 0 || !dropped)
		return code;
	state->is.failures = 0;
	text_release(state->obstacle);
	state->obstacle = NULL;
	code = activation_close(machine, state);
	return code_catalog_error(machine, code != 0 ? code : code_continue(machine, state->owner), error);
}

/* The retry has taken the key back, unless it runs beside a successor. */
static int note_successor(struct machine *machine, struct code_state *state)
{
	struct buffer key = BUFFER_EMPTY;
	uint64_t holder;
	int code = machine->version >= FEATURE_ROUNDS ? instance_key_find_lost(machine, state->owner->id, &key, &holder)
	                                              : 0;
	state->is.is_beside = key.size != 0;
	buffer_finish(&key);
	return code;
}

/* The cluster has added the defaults to the arguments of a start, but not to those of a restart. */
static struct slice with_defaults(struct machine *machine, const struct running *running, struct slice args,
                                  struct buffer *out)
{
	const struct code_command start = {.name = running->workflow->name, .value = args};
	struct error ignored;
	return operation_resolve(machine, &start, DEFINITION_WORKFLOW, out, &ignored) != NULL ? buffer_slice(out)
	                                                                                      : args;
}

int code_end_round(struct machine *machine, struct running *running, struct slice args)
{
	struct arena arena = {0};
	struct buffer old = BUFFER_EMPTY, new = BUFFER_EMPTY, why = BUFFER_EMPTY;
	struct slice own = text_slice(running->args);
	uint32_t ref;
	int code = journal_round_args(machine, &arena, running->id, &own, &ref);
	if (code == 0 &&
	    same_value(with_defaults(machine, running, own, &old), with_defaults(machine, running, args, &new))) {
		code = running_finish(machine, running, "completed", "result", text_create(SLICE("null")), NULL);
	} else if (code == 0) {
		running->code->is.settled = machine->history_seq;
		running->code->is.compensated = false;
		buffer_format(
			&why,
			"the round has finished, but it restarts with other arguments, which the workflow that has "
			"its key would not get; retry it when that workflow has ended. The arguments are %.*s",
			SLICE_ARGS(utf8_cut(args, ARGUMENTS_SHOWN_MAX)));
		code = running_finish(machine, running, "failed", "failed", NULL, text_create(buffer_slice(&why)));
	}
	buffer_finish(&why);
	buffer_finish(&new);
	buffer_finish(&old);
	arena_finish(&arena);
	return code;
}

int code_resume(struct machine *machine, struct running *running, struct error *error)
{
	struct buffer refs = BUFFER_EMPTY, failures = BUFFER_EMPTY;
	int code = code_load(machine, running, error);
	if (code != 0)
		return code;
	struct code_state *state = running->code;
	state->token[0] = '\0';
	state->inbox_whole = false;
	state->is.retried += machine->version >= FEATURE_REQUESTS;
	state->is.type_size = state->is.summary_size = 0;
	if (running->build != NULL) /* Its own build may fail again before it receives the queued signals. */
		state->is.forced_seq = machine->history_seq;
	if (state->is.event_hold == HOLD_EVENT_NEXT) /* The children that it opens again have to wait as well. */
		hold_set(machine, state, HOLD_EVENT_DUE);
	code_dirty(machine, state);
	code = note_successor(machine, state);
	if (code == 0)
		code = list_reopened(machine, running->id, &state->is, &failures, &refs);
	if (code == 0)
		code = catalog_failures_forget(machine->catalog, running->id, last_settled(&state->is),
		                               buffer_slice(&failures));
	buffer_finish(&failures);
	if (code == 0)
		code = chunks_expect_repeats(machine, running->id, state->is.answered);
	if (code == 0 && !running->retry_recorded)
		code = history(machine, running->id, "retried", 0, SLICE("{}"));
	if (code == 0)
		code = listeners_resume(machine, running);
	code = code != 0 ? code_catalog_error(machine, code, error)
	                 : reopen_all(machine, running, buffer_slice(&refs), error);
	buffer_finish(&refs);
	if (code == 0 && state->is.cancel != CANCEL_NONE)
		code = running_mark_cancelling(machine, running, error);
	return code != 0 ? code : code_catalog_error(machine, code_continue(machine, running), error);
}
