/* Requests that append chunks to the streams of instances, and that read them.
 *
 * A reader that has reached the end waits here until an entry with chunks of its instance is applied. It is then only
 * told to ask again, so nothing accumulates for a slow reader. */
#include "node/api/access.h"

#include "base/json.h"
#include "base/memory.h"
#include "coordinator/state/instances/chunks.h"
#include "coordinator/state/functions/code.h"
#include "node/api/handlers.h"
#include "records/bytes.h"
#include "records/unknown_id.h"

#include <inttypes.h>

#define VALUES_SIZE_MAX (4u << 20) /* of all batches of a request */
#define NUMBER_MAX (UINT64_C(1) << 53)

static int check_batches(const Clusterd__Wire__AppendChunks *body, struct error *error)
{
	size_t size = 0;
	for (size_t i = 0; i < body->n_batches; i++)
		size += body->batches[i]->values.len + strlen(body->batches[i]->stream);
	if (body->n_batches > CHUNK_BATCHES_MAX || size > VALUES_SIZE_MAX)
		return error_set(error, ERR_LIMIT, "a request can have at most %d batches and 4 MiB of chunks",
		                 CHUNK_BATCHES_MAX);
	for (size_t i = 0; i < body->n_batches; i++) {
		const Clusterd__Wire__ChunkBatch *batch = body->batches[i];
		if (json_check(to_slice(batch->values), NULL) != 0 || json_kind(to_slice(batch->values)) != JSON_ARRAY)
			return error_set(error, ERR_INVALID, "batch %zu: values must be a JSON array", i);
		if (ref_is_activation(batch->ref) != (batch->seq != 0))
			return error_set(error, ERR_INVALID, "batch %zu: seq must be given exactly for an activation",
			                 i);
		if (batch->offset > NUMBER_MAX || batch->seq > NUMBER_MAX || batch->attempt > NUMBER_MAX)
			return error_set(error, ERR_INVALID, "batch %zu: offset, seq or the attempt is out of range",
			                 i);
	}
	return 0;
}

void request_append_chunks(const struct request *request)
{
	const Clusterd__Wire__AppendChunks *body = request->message->append_chunks;
	Log__Entry command = ENTRY_CHUNKS();
	struct error error;
	if (check_batches(body, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
		return;
	}
	struct arena arena = {0};
	Log__ChunkBatch *batches = arena_alloc(&arena, body->n_batches * sizeof *batches);
	for (size_t i = 0; i < body->n_batches; i++) {
		const Clusterd__Wire__ChunkBatch *from = body->batches[i];
		struct call_id call = {from->instance, from->ref, from->attempt};
		/* A batch of somebody else's call is refused by itself, like one whose call has ended. */
		batches[i] = LOG_CHUNK_BATCH(.stream = BYTES(""), .values = BYTES("[]"));
		if (worker_receipt_fits(request->node, body->worker, request_has_secret_receipts(request), call,
		                        from->receipt))
			batches[i] = LOG_CHUNK_BATCH(.instance = from->instance, .ref = from->ref,
			                             .attempt = from->attempt, .seq = from->seq, .offset = from->offset,
			                             .stream = bytes_of(from->stream), .values = from->values);
	}
	command.chunks->batches = LOG_LIST(&arena, batches, body->n_batches);
	command.chunks->n_batches = body->n_batches;
	node_calls_propose_assigned(request->node); /* chunks_supersede relies on the attempt being recorded. */
	request_propose(request, &command);
	arena_finish(&arena);
}

void request_read_chunks(const struct request *request)
{
	const Clusterd__Wire__ReadChunks *body = request->message->read_chunks;
	struct slice stream = slice_of(body->stream);
	struct buffer page = BUFFER_EMPTY;
	if (stream.size == 0 || stream.size > STREAM_NAME_MAX) {
		request_refuse(request, ERR_INVALID, "the name of a stream must have 1 to %d bytes", STREAM_NAME_MAX);
		return;
	}
	int found = machine_read_chunks(request->node->machine, body->instance, stream, body->after, body->successful,
	                                &page);
	if (found == ERR_NOT_FOUND)
		request_refuse(request, found, NO_INSTANCE, body->instance);
	else if (found < 0)
		request_catalog_fails(request);
	else if (found == 0 && body->wait)
		request_wait(request, WAIT_CHUNKS, body->instance, 0, 0);
	else
		respond_text(request, buffer_slice(&page));
	buffer_finish(&page);
}

void deliver_chunks(struct node *node, uint64_t instance)
{
	struct waiter waiter;
	while (instance != 0 ? waiters_take(node->waiters, WAIT_CHUNKS, instance, 0, &waiter)
	                     : waiters_take_any(node->waiters, WAIT_CHUNKS, &waiter))
		respond_text(&(struct request){.node = node, .connection = waiter.connection, .stream = waiter.stream},
		             SLICE(""));
}
