/* What a wait of a workflow function does with a signal besides receiving it: it refuses one of the wrong type, and gives
 * back one that the function has not read. */
#include "coordinator/state/functions/code_internal.h"

#include "base/json_reader.h"
#include "catalog/tables/code.h"
#include "coordinator/state/functions/code_events.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/instances/signals.h"
#include "coordinator/state/instances/unhandled.h"
#include "workflow/code/signature.h"
#include "workflow/types/encoded_value.h"
#include "workflow/types/sent_values.h"

#include <inttypes.h>

/* While the function has outcomes to answer, it may be about to replace the wait. The signal is accepted then. */
int code_check_signal(struct machine *machine, const struct call *wait, struct slice value, struct answer *ret_answer)
{
	const struct code_numbers *numbers = &wait->owner->code->is;
	struct buffer detail = BUFFER_EMPTY;
	struct arena arena = {0};
	const struct type *type;
	struct slice accepts;
	struct error why;
	if (machine->version < FEATURE_SETTLED_ENDS || wait->takes_any_type || wait->queued_seq != 0 ||
	    numbers->latest != numbers->answered || value_is_encoded(machine->version, value))
		return 0;
	int code = catalog_call_detail(machine->catalog, wait->owner->id, wait->ref, &detail);
	buffer_clear(&machine->scratch);
	if (detail.size != 0 && json_member(buffer_slice(&detail), SLICE("accepts"), &accepts) &&
	    signature_read_type(&arena, FILE_TYPES_LOOSE, accepts, &type, &why) == 0 &&
	    type_accept_sent(machine->version, type, value, TYPE_OUTPUT, &machine->scratch, &why) != 0)
		*ret_answer = answer_error(ERR_TYPE,
		                           "signal \"%.*s\" does not fit the wait of workflow %" PRIu64 ": %s",
		                           SLICE_ARGS(wait->name), wait->owner->id, why.text);
	arena_finish(&arena);
	buffer_finish(&detail);
	return code;
}

/* A wait for several names has put that of its signal first. */
static void append_name(const struct catalog_call *row, struct buffer *out)
{
	if (row->process.size != 0)
		buffer_append_slice(out, row->process);
	else
		json_unquote(out, json_at(row->args, 0));
}

static int requeue_batch(struct machine *machine, struct running *running, const struct catalog_call *row,
                         struct slice key)
{
	int code = 0;
	JSON_EACH (signal, row->result) {
		uint64_t seq = (uint64_t)json_get_number(signal, "seq");
		struct slice types = SLICE("");
		json_member(signal, SLICE("types"), &types);
		if (code == 0)
			code = catalog_signal_push(machine->catalog, running->id, row->process, key, seq,
			                           json_get(signal, "value"));
		if (code == 0)
			code = types_put(machine, running, VALUE_SIGNAL, seq, types);
		if (code == 0)
			code = signal_given_back(machine, running, seq);
	}
	return code;
}

static int requeue(struct machine *machine, struct running *running, const struct catalog_call *row, struct slice name,
                   bool is_unread)
{
	struct buffer own = BUFFER_EMPTY;
	int is_in_log = event_give_back(machine, running, row, is_unread);
	if (is_in_log != 0)
		return is_in_log < 0 ? is_in_log : 0;
	struct slice key = row->process.size != 0 ? signal_key(machine, row->args, &own) : SLICE("null");
	int code = row->batch_max != 0
	                   ? requeue_batch(machine, running, row, key)
	                   : catalog_signal_push(machine->catalog, running->id, name, key, row->attempt, row->result);
	buffer_finish(&own);
	running->has_no_signals = false;
	if (code != 0 || row->batch_max != 0)
		return code;
	code = types_copy(machine, (struct value_place){running->id, VALUE_RESULT, row->ref}, running, VALUE_SIGNAL,
	                  row->attempt);
	return code != 0 ? code : signal_given_back(machine, running, row->attempt);
}

static int offer_to_waits(struct machine *machine, struct running *running, struct slice name)
{
	bool taken = false;
	int code = 0;
	for (struct call *other = running->calls; other != NULL && code == 0 && !taken; other = other->next) {
		if (other->kind == INSTANCE_CALL_SIGNAL && other->state == CALL_RUNNING && wait_has_name(other, name)) {
			code = message_look_up(machine, other);
			taken = other->state != CALL_RUNNING;
		}
	}
	return code;
}

static bool has_signal(const struct catalog_call *row)
{
	return row->ref != 0 && slice_is(row->kind, "signal") && slice_is(row->state, "done") &&
	       (row->process.size != 0 || row->attempt != 0);
}

int wait_give_back(struct machine *machine, struct running *running, const struct catalog_call *row)
{
	struct buffer name = BUFFER_EMPTY;
	if (!has_signal(row))
		return 0;
	struct call *wait = operation_create(machine, running, row->ref, CODE_SIGNAL, row->process);
	wait->args = text_create(row->args);
	wait->called_ms = row->called_ms;
	wait->attempt = row->attempt;
	wait->batch_max = row->batch_max;
	append_name(row, &name);
	int code = call_cancel(machine, wait);
	if (code == 0 && (code = requeue(machine, running, row, buffer_slice(&name), false)) == 0 &&
	    (code = operation_record_cancelled(machine, wait)) == 0)
		code = offer_to_waits(machine, running, buffer_slice(&name));
	buffer_finish(&name);
	return code;
}

static int drop_all(struct machine *machine, struct running *running, const struct catalog_call *row, struct slice name,
                    const char *why)
{
	int code = 0;
	for (size_t count = row->batch_max != 0 ? json_count(row->result) : 1; count > 0 && code == 0; count--)
		code = signal_dropped(machine, running, name, why);
	return code;
}

/* A function that never reads a signal would get it for ever, so a signal returns only once. A retry and a fork repeat
 * the command, which then has no effect. */
static int return_unread(struct machine *machine, struct running *running, const struct catalog_call *row,
                         struct slice name)
{
	uint64_t first_seq = 0, returned_by = 0;
	int code = catalog_first_seq(machine->catalog, running->id, &first_seq);
	if (code == 0)
		code = catalog_signal_returned_by(machine->catalog, running->id, row->attempt, &returned_by);
	if (code == 0)
		code = event_find_unread(machine, running->id, row, &returned_by);
	if (code != 0 || row->attempt < first_seq || returned_by == row->ref)
		return code;
	if (returned_by != 0)
		return drop_all(machine, running, row, name,
		                "two waits have taken it, and the function has read neither");
	code = history_format(machine, running->id, "signal_returned", row->ref, "{\"signal\":%" PRIu64 "}",
	                      row->attempt);
	if (code == 0)
		code = requeue(machine, running, row, name, true);
	return code != 0 ? code : offer_to_waits(machine, running, name);
}

int wait_unread(struct machine *machine, struct running *running, const struct code_command *command)
{
	uint32_t ref = command->ref;
	struct arena arena = {0};
	struct buffer name = BUFFER_EMPTY;
	struct catalog_call row;
	int code = operation_read(machine, &arena, running->id, ref, &row);
	if (code == 0 && ref >= running->code->is.first_ref && has_signal(&row)) {
		append_name(&row, &name);
		if (command->is_misfit)
			code = signal_dropped(machine, running, buffer_slice(&name),
			                      "it did not fit the type of its wait");
		else if (command->dropped)
			code = drop_all(machine, running, &row, buffer_slice(&name),
			                "it went to a task whose result the function has not read, such as the "
			                "loser of a race; await that task, or race the wait itself");
		else
			code = return_unread(machine, running, &row, buffer_slice(&name));
	}
	buffer_finish(&name);
	arena_finish(&arena);
	return code;
}
