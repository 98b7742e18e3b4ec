/* Private to src/http: reads and writes the socket of a connection without TLS on behalf of its bufferevent,
 * and tells whether the client of any connection still reads. */
#ifndef CLUSTERD_HTTP_SOCKET_H
#define CLUSTERD_HTTP_SOCKET_H

#include "base/time.h"

#include <stdbool.h>
#include <sys/queue.h>

struct bufferevent;
struct evhttp_request;
struct http;
struct http_socket;
TAILQ_HEAD(http_socket_queue, http_socket);

/* Takes the descriptor away from a socket bufferevent, which keeps its buffers and callbacks. */
struct http_socket *http_socket_create(struct bufferevent *bufferevent);
/* Returns the descriptor to the bufferevent, which closes it later. Does nothing with NULL. */
void http_socket_destroy(struct http_socket *socket);
/* The owner calls this whenever reading is enabled again on the bufferevent. Does nothing with NULL. */
void http_socket_resume(struct http_socket *socket);
/* Adds a socket that has new output to the queue, unless it is there already. */
void http_socket_enqueue(struct http_socket *socket, struct http_socket_queue *queue);
/* Empties the queue and writes to its sockets. This runs their bufferevents' callbacks, which may destroy them. */
void http_socket_flush(struct http_socket_queue *queue);

struct http_progress {
	msec at;            /* when output last moved */
	int unacknowledged; /* bytes in the kernel at the last update */
};

/* Notes whether the client has acknowledged more output. `socket` is NULL with TLS. */
void http_progress_update(struct http_progress *progress, const struct http_socket *socket,
                          struct bufferevent *bufferevent, msec now);
/* Returns how long output may make no progress. `is_crowded` means that memory or connections are short.
 * `request` is NULL if the response is complete. */
msec http_stall_limit(bool is_crowded, struct evhttp_request *request);

/* connection.c: writes to all sockets that have new output. */
void listener_flush(struct http *http);

#endif
