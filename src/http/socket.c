/* Moves bytes between a socket and the bufferevent that evhttp uses. evhttp switches reading and writing on and off for
 * each request, which costs four calls of epoll_ctl, and a bufferevent polls before it writes. A bufferevent without a
 * descriptor only records those switches. This file tells the kernel about one when it matters: when input arrives
 * while reading is off, or when output is left after a write. A small request then costs one read and one write. */
#include "http/socket.h"

#include "base/memory.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <linux/sockios.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define READ_SIZE 4096        /* A connection can exceed the memory limits by what evhttp makes of one read. */
#define WRITE_SIZE (64 << 10) /* A large response must not hold up the other connections. */
#define STALL_MS 120000
#define STREAM_STALL_MS 20000
#define CROWDED_STALL_MS 10000

struct http_socket {
	struct bufferevent *bufferevent;
	struct event *readable;
	struct event *writable;
	int descriptor;
	struct http_socket_queue *queue; /* NULL while it is in none */
	TAILQ_ENTRY(http_socket) link;
};

static void read_input(evutil_socket_t descriptor, short what, void *context)
{
	(void)what;
	struct http_socket *socket = context;
	char bytes[READ_SIZE];
	if ((bufferevent_get_enabled(socket->bufferevent) & EV_READ) == 0) {
		event_del(socket->readable);
		return;
	}
	ssize_t size = read(descriptor, bytes, sizeof bytes);
	if (size < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (size > 0 && evbuffer_add(bufferevent_get_input(socket->bufferevent), bytes, (size_t)size) == 0) {
		bufferevent_trigger(socket->bufferevent, EV_READ, 0);
		return;
	}
	bufferevent_disable(socket->bufferevent, EV_READ);
	bufferevent_trigger_event(socket->bufferevent,
	                          BEV_EVENT_READING | (size == 0 ? BEV_EVENT_EOF : BEV_EVENT_ERROR), 0);
}

static void write_output(evutil_socket_t descriptor, short what, void *context)
{
	(void)what;
	struct http_socket *socket = context;
	struct evbuffer *output = bufferevent_get_output(socket->bufferevent);
	if (evbuffer_get_length(output) == 0)
		return;
	http_socket_resume(socket); /* evhttp reads while it responds, to notice that the client has gone. */
	bool failed = evbuffer_write_atmost(output, descriptor, WRITE_SIZE) < 0 && errno != EAGAIN && errno != EINTR;
	if (!failed && evbuffer_get_length(output) != 0) {
		event_add(socket->writable, NULL);
		return;
	}
	event_del(socket->writable);
	if (failed)
		bufferevent_trigger_event(socket->bufferevent, BEV_EVENT_WRITING | BEV_EVENT_ERROR, 0);
	else
		bufferevent_trigger(socket->bufferevent, EV_WRITE, 0);
}

void http_socket_enqueue(struct http_socket *socket, struct http_socket_queue *queue)
{
	if (socket->queue == NULL)
		TAILQ_INSERT_TAIL(queue, socket, link);
	socket->queue = queue;
}

void http_socket_flush(struct http_socket_queue *queue)
{
	struct http_socket *socket;
	while ((socket = TAILQ_FIRST(queue)) != NULL) {
		TAILQ_REMOVE(queue, socket, link);
		socket->queue = NULL;
		write_output(socket->descriptor, EV_WRITE, socket);
	}
}

void http_socket_resume(struct http_socket *socket)
{
	if (socket != NULL)
		event_add(socket->readable, NULL);
}

struct http_socket *http_socket_create(struct bufferevent *bufferevent)
{
	struct event_base *base = bufferevent_get_base(bufferevent);
	struct http_socket *socket = mem_zero(sizeof *socket);
	socket->bufferevent = bufferevent;
	socket->descriptor = bufferevent_getfd(bufferevent);
	socket->readable = event_new(base, socket->descriptor, EV_READ | EV_PERSIST, read_input, socket);
	socket->writable = event_new(base, socket->descriptor, EV_WRITE | EV_PERSIST, write_output, socket);
	if (socket->readable == NULL || socket->writable == NULL)
		abort(); /* out of memory */
	http_socket_resume(socket);
	bufferevent_setfd(bufferevent, -1);
	evbuffer_unfreeze(bufferevent_get_input(bufferevent), 0);
	evbuffer_unfreeze(bufferevent_get_output(bufferevent), 1);
	return socket;
}

void http_socket_destroy(struct http_socket *socket)
{
	if (socket == NULL)
		return;
	if (socket->queue != NULL)
		TAILQ_REMOVE(socket->queue, socket, link);
	event_free(socket->readable);
	event_free(socket->writable);
	bufferevent_disable(socket->bufferevent, EV_READ | EV_WRITE);
	bufferevent_setfd(socket->bufferevent, socket->descriptor);
	mem_free(socket);
}

/* Writes alone would not show progress, because a full socket accepts more only after megabytes may have left it. */
void http_progress_update(struct http_progress *progress, const struct http_socket *socket,
                          struct bufferevent *bufferevent, msec now)
{
	int bytes = 0;
	if (ioctl(socket != NULL ? socket->descriptor : bufferevent_getfd(bufferevent), SIOCOUTQ, &bytes) != 0)
		return;
	if (bytes < progress->unacknowledged)
		progress->at = now;
	progress->unacknowledged = bytes;
}

/* The client's kernel reopens its window in large steps, so a steady slow reader is silent for long periods. An event
 * stream gets less time, because a node has few places for them, and their readers can resume. */
msec http_stall_limit(bool is_crowded, struct evhttp_request *request)
{
	if (is_crowded)
		return CROWDED_STALL_MS;
	if (request == NULL)
		return STALL_MS;
	const char *type = evhttp_find_header(evhttp_request_get_output_headers(request), "Content-Type");
	return type != NULL && strcmp(type, "text/event-stream") == 0 ? STREAM_STALL_MS : STALL_MS;
}
