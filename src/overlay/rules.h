/* Turns a node's map into the input of nft and wg.
 *
 *   task ── veth ──┐
 *   task ── veth ──┼── router's namespace ── veth ── host
 *                  └── WireGuard ── the routers of other nodes
 *
 * Everything that protects a task is decided in the router's namespace, which nobody else configures. The host's own
 * table only adds ways in and out, so deleting that table opens nothing.
 *
 * One of these ways is for the ingress. The host gives the connections of INGRESS_GROUP the first address of the range as
 * their source, and the router lets only that source through, only to upstreams. No interface has that address, so no
 * program can bind to it, and a reply to it cannot leave the machine. */
#ifndef CLUSTERD_OVERLAY_RULES_H
#define CLUSTERD_OVERLAY_RULES_H

#include "base/buffer.h"
#include "overlay/map.h"
#include "overlay/nft_table.h"

#define RULES_HOST_LINK "host" /* the router's end of the link to the host */
#define RULES_PROBE_PORT 7     /* UDP, on the address of each router */
#define RULES_RESET_MARK 1     /* of the packets of overlay/router/resets.c */
#define RULES_TABLE "clusterd" /* in the namespaces of the router and of each task */
#define RULES_DOCKER_NAME_SERVER "127.0.0.11"

/* The map, and what a node knows earlier than the leader, or without one. */
struct network_view {
	struct network_map map;
	struct table attached; /* the ids of this node's tasks that have their interface */
	struct table silent;   /* the routers of peers that do not answer probes */
};

void network_view_finish(struct network_view *view);

/* Whether a port is published now. */
bool rules_port_is_open(const struct network_view *view, const struct map_port *port);
/* Adds the addresses to which services and published ports lead. */
void rules_destinations(const struct network_view *view, struct table *addresses);

/* Which connections of a task the rules let through. They answer the TCP packets of the others with a reset. */
enum task_reach { REACH_NONE, REACH_OWN_ADDRESS, REACH_ALL };
/* Adds that of each task, by its address. */
void rules_reach(const struct network_view *view, struct table *tasks);

/* These fill an empty table. `link` is the host's end of the link, and names its table. */
void rules_for_router(const struct network_view *view, const char *tunnel, struct nft_table *table);
void rules_for_host(const struct network_view *view, const char *link, struct nft_table *table);
/* For a task's own namespace: a script that sends the queries for Docker's name server to the router's. */
void rules_for_task(const char *name, struct buffer *out);
/* For `wg syncconf`. `endpoints` has IP:PORT for each peer, or NULL if its host name could not be resolved. */
void rules_for_tunnel(const struct network_map *map, const char *private_key, const char *const *endpoints,
                      struct buffer *out);

#endif
