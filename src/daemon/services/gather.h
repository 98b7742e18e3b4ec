/* Sends a request to every live node, this one included, and gathers the responses. It serves what each node keeps for
 * itself: the logs of steps, the samples of usage, and its copies of the cluster's data. */
#ifndef CLUSTERD_DAEMON_SERVICES_GATHER_H
#define CLUSTERD_DAEMON_SERVICES_GATHER_H

#include "base/arena.h"
#include "base/json_writer.h"
#include "daemon/services/desk.h"
#include "node/node.h"

#include <sys/queue.h>

/* The connection on which those requests are sent. */
#define GATHER_CONNECTION (NODE_HOST_CONNECTION + 160)

struct gatherer;

struct gathered_node {
	uint64_t id;
	const char *name;
	bool awaited;
};

/* The first member of the caller's own state. */
struct gathering {
	const struct gather_handler *handler;
	uint64_t connection; /* of the client */
	uint32_t stream;
	const char *only; /* the name of the only node to ask; NULL: all */
	struct arena arena;
	struct gathered_node *nodes; /* including those that have failed */
	struct slice *parts;         /* the JSON object that each has sent; empty: it is unavailable */
	size_t node_count;

	/* Private. */
	size_t node_capacity;
	size_t awaited;
	bool started;
	uint32_t first_stream; /* node i is asked on this stream + i */
	TAILQ_ENTRY(gathering) link;
};

struct gather_handler {
	/* Gives the request to that node a body in the arena. */
	void (*prepare)(struct gathering *gathering, uint64_t node, Clusterd__Wire__Request *request);
	/* Writes the members of the response, except for "unavailable", which lists the names of such nodes. */
	void (*write)(struct gathering *gathering, struct json_writer *json);
	void (*finish)(struct gathering *gathering); /* Frees the caller's state. It may be NULL. */
	uint32_t timeout_ms;                         /* Each node has this long to respond. 0 selects the default. */
};

struct gatherer *gatherer_create(struct loop *loop, struct node *node, desk_answer *answer, void *context);
void gatherer_destroy(struct gatherer *gatherer); /* NULL is fine */
/* Returns `size` cleared bytes that begin with a gathering, for the caller to fill in. The nodes are asked in a later
 * turn of the loop, and the client gets a response. NULL: too many are in progress. */
void *gatherer_start(struct gatherer *gatherer, const struct gather_handler *handler, size_t size, uint64_t connection,
                     uint32_t stream);
/* A response on GATHER_CONNECTION. `gatherer` may be NULL. */
void gatherer_answered(struct gatherer *gatherer, uint32_t stream, const Clusterd__Wire__Response *response,
                       struct slice payload);
/* Responses that need no other node. */
void gatherer_respond(const struct gatherer *gatherer, uint64_t connection, uint32_t stream, struct slice json);
void gatherer_refuse(const struct gatherer *gatherer, uint64_t connection, uint32_t stream, int code, const char *text);

#endif
