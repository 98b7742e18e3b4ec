/* The merged logs of jobs, as a stream of JSON lines. It asks for more only when the client has taken what it has. */
#include "http/internal.h"
#include "queries/log_merge.h"

#define WRITE_SIZE (64u << 10)
#define KEEP_ALIVE_MS 15000

struct log_reader {
	struct log_merge *merge;
	struct log_event event;
	struct loop_timer *timer;
	msec written_at;
	bool listed; /* the catalog has responded, so the response can begin unless the merge has failed */
};

static void advance(struct exchange *exchange);

static void take(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct log_reader *reader = exchange->state;
	reader->listed = true;
	log_merge_take(reader->merge, response, payload);
	exchange_defer(exchange, advance);
}

static bool fail(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	log_merge_fail(((struct log_reader *)exchange->state)->merge, error->code, error->text);
	exchange_defer(exchange, advance);
	return true;
}

static void expire(struct exchange *exchange)
{
	char text[] = "there was no response in time";
	fail(exchange, &(Clusterd__Wire__Error){.code = ERR_TIMEOUT, .text = text});
}

static void ask(struct exchange *exchange, const Clusterd__Wire__Request *request)
{
	struct native *native = &exchange->native;
	bool is_query = request->body_case == BODY(QUERY);
	native->message.body_case = request->body_case;
	native->message.query = request->query; /* all bodies share a union */
	native_wait(native, SLICE(""), take, loop_now(exchange->http->loop) + LOG_NODE_WAIT_MS * (is_query ? 4 : 1),
	            expire);
}

/* Does what the last event asks for, once the output before it has gone. */
static void act(struct exchange *exchange)
{
	struct log_reader *reader = exchange->state;
	if (reader->event.kind == LOG_EVENT_ASK)
		ask(exchange, &reader->event.request);
	else if (reader->event.kind == LOG_EVENT_END || reader->event.kind == LOG_EVENT_FAILED)
		reply_stream_end(exchange);
	else if (reader->event.kind == LOG_EVENT_WAIT || exchange_output_is_full(exchange))
		loop_timer_set(reader->timer, loop_now(exchange->http->loop) + LOG_POLL_MS);
	else
		exchange_defer(exchange, advance);
}

/* A response that has begun can no longer say this with the status 429 or 503. */
static bool is_transient(int code)
{
	return code == ERR_BUSY || code == ERR_NOT_LEADER || code == ERR_CLOSED || code == ERR_EXPIRED ||
	       code == ERR_TIMEOUT;
}

static void write_event(struct buffer *out, const struct log_event *event)
{
	struct json_writer json = {.out = out};
	if (event->kind == LOG_EVENT_LINE)
		log_line_write(out, &event->line);
	if (event->kind == LOG_EVENT_LINE || event->kind == LOG_EVENT_ASK || event->kind == LOG_EVENT_WAIT)
		return;
	json_begin_object(&json, NULL);
	if (event->kind != LOG_EVENT_END)
		json_write_string(&json, "warning", event->error->text);
	if (event->kind != LOG_EVENT_WARNING)
		json_write_bool(&json, "complete", event->kind == LOG_EVENT_END && event->complete);
	if (event->kind == LOG_EVENT_FAILED && is_transient(event->error->code))
		json_write_bool(&json, "transient", true);
	json_end_object(&json);
	buffer_append_char(out, '\n');
}

static void advance(struct exchange *exchange)
{
	struct log_reader *reader = exchange->state;
	struct log_event *event = &reader->event;
	msec now = loop_now(exchange->http->loop);
	buffer_clear(&exchange->out);
	log_merge_next(reader->merge, loop_wall(exchange->http->loop), event);
	if (event->kind == LOG_EVENT_FAILED && !exchange->streaming) {
		reply_error(exchange, event->error->code, event->error->text);
		return;
	}
	if (reader->listed && !exchange->streaming && !reply_stream_begin(exchange, "application/x-ndjson", -1))
		return;
	for (write_event(&exchange->out, event); event->kind == LOG_EVENT_LINE && exchange->out.size < WRITE_SIZE;
	     write_event(&exchange->out, event))
		log_merge_next(reader->merge, loop_wall(exchange->http->loop), event);
	if (exchange->streaming && exchange->out.size == 0 && now - reader->written_at >= KEEP_ALIVE_MS)
		buffer_append_char(&exchange->out, '\n');
	if (exchange->out.size == 0) {
		act(exchange);
		return;
	}
	reader->written_at = now;
	reply_stream_write(exchange, buffer_slice(&exchange->out), act);
}

static void on_timer(void *context)
{
	struct exchange *exchange = context;
	if (exchange->request != NULL)
		exchange_defer(exchange, advance);
}

static void release(struct exchange *exchange)
{
	struct log_reader *reader = exchange->state;
	loop_timer_destroy(reader->timer);
	log_merge_destroy(reader->merge);
}

static void get_logs(struct exchange *exchange)
{
	char *list = parameter_text(exchange, "job");
	const char **names = arena_alloc(&exchange->arena, (strlen(list) + 1) * sizeof *names);
	struct log_query query = {
		.names = names,
		.project = parameter_find(exchange, "project") != NULL ? parameter_text(exchange, "project") : NULL,
		.since = parameter_number(exchange, "since"),
		.until = parameter_number(exchange, "until"),
		.grep = parameter_text(exchange, "grep")[0] != '\0' ? parameter_text(exchange, "grep") : NULL,
		.ignore_case = parameter_number(exchange, "ignore_case") != 0,
		.follow = parameter_number(exchange, "follow") != 0,
		.all_attempts = parameter_number(exchange, "all_attempts") != 0,
		.has_tail = parameter_find(exchange, "tail") != NULL,
		.tail = (uint64_t)parameter_number(exchange, "tail")};
	for (list = list[0] != '\0' ? list : NULL; list != NULL;)
		names[query.name_count++] = strsep(&list, ",");
	struct log_reader *reader = arena_alloc(&exchange->arena, sizeof *reader);
	struct error error;
	if (!exchange_claim(exchange, &exchange->http->pools.log_readers))
		return;
	if (log_merge_create(&query, &reader->merge, &error) != 0) {
		reply_invalid(exchange, "%s", error.text);
	} else {
		reader->timer = loop_timer_create(exchange->http->loop, on_timer, exchange);
		exchange->state = reader;
		exchange->cleanup = release;
		native_prepare(exchange, &exchange->native, BODY(QUERY));
		exchange->native.failed = fail;
		advance(exchange);
	}
}

/* clang-format off */
const struct route log_routes[] = {
	{"GET", "/v1/logs", "readLogs", "Read the output of jobs in order of time, as JSON lines", get_logs,
	 .request = BODY(READ_OUTPUT), .response = "application/x-ndjson",
	 .parameters = PARAMETERS(
		QUERY("job", AS_TEXT, "Names or ids of jobs, separated by commas; with `project`, some of its services"),
		QUERY("project", AS_TEXT, "The name of a Compose project or an applied project"),
		QUERY("since", AS_NUMBER, "Only lines from this time on, in milliseconds since 1970"),
		QUERY("until", AS_NUMBER, "Only lines up to this time"),
		QUERY("grep", AS_TEXT, "Only lines that contain this text"),
		QUERY("ignore_case", AS_BOOL, "Ignore the case of ASCII letters in `grep`"),
		QUERY("tail", AS_NUMBER, "Start with this many lines of each stream of each task's newest attempt"),
		QUERY("all_attempts", AS_BOOL, "With `tail`: also of the earlier attempts"),
		QUERY("follow", AS_BOOL, "Send new lines until the jobs have ended"), CONSISTENCY)},
	{.method = NULL},
};
/* clang-format on */
