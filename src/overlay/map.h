/* The map of a node: all that it needs to know about the networks in which it has tasks. The leader derives it from the
 * catalog (coordinator/network_maps.c), the daemon adds its own settings, and the router turns it into rules (rules.h)
 * and DNS answers (names.h). It is text, with one record on each line:
 *
 *   range FIRST/PREFIX
 *   self HOST ROUTER                    the two ends of the link between the host and its router
 *   peer ROUTER KEY PORT HOST NAME      another node
 *   away NODE                           the daemon of the last peer is missing; the status says if its router answers
 *   service NETWORK ADDRESS JOB ALIAS…  a job in a network; those of one network are consecutive
 *   fixed ADDRESS                       another address of the last service, only within its network
 *   task ID ADDRESS ROUTER INDEX RANK   a task of the last service
 *   standby                             the last task does not pass its check `serves`
 *   ingress ROUTER                      a node that runs the ingress, possibly this one
 *   upstream ADDRESS ROUTER OUTER INNER the ingress may connect to this task; it uses the port's published number
 *   port ID OUTER INNER ADDRESS         a task of this node publishes a port; 0.0.0.0: on the default address
 *   endpoint PORT ADDRESS               tasks may connect to this port of the host's loopback interface
 *   closed ID                           a task of this node may connect only to the tasks of its networks
 *   unaddressed ID                      the range had no address left for a task of this node
 *   trial FORWARDS                      it is for `clusterctl doctor`; with 0, the host need not forward packets
 *   mtu BYTES                           the option network-mtu
 *   daemon PORT ADDRESS DNS             the port of the tunnel, the default address of ports, and HOST:PORT or -
 *
 * A router ignores other lines and additional words, which a newer daemon may write. */
#ifndef CLUSTERD_OVERLAY_MAP_H
#define CLUSTERD_OVERLAY_MAP_H

#include "base/arena.h"
#include "base/error.h"
#include "base/table.h"
#include "overlay/ipv4.h"

#define TUNNEL_KEY_SIZE 44 /* a WireGuard key in base64 */
#define MAP_MTU_MIN 576
#define MAP_MTU_MAX 8920

/* A service's address leads to those of its tasks that have the highest rank. */
enum task_rank {
	RANK_STARTING, /* never gets a connection */
	RANK_DOUBTFUL, /* it is about to stop, or its node does not respond */
	RANK_RUNNING,
	RANK_HEALTHY,
};

struct map_task {
	uint64_t id;
	uint32_t address;
	uint32_t router; /* of its node */
	uint32_t index;
	enum task_rank rank;
	size_t network; /* of its service */
	bool standby;   /* the service's address does not lead to it */
};

struct map_upstream {
	uint32_t address;
	uint32_t router;
	uint16_t outer;
	uint16_t inner;
};

struct map_service {
	const char *network_name;
	size_t network; /* numbered from 0 */
	uint32_t address;
	const char *names; /* separated by spaces */
	size_t first_task;
	size_t task_count;
};

struct map_fixed {
	uint32_t address;
	size_t service;
};

struct map_peer {
	uint32_t router;
	const char *key;
	uint16_t port;
	const char *host;
	const char *name;
	uint64_t away; /* the id of its node; 0: its daemon is not missing */
};

struct map_port {
	uint64_t id; /* 0 for an endpoint */
	uint16_t outer;
	uint16_t inner;
	uint32_t address;
};

/* An empty map is all zeros. */
struct network_map {
	struct ipv4_range range;
	uint32_t host;
	uint32_t router;
	uint16_t tunnel_port;
	uint32_t mtu; /* 0: it follows the routes */
	uint32_t default_address;
	const char *dns; /* NULL: the node has no DNS server */
	struct map_peer *peers;
	struct map_service *services;
	struct map_task *tasks; /* a task is here once for each of its networks */
	struct map_port *ports;
	struct map_port *endpoints;
	struct map_fixed *fixed;
	struct map_upstream *upstreams;
	uint32_t *ingresses; /* the routers of other nodes */
	size_t peer_count, service_count, task_count, port_count, endpoint_count, fixed_count;
	size_t upstream_count, ingress_count;
	bool has_ingress;       /* this node runs it */
	bool is_trial;          /* the host's routes may overlap its range */
	bool stays_on_host;     /* the host's forwarding is left as it is */
	struct table addresses; /* of this node's tasks, by id; 0: it is unaddressed */
	struct table closed;    /* has the addresses of this node's closed tasks */
	struct table members;   /* has map_member_key for each task and network */
	struct arena arena;
};

/* ERR_INVALID, and `ret_map` is untouched. */
int network_map_parse(struct slice text, struct network_map *ret_map, struct error *error);
void network_map_finish(struct network_map *map); /* leaves it empty */

static inline uint64_t map_member_key(size_t network, uint32_t address)
{
	return (uint64_t)network << 32 | address;
}

/* The address of the host on which a port is published; 0: all of them. */
static inline uint32_t map_port_address(const struct network_map *map, const struct map_port *port)
{
	return port->address != 0 ? port->address : map->default_address;
}

bool tunnel_key_is_valid(struct slice key);

#endif
