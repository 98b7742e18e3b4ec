/* What the daemon, a node's router (overlay/router/router.h) and the monitors of its tasks agree on. A router and a monitor can
 * be older than their daemon, so none of this may change. */
#ifndef CLUSTERD_OVERLAY_PROTOCOL_H
#define CLUSTERD_OVERLAY_PROTOCOL_H

#include <stdint.h>

/* Every task sees these two addresses. They are link-local, so that they hide no address of the host's network. */
#define ROUTER_GATEWAY "169.254.77.53" /* its default route and its name server */
#define ROUTER_HOST "169.254.77.1"     /* leads to the host, and to the node's endpoints on its loopback interface */
#define ROUTER_TASK_INTERFACE "eth0"

/* The ingress runs with this group id, by which the host's rules know its sockets. Debian and systemd give it to nobody. */
#define INGRESS_GROUP 65530

/* This directory, within the directory of allocations, has the following files. */
#define ROUTER_DIRECTORY "network"
#define ROUTER_MAP "map"                 /* from the daemon (overlay/map.h); absent: the node needs no network */
#define ROUTER_KEY "key"                 /* from the daemon: the node's private WireGuard key */
#define ROUTER_DAEMON_LOCK "daemon-lock" /* the daemon holds it while it runs */
#define ROUTER_LOCK "router-lock"        /* and the router this one */
#define ROUTER_STATUS "status"           /* a JSON object; it is removed when the router has cleaned up */
#define ROUTER_RESOLV_CONF "resolv.conf" /* for the tasks */
#define ROUTER_SOCKET "socket"           /* SOCK_SEQPACKET */

#define ROUTER_WAIT_MS 20000 /* for the router to start, and for a map that has the task */

/* A monitor connects and sends the id of its allocation in decimal, with a descriptor of its network namespace. The
 * router answers with this structure. The task stays attached until the connection is closed. */
struct router_reply {
	uint32_t address; /* 0: the task is refused */
	char reason[200];
};

/* A member of the status. A router of release 0.4 has none. */
#define ROUTER_GENERATION_KEY "network_router_generation"
#define ROUTER_GENERATION 2
/* Another one: the ids of the nodes that are `away` in the map, but whose routers answer. Each is between spaces. */
#define ROUTER_ANSWERING_KEY "network_answering"
#define ROUTER_ANSWERING_MAX 8 /* they must fit into gossip */

#endif
