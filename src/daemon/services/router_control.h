/* The daemon's side of the node's router (overlay/router/router.h). It stores each map for the router, starts one whenever it
 * is needed and missing, and reports its status. A node that has never had a map has no thread, timer or file for this. */
#ifndef CLUSTERD_DAEMON_ROUTER_CONTROL_H
#define CLUSTERD_DAEMON_ROUTER_CONTROL_H

#include "base/buffer.h"
#include "net/loop.h"

struct router_control;

/* The strings are copied. Addresses are IP:PORT. */
struct router_options {
	const char *tasks_directory;
	const char *node; /* its advertised address */
	const char *http; /* a URL; NULL: it has none */
	const char *dns;  /* NULL: likewise */
	uint16_t port;    /* of the tunnel; 0: the default */
	uint32_t mtu;     /* of the tasks; 0: it follows the routes */
	/* From the loop. Each text may be "". `answering` is described in overlay/protocol.h. */
	void (*report)(void *context, const char *state, const char *problem, const char *answering);
	void *context;
};

struct router_control *router_control_create(struct loop *loop, const struct router_options *options);
void router_control_destroy(struct router_control *control); /* the router keeps running; NULL is allowed */

/* As `tasks.set_network` in node/node.h. The server at `dns` answers for the zone `clusterd`; NULL: none does. */
const char *router_control_set_map(struct router_control *control, struct slice map, const char *dns,
                                   uint16_t *ret_port);
/* Lets tasks reach another port of 127.0.0.1, which the daemon has opened for them. */
void router_control_add_endpoint(struct router_control *control, uint16_t port);
/* Appends members of the node's status, each after a comma. */
void router_control_status(const struct router_control *control, struct buffer *out);

#endif
