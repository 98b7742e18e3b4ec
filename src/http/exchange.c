/* The life of one HTTP request, and the ways to respond to it: JSON, bytes, an RFC 9457 problem, or a stream. A
 * response to a client that has gone does nothing. */
#include "http/internal.h"

#include <event2/buffer.h>
#include <event2/http.h>
#include <stdio.h>

#define SMALL_RESPONSE (64u << 10) /* sent even when too much output is waiting */

void exchange_defer(struct exchange *exchange, exchange_step *step)
{
	exchange->next = step;
	if (!exchange->queued)
		TAILQ_INSERT_TAIL(&exchange->http->queue, exchange, link);
	exchange->queued = true;
	http_wake(exchange->http);
}

struct exchange *exchange_create(struct http *http, struct http_connection *connection, struct evhttp_request *request)
{
	struct exchange *exchange = mem_zero(sizeof *exchange);
	exchange->http = http;
	exchange->connection = connection;
	exchange->request = request;
	exchange->json.out = &exchange->out;
	exchange_defer(exchange, router_dispatch);
	return exchange;
}

static void exchange_free(struct exchange *exchange)
{
	operation_finish(exchange);
	if (exchange->cleanup != NULL)
		exchange->cleanup(exchange);
	pool_claim_release(&exchange->claim);
	native_finish(&exchange->native);
	arena_finish(&exchange->arena);
	json_outline_finish(&exchange->outline);
	buffer_finish(&exchange->out);
	mem_free(exchange->link_claims);
	mem_free(exchange);
}

void exchanges_run(struct http *http)
{
	struct exchange *exchange;
	while ((exchange = TAILQ_FIRST(&http->queue)) != NULL) {
		if (http_slice_is_over(http)) {
			http_wake(http);
			return;
		}
		TAILQ_REMOVE(&http->queue, exchange, link);
		exchange->queued = false;
		if (exchange->request != NULL)
			exchange->next(exchange);
		else
			exchange_free(exchange);
	}
}

/* Separates the exchange from its connection, and queues it to be freed. */
static struct evhttp_request *detach(struct exchange *exchange)
{
	struct evhttp_request *request = exchange->request;
	connection_release(exchange->connection);
	exchange->connection = NULL;
	exchange->request = NULL;
	exchange_defer(exchange, NULL);
	return request;
}

void exchange_abandon(struct exchange *exchange)
{
	struct evhttp_request *request = detach(exchange);
	/* evhttp frees a request with its connection, unless it has separated the two. */
	if (evhttp_request_get_connection(request) == NULL)
		evhttp_request_free(request);
}

const char *exchange_header(const struct exchange *exchange, const char *name)
{
	return evhttp_find_header(evhttp_request_get_input_headers(exchange->request), name);
}

void exchange_set_header(struct exchange *exchange, const char *name, const char *value)
{
	if (exchange->request != NULL)
		evhttp_add_header(evhttp_request_get_output_headers(exchange->request), name, value);
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

const char *status_reason(int status)
{
	static const struct {
		int status;
		const char *reason;
	} reasons[] = {
		{200, "OK"},
		{302, "Found"},
		{400, "Bad Request"},
		{401, "Unauthorized"},
		{403, "Forbidden"},
		{404, "Not Found"},
		{405, "Method Not Allowed"},
		{408, "Request Timeout"},
		{409, "Conflict"},
		{410, "Gone"},
		{412, "Precondition Failed"},
		{413, "Content Too Large"},
		{421, "Misdirected Request"},
		{424, "Failed Dependency"},
		{429, "Too Many Requests"},
		{501, "Not Implemented"},
		{503, "Service Unavailable"},
	};
	for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
		if (reasons[i].status == status)
			return reasons[i].reason;
	}
	return "Internal Server Error";
}

static bool is_head(const struct exchange *exchange)
{
	return evhttp_request_get_command(exchange->request) == EVHTTP_REQ_HEAD;
}

static void begin_response(struct exchange *exchange, int status, const char *content_type)
{
	exchange->http->responses[status / 100]++;
	exchange_set_header(exchange, "Content-Type", content_type);
	exchange_set_header(exchange, "X-Content-Type-Options", "nosniff");
	exchange_set_header(exchange, "Cache-Control", "no-store");
	if (status == 429 || status == 503)
		exchange_set_header(exchange, "Retry-After", "1");
}

/* evhttp leaves it out for HTTP/1.0, where a body that is cut short would then look complete. */
static void set_length(struct exchange *exchange, uint64_t size)
{
	char length[24];
	snprintf(length, sizeof length, "%" PRIu64, size);
	exchange_set_header(exchange, "Content-Length", length);
}

static void send_response(struct exchange *exchange, int status, const char *content_type, struct slice body)
{
	if (exchange->request == NULL)
		return;
	if (exchange->streaming) { /* It is too late for a status, but the client must not take the body as complete. */
		connection_abort(exchange->connection);
		return;
	}
	begin_response(exchange, status, content_type);
	set_length(exchange, body.size);
	if (!is_head(exchange) && body.size != 0)
		evbuffer_add(evhttp_request_get_output_buffer(exchange->request), body.data, body.size);
	evhttp_send_reply(detach(exchange), status, status_reason(status), NULL);
}

void reply_bytes(struct exchange *exchange, int status, const char *content_type, struct slice body)
{
	if (body.size > SMALL_RESPONSE && exchange_output_is_full(exchange))
		reply_pool_full(exchange, &exchange->http->pools.responses);
	else
		send_response(exchange, status, content_type, body);
}

void reply_json(struct exchange *exchange)
{
	buffer_append_char(&exchange->out, '\n');
	reply_bytes(exchange, 200, "application/json", buffer_slice(&exchange->out));
}

void reply_payload(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	json_write_raw(&exchange->json, NULL, payload.size != 0 ? payload : SLICE("{}"));
	reply_json(exchange);
}

/* --- problems ----------------------------------------------------------------------------------------------------- */

void problem_begin(struct json_writer *json, int status, const char *code, const char *detail)
{
	buffer_clear(json->out);
	json->comma = false;
	json_begin_object(json, NULL);
	json_write_string(json, "type", "about:blank");
	json_write_string(json, "title", status_reason(status));
	json_write_int(json, "status", status);
	json_write_string(json, "code", code);
	json_write_string(json, "detail", detail);
}

void problem_send(struct exchange *exchange, int status)
{
	json_end_object(&exchange->json);
	buffer_append_char(&exchange->out, '\n');
	send_response(exchange, status, "application/problem+json", buffer_slice(&exchange->out));
}

void reply_problem(struct exchange *exchange, int status, const char *code, const char *format, ...)
{
	struct error detail;
	va_list args;
	va_start(args, format);
	error_setv(&detail, ERR_INVALID, format, args);
	va_end(args);
	problem_begin(&exchange->json, status, code, detail.text);
	problem_send(exchange, status);
}

void reply_not_found(struct exchange *exchange, const char *reason, const char *detail)
{
	problem_begin(&exchange->json, 404, "not_found", detail);
	json_write_string(&exchange->json, "reason", reason);
	problem_send(exchange, 404);
}

void reply_invalid(struct exchange *exchange, const char *format, ...)
{
	struct error detail;
	va_list args;
	va_start(args, format);
	error_setv(&detail, ERR_INVALID, format, args);
	va_end(args);
	reply_error(exchange, ERR_INVALID, detail.text);
}

void reply_error(struct exchange *exchange, int code, const char *text)
{
	static const struct {
		int code;
		int status;
		const char *name;
	} errors[] = {
		{ERR_INVALID, 400, "invalid"},
		{ERR_TYPE, 400, "type_mismatch"},
		{ERR_DENIED, 403, "forbidden"},
		{ERR_NOT_FOUND, 404, "not_found"},
		{ERR_CONFLICT, 409, "conflict"},
		{ERR_EXISTS, 409, "already_exists"},
		{ERR_REUSED, 409, "idempotency_conflict"},
		{ERR_COMPACTED, 410, "compacted"},
		{ERR_LIMIT, 413, "too_large"},
		{ERR_BUSY, 429, "busy"},
		{ERR_UNSUPPORTED, 501, "unsupported"},
		{ERR_VERSION, 501, "unsupported"},
		{ERR_NOT_LEADER, 503, "unavailable"},
		{ERR_CLOSED, 503, "unavailable"},
		{ERR_EXPIRED, 503, "unavailable"},
		{ERR_NO_SPACE, 503, "unavailable"},
		{ERR_TIMEOUT, 503, "timeout"},
		{0, 500, "internal"},
	};
	size_t i = 0;
	while (errors[i].code != code && errors[i].code != 0)
		i++;
	char *of_part = exchange->part != NULL ? mem_format("%s (in %s)", text, exchange->part) : NULL;
	problem_begin(&exchange->json, errors[i].status, errors[i].name, of_part != NULL ? of_part : text);
	mem_free(of_part);
	problem_send(exchange, errors[i].status);
}

/* --- streams ------------------------------------------------------------------------------------------------------ */

bool reply_stream_begin(struct exchange *exchange, const char *content_type, int64_t size)
{
	if (exchange->request == NULL)
		return false;
	if (size >= 0) {
		set_length(exchange, (uint64_t)size);
	} else {
		exchange_set_header(exchange, "X-Accel-Buffering", "no"); /* nginx would wait for a full buffer. */
		/* To keep an HTTP/1.0 connection open, evhttp would declare a length of 0. */
		const char *connection = exchange_header(exchange, "Connection");
		if (connection != NULL && strncasecmp(connection, "keep-alive", strlen("keep-alive")) == 0)
			evhttp_remove_header(evhttp_request_get_input_headers(exchange->request), "Connection");
	}
	begin_response(exchange, 200, content_type);
	if (is_head(exchange)) {
		evhttp_send_reply(detach(exchange), 200, status_reason(200), NULL);
		return false;
	}
	exchange->streaming = true;
	evhttp_send_reply_start(exchange->request, 200, status_reason(200));
	return true;
}

static void on_drained(struct evhttp_connection *connection, void *context)
{
	(void)connection;
	struct exchange *exchange = context;
	exchange_defer(exchange, exchange->drained);
}

void reply_stream_write(struct exchange *exchange, struct slice bytes, exchange_step *drained)
{
	if (exchange->request == NULL)
		return;
	struct evbuffer *chunk = evhttp_request_get_output_buffer(exchange->request);
	exchange->drained = drained;
	evbuffer_add(chunk, bytes.data, bytes.size);
	evhttp_send_reply_chunk_with_cb(exchange->request, chunk, on_drained, exchange);
}

void reply_stream_end(struct exchange *exchange)
{
	if (exchange->request != NULL)
		evhttp_send_reply_end(detach(exchange));
}
