/* The routes for the streams of instances: workers append chunks, and clients read them by the page or as Server-Sent
 * Events. A follower asks for the next page only when the client has taken the previous one. At the end of the stream its
 * request waits in the node, which wakes it when chunks are applied. */
#include "http/workers.h"

#include "base/json_reader.h"

#define COMMENT_MS 15000
#define BUSY_MS 100
#define STREAMS_PER_PAGE 100

/* --- appending --- */

enum { BATCH_CALL, BATCH_OFFSET, BATCH_STREAM, BATCH_VALUES, BATCH_SEQ, BATCH_MEMBERS };

static const struct parameter *const batch_members = PARAMETERS(
	MEMBER("call", AS_TEXT, "", .required = true), MEMBER("offset", AS_NUMBER, "", .required = true),
	MEMBER("stream", AS_TEXT, "", .required = true), MEMBER("values", AS_ARRAY, "", .required = true),
	MEMBER("seq", AS_NUMBER, ""));

static void *read_batch(struct exchange *exchange, struct slice object)
{
	struct parameter_value members[BATCH_MEMBERS] = {0};
	struct call_name call;
	if (!parameters_of_object(exchange, batch_members, object, members) ||
	    !call_name_parse(exchange, members[BATCH_CALL].text, &call))
		return NULL;
	Clusterd__Wire__ChunkBatch *batch = arena_alloc(&exchange->arena, sizeof *batch);
	struct slice values = members[BATCH_VALUES].text;
	clusterd__wire__chunk_batch__init(batch);
	batch->instance = call.instance;
	batch->ref = (uint32_t)call.ref;
	batch->attempt = call.attempt;
	batch->receipt = call.receipt;
	batch->seq = (uint64_t)members[BATCH_SEQ].number;
	batch->offset = (uint64_t)members[BATCH_OFFSET].number;
	batch->stream = (char *)(uintptr_t)members[BATCH_STREAM].text.data;
	batch->values = (ProtobufCBinaryData){values.size, (uint8_t *)(uintptr_t)values.data};
	return batch;
}

static void append_chunks(struct exchange *exchange)
{
	Clusterd__Wire__AppendChunks *body = native_bind(exchange);
	body->worker = worker_id_of(parameter_text(exchange, "worker"));
	body->batches = parameter_array(exchange, "batches", read_batch, &body->n_batches);
	native_send(&exchange->native, SLICE(""), reply_payload);
}

/* --- pages --- */

/* Programs expect `next` to be null here, so `more` says that the list goes on. */
static void reply_streams(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	json_begin_object(&exchange->json, NULL);
	json_begin_array(&exchange->json, "items");
	for (json_iterate(&rows, payload); json_next(&rows, &key, &row);)
		row_write(&exchange->json, response->rows, row);
	json_end_array(&exchange->json);
	json_write_raw(&exchange->json, "next", SLICE("null"));
	json_write_bool(&exchange->json, "more", response->rows->truncated);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

void list_streams(struct exchange *exchange)
{
	struct query query = query_begin("SELECT name, chunks, bytes FROM stream");
	query_add_number(exchange, &query, "WHERE instance = ?", (int64_t)exchange->id);
	query_filter(exchange, &query, "AND name > ?", "after");
	buffer_append_string(&query.sql, " ORDER BY name");
	query_send(exchange, &query, STREAMS_PER_PAGE, reply_streams);
}

static Clusterd__Wire__ReadChunks *prepare_read(struct exchange *exchange, uint64_t after)
{
	Clusterd__Wire__ReadChunks *body = native_prepare(exchange, &exchange->native, BODY(READ_CHUNKS));
	body->instance = exchange->id;
	body->stream = parameter_text(exchange, "name");
	body->after = after;
	body->successful = parameter_number(exchange, "successful") != 0;
	return body;
}

void list_chunks(struct exchange *exchange)
{
	prepare_read(exchange, (uint64_t)parameter_number(exchange, "after"));
	native_send(&exchange->native, SLICE(""), reply_payload);
}

/* --- following --- */

/* The exchange's one native request is sent again for each page, so its arena does not grow. */
struct follower {
	struct loop_timer *timer; /* while too much output is waiting, or the next chunks are held back */
	msec comment_at;
};

static void take_page(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice page);
static void write_comment(struct exchange *exchange);

/* A node's own state is enough to continue, since positions are the same everywhere. */
static void read_next(struct exchange *exchange)
{
	struct follower *follower = exchange->state;
	struct native *native = &exchange->native;
	msec deadline = follower->comment_at;
	msec now = loop_now(exchange->http->loop);
	if (exchange_output_is_full(exchange)) {
		loop_timer_set(follower->timer, now + BUSY_MS);
		return;
	}
	if (exchange->link_claims != NULL)
		deadline = msec_earlier(deadline,
		                        now + exchange->link_claims->expires - loop_wall(exchange->http->loop));
	native->message.consistency = CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LOCAL;
	native->message.read_chunks->wait = true;
	native_wait(native, SLICE(""), take_page, deadline, write_comment);
}

/* After a quiet time, the leader has to confirm the read. Otherwise a node that is cut off would keep its readers waiting
 * for ever, instead of closing their connections so that they try another node. */
static void confirm(struct exchange *exchange)
{
	exchange->native.message.consistency = CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LINEARIZABLE;
	exchange->native.message.read_chunks->wait = false;
	native_send(&exchange->native, SLICE(""), take_page);
}

static void write_text(struct exchange *exchange, struct slice text, exchange_step *next)
{
	struct follower *follower = exchange->state;
	follower->comment_at = loop_now(exchange->http->loop) + COMMENT_MS;
	reply_stream_write(exchange, text, next);
}

static void write_comment(struct exchange *exchange)
{
	write_text(exchange, SLICE(": keep-alive\n\n"), confirm);
}

static void on_timer(void *context)
{
	struct exchange *exchange = context;
	if (exchange->request != NULL)
		read_next(exchange);
}

/* The state machine has stored each value on one line. Returns the position after which to continue. */
static uint64_t append_events(struct buffer *out, struct slice page)
{
	struct json_iterator chunks;
	struct slice key;
	struct slice chunk;
	json_iterate(&chunks, json_get(page, "items"));
	while (json_next(&chunks, &key, &chunk))
		buffer_format(out, "id: %.*s\ndata: %.*s\n\n", SLICE_ARGS(json_get(chunk, "position")),
		              SLICE_ARGS(chunk));
	return (uint64_t)json_get_number(page, "next");
}

static void take_page(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice page)
{
	(void)response;
	Clusterd__Wire__ReadChunks *body = exchange->native.message.read_chunks;
	struct follower *follower = exchange->state;
	msec now = loop_now(exchange->http->loop);
	struct buffer events = BUFFER_EMPTY;
	if (!exchange->streaming) {
		if (!reply_stream_begin(exchange, "text/event-stream", -1))
			return;
		buffer_append_string(&events, ": connected\n\n");
	}
	if (page.size != 0)
		body->after = append_events(&events, page);
	bool ends = page.size != 0 && slice_is(json_get(page, "finished"), "true") &&
	            slice_is(json_get(page, "more"), "false");
	if (ends)
		buffer_format(&events, "event: end\ndata: {\"state\":%.*s}\n\n", SLICE_ARGS(json_get(page, "state")));
	if (events.size != 0)
		write_text(exchange, buffer_slice(&events), ends ? reply_stream_end : read_next);
	else if (page.size == 0 || !json_get_bool(page, "held"))
		read_next(exchange);
	else if (now >= follower->comment_at)
		write_comment(exchange);
	else /* The end of a call wakes no reader. */
		loop_timer_set(follower->timer, now + BUSY_MS);
	if (ends)
		reply_stream_end(exchange);
	buffer_finish(&events);
}

static void follower_finish(struct exchange *exchange)
{
	loop_timer_destroy(((struct follower *)exchange->state)->timer);
}

void follow_chunks(struct exchange *exchange)
{
	const char *header = exchange_header(exchange, "Last-Event-ID");
	long long after = parameter_number(exchange, "after");
	if (header != NULL && header[0] != '\0' && json_integer(slice_of(header), 0, INT64_MAX, &after) != 0) {
		reply_invalid(exchange, "Last-Event-ID must be the position of a chunk");
		return;
	}
	if (!connection_admit_wait(exchange))
		return;
	struct follower *follower = exchange->state = arena_alloc(&exchange->arena, sizeof *follower);
	follower->timer = loop_timer_create(exchange->http->loop, on_timer, exchange);
	exchange->cleanup = follower_finish;
	prepare_read(exchange, (uint64_t)after);
	native_send(&exchange->native, SLICE(""), take_page);
}

/* --- by the id of an instance --- */

static void get_streams(struct exchange *exchange)
{
	query_require(exchange, "pi_instance", "workflow", list_streams);
}

static void get_chunks(struct exchange *exchange)
{
	exchange->id = (uint64_t)parameter_number(exchange, "id");
	list_chunks(exchange);
}

static void get_events(struct exchange *exchange)
{
	exchange->id = (uint64_t)parameter_number(exchange, "id");
	follow_chunks(exchange);
}

/* clang-format off */
const struct route chunk_routes[] = {
	{"GET", "/v1/instances/{id}/streams", "listStreams", "List the streams of an instance", get_streams,
	 .request = BODY(QUERY), .permission = PERMISSION_READ, .tokens = FOR_CLIENTS,
	 .response = STREAM_LIST, .parameters = PARAMETERS(INSTANCE, AFTER_STREAM, CONSISTENCY)},
	{"GET", "/v1/instances/{id}/streams/{name}", "followChunks", "Follow a stream as Server-Sent Events", get_events,
	 .request = BODY(READ_CHUNKS), .response = "text/event-stream",
	 .parameters = PARAMETERS(INSTANCE, STREAM_NAME, AFTER_CHUNK, SUCCESSFUL, LAST_CHUNK)},
	{"GET", "/v1/instances/{id}/streams/{name}/chunks", "listChunks", "Read a page of a stream", get_chunks,
	 .request = BODY(READ_CHUNKS), .response = CHUNK_PAGE,
	 .parameters = PARAMETERS(INSTANCE, STREAM_NAME, AFTER_CHUNK, SUCCESSFUL, CONSISTENCY)},
	{"POST", "/v1/workers/chunks", "appendChunks", "Append what a worker's calls have written to their streams",
	 append_chunks, .request = BODY(APPEND_CHUNKS),
	 .response = "{refused:[{batch:integer,reason:(stale|limit),message:string}]}",
	 .parameters = PARAMETERS(MEMBER("worker", AS_TEXT, "The id that the worker polls with", .required = true),
		MEMBER("batches", AS_ARRAY, "Consecutive chunks, each of one call and one stream", .required = true,
		       .shape = "[{call:string,offset:integer,stream:string,values:[any],seq?:integer}]"))},
	{.method = NULL},
};
/* clang-format on */
