/* Streams workflow history as Server-Sent Events. A native watch says when the history has grown, and a query then
 * reads the next page. A page is read only when the client has taken the previous one, so nothing accumulates for a
 * slow client.
 *
 * Followers of all instances share that work. The first one to reach the end of the history becomes a source. Others
 * that reach the end, and whose tokens see the same instances, subscribe to it and get a copy of what it has encoded.
 * A follower whose client falls behind leaves the group, and reads for itself until it is at the end again. */
#include "http/internal.h"

#include "base/suggest.h"
#include "base/utf8.h"
#include "records/unknown_id.h"

#include <assert.h>
#include <stdio.h>

#define PAGE_EVENTS 500
#define PAUSE_MS 100 /* between queries that found the end, because each query commits the catalog */
#define COMMENT_MS 15000
#define AFTER_HEADER "Clusterd-After" /* where the stream begins, for a client that must reconnect before any event */
#define BEHIND_BYTES (256u << 10)     /* that a client in a group may leave unread */

static const char *const event_types[] = {EVENT_KINDS};
#define TYPE_COUNT (sizeof event_types / sizeof event_types[0])
_Static_assert(TYPE_COUNT < 64, "a set of types has a bit for each, and one for unknown types");
#define ALL_TYPES UINT64_MAX

/* The encoded events of one query. */
struct page {
	struct buffer text;
	size_t count;
	struct page_event {
		int64_t seq;
		uint64_t type; /* its bit */
		size_t end;    /* in `text` */
	} events[PAGE_EVENTS];
};

struct event_stream {
	struct exchange *exchange;
	struct native watch;
	Clusterd__Wire__Watch body;
	struct loop_timer *timer;
	uint64_t instance; /* 0: all */
	uint64_t types;
	bool reports_gaps;
	bool scoped;         /* its token sees only some instances */
	bool without_values; /* It has the role `view`, and must not get the pages that were read for other roles. */
	struct event_stream *source; /* itself if it is a source; NULL if it is in no group */
	LIST_HEAD(, event_stream) subscribers;
	LIST_ENTRY(event_stream) link; /* among the sources, or the subscribers of its source */
	int64_t last_seq;
	msec next_query;
	size_t unsent; /* bytes that the client has not taken */
	bool querying;
	bool unread;   /* there may be events after last_seq */
	bool finished; /* the instance has finished */
};

static void proceed(struct exchange *exchange);
static void on_growth(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload);

/* --- groups of followers --- */

static void watch(struct exchange *exchange)
{
	struct event_stream *stream = exchange->state;
	/* The watch outlives the arena, which is reset for each page. */
	stream->body = *(Clusterd__Wire__Watch *)native_prepare(exchange, &stream->watch, BODY(WATCH));
	stream->body.instance = stream->instance;
	stream->watch.message.watch = &stream->body;
	native_wait(&stream->watch, SLICE(""), on_growth, MSEC_NEVER, reply_stream_end);
}

static void unsubscribe(struct event_stream *stream)
{
	LIST_REMOVE(stream, link);
	stream->source = NULL;
	stream->unread = true;
	if (stream->exchange->request != NULL)
		watch(stream->exchange);
}

static void leave_group(struct event_stream *stream)
{
	if (stream->source == stream) {
		while (!LIST_EMPTY(&stream->subscribers))
			unsubscribe(LIST_FIRST(&stream->subscribers));
		LIST_REMOVE(stream, link);
		stream->source = NULL;
	} else if (stream->source != NULL) {
		unsubscribe(stream);
	}
}

static bool see_the_same(const struct event_stream *one, const struct event_stream *other)
{
	return strcmp(one->exchange->namespace, other->exchange->namespace) == 0 &&
	       ((!one->scoped && !other->scoped && one->without_values == other->without_values) ||
	        memcmp(one->exchange->identity, other->exchange->identity, TOKEN_IDENTITY_SIZE) == 0);
}

static void join_group(struct event_stream *stream)
{
	struct http *http = stream->exchange->http;
	struct event_stream *source = LIST_FIRST(&http->event_sources);
	assert(stream->source == NULL && stream->instance == 0 && !stream->querying);
	while (source != NULL && !see_the_same(source, stream))
		source = LIST_NEXT(source, link);
	if (source == NULL) {
		stream->source = stream;
		LIST_INSERT_HEAD(&http->event_sources, stream, link);
	} else if (source->last_seq <= stream->last_seq) {
		stream->source = source;
		stream->unread = false;
		LIST_INSERT_HEAD(&source->subscribers, stream, link);
		native_finish(&stream->watch);
	}
}

/* --- writing --- */

static void written(struct exchange *exchange)
{
	struct event_stream *stream = exchange->state;
	stream->unsent = 0;
	proceed(exchange);
}

static void write_text(struct exchange *exchange, struct slice text)
{
	struct event_stream *stream = exchange->state;
	stream->unsent += text.size;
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

/* The events of all instances are numbered consecutively, so a missing number was deleted, or skipped by a restore. */
static void append_gap(struct buffer *out, int64_t first_seq, int64_t last_seq)
{
	struct buffer gap = BUFFER_EMPTY;
	struct json_writer json = {.out = &gap};
	json_begin_object(&json, NULL);
	json_write_int(&json, "seq", last_seq);
	json_write_string(&json, "kind", "gap");
	json_write_int(&json, "first_seq", first_seq);
	json_end_object(&json);
	append_event(out, last_seq, buffer_slice(&gap));
	buffer_finish(&gap);
}

static uint64_t type_bit(struct slice name)
{
	size_t index = 0;
	while (index < TYPE_COUNT && !slice_is(name, event_types[index]))
		index++;
	return UINT64_C(1) << index;
}

static uint64_t type_of_row(struct slice row)
{
	struct slice kind = row_cell(row, EVENT_KIND_COLUMN);
	return type_bit((struct slice){kind.data + 1, kind.size - 2});
}

/* Events whose type is not in `types` get no text. */
static void encode_page(const Clusterd__Wire__Rows *columns, struct slice payload, uint64_t types, struct page *page)
{
	struct buffer event = BUFFER_EMPTY;
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	json_iterate(&rows, payload);
	while (json_next(&rows, &key, &row)) {
		assert(page->count < PAGE_EVENTS);
		struct page_event *encoded = &page->events[page->count++];
		*encoded = (struct page_event){.seq = row_number(row, 0), .type = type_of_row(row)};
		if ((encoded->type & types) != 0) {
			buffer_clear(&event);
			row_write(&(struct json_writer){.out = &event}, columns, row);
			append_event(&page->text, encoded->seq, buffer_slice(&event));
		}
		encoded->end = page->text.size;
	}
	buffer_finish(&event);
}

static void send_page(struct event_stream *stream, const struct page *page)
{
	struct buffer text = BUFFER_EMPTY;
	size_t start = 0;
	for (const struct page_event *event = page->events; event < page->events + page->count; event++) {
		if (stream->reports_gaps && event->seq - 1 > stream->last_seq)
			append_gap(&text, stream->last_seq + 1, event->seq - 1);
		if (event->seq > stream->last_seq && (event->type & stream->types) != 0)
			buffer_append(&text, page->text.data + start, event->end - start);
		if (event->seq > stream->last_seq)
			stream->last_seq = event->seq;
		start = event->end;
	}
	if (text.size != 0)
		write_text(stream->exchange, buffer_slice(&text));
	buffer_finish(&text);
}

/* --- reading --- */

static void write_page(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct event_stream *stream = exchange->state;
	struct event_stream *next;
	struct page *page = mem_zero(sizeof *page);
	msec now = loop_now(exchange->http->loop);
	uint64_t types = stream->types;
	for (struct event_stream *other = LIST_FIRST(&stream->subscribers); other != NULL; other = next) {
		next = LIST_NEXT(other, link);
		if (other->unsent > BEHIND_BYTES)
			leave_group(other);
		else
			types |= other->types;
	}
	encode_page(response->rows, payload, types, page);
	send_page(stream, page);
	LIST_FOREACH (next, &stream->subscribers, link)
		send_page(next, page);
	bool oversized = response->rows->truncated && page->count == 0;
	buffer_finish(&page->text);
	mem_free(page);
	stream->querying = false;
	if (oversized) {
		reply_error(exchange, ERR_LIMIT, "an event exceeds the size limit of a response");
		return;
	}
	if (response->rows->truncated)
		stream->unread = true;
	else
		stream->next_query = now + PAUSE_MS + 4 * (now - exchange->native.sent); /* Slow queries get rarer. */
	if (!response->rows->truncated && stream->instance == 0 && stream->source == NULL)
		join_group(stream);
	proceed(exchange);
}

static void read_page(struct exchange *exchange)
{
	struct event_stream *stream = exchange->state;
	/* The events that a namespace hides would look like gaps. So that stream fails once there is a second one. */
	bool is_filtered = stream->without_values || (exchange->namespace[0] != '\0' && !stream->reports_gaps);
	const char *of_all = is_filtered ? PUBLIC_EVENTS_OF_ALL : EVENTS_OF_ALL;
	struct query query = query_begin("");
	arena_reset(&exchange->arena); /* It holds only the previous query. */
	query_add_number(exchange, &query, stream->instance != 0 ? EVENTS_OF_ONE : of_all, stream->last_seq);
	query_add_number(exchange, &query, "", stream->instance != 0 ? (int64_t)stream->instance : PAGE_EVENTS + 1);
	stream->querying = true;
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
	/* A source does not wait for its own client, since that would delay its subscribers. */
	bool must_wait = stream->unsent > (stream->source == stream ? BEHIND_BYTES : 0);
	if (stream->querying)
		return;
	if (must_wait) {
		/* A large page takes a moment to send, so a source resigns only if it is still behind after a pause. */
		if (stream->source == stream)
			loop_timer_set(stream->timer, now + PAUSE_MS);
		return;
	}
	if (exchange_output_is_full(exchange))
		stream->next_query = now + PAUSE_MS;
	if (stream->unread && now >= stream->next_query)
		read_page(exchange);
	else if (!stream->unread && stream->finished)
		write_end(exchange);
	else
		loop_timer_set(stream->timer, stream->unread ? stream->next_query : now + COMMENT_MS);
}

/* After a quiet time, the leader has to confirm a read. Otherwise a node that is cut off would tell its followers for
 * ever that nothing happens. A source reads for its subscribers, who read for themselves if that fails. */
static void keep_alive(struct event_stream *stream)
{
	stream->unread = stream->source == NULL || stream->source == stream;
	write_text(stream->exchange, SLICE(": keep-alive\n\n"));
}

static void on_timer(void *context)
{
	struct exchange *exchange = context;
	struct event_stream *stream = exchange->state;
	if (exchange->request == NULL || stream->querying)
		return;
	if (stream->source == stream && stream->unsent > BEHIND_BYTES)
		leave_group(stream);
	else if (stream->unread)
		proceed(exchange);
	else if (stream->unsent == 0)
		keep_alive(stream);
}

static void on_growth(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	struct event_stream *stream = exchange->state;
	stream->unread = true;
	stream->finished = response->grown->finished;
	if (stream->source != stream || stream->unsent <= BEHIND_BYTES)
		proceed(exchange);
}

static void stream_destroy(struct exchange *exchange)
{
	struct event_stream *stream = exchange->state;
	leave_group(stream);
	native_finish(&stream->watch);
	loop_timer_destroy(stream->timer);
	mem_free(stream);
}

/* --- the request --- */

/* Returns 0 if it has responded with an error. */
static uint64_t read_types(struct exchange *exchange)
{
	const char *list = parameter_text(exchange, "type");
	uint64_t types = list[0] == '\0' ? ALL_TYPES : 0;
	while (*(list += strspn(list, ", ")) != '\0') {
		struct slice name = {list, strcspn(list, ", ")};
		struct suggestion suggestion;
		list += name.size;
		types |= type_bit(name);
		if (types >> TYPE_COUNT == 0)
			continue;
		suggestion_init(&suggestion, name);
		for (size_t i = 0; i < TYPE_COUNT; i++)
			suggestion_try(&suggestion, slice_of(event_types[i]));
		reply_invalid(exchange, "there is no event type \"%.*s\"; %s%.*s", SLICE_ARGS(utf8_cut(name, 60)),
		              suggestion.nearest.size != 0 ? "a similar one is "
		                                           : "the types are the values of pi_history.kind",
		              SLICE_ARGS(suggestion.nearest));
		return 0;
	}
	if (types == 0)
		reply_invalid(exchange, "type must be a list of event types, such as result,failed");
	return types;
}

static void stream_create(struct exchange *exchange)
{
	const struct credential *credential = node_credential(exchange->http->node, exchange->identity);
	bool scoped = credential == NULL || token_role_is_scoped(credential->role);
	bool reports_gaps = parameter_number(exchange, "gaps") != 0;
	uint64_t types = read_types(exchange);
	if (types == 0)
		return;
	if (reports_gaps && (scoped || parameter_find(exchange, "instance") != NULL)) {
		reply_invalid(exchange,
		              "gaps needs the events of all instances; omit instance, and use a token without a scope");
		return;
	}
	if (!exchange_claim(exchange, &exchange->http->pools.event_streams) || !connection_admit_wait(exchange))
		return;
	char after[24];
	snprintf(after, sizeof after, "%" PRIu64, exchange->id);
	exchange_set_header(exchange, AFTER_HEADER, after);
	if (!reply_stream_begin(exchange, "text/event-stream", -1))
		return;
	struct event_stream *stream = mem_zero(sizeof *stream);
	exchange->state = stream;
	exchange->cleanup = stream_destroy;
	stream->timer = loop_timer_create(exchange->http->loop, on_timer, exchange);
	stream->instance = (uint64_t)parameter_number(exchange, "instance");
	stream->last_seq = (int64_t)exchange->id;
	stream->exchange = exchange;
	stream->types = types;
	stream->scoped = scoped;
	stream->without_values = credential != NULL && credential->role == TOKEN_ROLE_VIEW;
	stream->reports_gaps = reports_gaps;
	memset(exchange->values, 0, sizeof exchange->values);
	write_text(exchange, SLICE(": connected\n\n"));
	watch(exchange);
}

static void found_position(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	const char *header = exchange_header(exchange, "Last-Event-ID");
	long long after = parameter_number(exchange, "after");
	struct slice row;
	if (!row_first(payload, &row)) {
		reply_problem(exchange, 404, "not_found", "there is no workflow with the id %s" RETENTION_HINT,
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

static bool refuse_gaps(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (error->code == ERR_DENIED)
		reply_invalid(exchange, "gaps needs the events of all instances; repeat it without a namespace");
	return error->code == ERR_DENIED;
}

static void get_events(struct exchange *exchange)
{
	bool all = parameter_find(exchange, "instance") == NULL;
	struct query query = query_begin(all ? "SELECT max(value) FROM meta WHERE key = 'history_seq'"
	                                     : "SELECT 0 FROM pi_instance");
	/* The node refuses the schema `main` exactly if the namespace hides something. */
	bool needs_main = all && exchange->namespace[0] != '\0' && parameter_number(exchange, "gaps") != 0;
	if (needs_main)
		buffer_append_string(&query.sql, " AND EXISTS (SELECT 1 FROM main.meta)");
	query_filter(exchange, &query, "WHERE id = ?", "instance");
	query_send(exchange, &query, 1, found_position);
	exchange->native.failed = needs_main ? refuse_gaps : nullptr;
}

/* clang-format off */
const struct route event_routes[] = {
	{"GET", "/v1/events", "streamEvents", "Stream workflow history as Server-Sent Events", get_events,
	 .request = BODY(WATCH), .response = "text/event-stream", .response_header = AFTER_HEADER,
	 .parameters = PARAMETERS(
		QUERY("instance", AS_NUMBER, "Only this instance, from its first event; default: all, from now on"),
		QUERY("after", AS_NUMBER, "Start after this event; the Last-Event-ID header overrides it"),
		QUERY("type", AS_TEXT, "Only events whose `kind` is in this comma-separated list"),
		QUERY("gaps", AS_BOOL, "Report each range of deleted events as an event of the kind `gap`"),
		HEADER("Last-Event-ID", "The id of the last event received"))},
	{.method = NULL},
};
/* clang-format on */
