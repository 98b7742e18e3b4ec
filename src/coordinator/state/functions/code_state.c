/* Keeps the state of a code instance as its row in pi_checkpoint. That table already has the two properties that the
 * instance needs: loading reads only the calls that the row names as open, and retention deletes only the history up to
 * the row's `seq`, which here is the start of the current journal. */
#include "coordinator/state/functions/code_internal.h"

#include "coordinator/state/cluster/problems.h"
#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/code.h"
#include "catalog/tables/replay.h"

#include <inttypes.h>

#define NUMBER_COUNT (sizeof(struct code_numbers) / sizeof(uint64_t))
#define NUMBERS_ALWAYS_WRITTEN (offsetof(struct code_numbers, last_message) / sizeof(uint64_t))

struct code_state *code_create(struct running *running)
{
	struct code_state *state = running->code = mem_zero(sizeof *state);
	state->owner = running;
	return state;
}

void code_dirty(struct machine *machine, struct code_state *state)
{
	if (!state->dirty)
		LIST_INSERT_HEAD(&machine->code.dirty, state, dirty_link);
	state->dirty = true;
}

static void mark_clean(struct code_state *state)
{
	if (state->dirty)
		LIST_REMOVE(state, dirty_link);
	state->dirty = false;
}

void code_release(struct running *running)
{
	struct code_state *state = running->code;
	if (state == NULL)
		return;
	mark_clean(state);
	buffer_finish(&state->inbox);
	text_release(state->obstacle);
	text_release(state->exception);
	mem_free(state);
}

/* --- writing --- */

/* A JSON array: the token, the obstacle, the numbers, and the exception if there is one. */
static void print_state(struct code_state *state, struct buffer *out)
{
	struct json_writer json = {.out = out};
	const struct call *activation = state->activation;
	uint64_t numbers[NUMBER_COUNT];
	state->is.is_open = activation != NULL;
	state->is.attempt = activation != NULL ? activation->attempt : 0;
	state->is.due_ms = activation != NULL ? (uint64_t)activation->due_ms : 0;
	memcpy(numbers, &state->is, sizeof numbers);
	json_begin_array(&json, NULL);
	json_write_string(&json, NULL, state->token);
	json_write_string(&json, NULL, state->obstacle != NULL ? state->obstacle->data : NULL);
	size_t count = NUMBER_COUNT;
	while (count > NUMBERS_ALWAYS_WRITTEN && numbers[count - 1] == 0)
		count--;
	for (size_t i = 0; i < count; i++)
		json_write_uint(&json, NULL, numbers[i]);
	if (state->exception != NULL)
		json_write_raw(&json, NULL, text_slice(state->exception));
	json_end_array(&json);
}

/* Lists the first open calls, and returns the reference after which loading must read every call. A whole list in each
 * commit would make a large fan-out quadratic. The open calls are in the order of their references. */
static uint32_t print_open_refs(const struct code_state *state, bool finished, struct buffer *out)
{
	struct json_writer json = {.out = out};
	uint32_t last_ref = (uint32_t)state->is.next_ref - 1;
	uint32_t count = 0;
	json_begin_array(&json, NULL);
	for (const struct call *call = state->owner->calls; call != NULL && !finished; call = call->next) {
		if (call->state >= CALL_DONE || call == state->activation)
			continue;
		if (count++ == MANY_CALLS) {
			last_ref = call->ref - 1;
			break;
		}
		json_write_uint(&json, NULL, call->ref);
	}
	json_end_array(&json);
	return last_ref;
}

static int save(struct machine *machine, struct code_state *state, bool finished)
{
	struct buffer text = BUFFER_EMPTY;
	uint32_t last_ref = print_open_refs(state, finished, &text);
	size_t refs_size = text.size;
	print_state(state, &text);
	const struct catalog_saved_state row = {
		.instance = state->owner->id,
		.step = state->owner->step,
		.last_ref = last_ref,
		.open_refs = {text.data, refs_size},
		.seq = state->is.start_seq - 1,
		.state = {text.data + refs_size, text.size - refs_size},
	};
	int code = catalog_saved_state_put(machine->catalog, &row);
	buffer_finish(&text);
	state->saved = true;
	return code;
}

int code_flush(struct machine *machine)
{
	struct code_state *state;
	int code = 0;
	while (code == 0 && (state = LIST_FIRST(&machine->code.dirty)) != NULL) {
		mark_clean(state);
		code = save(machine, state, false);
	}
	return code;
}

/* Servers commit at different moments, so what is left must not depend on whether there has been a checkpoint. */
int code_save_finished(struct machine *machine, struct code_state *state, bool failed)
{
	state->activation = NULL;
	mark_clean(state);
	if (failed || state->is.start_seq != FIRST_START_SEQ || state->is.seed_instance != 0)
		return save(machine, state, true);
	return state->saved ? catalog_saved_state_delete(machine->catalog, state->owner->id) : 0;
}

/* --- reading --- */

static bool parse_state(struct slice json, struct code_state *state)
{
	struct json_iterator items;
	struct slice key;
	struct slice token;
	struct slice obstacle;
	struct slice item;
	uint64_t numbers[NUMBER_COUNT] = {0};
	if (json_check(json, NULL) != 0 || json_kind(json) != JSON_ARRAY)
		return false;
	json_iterate(&items, json);
	if (!json_next(&items, &key, &token) || json_kind(token) != JSON_STRING || token.size > ANSWER_TOKEN_MAX + 2 ||
	    !json_next(&items, &key, &obstacle))
		return false;
	memcpy(state->token, token.data + 1, token.size - 2);
	for (size_t i = 0; i < NUMBER_COUNT && json_next(&items, &key, &item) && json_kind(item) != JSON_OBJECT; i++) {
		long long number;
		if (json_integer(item, 0, INT64_MAX, &number) != 0)
			return false;
		numbers[i] = (uint64_t)number;
	}
	memcpy(&state->is, numbers, sizeof numbers);
	if (json_kind(obstacle) == JSON_STRING) {
		struct buffer plain = BUFFER_EMPTY;
		json_unquote(&plain, obstacle);
		state->obstacle = text_create(buffer_slice(&plain));
		buffer_finish(&plain);
	}
	return true;
}

/* Returns 1, 0 if there is no usable checkpoint, or an ERR_. */
static int read_state(struct machine *machine, uint64_t id, struct code_state *state, uint32_t *ret_step)
{
	struct buffer saved = BUFFER_EMPTY;
	int code = catalog_saved_state_read(machine->catalog, id, ret_step, &saved);
	if (code == 0)
		code = *ret_step != 0 && parse_state(buffer_slice(&saved), state);
	buffer_finish(&saved);
	return code;
}

int code_read_numbers(struct machine *machine, uint64_t id, struct code_numbers *ret_numbers)
{
	const struct running *running = machine_find(machine, id);
	struct code_state state = {0};
	uint32_t step;
	if (running != NULL && !running->finished && running->code != NULL) {
		*ret_numbers = running->code->is;
		return 1;
	}
	int found = read_state(machine, id, &state, &step);
	text_release(state.obstacle);
	if (found == 1)
		*ret_numbers = state.is;
	return found;
}

int code_read_exception(struct machine *machine, uint64_t id, struct buffer *out)
{
	struct buffer saved = BUFFER_EMPTY;
	struct json_iterator items;
	struct slice key;
	struct slice item;
	uint32_t step;
	int code = catalog_saved_state_read(machine->catalog, id, &step, &saved);
	if (code == 0 && step != 0 && json_check(buffer_slice(&saved), NULL) == 0) {
		json_iterate(&items, buffer_slice(&saved));
		while (json_next(&items, &key, &item)) {
			if (json_kind(item) == JSON_OBJECT)
				buffer_append_slice(out, item);
		}
	}
	buffer_finish(&saved);
	return code;
}

int code_load(struct machine *machine, struct running *running, struct error *error)
{
	struct code_state *state = code_create(running);
	int found = read_state(machine, running->id, state, &running->step);
	if (found < 0)
		return code_catalog_error(machine, found, error);
	if (found == 0)
		return error_set(error, ERR_CORRUPT, "instance %" PRIu64 " has no checkpoint in the catalog",
		                 running->id);
	state->saved = true;
	state->inbox_whole = state->is.latest == state->is.answered;
	if (state->is.is_open) {
		struct call *activation = activation_create(machine, state);
		activation->attempt = state->is.attempt;
		activation->due_ms = (msec)state->is.due_ms;
		activation->state = activation->due_ms != 0 ? CALL_BACKOFF : CALL_READY;
		if (state->obstacle != NULL)
			call_note_trouble(machine, activation);
	}
	return code_catalog_error(machine, messages_load(machine, state), error);
}
