/* Accepts HTTP connections and limits their number, time and memory. evhttp parses requests and limits the size of
 * each, but libevent 2.1 has no other limits and no callback for a new connection. This file therefore supplies each
 * connection's bufferevent, and watches the bytes that pass through its buffers. */
#include "http/internal.h"
#include "http/socket.h"
#include "http/tls.h"
#include "net/address.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/listener.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/resource.h>
#include <unistd.h>

#define CONNECTIONS_MAX 2048
#define IDLE_MS 60000
#define REQUEST_MS 10000 /* to send a request, plus one second for each BYTES_PER_SECOND received */
#define BYTES_PER_SECOND (64 << 10)
#define HEADER_COST 128 /* bytes of memory */
#define LINGER_MS 2000
#define SWEEP_MS 500

enum connection_state {
	STATE_IDLE,
	STATE_READING,
	STATE_HANDLING,  /* it has an exchange */
	STATE_WRITING,   /* the exchange has finished */
	STATE_REFUSING,  /* writing an error, after which it closes */
	STATE_LINGERING, /* discarding input, because closing with unread input could destroy the error */
};

struct http_connection {
	struct http_listener *listener;
	struct bufferevent *bufferevent;
	struct http_socket *socket;       /* NULL with TLS, where the bufferevent reads and writes */
	struct evhttp_connection *evhttp; /* NULL before it is adopted, and while it lingers */
	struct event *event;              /* runs `inspect` after the current libevent callback, or `discard` */
	struct exchange *exchange;
	enum connection_state state;
	msec since;
	struct http_progress progress;
	size_t received; /* of the current request */
	size_t overhead; /* an estimate of what evhttp has allocated for its headers */
	struct http_usage usage;
	bool watches_close;
	bool waits;
	bool has_tls;
	uint64_t worker; /* the last one that has polled here; 0: none */
	TAILQ_ENTRY(http_connection) link;
	UT_hash_handle hh;
};

struct http_listener {
	struct http *http;
	struct evhttp *evhttp;
	struct evconnlistener *socket;
	struct address address;
	struct evhttp *task_evhttp; /* NULL until http_open_for_tasks */
	struct evconnlistener *task_socket;
	struct http_tls *tls;
	struct loop_timer *sweep;
	TAILQ_HEAD(, http_connection) connections; /* the least recently used first */
	struct http_socket_queue to_flush;
	struct http_connection *by_evhttp;
	uint32_t count;
	uint32_t waiting;   /* how many of them wait for something to happen */
	uint32_t count_max; /* of those that wait, and separately of the others */
};

static void set_state(struct http_connection *connection, enum connection_state state)
{
	connection->state = state;
	connection->since = loop_now(connection->listener->http->loop);
}

static void set_received(struct http_connection *connection, size_t size, size_t overhead)
{
	pool_claim_resize(&connection->usage.request, size + overhead);
	connection->received = size;
	connection->overhead = overhead;
}

/* libevent would run the callbacks of all ready connections before the node gets to send or read anything. When the
 * loop yields, the remaining ones wait for the next turn. Returns true in that case. */
static bool share_the_loop(struct http_listener *listener)
{
	bool is_over = http_slice_is_over(listener->http);
	http_wake(listener->http);
	if (is_over)
		loop_yield(listener->http->loop);
	return is_over;
}

static void flush_soon(struct http_connection *connection)
{
	if (connection->socket == NULL)
		return;
	http_socket_enqueue(connection->socket, &connection->listener->to_flush);
	http_wake(connection->listener->http);
}

void listener_flush(struct http *http)
{
	http_socket_flush(&http->listener->to_flush);
}

/* --- closing ------------------------------------------------------------------------------------------------------ */

static void on_input(struct evbuffer *buffer, const struct evbuffer_cb_info *change, void *context);
static void on_output(struct evbuffer *buffer, const struct evbuffer_cb_info *change, void *context);

static void drop_buffers(struct http_connection *connection)
{
	if (connection->bufferevent == NULL)
		return;
	if (connection->evhttp != NULL)
		HASH_DEL(connection->listener->by_evhttp, connection);
	connection->evhttp = NULL;
	evbuffer_remove_cb(bufferevent_get_input(connection->bufferevent), on_input, connection);
	evbuffer_remove_cb(bufferevent_get_output(connection->bufferevent), on_output, connection);
	http_socket_destroy(connection->socket);
	connection->socket = NULL;
	bufferevent_decref(connection->bufferevent);
	connection->bufferevent = NULL;
	http_usage_finish(&connection->usage);
}

static void connection_free(struct http_connection *connection)
{
	int descriptor = event_get_fd(connection->event);
	drop_buffers(connection);
	event_free(connection->event);
	if (descriptor >= 0)
		close(descriptor);
	TAILQ_REMOVE(&connection->listener->connections, connection, link);
	connection->listener->count--;
	mem_free(connection);
}

/* A worker that still has a connection is alive. It may merely have closed one that was idle. */
static bool is_last_of_worker(const struct http_connection *connection)
{
	const struct http_connection *other;
	TAILQ_FOREACH (other, &connection->listener->connections, link) {
		if (other != connection && other->worker == connection->worker && other->evhttp != NULL)
			return false;
	}
	return true;
}

static void on_close(struct evhttp_connection *evhttp, void *context)
{
	(void)evhttp;
	struct http_connection *connection = context;
	share_the_loop(connection->listener);
	if (connection->exchange != NULL)
		exchange_abandon(connection->exchange);
	if (connection->worker != 0 && is_last_of_worker(connection))
		workers_connection_closed(connection->listener->http, connection->worker);
	connection_free(connection);
}

/* Some proxies use a connection for each request. Its end then says nothing about the worker. */
void connection_set_worker(struct http_connection *connection, uint64_t id)
{
	const char *mode = exchange_header(connection->exchange, "Connection");
	connection->worker = mode != NULL && strcasecmp(mode, "close") == 0 ? 0 : id;
}

void connection_abort(struct http_connection *connection)
{
	if (connection->evhttp != NULL)
		evhttp_connection_free(connection->evhttp); /* calls on_close */
	else
		connection_free(connection);
}

/* The deletion of a namespace revokes its tokens, and still gets its response. Its token is checked when it is sent. */
static bool may_revoke_its_token(const struct exchange *exchange)
{
	return exchange->route != nullptr && exchange->route->request == BODY(DELETE_NAMESPACE);
}

void listener_check_tokens(struct http *http)
{
	struct http_connection *next;
	/* A response moves its connection to the end of the list, where it is visited again without an exchange. */
	for (struct http_connection *at = TAILQ_FIRST(&http->listener->connections); at != NULL; at = next) {
		next = TAILQ_NEXT(at, link);
		if (at->exchange != NULL && at->exchange->authenticated && !may_revoke_its_token(at->exchange))
			auth_check_still_valid(at->exchange);
	}
}

static void discard(evutil_socket_t descriptor, short what, void *context)
{
	(void)what;
	char bytes[16384];
	ssize_t size = read(descriptor, bytes, sizeof bytes);
	if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR))
		connection_free(context);
}

static void linger(struct bufferevent *bufferevent, void *context)
{
	struct http_connection *connection = context;
	share_the_loop(connection->listener);
	http_socket_destroy(connection->socket);
	connection->socket = NULL;
	int descriptor = fcntl(bufferevent_getfd(bufferevent), F_DUPFD_CLOEXEC, 0);
	if (descriptor < 0) {
		connection_abort(connection);
		return;
	}
	evhttp_connection_set_closecb(connection->evhttp, NULL, NULL);
	evhttp_connection_free(connection->evhttp);
	drop_buffers(connection);
	set_state(connection, STATE_LINGERING);
	event_del(connection->event);
	event_assign(connection->event, loop_base(connection->listener->http->loop), descriptor, EV_READ | EV_PERSIST,
	             discard, connection);
	event_add(connection->event, NULL);
}

static void refusal_failed(struct bufferevent *bufferevent, short what, void *context)
{
	(void)bufferevent;
	(void)what;
	connection_abort(context);
}

/* Takes a connection that has no complete request away from evhttp, sends an error and closes it. */
static void refuse(struct http_connection *connection, int status, const char *code, const char *detail)
{
	struct buffer body = BUFFER_EMPTY;
	struct json_writer json = {.out = &body};
	struct evbuffer *input = bufferevent_get_input(connection->bufferevent);
	problem_begin(&json, status, code, detail);
	json_end_object(&json);
	set_state(connection, STATE_REFUSING);
	connection->listener->http->responses[status / 100]++;
	bufferevent_disable(connection->bufferevent, EV_READ);
	evbuffer_drain(input, evbuffer_get_length(input));
	bufferevent_setcb(connection->bufferevent, NULL, linger, refusal_failed, connection);
	evbuffer_add_printf(bufferevent_get_output(connection->bufferevent),
	                    "HTTP/1.1 %d %s\r\nContent-Type: application/problem+json\r\nContent-Length: %zu\r\n%s"
	                    "Connection: close\r\n\r\n%s\n",
	                    status, status_reason(status), body.size + 1, status == 429 ? "Retry-After: 1\r\n" : "",
	                    buffer_string(&body));
	bufferevent_enable(connection->bufferevent, EV_WRITE);
	buffer_finish(&body);
}

/* --- limits ------------------------------------------------------------------------------------------------------- */

/* evhttp responds with an HTML page to a request that it cannot read. Returns that page's status and removes the page,
 * or returns 0 if there is none. */
static int take_error_page(struct http_connection *connection)
{
	struct evbuffer *output = bufferevent_get_output(connection->bufferevent);
	char line[sizeof "HTTP/1.1 400"] = "";
	if (evbuffer_get_length(output) < sizeof line)
		return 0;
	memcpy(line, evbuffer_pullup(output, sizeof line), sizeof line - 1);
	int status = (int)strtol(line + strlen("HTTP/1.1 "), NULL, 10);
	if (status < 400)
		return 0;
	evbuffer_drain(output, evbuffer_get_length(output));
	return status;
}

static bool has_too_much(struct http_connection *connection)
{
	return connection->received > HTTP_BODY_MAX + (1u << 20) ||
	       !http_usage_request_fits(connection->listener->http, &connection->usage);
}

static bool is_busy(const struct http_connection *connection)
{
	return connection->state == STATE_HANDLING || connection->state == STATE_WRITING;
}

static bool has_too_many(const struct http_listener *listener)
{
	return listener->count - listener->waiting > listener->count_max;
}

bool connection_try_wait(struct http_connection *connection)
{
	struct http_listener *listener = connection->listener;
	if (!connection->waits && listener->waiting < listener->count_max) {
		connection->waits = true;
		listener->waiting++;
	}
	return connection->waits;
}

bool connection_admit_wait(struct exchange *exchange)
{
	if (connection_try_wait(exchange->connection))
		return true;
	/* If refused clients kept their connections, they would displace the idle ones of workers. */
	exchange_set_header(exchange, "Connection", "close");
	reply_problem(exchange, 429, "busy",
	              "this node already has %u requests that wait; try again later, or without waiting",
	              exchange->http->listener->waiting);
	return false;
}

/* Closes the least recently used connection that has no request in progress, or else refuses the new one. */
static void make_room(struct http_connection *added)
{
	struct http_connection *other;
	TAILQ_FOREACH (other, &added->listener->connections, link) {
		if (other != added && !is_busy(other) && (other->evhttp != NULL || other->state == STATE_LINGERING)) {
			connection_abort(other);
			return;
		}
	}
	refuse(added, 429, "busy", "too many HTTP connections have a request in progress; try again later");
}

/* evhttp has made the connection the argument of the bufferevent's callbacks by now, unless it has failed. */
static void adopt(struct http_connection *connection)
{
	struct http_listener *listener = connection->listener;
	void *argument = NULL;
	bufferevent_getcb(connection->bufferevent, NULL, NULL, NULL, &argument);
	evconnlistener_enable(listener->socket);
	if (listener->task_socket != NULL)
		evconnlistener_enable(listener->task_socket);
	if (argument == NULL) {
		connection_free(connection);
		return;
	}
	connection->evhttp = argument;
	if (!connection->has_tls)
		connection->socket = http_socket_create(connection->bufferevent);
	HASH_ADD_PTR(listener->by_evhttp, evhttp, connection);
	evhttp_connection_set_closecb(connection->evhttp, on_close, connection);
	if (has_too_many(listener))
		make_room(connection);
}

static void inspect(evutil_socket_t descriptor, short what, void *context)
{
	(void)descriptor;
	(void)what;
	struct http_connection *connection = context;
	if (connection->evhttp == NULL) {
		adopt(connection);
		return;
	}
	flush_soon(connection);
	if (connection->state != STATE_READING) {
		/* Only more requests behind the one in progress can make it grow. */
		if (evbuffer_get_length(bufferevent_get_input(connection->bufferevent)) > SMALL_REQUEST)
			connection_abort(connection);
		return;
	}
	int status = take_error_page(connection);
	struct error error;
	if (status == 413 || connection->received > HTTP_BODY_MAX + (1u << 20))
		refuse(connection, 413, "too_large", "the request body exceeds the limit of 16 MiB");
	else if (status != 0)
		refuse(connection, 400, "invalid",
		       "the request is not valid HTTP, or its headers exceed the limit of 16 KiB");
	else if (has_too_much(connection) &&
	         shared_pool_refuse(&connection->listener->http->pools.requests, &error) != 0)
		refuse(connection, 429, "busy", error.text);
}

static void on_input(struct evbuffer *buffer, const struct evbuffer_cb_info *change, void *context)
{
	struct http_connection *connection = context;
	/* A header costs far more than its bytes. evhttp takes each line from the buffer in two steps. */
	size_t overhead = change->n_deleted != 0 && connection->overhead < HEADER_COST * HTTP_HEADERS_MAX / 2
	                          ? HEADER_COST / 2
	                          : 0;
	if (change->n_added != 0)
		share_the_loop(connection->listener);
	if (change->n_added != 0 && connection->state == STATE_IDLE)
		set_state(connection, STATE_READING);
	if (change->n_added != 0 && connection->state == STATE_READING)
		http_usage_read_head(&connection->usage, buffer);
	set_received(connection, connection->received + change->n_added, connection->overhead + overhead);
	if (has_too_much(connection))
		event_active(connection->event, 0, 0);
}

static void on_output(struct evbuffer *buffer, const struct evbuffer_cb_info *change, void *context)
{
	struct http_connection *connection = context;
	size_t unsent = evbuffer_get_length(buffer);
	if (change->n_deleted != 0 || connection->usage.response.amount == 0)
		connection->progress.at = loop_now(connection->listener->http->loop);
	pool_claim_resize(&connection->usage.response, unsent);
	if (change->n_added != 0 && connection->state == STATE_READING)
		event_active(connection->event, 0, 0); /* `inspect` replaces an error page before it is sent. */
	else if (change->n_added != 0)
		flush_soon(connection);
}

/* evhttp does not read while a request is being handled, so it would not notice that the client has gone. Most requests
 * finish before the first sweep and never need this. */
static void watch_for_close(struct http_connection *connection)
{
	bufferevent_data_cb written;
	bufferevent_event_cb failed;
	void *argument;
	connection->watches_close = true;
	bufferevent_getcb(connection->bufferevent, NULL, &written, &failed, &argument);
	bufferevent_setcb(connection->bufferevent, NULL, written, failed, argument);
	bufferevent_enable(connection->bufferevent, EV_READ);
	http_socket_resume(connection->socket);
}

static bool is_stalled(struct http_connection *connection, msec now)
{
	const struct http_listener *listener = connection->listener;
	struct evhttp_request *request = connection->exchange != NULL ? connection->exchange->request : NULL;
	const struct shared_pool *unread = &listener->http->pools.responses;
	bool is_crowded = unread->used > unread->limits.common || listener->waiting >= listener->count_max ||
	                  listener->count - listener->waiting >= listener->count_max;
	http_progress_update(&connection->progress, connection->socket, connection->bufferevent, now);
	return now - connection->progress.at > http_stall_limit(is_crowded, request);
}

static void check_times(struct http_connection *connection, msec now)
{
	msec age = now - connection->since;
	bool unread = connection->usage.response.amount != 0 && is_stalled(connection, now);
	if (unread || (connection->state == STATE_IDLE && age > IDLE_MS) ||
	    (connection->state == STATE_LINGERING && age > LINGER_MS))
		connection_abort(connection);
	else if (connection->state == STATE_READING &&
	         age > REQUEST_MS + (msec)connection->received * 1000 / BYTES_PER_SECOND)
		refuse(connection, 408, "request_timeout",
		       "the request was not received within 10 s plus 1 s per 64 KiB");
	else if (connection->state == STATE_HANDLING && !connection->watches_close)
		watch_for_close(connection);
}

static void sweep(void *context)
{
	struct http_listener *listener = context;
	struct http_connection *next;
	msec now = loop_now(listener->http->loop);
	for (struct http_connection *connection = TAILQ_FIRST(&listener->connections); connection != NULL;
	     connection = next) {
		next = TAILQ_NEXT(connection, link);
		if (connection->evhttp != NULL || connection->state == STATE_LINGERING)
			check_times(connection, now);
	}
	if (listener->count > 0)
		loop_timer_set(listener->sweep, now + SWEEP_MS);
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static void on_response_sent(struct evhttp_request *request, void *context)
{
	(void)request;
	struct http_connection *connection = context;
	set_received(connection, evbuffer_get_length(bufferevent_get_input(connection->bufferevent)), 0);
	http_usage_next_request(&connection->usage, bufferevent_get_input(connection->bufferevent));
	set_state(connection, connection->received != 0 ? STATE_READING : STATE_IDLE);
	http_socket_resume(connection->socket);
	TAILQ_REMOVE(&connection->listener->connections, connection, link);
	TAILQ_INSERT_TAIL(&connection->listener->connections, connection, link);
}

static void on_request(struct evhttp_request *request, void *context)
{
	struct http_listener *listener = context;
	struct evhttp_connection *evhttp = evhttp_request_get_connection(request);
	struct http_connection *connection;
	HASH_FIND_PTR(listener->by_evhttp, &evhttp, connection);
	set_state(connection, STATE_HANDLING);
	connection->watches_close = false;
	evhttp_request_set_on_complete_cb(request, on_response_sent, connection);
	connection->exchange = exchange_create(listener->http, connection, request);
}

void connection_release(struct http_connection *connection)
{
	connection->listener->waiting -= connection->waits;
	connection->waits = false;
	connection->exchange = NULL;
	connection->state = STATE_WRITING;
}

static struct bufferevent *accept_on(struct http_listener *listener, struct evconnlistener *socket,
                                     struct http_tls *tls, struct event_base *base)
{
	struct http_connection *connection = mem_zero(sizeof *connection);
	connection->listener = listener;
	http_usage_init(listener->http, &connection->usage);
	connection->has_tls = tls != NULL;
	connection->bufferevent = tls != NULL ? http_tls_accept(tls, base)
	                                      : bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);
	connection->event = event_new(base, -1, 0, inspect, connection);
	if (connection->bufferevent == NULL || connection->event == NULL)
		abort(); /* out of memory */
	bufferevent_incref(connection->bufferevent);
	evbuffer_add_cb(bufferevent_get_input(connection->bufferevent), on_input, connection);
	evbuffer_add_cb(bufferevent_get_output(connection->bufferevent), on_output, connection);
	set_state(connection, STATE_IDLE);
	TAILQ_INSERT_TAIL(&listener->connections, connection, link);
	if (listener->count++ == 0)
		loop_timer_set(listener->sweep, connection->since + SWEEP_MS);
	/* libevent would accept the whole backlog. `adopt` resumes accepting. */
	if (share_the_loop(listener) || has_too_many(listener))
		evconnlistener_disable(socket);
	event_active(connection->event, 0, 0);
	return connection->bufferevent;
}

static struct bufferevent *on_accept(struct event_base *base, void *context)
{
	struct http_listener *listener = context;
	return accept_on(listener, listener->socket, listener->tls, base);
}

static struct bufferevent *on_accept_task(struct event_base *base, void *context)
{
	struct http_listener *listener = context;
	return accept_on(listener, listener->task_socket, NULL, base);
}

/* --- the listener ------------------------------------------------------------------------------------------------- */

static void resume_accepting(evutil_socket_t descriptor, short what, void *socket)
{
	(void)descriptor;
	(void)what;
	evconnlistener_enable(socket);
}

/* Without a free descriptor the connection stays in the backlog, and the loop would spin. */
static void on_accept_error(struct evconnlistener *socket, void *context)
{
	(void)context;
	const struct timeval pause = {.tv_usec = 100000};
	evconnlistener_disable(socket);
	event_base_once(evconnlistener_get_base(socket), -1, EV_TIMEOUT, resume_accepting, socket, &pause);
}

static int bind_socket(struct http *http, struct evhttp *evhttp, const char *text, struct evconnlistener **ret_socket,
                       struct address *ret_address, struct error *error)
{
	const int on = 1;
	struct address addresses[ADDRESS_CHOICES];
	struct evconnlistener *socket = NULL;
	size_t count;
	int code = address_resolve(text, true, addresses, &count, error);
	if (code != 0)
		return code;
	for (size_t i = 0; i < count && socket == NULL; i++)
		socket = evconnlistener_new_bind(loop_base(http->loop), NULL, NULL,
		                                 LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC | LEV_OPT_REUSEABLE,
		                                 SOMAXCONN, &addresses[i].any, (int)addresses[i].size);
	if (socket == NULL)
		return error_set(error, errno == EADDRINUSE ? ERR_EXISTS : ERR_IO,
		                 "cannot listen for HTTP on %s: %s; choose another address with --http", text,
		                 strerror(errno));
	int descriptor = evconnlistener_get_fd(socket);
	setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); /* Accepted sockets inherit it. */
	ret_address->size = sizeof ret_address->storage;
	getsockname(descriptor, &ret_address->any, &ret_address->size);
	evconnlistener_set_error_cb(socket, on_accept_error);
	evhttp_bind_listener(evhttp, socket);
	*ret_socket = socket;
	return 0;
}

static struct evhttp *create_evhttp(struct http_listener *listener,
                                    struct bufferevent *(*accept)(struct event_base *, void *))
{
	struct evhttp *evhttp = evhttp_new(loop_base(listener->http->loop));
	if (evhttp == NULL)
		abort(); /* out of memory */
	evhttp_set_max_headers_size(evhttp, HTTP_HEADERS_MAX);
	evhttp_set_max_body_size(evhttp, HTTP_BODY_MAX);
	evhttp_set_allowed_methods(evhttp, UINT16_MAX); /* The router responds with 405. */
	evhttp_set_bevcb(evhttp, accept, listener);
	evhttp_set_gencb(evhttp, on_request, listener);
	return evhttp;
}

/* Waits get at most an eighth of the descriptors, and so does the rest of HTTP. Neither can then starve the other,
 * the log or the connections between nodes. */
static uint32_t connections_allowed(void)
{
	struct rlimit limit = {.rlim_cur = RLIM_INFINITY};
	getrlimit(RLIMIT_NOFILE, &limit);
	return limit.rlim_cur / 8 < CONNECTIONS_MAX ? (uint32_t)(limit.rlim_cur / 8) : CONNECTIONS_MAX;
}

int listener_open(struct http *http, struct error *error)
{
	struct http_listener *listener = mem_zero(sizeof *listener);
	http->listener = listener;
	listener->http = http;
	listener->count_max = connections_allowed();
	listener->sweep = loop_timer_create(http->loop, sweep, listener);
	TAILQ_INIT(&listener->connections);
	TAILQ_INIT(&listener->to_flush);
	listener->evhttp = create_evhttp(listener, on_accept);
	int code = 0;
	if (http->options.tls_cert != NULL)
		code = http_tls_create(http->loop, http->options.tls_cert, http->options.tls_key, &listener->tls,
		                       error);
	if (code != 0)
		return code;
	return bind_socket(http, listener->evhttp, http->options.listen, &listener->socket, &listener->address, error);
}

int http_open_for_tasks(struct http *http, uint16_t *port, struct error *error)
{
	struct http_listener *listener = http->listener;
	struct address address;
	char text[ADDRESS_TEXT_SIZE];
	snprintf(text, sizeof text, "127.0.0.1:%u", *port);
	if (listener->task_evhttp == NULL)
		listener->task_evhttp = create_evhttp(listener, on_accept_task);
	int code = bind_socket(http, listener->task_evhttp, text, &listener->task_socket, &address, error);
	if (code == 0)
		*port = address_port(&address);
	return code;
}

void listener_close(struct http *http)
{
	struct http_listener *listener = http->listener;
	struct http_connection *next;
	if (listener == NULL)
		return;
	evhttp_free(listener->evhttp);
	if (listener->task_evhttp != NULL)
		evhttp_free(listener->task_evhttp);
	for (struct http_connection *connection = TAILQ_FIRST(&listener->connections); connection != NULL;
	     connection = next) {
		next = TAILQ_NEXT(connection, link);
		connection_free(connection);
	}
	loop_timer_destroy(listener->sweep);
	http_tls_destroy(listener->tls);
	mem_free(listener);
	http->listener = NULL;
}

void http_reload_certificate(struct http *http)
{
	if (http != NULL && http->listener->tls != NULL)
		http_tls_reload(http->listener->tls);
}

bool http_certificate_expires(const struct http *http)
{
	return http != NULL && http->listener->tls != NULL && http_tls_expires(http->listener->tls);
}

uint16_t listener_bound_port(const struct http *http)
{
	return address_port(&http->listener->address);
}

bool listener_is_loopback(const struct http *http)
{
	return address_is_loopback(&http->listener->address);
}

bool listener_is_wildcard(const struct http *http)
{
	return address_is_any(&http->listener->address);
}

uint32_t listener_connections(const struct http *http)
{
	return http->listener->count;
}

struct http_usage *connection_usage(struct http_connection *connection)
{
	return &connection->usage;
}

bool listener_certifies(const struct http *http, struct slice host)
{
	return http->listener->tls != NULL && http_tls_certifies(http->listener->tls, host);
}
