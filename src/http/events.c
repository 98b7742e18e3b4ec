/* Streams workflow history as Server-Sent Events. A native watch says when the history has grown, and a query then
 * reads the next page. A page is read only when the client has taken the previous one, so nothing accumulates for a
 * slow client. */
#include "http/internal.h"

#define STREAMS_MAX 256
#define PAGE_EVENTS 500
#define PAUSE_MS 100 /* between queries that found the end, because each query commits the catalog */
#define COMMENT_MS 15000

struct event_stream {
	struct native watch;
	Clusterd__Wire__Watch body;
	struct loop_timer *timer;
	uint64_t instance; /* 0: all */
	int64_t last_seq;
	msec next_query;
	bool busy;     /* a query or a write is in progress */
	bool unread;   /* there may be events after last_seq */
	bool finished; /* the instance has finished */
};

static void proceed(struct exchange *exchange);

static void written(struct exchange *exchange)
{
	struct event_stream *stream = exchange->state;
	stream->busy = false;
	proceed(exchange);
}

static void write_text(struct exchange *exchange, struct slice text)
{
	struct event_stream *stream = exchange->state;
	stream->busy = true;
	reply_stream_write(exchange, text, written);
}

/* Values are embedded byte for byte, so they may contain line breaks, each of which needs another data field. */
static void append_event(struct buffer *out, int64_t seq, struct slice json)
{
	buffer_format(out, "id: %" PRId64 "\ndata: ", seq);
	for (size_t i = 0; i < json.size; i++) {
		if (json.data[i] == '\n')
			buffer_append_string(out, "\ndata: ");
		else if (json.data[i] != '\r')
			buffer_append_char(out, json.data[i]);
	}
	buffer_append_string(out, "\n\n");
}

static void write_page(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct event_stream *stream = exchange->state;
	struct buffer page = BUFFER_EMPTY;
	struct buffer event = BUFFER_EMPTY;
	msec now = loop_now(exchange->http->loop);
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	json_iterate(&rows, payload);
	while (json_next(&rows, &key, &row)) {
		buffer_clear(&event);
		row_write(&(struct json_writer){.out = &event}, response->rows, row);
		stream->last_seq = row_number(row, 0);
		append_event(&page, stream->last_seq, buffer_slice(&event));
	}
	if (response->rows->truncated)
		stream->unread = true;
	else
		stream->next_query = now + PAUSE_MS + 4 * (now - exchange->native.sent); /* Slow queries get rarer. */
	if (page.size != 0)
		write_text(exchange, buffer_slice(&page));
	else if (response->rows->truncated)
		reply_error(exchange, ERR_LIMIT, "an event exceeds the size limit of a response");
	else
		written(exchange);
	buffer_finish(&event);
	buffer_finish(&page);
}

static void read_page(struct exchange *exchange)
{
	struct event_stream *stream = exchange->state;
	struct query query = query_begin("");
	arena_reset(&exchange->arena); /* It holds only the previous query. */
	query_add_number(exchange, &query, stream->instance != 0 ? EVENTS_OF_ONE : EVENTS_OF_ALL, stream->last_seq);
	query_add_number(exchange, &query, "", stream->instance != 0 ? (int64_t)stream->instance : PAGE_EVENTS + 1);
	stream->busy = true;
	stream->unread = false;
	query_send(exchange, &query, PAGE_EVENTS, write_page);
}

static void write_end(struct exchange *exchange)
{
	reply_stream_write(exchange, SLICE("event: end\ndata: {}\n\n"), reply_stream_end);
	reply_stream_end(exchange);
}

static void proceed(struct exchange *exchange)
{
	struct event_stream *stream = exchange->state;
	msec now = loop_now(exchange->http->loop);
	if (stream->busy)
		return;
	if (listener_output_is_full(exchange->http))
		stream->next_query = now + PAUSE_MS;
	if (stream->unread && now >= stream->next_query)
		read_page(exchange);
	else if (!stream->unread && stream->finished)
		write_end(exchange);
	else
		loop_timer_set(stream->timer, stream->unread ? stream->next_query : now + COMMENT_MS);
}

static void on_timer(void *context)
{
	struct exchange *exchange = context;
	struct event_stream *stream = exchange->state;
	if (exchange->request == NULL || stream->busy)
		return;
	if (stream->unread)
		proceed(exchange);
	else
		write_text(exchange, SLICE(": keep-alive\n\n"));
}

static void on_growth(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	struct event_stream *stream = exchange->state;
	stream->unread = true;
	stream->finished = response->grown->finished;
	proceed(exchange);
}

static void stream_destroy(struct exchange *exchange)
{
	struct event_stream *stream = exchange->state;
	exchange->http->event_streams--;
	native_finish(&stream->watch);
	loop_timer_destroy(stream->timer);
	mem_free(stream);
}

static void stream_create(struct exchange *exchange)
{
	if (exchange->http->event_streams >= STREAMS_MAX) {
		reply_problem(exchange, 429, "busy", "this node already serves %d event streams", STREAMS_MAX);
		return;
	}
	if (!reply_stream_begin(exchange, "text/event-stream", -1))
		return;
	struct event_stream *stream = mem_zero(sizeof *stream);
	exchange->http->event_streams++;
	exchange->state = stream;
	exchange->cleanup = stream_destroy;
	stream->timer = loop_timer_create(exchange->http->loop, on_timer, exchange);
	stream->instance = (uint64_t)parameter_number(exchange, "instance");
	stream->last_seq = (int64_t)exchange->id;
	/* The watch outlives the arena, which is reset for each page. */
	stream->body = *(Clusterd__Wire__Watch *)native_prepare(exchange, &stream->watch, BODY(WATCH));
	stream->body.instance = stream->instance;
	stream->watch.message.watch = &stream->body;
	memset(exchange->values, 0, sizeof exchange->values);
	write_text(exchange, SLICE(": connected\n\n"));
	native_wait(&stream->watch, SLICE(""), on_growth, MSEC_NEVER, reply_stream_end);
}

static void found_position(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	const char *header = exchange_header(exchange, "Last-Event-ID");
	long long after = parameter_number(exchange, "after");
	struct slice row;
	if (!row_first(payload, &row)) {
		reply_problem(exchange, 404, "not_found", "there is no workflow with the id %s",
		              parameter_text(exchange, "instance"));
		return;
	}
	if (header != NULL && header[0] != '\0') {
		if (json_integer(slice_of(header), 0, INT64_MAX, &after) != 0) {
			reply_invalid(exchange, "Last-Event-ID must be the id of an event");
			return;
		}
	} else if (parameter_find(exchange, "after") == NULL) {
		after = row_number(row, 0);
	}
	exchange->id = (uint64_t)after;
	stream_create(exchange);
}

static void get_events(struct exchange *exchange)
{
	bool all = parameter_find(exchange, "instance") == NULL;
	struct query query = query_begin(all ? "SELECT max(value) FROM meta WHERE key = 'history_seq'"
	                                     : "SELECT 0 FROM pi_instance");
	query_filter(exchange, &query, "WHERE id = ?", "instance");
	query_send(exchange, &query, 1, found_position);
}

/* clang-format off */
const struct route event_routes[] = {
	{"GET", "/v1/events", "streamEvents", "Stream workflow history as Server-Sent Events", get_events,
	 .request = BODY(WATCH), .response = "text/event-stream",
	 .parameters = PARAMETERS(
		QUERY("instance", AS_NUMBER, "Only this instance, from its first event; default: all, from now on"),
		QUERY("after", AS_NUMBER, "Start after this event; the Last-Event-ID header overrides it"),
		HEADER("Last-Event-ID", "The id of the last event received"))},
	{.method = NULL},
};
/* clang-format on */
