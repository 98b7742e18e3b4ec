/* A probe asks a node whether it can serve the requests that need the cluster. It is a status request that requires no
 * permission. The response is a JSON object, which has the member PROBE_UNAVAILABLE with a reason if the node cannot. */
#ifndef CLUSTERD_WIRE_PROBE_H
#define CLUSTERD_WIRE_PROBE_H

#include "base/slice.h"
#include "proto/wire.pb-c.h"

#define PROBE_SEEN UINT64_MAX /* Status.seen; no status has this number */
#define PROBE_UNAVAILABLE "unavailable"
/* For publishers: the node's advertised address, where it listens and in which network namespace, whether it accepts no
 * connections, and whether some member has another host. */
#define PROBE_ADDRESS "address"
#define PROBE_LISTENING "listening"
#define PROBE_NETWORK_ID "network_id"
#define PROBE_OUTBOUND "outbound"
#define PROBE_SEVERAL_MACHINES "several_machines"

struct probe {
	Clusterd__Wire__Request request;
	Clusterd__Wire__Status body;
};

Clusterd__Wire__Request *probe_request(struct probe *probe);       /* the result points into `probe` */
struct slice probe_member(struct slice payload, const char *name); /* as JSON; null if there is none */

#endif
