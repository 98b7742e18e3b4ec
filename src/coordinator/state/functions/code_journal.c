/* The journal of a code instance. An outcome is recorded as an event of its history, and also appended to the inbox for
 * the next activation. Reading the journal makes the same entries from the catalog.
 *
 * The event's detail repeats its time, because a clock correction may change pi_history.time_ms, and a replay must see
 * the time that the function saw. */
#include "coordinator/state/functions/code_internal.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "catalog/tables/code.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/cluster/file_owners.h"
#include "coordinator/state/jobs/job_builds_internal.h"
#include "records/unknown_id.h"
#include "records/value_types.h"

#include <inttypes.h>

#define INBOX_MAX (2u << 20)
#define PAGE_BYTES (1u << 20)
#define PAGE_ENTRIES 2000

/* --- entries --- */

static void entry_begin(struct json_writer *json, uint64_t seq, msec time, const char *type)
{
	json_begin_object(json, NULL);
	json_write_uint(json, "seq", seq);
	json_write_int(json, "time_ms", time);
	json_write_string(json, "type", type);
}

static void write_start(struct json_writer *json, uint64_t id, const struct code_numbers *numbers, struct slice args,
                        struct slice types, uint32_t build)
{
	struct buffer seed = BUFFER_EMPTY;
	buffer_append_decimal(&seed, (int64_t)(numbers->seed_instance != 0 ? numbers->seed_instance : id));
	buffer_append_char(&seed, '-');
	buffer_append_decimal(&seed, (int64_t)numbers->first_ref);
	buffer_append_char(&seed, '-');
	buffer_append_decimal(&seed, (int64_t)numbers->start_ms);
	entry_begin(json, numbers->start_seq, (msec)numbers->start_ms, "start");
	json_write_raw(json, "args", args);
	if (types.size != 0)
		json_write_raw(json, "args_types", types);
	json_write_uint(json, "first_ref", numbers->first_ref);
	json_write_slice(json, "seed", buffer_slice(&seed));
	if (build != 0)
		json_write_uint(json, "build", build);
	json_end_object(json);
	buffer_finish(&seed);
}

static void copy_member(struct json_writer *json, struct slice object, const char *name)
{
	struct slice value;
	if (json_member(object, slice_of(name), &value))
		json_write_raw(json, name, value);
}

/* Without a reference it is the cancellation. `detail` is that of the event, and may be empty for all but a signal.
 * `value` is empty for an output that the worker has kept. */
static void write_outcome(struct json_writer *json, uint64_t seq, msec time, uint32_t ref, bool failed,
                          struct slice value, struct slice types, struct slice detail)
{
	bool is_batch = detail.size != 0 && json_get_bool(detail, "batch");
	entry_begin(json, seq, time, ref == 0 ? "cancel" : failed ? "failure" : "result");
	if (ref != 0) {
		json_write_uint(json, "ref", ref);
		if (value.size != 0)
			json_write_raw(json, failed ? "error" : is_batch ? "entries" : "value", value);
		else
			json_write_bool(json, "kept", true);
		if (types.size != 0 && !failed)
			json_write_raw(json, "types", types);
	} else {
		copy_member(json, detail, "interrupted");
		copy_member(json, detail, "since");
	}
	if (ref != 0 && detail.size != 0) {
		copy_member(json, detail, "name");
		copy_member(json, detail, "request");
		copy_member(json, detail, "traceparent");
		copy_member(json, detail, "strict");
	}
	json_end_object(json);
}

/* --- recording --- */

int journal_start(struct machine *machine, struct code_state *state, struct slice args, uint32_t ref)
{
	struct buffer types = BUFFER_EMPTY;
	int code = types_read(machine, state->owner, VALUE_ARGS, ref, &types);
	buffer_clear(&state->inbox);
	state->inbox_sent = 0;
	state->inbox_whole = true;
	state->is.latest = state->is.start_seq;
	write_start(&(struct json_writer){.out = &state->inbox}, state->owner->id, &state->is, args,
	            buffer_slice(&types), 0);
	buffer_finish(&types);
	return code;
}

/* `detail` is an open object in the machine's scratch buffer. */
static int record_value(struct machine *machine, struct code_state *state, const char *event, const struct call *call,
                        struct json_writer *detail, bool is_kept, struct slice types)
{
	uint32_t ref = call != NULL ? call->ref : 0;
	json_write_int(detail, "now", machine->now);
	json_end_object(detail);
	struct slice value = is_kept ? SLICE("") : call != NULL ? text_slice(call->result) : buffer_slice(detail->out);
	int code = history(machine, state->owner->id, event, ref, buffer_slice(detail->out));
	state->is.latest = machine->history_seq;
	code_dirty(machine, state);
	if (code == 0 && call != NULL)
		code = types_put(machine, state->owner, VALUE_RESULT, ref, types);
	if (state->inbox.size != 0 && state->inbox.size + value.size + types.size > INBOX_MAX)
		state->inbox_whole = false;
	if (state->inbox_whole)
		write_outcome(&(struct json_writer){.out = &state->inbox, .comma = state->inbox.size != 0},
		              machine->history_seq, machine->now, ref, call != NULL && call->state == CALL_FAILED,
		              value, types,
		              call == NULL || call->kind == INSTANCE_CALL_SIGNAL ? buffer_slice(detail->out)
		                                                                 : SLICE(""));
	return code;
}

static int record(struct machine *machine, struct code_state *state, const char *event, const struct call *call,
                  struct json_writer *detail)
{
	return record_value(machine, state, event, call, detail, false, SLICE(""));
}

static struct json_writer begin_detail(struct machine *machine)
{
	struct json_writer json = {.out = &machine->scratch};
	buffer_clear(json.out);
	json_begin_object(&json, NULL);
	return json;
}

static void close_call(struct machine *machine, struct call *call, enum call_state state, struct text *take_result)
{
	call->state = state;
	call->result = take_result;
	call->returned_ms = machine->now;
	call->step = call->owner->step + 1;
	call_dirty(machine, call);
}

static int record_result(struct machine *machine, struct call *call, struct text *take_result, struct slice metadata,
                         bool is_kept, struct slice types)
{
	close_call(machine, call, CALL_DONE, take_result);
	struct json_writer detail = begin_detail(machine);
	json_write_uint(&detail, "step", call->step);
	if (metadata.size != 0)
		json_write_raw(&detail, "metadata", metadata);
	return record_value(machine, call->owner->code, "return", call, &detail, is_kept, types);
}

static int give_and_record(struct machine *machine, struct call *call, struct text *take_result, struct slice metadata,
                           struct slice types)
{
	int code = files_give(machine, call->owner->id, call->owner->workflow->name, text_slice(take_result));
	int recorded = record_result(machine, call, take_result, metadata, false, types);
	return code != 0 ? code : recorded;
}

/* A step sends the types of its result as its only metadata. */
int code_call_returned(struct machine *machine, struct call *call, struct text *take_result, struct slice metadata)
{
	struct slice types = machine->version >= FEATURE_VALUE_TYPES ? value_types_in(metadata) : SLICE("");
	return give_and_record(machine, call, take_result, types.size != 0 ? SLICE("") : metadata, types);
}

int journal_pass_on(struct machine *machine, struct call *call, struct text *take_value, struct value_place from)
{
	struct buffer types = BUFFER_EMPTY;
	int code = catalog_types_read(machine->catalog, from, &types);
	int recorded = give_and_record(machine, call, take_value, SLICE(""), buffer_slice(&types));
	buffer_finish(&types);
	return code != 0 ? code : recorded;
}

/* Only the worker with the token of this answer uses the inbox. Any other worker reads the journal, which has the output.
 * files_take_results has already given the workflow all Files of the answer. */
int journal_output(struct machine *machine, struct call *run, const struct code_command *command)
{
	return record_result(machine, run, text_create(command->value), SLICE(""), command->kept, command->types);
}

int journal_describe_signal(struct machine *machine, const struct call *wait, uint64_t seq, struct json_writer *outcome,
                            struct buffer *out_types)
{
	/* The signal was sent before the instance moved, so the new build must not drop it for its type. */
	if ((wait->event != 0 ? wait->queued_seq : seq) < wait->owner->code->is.moved_seq)
		json_write_bool(outcome, "strict", true);
	int code = types_read(machine, wait->owner, VALUE_SIGNAL, seq, out_types);
	if (code == 0 && out_types->size != 0)
		code = types_put(machine, wait->owner, VALUE_SIGNAL, seq, SLICE(""));
	return code != 0 ? code : signal_received(machine, wait->owner, seq, wait->batch_max == 0, outcome);
}

int journal_batch(struct machine *machine, struct call *wait, struct text *take_signals)
{
	close_call(machine, wait, CALL_DONE, take_signals);
	struct json_writer detail = begin_detail(machine);
	json_write_uint(&detail, "step", wait->step);
	json_write_bool(&detail, "batch", true);
	return record(machine, wait->owner->code, "return", wait, &detail);
}

int journal_signal(struct machine *machine, struct call *wait, struct slice name, uint64_t seq, struct text *take_value)
{
	close_call(machine, wait, CALL_DONE, take_value);
	struct json_writer detail = begin_detail(machine);
	json_write_uint(&detail, "step", wait->step);
	if (wait->name.size == 0)
		json_write_slice(&detail, "name", name);
	struct buffer types = BUFFER_EMPTY;
	int code = journal_describe_signal(machine, wait, seq, &detail, &types);
	if (code == 0)
		code = record_value(machine, wait->owner->code, "return", wait, &detail, false, buffer_slice(&types));
	buffer_finish(&types);
	return code;
}

/* Undoes code_error_print. */
static struct slice without_type(struct slice message, struct slice type_json)
{
	struct buffer type = BUFFER_EMPTY;
	json_unquote(&type, type_json);
	if (slice_equal(message, buffer_slice(&type)))
		message.size = 0;
	buffer_append_string(&type, ": ");
	if (message.size >= type.size && memcmp(message.data, type.data, type.size) == 0)
		message = (struct slice){message.data + type.size, message.size - type.size};
	buffer_finish(&type);
	return message;
}

static bool text_member(struct slice metadata, const char *name, struct slice *ret_json)
{
	return metadata.size != 0 && json_check(metadata, NULL) == 0 && json_kind(metadata) == JSON_OBJECT &&
	       json_member(metadata, slice_of(name), ret_json) && json_kind(*ret_json) == JSON_STRING;
}

int code_call_failed(struct machine *machine, struct call *call, const char *cause, struct slice message,
                     struct slice metadata)
{
	struct slice type;
	struct slice traceback;
	struct text *error = text_create(message); /* `message` may be in the scratch buffer, or be the old error. */
	text_release(call->error);
	call->error = error;
	bool has_type = text_member(metadata, "type", &type);
	struct json_writer json = begin_detail(machine);
	json_write_string(&json, "cause", cause);
	json_write_slice(&json, "message", has_type ? without_type(text_slice(error), type) : text_slice(error));
	if (has_type)
		json_write_raw(&json, "type", type);
	if (text_member(metadata, "traceback", &traceback))
		json_write_raw(&json, "traceback", traceback);
	if (machine->version >= FEATURE_ERROR_DETAILS) {
		struct code_error exception = {0};
		code_error_read_details(metadata, &exception);
		code_error_write_details(exception, &json);
	}
	json_end_object(&json);
	close_call(machine, call, CALL_FAILED, text_create(buffer_slice(json.out)));
	struct json_writer detail = begin_detail(machine);
	json_write_uint(&detail, "attempt", call->attempts);
	json_write_string(&detail, "cause", cause);
	json_write_slice(&detail, "message", text_slice(error));
	return record(machine, call->owner->code, "call_failed", call, &detail);
}

/* The steps that have had an attempt but no result may have taken effect. */
static void write_interrupted(const struct running *running, struct json_writer *detail)
{
	bool any = false;
	for (const struct call *call = running->calls; call != NULL; call = call->next) {
		if (call->kind != INSTANCE_CALL_PROCESS || call->state >= CALL_DONE || call->attempts == 0)
			continue;
		if (!any)
			json_begin_array(detail, "interrupted");
		any = true;
		json_write_slice(detail, NULL, name_without_prefix(name_prefix(running->workflow->name), call->name));
	}
	if (any)
		json_end_array(detail);
}

int journal_raise_cancel(struct machine *machine, struct code_state *state)
{
	struct json_writer detail = begin_detail(machine);
	state->is.cancel = CANCEL_RAISED;
	if (machine->version >= FEATURE_CLEANUP_WAITS)
		write_interrupted(state->owner, &detail);
	/* Outcomes that have delayed the cancellation may begin a cleanup, which the worker must not let it interrupt. */
	uint64_t since = state->is.cancel_seq > state->is.answered ? state->is.cancel_seq : state->is.answered;
	if (state->is.cancel_seq != 0 && state->is.latest > since)
		json_write_uint(&detail, "since", since);
	int code = record(machine, state, "cancel_raised", NULL, &detail);
	if (machine->version >= FEATURE_MESSAGE_ORDER)
		state->is.last_message = state->is.cancel_seq = state->is.latest;
	return code;
}

/* --- reading --- */

int journal_round_args(struct machine *machine, struct arena *arena, uint64_t id, struct slice *args, uint32_t *ret_ref)
{
	struct code_numbers numbers = {0};
	struct catalog_call restart = {0};
	int code = machine->version >= FEATURE_ROUNDS ? code_read_numbers(machine, id, &numbers) : 0;
	if (code == 1 && numbers.first_ref > 1)
		code = operation_read(machine, arena, id, (uint32_t)numbers.first_ref - 1, &restart);
	if ((*ret_ref = restart.ref) != 0)
		*args = restart.args;
	return code < 0 ? code : 0;
}

struct page {
	uint64_t id;
	struct slice workflow;
	struct slice prefix; /* This is the prefix of the instance's namespace. */
	struct code_numbers numbers;
	struct json_writer json;
	size_t end; /* of the buffer, at which the page is full */
	uint32_t count;
	uint64_t next;
	bool more;
	bool for_trial;
	uint32_t build;        /* A trial on an older build than this must keep all recorded fields. It may be 0. */
	struct catalog *typed; /* NULL: the instance has no types */
	struct buffer types;
	int code;
};

static struct slice types_of(struct page *page, enum value_kind kind, uint32_t ref)
{
	buffer_clear(&page->types);
	if (page->typed != NULL && page->code == 0)
		page->code = catalog_types_read(page->typed, (struct value_place){page->id, kind, ref}, &page->types);
	return buffer_slice(&page->types);
}

static msec recorded_time(const struct catalog_journal_row *row)
{
	struct slice member;
	long long time = row->time_ms;
	if (row->detail.size != 0 && json_member(row->detail, SLICE("now"), &member))
		json_integer(member, 0, INT64_MAX, &time);
	return time;
}

/* The row of a call has its arguments, that of a wait its key, and that of a message or a child its whole command. */
static void write_given(struct json_writer *json, const struct catalog_journal_row *row)
{
	static const char *const members[] = {"args", "key", "value", "child", "instance", "instance_key"};
	enum code_op op = operation_of_kind(row->kind);
	if (row->value.size == 0 || op == CODE_RUN || op == CODE_SLEEP || row->name.size == 0)
		return;
	json_begin_object(json, "given");
	if (op == CODE_CALL || op == CODE_SIGNAL) {
		json_write_raw(json, op == CODE_CALL ? "args" : "key", row->value);
	} else {
		for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
			copy_member(json, row->value, members[i]);
	}
	json_end_object(json);
}

/* Writes what a trial or a replay compares besides the kind and the name of an operation. */
static void write_compared(struct page *page, const struct catalog_journal_row *row)
{
	struct slice mark;
	bool has_mark = row->detail.size != 0 && json_member(row->detail, SLICE("mark"), &mark);
	if (has_mark)
		json_write_raw(&page->json, "mark", row->seq > page->numbers.accepted_seq ? mark : SLICE("null"));
	if (page->for_trial)
		copy_member(&page->json, row->detail, "draws");
	if (page->for_trial || has_mark)
		write_given(&page->json, row);
}

static bool add_row(void *context, const struct catalog_journal_row *row)
{
	struct page *page = context;
	bool cancelled = slice_is(row->state, "cancelled"), is_superseded = row->step == CALL_SUPERSEDED;
	if (page->count == PAGE_ENTRIES || page->json.out->size >= page->end) {
		page->more = true;
		return false;
	}
	page->count++;
	page->next = row->seq;
	if (slice_is(row->event, "restarted")) {
		write_start(&page->json, page->id, &page->numbers, row->value, types_of(page, VALUE_ARGS, row->ref),
		            page->build);
	} else if (slice_is(row->event, "call") &&
	           is_superseded) { /* A replay skips a `changed` that it does not ask for. */
		entry_begin(&page->json, row->seq, row->time_ms, "operation");
		json_write_uint(&page->json, "ref", row->ref);
		json_write_string(&page->json, "op", code_op_names[CODE_CHANGED]);
		json_write_string(&page->json, "name", "clusterd:superseded");
		json_end_object(&page->json);
	} else if (slice_is(row->event, "call")) {
		entry_begin(&page->json, row->seq, row->time_ms, "operation");
		json_write_uint(&page->json, "ref", row->ref);
		json_write_string(&page->json, "op", code_op_names[operation_of_kind(row->kind)]);
		bool names_definition = slice_is(row->kind, "process") || slice_is(row->kind, "child");
		json_write_slice(&page->json, "name",
		                 name_without_prefix(names_definition ? page->prefix : SLICE(""), row->name));
		if (cancelled && row->step != 0)
			json_write_bool(&page->json, "cancelled", true);
		if (slice_is(row->kind, "signal") && row->detail.size != 0) {
			copy_member(&page->json, row->detail, "accepts");
			copy_member(&page->json, row->detail, "batch_max");
		}
		write_compared(page, row);
		json_end_object(&page->json);
	} else if (!cancelled && !is_superseded) { /* A cancelled wait has given its signal back. */
		write_outcome(&page->json, row->seq, recorded_time(row), row->ref, slice_is(row->event, "call_failed"),
		              row->value, row->ref != 0 ? types_of(page, VALUE_RESULT, row->ref) : SLICE(""),
		              row->ref == 0 || slice_is(row->kind, "signal") ? row->detail : SLICE(""));
	}
	return true;
}

/* Returns the instance's row, and the numbers of its journal, which one without a checkpoint has by default. */
static int find_journal(struct machine *machine, struct page *page, struct catalog_instance *ret_row,
                        struct error *error)
{
	int found = machine_flush_calls(machine);
	if (found == 0)
		found = code_read_numbers(machine, page->id, &page->numbers);
	int code = found < 0 ? found : catalog_instance_read(machine->catalog, page->id, ret_row);
	if (code == ERR_NOT_FOUND || (code == 0 && slice_is(ret_row->state, "expired")))
		return error_set(error, ERR_NOT_FOUND, NO_INSTANCE, page->id);
	if (code != 0)
		return code_catalog_error(machine, code, error);
	const struct definition *workflow = registry_find(machine->registry, ret_row->process, ret_row->version);
	if (workflow == NULL || workflow->duties == NULL)
		return error_set(error, ERR_INVALID,
		                 "%.*s is defined in a .flow file, so workflow %" PRIu64 " has no journal",
		                 SLICE_ARGS(ret_row->process), page->id);
	page->workflow = workflow->name;
	page->prefix = name_prefix(workflow->name);
	if (found == 0)
		page->numbers = (struct code_numbers){.first_ref = 1,
		                                      .start_seq = FIRST_START_SEQ,
		                                      .start_ms = (uint64_t)ret_row->started_ms,
		                                      .answered = ret_row->finished_ms != 0 ? machine->history_seq : 0};
	return 0;
}

/* Returns the number of the build that has recorded the instance's values. It returns 0 if no build of the job that owns
 * the workflow has recorded any, or if a forced move has accepted their loss. */
static uint32_t recording_build(const struct machine *machine, const struct page *page)
{
	const struct code_numbers *is = &page->numbers;
	const struct build *own = instance_build_of(machine, page->id);
	const struct build_name *owner = machine_name_owner(machine, page->workflow);
	bool is_forced = is->loss_seq != 0 && is->loss_seq >= is->answered && is->loss_seq >= is->moved_seq;
	if (own == nullptr || owner == nullptr || is->answered == 0 || is_forced)
		return 0;
	return slice_equal(own->definition->name, owner->build->definition->name) ? own->definition->version : 0;
}

static int read_page(struct machine *machine, uint64_t id, uint64_t after, bool for_trial, struct buffer *out,
                     struct error *error)
{
	struct page page = {
		.id = id, .json = {.out = out}, .end = out->size + PAGE_BYTES, .next = after, .for_trial = for_trial};
	struct catalog_instance row;
	int code = find_journal(machine, &page, &row, error);
	if (code != 0)
		return code;
	page.build = for_trial ? recording_build(machine, &page) : 0;
	if ((code = catalog_has_types(machine->catalog, id)) < 0)
		return code_catalog_error(machine, code, error);
	page.typed = code == 1 ? machine->catalog : NULL;
	json_begin_object(&page.json, NULL);
	json_begin_array(&page.json, "entries");
	if (after < page.numbers.start_seq && page.numbers.start_seq == FIRST_START_SEQ) {
		write_start(&page.json, id, &page.numbers, row.args, types_of(&page, VALUE_ARGS, 0), page.build);
		page.next = FIRST_START_SEQ;
	} else if (after < page.numbers.start_seq) {
		page.next = page.numbers.start_seq - 1;
	}
	code = catalog_journal(machine->catalog, id, page.next, true, add_row, &page);
	json_end_array(&page.json);
	json_write_uint(&page.json, "next", page.next);
	json_write_bool(&page.json, "more", page.more);
	json_write_uint(&page.json, "answered", page.numbers.answered);
	json_end_object(&page.json);
	buffer_finish(&page.types);
	return code_catalog_error(machine, code != 0 ? code : page.code, error);
}

int machine_read_journal(struct machine *machine, uint64_t id, uint64_t after, struct buffer *out, struct error *error)
{
	return read_page(machine, id, after, false, out, error);
}

int machine_read_trial_journal(struct machine *machine, uint64_t id, uint64_t after, struct buffer *out,
                               struct error *error)
{
	return read_page(machine, id, after, true, out, error);
}
