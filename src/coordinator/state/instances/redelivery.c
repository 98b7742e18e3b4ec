/* Redelivers a signal or a request that came with a start, when its instance has ended without receiving it. The row of
 * the signal describes that start, and the start is simply applied again. A request, and a signal with
 * `redeliver`, moves after any end, but only once: its moved row has no such description. Any other signal moves when its
 * instance completes, as often as needed. It stops when it has itself started an instance in vain, so each round of
 * redeliveries ends at least one signal's way. */
#include "base/json_reader.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/instances/unhandled.h"

#include <inttypes.h>

static bool has_mark(const struct catalog_request *row, const char *name)
{
	return row->start.data != NULL && json_get_bool(row->start, name);
}

bool redelivery_is_default(const struct machine *machine, const Log__Entry *signal, struct signal_source source)
{
	return machine->version >= FEATURE_SETTLED_ENDS && source.start != NULL && !signal->redeliver &&
	       !signal->wants_reply && (source.moved == NULL || has_mark(source.moved, "default"));
}

int redelivery_decide(struct machine *machine, const struct catalog_request *row, bool completes)
{
	if (!has_mark(row, "default") || !completes || !has_mark(row, "began"))
		return completes || !has_mark(row, "default");
	/* A function may send itself signals, so that it has received one does not show that a further try helps. */
	int goes_on = row->seq == row->id ? catalog_has_received(machine->catalog, row->instance) : 0;
	return goes_on != 0 ? goes_on
	                    : signal_unhandled(machine, row->instance, row->name,
	                                       "the workflow that it started has completed without it");
}

void redelivery_describe(struct signal_source source, bool is_default, struct buffer *out)
{
	const Log__Entry *start = source.start;
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "workflow", to_slice(start->start->process));
	json_write_uint(&json, "version", start->start->version);
	json_write_slice(&json, "key", to_slice(start->start->key));
	if (start->start->queue.len != 0)
		json_write_slice(&json, "queue", to_slice(start->start->queue));
	if (start->start->priority != 0)
		json_write_int(&json, "priority", start->start->priority);
	if (start->start->at_ms != 0)
		json_write_int(&json, "at_ms", start->start->at_ms);
	if (start->start->delay_ms != 0)
		json_write_int(&json, "delay_ms", start->start->delay_ms);
	if (start->start->labels.len != 0)
		json_write_raw(&json, "labels", to_slice(start->start->labels));
	if (start->start->deadline_ms != 0)
		json_write_int(&json, "deadline_ms", start->start->deadline_ms);
	if (start->start->release_files)
		json_write_int(&json, "release_files", 1);
	if (start->start->reuse.len != 0)
		json_write_raw(&json, "reuse", to_slice(start->start->reuse));
	if (start->started_by.len != 0)
		json_write_slice(&json, "started_by", to_slice(start->started_by));
	if (is_default)
		json_write_bool(&json, "default", true);
	if (is_default && source.began)
		json_write_bool(&json, "began", true);
	json_write_raw(&json, "args", to_slice(start->start->args));
	if (start->start->args_types.len != 0)
		json_write_raw(&json, "args_types", to_slice(start->start->args_types));
	if (start->start->signal_types.len != 0)
		json_write_raw(&json, "signal_types", to_slice(start->start->signal_types));
	json_end_object(&json);
}

static struct slice text_of(struct arena *arena, struct slice object, const char *name)
{
	struct buffer plain = BUFFER_EMPTY;
	struct slice quoted;
	if (json_member(object, slice_of(name), &quoted))
		json_unquote(&plain, quoted);
	struct slice text = {arena_string(arena, buffer_slice(&plain)), plain.size};
	buffer_finish(&plain);
	return text;
}

static int64_t number_of(struct slice object, const char *name)
{
	struct slice member;
	long long number = 0;
	if (json_member(object, slice_of(name), &member))
		json_integer(member, INT64_MIN, INT64_MAX, &number);
	return number;
}

static struct slice member_of(struct slice object, const char *name)
{
	struct slice value;
	return json_member(object, slice_of(name), &value) ? value : SLICE("");
}

static Log__Start start_of(struct arena *arena, const struct catalog_request *row, struct slice value)
{
	return LOG_START(.process = to_bytes(text_of(arena, row->start, "workflow")),
	                 .version = (uint32_t)number_of(row->start, "version"),
	                 .key = to_bytes(text_of(arena, row->start, "key")),
	                 .queue = to_bytes(text_of(arena, row->start, "queue")),
	                 .priority = (int32_t)number_of(row->start, "priority"),
	                 .at_ms = number_of(row->start, "at_ms"), .delay_ms = number_of(row->start, "delay_ms"),
	                 .deadline_ms = number_of(row->start, "deadline_ms"),
	                 .release_files = number_of(row->start, "release_files") != 0, .reuse_key = true,
	                 .signal = to_bytes(row->name), .signal_key = to_bytes(row->key),
	                 .signal_value = to_bytes(value), .labels = to_bytes(member_of(row->start, "labels")),
	                 .reuse = to_bytes(member_of(row->start, "reuse")),
	                 .args = to_bytes(member_of(row->start, "args")),
	                 .args_types = to_bytes(member_of(row->start, "args_types")),
	                 .signal_types = to_bytes(member_of(row->start, "signal_types")));
}

static int give_up(struct machine *machine, struct catalog_request *row, struct slice value, struct slice reason)
{
	struct error why;
	if (!row->wants_reply) {
		row->start = (struct slice){NULL, 0};
		int code = catalog_signal_push(machine->catalog, row->instance, row->name, row->key, row->seq, value);
		code = code != 0 ? code : signal_not_redelivered(machine, row, reason);
		return code != 0 ? code : catalog_request_put(machine->catalog, row);
	}
	error_set(&why, ERR_CONFLICT,
	          "workflow %" PRIu64 " ended before it received the request, which could not be redelivered: %.*s",
	          row->instance, SLICE_ARGS(reason));
	return request_settle_error(machine, row, REQUEST_UNANSWERED,
	                            (struct code_error){.message = slice_of(why.text), .type = SLICE(NOT_RECEIVED)});
}

/* The key is not taken from an instance of another workflow, which may be outside the scope of the sender's token. */
static int redeliver(struct machine *machine, struct arena *arena, struct catalog_request *row, struct slice value,
                     struct error *error)
{
	Log__Start body = start_of(arena, row, value);
	const Log__Entry start = LOG_ENTRY(.command_case = LOG__ENTRY__COMMAND_START, .start = &body,
	                                   .started_by = to_bytes(text_of(arena, row->start, "started_by")),
	                                   .wants_reply = row->wants_reply, .traceparent = to_bytes(row->traceparent));
	struct signal_source source = {.moved = row, .asker = row->asker, .asker_ref = row->asker_ref};
	struct answer answer = {0};
	uint64_t holder;
	int code = catalog_instance_by_key(machine->catalog, to_slice(body.key), to_slice(body.process), &holder);
	if (code == ERR_CONFLICT)
		return code_catalog_error(machine, give_up(machine, row, value, SLICE("another workflow has its key")),
		                          error);
	if (code != 0 && code != ERR_NOT_FOUND)
		return code_catalog_error(machine, code, error);
	code = apply_start(machine, &start, source, &answer, error);
	if (code == 0 && answer.code != 0)
		code = code_catalog_error(machine, give_up(machine, row, value, text_slice(answer.text)), error);
	text_release(answer.text);
	return code;
}

int redelivery_settle(struct machine *machine, uint64_t id, struct error *error)
{
	struct arena arena = {0};
	struct buffer value = BUFFER_EMPTY;
	struct catalog_request row;
	int code = catalog_request_read(machine->catalog, id, &arena, &row);
	if (code == 0)
		code = catalog_request_take_signal(machine->catalog, &row, &value);
	code = code != 0 ? code_catalog_error(machine, code, error)
	                 : redeliver(machine, &arena, &row, buffer_slice(&value), error);
	buffer_finish(&value);
	arena_finish(&arena);
	return code;
}
