/* Appends chunks to the streams of instances, and reads them back.
 *
 * A worker repeats a batch until it is acknowledged, and a function writes its chunks again when an activation is
 * repeated. The table stream_writer removes both kinds of repeat. For each call it has the latest attempt that has
 * written (its "turn"), and the number of chunks taken from it. The function itself has the reference 0, and its turn is
 * the highest outcome that it had received.
 *
 * After a retry, new code may write other chunks in the turn in which the old code failed, so their number says nothing.
 * They are compared with the stored ones instead, from the stream's `repeat_from` on, until the first that is not there.
 * Chunks that are encrypted with different keys, or of which only one is, cannot be compared, so their order decides.
 *
 * Once an attempt has written, earlier attempts of its call can neither write nor succeed. The chunks with the highest
 * attempt are therefore the ones that belong to the result. If an attempt succeeds without writing, `attempt` of the
 * writer is raised, so that no chunk has it. */
#include "coordinator/state/instances/chunks.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "catalog/tables/chunks.h"
#include "catalog/tables/code.h"
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/instances/internal.h"
#include "workflow/types/encoded_value.h"

#include <assert.h>

/* A row takes further chunks up to this size, which SQLite still keeps within the row's page. */
#define ROW_SIZE 900

/* --- rows --- */

/* The last row of a stream while chunks are added to it. */
struct tail {
	struct catalog_chunks row;
	struct buffer values; /* without the closing bracket; empty: there is no row */
	bool changed;
};

static bool continue_row(void *context, const struct catalog_chunks *row)
{
	struct tail *tail = context;
	if (row->ref == tail->row.ref && row->attempt == tail->row.attempt && row->turn == tail->row.turn &&
	    row->values.size < ROW_SIZE) {
		tail->row.position = row->position;
		buffer_append(&tail->values, row->values.data, row->values.size - 1);
	}
	return false;
}

static int write_row(struct machine *machine, uint64_t instance, uint64_t stream, struct tail *tail)
{
	buffer_append_char(&tail->values, ']');
	tail->row.values = buffer_slice(&tail->values);
	int code = tail->changed ? catalog_chunks_put(machine->catalog, instance, stream, &tail->row) : 0;
	buffer_clear(&tail->values);
	return code;
}

/* A line break in JSON is only white space, and would end the field of a server-sent event. */
static void append_on_one_line(struct buffer *out, struct slice json)
{
	for (size_t i = 0; i < json.size; i++) {
		if (json.data[i] != '\n' && json.data[i] != '\r')
			buffer_append_char(out, json.data[i]);
	}
}

static int append_rows(struct machine *machine, uint64_t instance, struct catalog_stream *stream, struct tail *tail,
                       struct json_iterator values)
{
	struct slice key;
	struct slice value;
	int code = catalog_chunks_from(machine->catalog, instance, stream->number, stream->chunks, continue_row, tail);
	while (code == 0 && json_next(&values, &key, &value)) {
		if (tail->values.size != 0 && tail->values.size + value.size > ROW_SIZE)
			code = write_row(machine, instance, stream->number, tail);
		stream->chunks++;
		stream->bytes += value.size + 1;
		if (tail->values.size == 0)
			tail->row.position = stream->chunks;
		buffer_append_char(&tail->values, tail->values.size == 0 ? '[' : ',');
		append_on_one_line(&tail->values, value);
		tail->changed = true;
	}
	assert(stream->bytes <= STREAM_SIZE_MAX);
	return code != 0 ? code : write_row(machine, instance, stream->number, tail);
}

/* --- repeats after a retry --- */

struct repeats {
	bool knows_keys, ignores_files;
	uint64_t turn;
	uint64_t from;               /* the next stored position to compare */
	struct json_iterator values; /* those that were not found */
	struct buffer next;          /* the first of those, as it would be stored; empty: there is none */
};

static void look_ahead(struct repeats *repeats)
{
	struct json_iterator rest = repeats->values;
	struct slice key;
	struct slice value;
	buffer_clear(&repeats->next);
	if (json_next(&rest, &key, &value))
		append_on_one_line(&repeats->next, value);
}

static bool is_repeat(const struct repeats *repeats, struct slice stored)
{
	struct slice next = buffer_slice(&repeats->next);
	return slice_equal(stored, next) ||
	       (repeats->ignores_files && slice_equal(encoded_without_files(stored), encoded_without_files(next))) ||
	       (repeats->knows_keys && next.size != 0 && !slice_equal(encoded_key_id(stored), encoded_key_id(next)));
}

static bool skip_repeats_of_row(void *context, const struct catalog_chunks *row)
{
	struct repeats *repeats = context;
	struct json_iterator stored;
	struct slice key;
	struct slice value;
	if (row->ref != 0 || row->turn != repeats->turn)
		return true;
	json_iterate(&stored, row->values);
	for (uint64_t position = row->position; json_next(&stored, &key, &value); position++) {
		if (position < repeats->from || !is_repeat(repeats, value))
			continue;
		repeats->from = position + 1;
		json_next(&repeats->values, &key, &value);
		look_ahead(repeats);
	}
	return repeats->next.size != 0;
}

/* Advances `values` past those that the function has written in this turn before its retry. */
static int skip_repeats(struct machine *machine, uint64_t instance, uint64_t turn, struct catalog_stream *stream,
                        struct json_iterator *values)
{
	struct repeats repeats = {.turn = turn, .from = stream->repeat_from, .values = *values};
	repeats.knows_keys = machine->version >= FEATURE_ENCODED_VALUES;
	repeats.ignores_files = machine->version >= FEATURE_STORED_FILES;
	look_ahead(&repeats);
	int code = catalog_chunks_from(machine->catalog, instance, stream->number, repeats.from, skip_repeats_of_row,
	                               &repeats);
	*values = repeats.values;
	stream->repeat_from = repeats.next.size != 0 ? 0 : repeats.from;
	buffer_finish(&repeats.next);
	return code;
}

int chunks_expect_repeats(struct machine *machine, uint64_t instance, uint64_t answered)
{
	struct catalog_writer writer;
	if (machine->version < FEATURE_STREAMS)
		return 0;
	int code = catalog_streams_reopen(machine->catalog, instance, answered);
	if (code == 0)
		code = catalog_writer_read(machine->catalog, instance, 0, &writer);
	if (code != 0 || writer.turn <= answered)
		return code;
	writer.chunks = 0;
	code = catalog_writer_put(machine->catalog, instance, 0, &writer);
	return code != 0 ? code : catalog_streams_repeat(machine->catalog, instance, writer.turn);
}

/* --- appending --- */

/* Sets `why` if the values do not fit. Gives a new stream its number. */
static int check_limits(struct machine *machine, const Log__ChunkBatch *batch, struct json_iterator values,
                        struct catalog_stream *stream, struct error *why)
{
	uint64_t bytes = stream->bytes;
	uint64_t open = 0;
	struct slice key;
	struct slice value = SLICE("");
	if (stream->number == 0) {
		int code = catalog_stream_count(machine->catalog, batch->instance, &open, &stream->number);
		if (code != 0)
			return code;
		stream->number++;
	}
	while (value.size <= CHUNK_SIZE_MAX && json_next(&values, &key, &value))
		bytes += value.size + 1;
	if (batch->stream.len == 0 || batch->stream.len > STREAM_NAME_MAX)
		error_set(why, ERR_LIMIT, "the name of a stream must have 1 to %d bytes", STREAM_NAME_MAX);
	else if (stream->closed_seq != 0 && bytes > stream->bytes)
		error_set(why, ERR_LIMIT, "the stream \"%.*s\" is closed", SLICE_ARGS(to_slice(batch->stream)));
	else if (open >= INSTANCE_STREAMS_MAX)
		error_set(why, ERR_LIMIT, "an instance can have at most %d streams%s", INSTANCE_STREAMS_MAX,
		          machine->version < FEATURE_CLOSED_STREAMS ? ""
		                                                    : " open; close those that it no longer needs");
	else if (value.size > CHUNK_SIZE_MAX)
		error_set(why, ERR_LIMIT, "a chunk has %zu bytes, but at most 256 KiB are allowed", value.size);
	else if (bytes > STREAM_SIZE_MAX)
		error_set(why, ERR_LIMIT, "the stream \"%.*s\" is full: a stream holds at most 64 MiB",
		          SLICE_ARGS(to_slice(batch->stream)));
	return 0;
}

/* Appends the chunks of the batch that the writer has not written yet. */
static int append_new(struct machine *machine, const Log__ChunkBatch *batch, uint32_t ref,
                      struct catalog_writer *writer, struct error *why)
{
	struct tail tail = {.row = {.ref = ref, .attempt = writer->attempt, .turn = ref == 0 ? writer->turn : 0}};
	uint64_t end = batch->offset + json_count(to_slice(batch->values));
	struct catalog_stream stream;
	struct json_iterator values;
	struct slice key;
	struct slice value;
	if (end <= writer->chunks || end == batch->offset)
		return 0;
	json_iterate(&values, to_slice(batch->values));
	for (uint64_t known = batch->offset; known < writer->chunks; known++)
		json_next(&values, &key, &value);
	int code = catalog_stream_read(machine->catalog, batch->instance, to_slice(batch->stream), &stream);
	if (code == 0 && ref == 0 && stream.repeat_from != 0)
		code = skip_repeats(machine, batch->instance, writer->turn, &stream, &values);
	if (code != 0 || (code = check_limits(machine, batch, values, &stream, why)) != 0 || why->code != 0)
		return code;
	code = append_rows(machine, batch->instance, &stream, &tail, values);
	buffer_finish(&tail.values);
	writer->chunks = end;
	effect_add(machine, EFFECT_CHUNKS, batch->instance);
	if (code == 0)
		code = catalog_stream_put(machine->catalog, batch->instance, to_slice(batch->stream), &stream);
	return code != 0 ? code : catalog_writer_put(machine->catalog, batch->instance, ref, writer);
}

/* New code may write more or fewer chunks for an old outcome, so the offsets of a function can have gaps. */
static int append_of_function(struct machine *machine, const Log__ChunkBatch *batch, struct error *why)
{
	struct catalog_writer writer;
	int code = catalog_writer_read(machine->catalog, batch->instance, 0, &writer);
	if (code != 0 || batch->seq < writer.turn)
		return code;
	if (batch->seq > writer.turn)
		writer = (struct catalog_writer){.turn = batch->seq, .attempt = 1};
	return append_new(machine, batch, 0, &writer, why);
}

static int append_of_step(struct machine *machine, const Log__ChunkBatch *batch, struct error *why)
{
	struct catalog_writer writer;
	int code = catalog_writer_read(machine->catalog, batch->instance, batch->ref, &writer);
	if (code != 0)
		return code;
	if (batch->attempt > writer.turn) {
		/* A new leader repeats the number of an attempt that the old one had not recorded. */
		uint64_t number = attempt_number(batch->attempt);
		writer = (struct catalog_writer){batch->attempt, number > writer.attempt ? number : writer.attempt + 1,
		                                 0};
	}
	if (batch->attempt < writer.turn)
		error_set(why, ERR_EXPIRED, "a later attempt of the call has written chunks");
	else if (batch->offset > writer.chunks)
		error_set(why, ERR_EXPIRED, "earlier chunks of the attempt are missing");
	return why->code != 0 ? 0 : append_new(machine, batch, batch->ref, &writer, why);
}

/* Sets `why` if it refuses the batch. */
static int append_batch(struct machine *machine, const Log__ChunkBatch *batch, struct error *why, struct error *error)
{
	struct running *running = NULL;
	int code = batch->instance != 0 ? machine_load(machine, batch->instance, &running, error) : 0;
	if (code != 0)
		return code;
	const struct call *call = running != NULL ? machine_call(machine, batch->instance, batch->ref) : NULL;
	if (call == NULL || call->state >= CALL_DONE || call->kind != INSTANCE_CALL_PROCESS) {
		error_set(why, ERR_EXPIRED, "the call has ended, or was not given to this worker");
		return 0;
	}
	code = ref_is_activation(batch->ref) ? append_of_function(machine, batch, why)
	                                     : append_of_step(machine, batch, why);
	return code == 0 ? 0 : error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
}

static bool is_same_call(const Log__ChunkBatch *left, const Log__ChunkBatch *right)
{
	return left->instance == right->instance && left->ref == right->ref && left->attempt == right->attempt;
}

int apply_chunks(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	Log__ChunkBatch *const *batches = command->chunks->batches;
	bool refused[CHUNK_BATCHES_MAX] = {0};
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	int code = 0;
	assert(command->chunks->n_batches <= CHUNK_BATCHES_MAX);
	json_begin_object(&json, NULL);
	json_begin_array(&json, "refused");
	for (size_t i = 0; i < command->chunks->n_batches && code == 0; i++) {
		struct error why = {0};
		if (!refused[i])
			code = append_batch(machine, batches[i], &why, error);
		/* The later batches of the attempt are refused with it, so that it leaves no gap. */
		for (size_t later = i; why.code != 0 && later < command->chunks->n_batches; later++) {
			if (!is_same_call(batches[i], batches[later]))
				continue;
			refused[later] = true;
			json_begin_object(&json, NULL);
			json_write_uint(&json, "batch", later);
			json_write_string(&json, "reason", why.code == ERR_LIMIT ? "limit" : "stale");
			json_write_string(&json, "message", why.text);
			json_end_object(&json);
		}
	}
	json_end_array(&json);
	json_end_object(&json);
	ret_answer->text = text_create(buffer_slice(&text));
	buffer_finish(&text);
	return code;
}

int chunks_supersede(struct machine *machine, const struct call *call, uint64_t attempt)
{
	struct catalog_writer writer;
	if (machine->version < FEATURE_STREAMS || (attempt == call->attempt && call->attempts == 1))
		return 0;
	int code = catalog_writer_read(machine->catalog, call->owner->id, call->ref, &writer);
	if (code != 0 || writer.turn == 0 || writer.turn == attempt)
		return code;
	if (writer.turn > attempt)
		return attempt != call->attempt;
	writer.attempt++;
	return machine->version < FEATURE_CLOSED_STREAMS
	               ? 0
	               : catalog_writer_put(machine->catalog, call->owner->id, call->ref, &writer);
}

/* Retention deletes the calls of earlier journals, so the writers have to say which of them did not succeed. */
int chunks_end_journal(struct machine *machine, uint64_t instance, uint64_t first_ref)
{
	uint64_t open = 0;
	uint64_t streams = 0;
	int code = machine->version >= FEATURE_CLOSED_STREAMS
	                   ? catalog_stream_count(machine->catalog, instance, &open, &streams)
	                   : 0;
	if (code != 0 || streams == 0 || (code = machine_flush_calls(machine)) != 0)
		return code;
	return catalog_writers_raise_failed(machine->catalog, instance, first_ref);
}

int chunks_close(struct machine *machine, uint64_t instance, struct slice stream, uint64_t until)
{
	effect_add(machine, EFFECT_CHUNKS, instance);
	return catalog_stream_close(machine->catalog, instance, stream, until);
}

/* --- reading --- */

struct verdict {
	bool is_open;
	bool has_failed;
};

static void judge_call(void *context, const struct catalog_call *row)
{
	struct verdict *verdict = context;
	verdict->has_failed = slice_is(row->state, "failed") || slice_is(row->state, "cancelled");
	verdict->is_open = !verdict->has_failed && !slice_is(row->state, "done");
}

int chunks_successful_attempt(struct machine *machine, uint64_t instance, uint32_t ref, uint64_t *ret_attempt)
{
	struct verdict verdict = {0};
	struct catalog_writer writer;
	int code = catalog_call_read(machine->catalog, instance, ref, judge_call, &verdict);
	if (code != 0 || (code = catalog_writer_read(machine->catalog, instance, ref, &writer)) != 0)
		return code;
	*ret_attempt = verdict.has_failed ? 0 : writer.turn != 0 ? writer.attempt : EVERY_ATTEMPT;
	return verdict.is_open;
}

struct page {
	struct json_writer json;
	struct machine *machine;
	uint64_t instance;
	uint64_t last; /* the position that the reader has */
	bool successful;
	size_t skipped; /* in bytes */
	int held;       /* 1: the next chunks are those of an attempt that may still succeed; or the catalog's code */
};

static bool add_to_page(void *context, const struct catalog_chunks *row)
{
	struct page *page = context;
	struct json_iterator values;
	struct slice key;
	struct slice value;
	uint64_t attempt = EVERY_ATTEMPT;
	struct catalog_writer latest = {0};
	int open = 0;
	if (row->ref != 0 && page->successful)
		open = chunks_successful_attempt(page->machine, page->instance, row->ref, &attempt);
	else if (row->ref != 0)
		open = catalog_writer_read(page->machine->catalog, page->instance, row->ref, &latest);
	if (latest.turn != 0) /* Its earlier attempts are replaced. */
		attempt = latest.attempt;
	bool counts = attempt == EVERY_ATTEMPT || attempt == row->attempt;
	if (open < 0 || (open == 1 && counts)) {
		page->held = open;
		return false;
	}
	page->skipped += counts ? 0 : row->values.size;
	json_iterate(&values, row->values);
	for (uint64_t position = row->position; json_next(&values, &key, &value); position++) {
		if (position <= page->last)
			continue;
		page->last = position;
		if (!counts)
			continue;
		json_begin_object(&page->json, NULL);
		json_write_uint(&page->json, "position", position);
		json_write_uint(&page->json, "ref", row->ref);
		json_write_uint(&page->json, "attempt", row->attempt);
		json_write_raw(&page->json, "value", value);
		json_end_object(&page->json);
	}
	return page->json.out->size + page->skipped < CHUNK_PAGE_SIZE;
}

int machine_read_chunks(struct machine *machine, uint64_t instance, struct slice stream, uint64_t after,
                        bool successful, struct buffer *out)
{
	struct page page = {.json = {.out = out},
	                    .machine = machine,
	                    .instance = instance,
	                    .last = after,
	                    .successful = successful};
	struct catalog_stream found;
	struct catalog_instance row;
	json_begin_object(&page.json, NULL);
	json_begin_array(&page.json, "items");
	int code = catalog_stream_read(machine->catalog, instance, stream, &found);
	if (code == 0 && after < found.chunks && successful)
		code = machine_flush_calls(machine);
	if (code == 0 && after < found.chunks)
		code = catalog_chunks_from(machine->catalog, instance, found.number, after + 1, add_to_page, &page);
	if (code != 0 || (code = page.held) < 0 ||
	    (code = catalog_instance_read(machine->catalog, instance, &row)) != 0)
		return code;
	bool ended = row.finished_ms != 0 || found.closed_seq != 0;
	json_end_array(&page.json);
	json_write_uint(&page.json, "next", page.last);
	json_write_bool(&page.json, "more", page.last < found.chunks && !page.held);
	if (page.held)
		json_write_bool(&page.json, "held", true);
	json_write_slice(&page.json, "state", row.state);
	json_write_bool(&page.json, "finished", ended && !page.held);
	json_end_object(&page.json);
	return after < found.chunks || ended;
}
