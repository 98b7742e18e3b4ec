/* Private to src/http: reads and writes the socket of a connection without TLS on behalf of its bufferevent. */
#ifndef CLUSTERD_HTTP_SOCKET_H
#define CLUSTERD_HTTP_SOCKET_H

#include <sys/queue.h>

struct bufferevent;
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

/* connection.c: writes to all sockets that have new output. */
void listener_flush(struct http *http);

#endif
