/* The HTTP API, the metrics endpoint and the web UI's files. The server is a client of its own node: it translates each
 * HTTP request into native requests, and each HTTP worker into a worker connection. This is the daemon's interface. */
#ifndef CLUSTERD_HTTP_HTTP_H
#define CLUSTERD_HTTP_HTTP_H

#include "base/histogram.h"
#include "net/loop.h"
#include "node/node.h"

/* The node knows the server's requests by this connection id, and its workers by the following ones. */
#define HTTP_CONNECTION (UINT64_C(1) << 61)

static inline bool http_owns(uint64_t connection)
{
	return connection >> 61 == 1;
}

struct http;
struct mask;

/* Where the logs of workers go. `open` is NULL if none are kept. */
struct http_step_logs {
	void *context;
	void *(*open)(void *context, uint64_t instance, uint32_t ref, uint32_t attempt, const char *process);
	void (*write)(void *log, struct slice text);
	void (*close)(void *log, bool failed);
};

/* The strings and histograms must outlive the server. */
struct http_options {
	const char *listen;    /* HOST:PORT */
	const char *advertise; /* the node's HOST:PORT; its host is used in URLs if `listen` is a wildcard */
	const char *hosts;     /* more names to accept in the Host header, separated by commas, or "*"; may be NULL */
	const char *origins;   /* that may use links, separated by commas, or "*"; may be NULL */
	const char *link_url;  /* NULL: the server's own URL */
	const char *tls_cert;  /* NULL: plain HTTP */
	const char *tls_key;
	uint64_t node_id;
	const struct histogram *sync_times; /* for /metrics */
	const struct histogram *apply_times;
	const struct buffer *usage; /* the node's own response to ReadUsage, for the present */
	struct http_step_logs logs;
	void *context;
	struct mask *(*task_mask)(void *context, uint64_t allocation); /* NULL if that task has no secrets here */
};

/* Returns ERR_EXISTS if the port is taken. */
int http_create(struct loop *loop, struct node *node, const struct http_options *options, struct http **ret_http,
                struct error *error);
/* Call it before the node is destroyed. Accepts NULL. */
void http_destroy(struct http *http);
/* Reads the files of the TLS certificate again, if there is one. Accepts NULL. */
void http_reload_certificate(struct http *http);
/* Whether there is such a certificate, with less than 30 days and a sixth of its life left. Accepts NULL. */
bool http_certificate_expires(const struct http *http);
/* The base URL, without a trailing slash. */
const char *http_url(const struct http *http);
/* Also listens on a port of 127.0.0.1, without TLS. A port of 0 is replaced by a free one. It may succeed only once. */
int http_open_for_tasks(struct http *http, uint16_t *port, struct error *error);
const char *http_link_url(const struct http *http); /* what comes before a link in its URL */

/* What the node sends to a connection that http_owns. These functions do not call the node, and accept a NULL server. */
void http_respond(struct http *http, uint32_t stream, const Clusterd__Wire__Response *response, struct slice payload);
void http_send_frame(struct http *http, uint64_t connection, int frame_type, const ProtobufCMessage *message,
                     struct slice payload);
/* Responds with the contents of a file, and removes the file. */
void http_send_file(struct http *http, uint32_t stream, const char *path);

/* Ends the requests and workers whose token is no longer valid, in the next iteration. */
void http_credential_ended(struct http *http);

/* Appends the payload of the response to a CreateLoginCode request. The login will have the rights of `caller`. */
void http_create_login_code(struct http *http, const Clusterd__Wire__Caller *caller, struct buffer *out);
void http_report_pools(struct http *http, struct pool_report *report);

#endif
