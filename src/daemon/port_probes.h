/* Dials the port of a member whose daemon is stopped, to learn whether its machine still runs (node/jobs/restarts.c). No
 * data is sent. */
#ifndef CLUSTERD_DAEMON_PORT_PROBES_H
#define CLUSTERD_DAEMON_PORT_PROBES_H

#include "daemon/transport/resolver.h"
#include "node/node.h"

struct port_probes;

/* Results go to node_port_probed, from the loop. */
struct port_probes *port_probes_create(struct loop *loop, struct resolver *resolver, struct node *node);
void port_probes_destroy(struct port_probes *probes); /* NULL is fine */
/* Has no result if the member is being probed already, its name is not resolved, or this machine lacks a socket. */
void port_probes_start(struct port_probes *probes, uint64_t member, const char *address);

#endif
