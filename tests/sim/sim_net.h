/* The state of the simulated network, and its lasting faults. */
#ifndef CLUSTERD_SIM_SIM_NET_H
#define CLUSTERD_SIM_SIM_NET_H

#include "base/arena.h"
#include "sim/sim.h"

#include <sys/queue.h>

/* What is dropped on the way from one node to another, until net_heal. */
enum net_fault {
	NET_SOUND,
	NET_DROPS_ALL,
	NET_DROPS_CONNECTIONS, /* the packets of the connections that the first node opens */
	NET_DROPS_LARGE,
	NET_FAULT_COUNT
};

struct packet {
	struct buffer bytes;
	uint32_t from, to; /* numbers of servers */
	size_t probe_size; /* 0: it is a frame */
	bool exchange, answer;
	uint32_t life; /* of `from` */
	msec due;
	uint64_t number; /* of datagrams: in the order in which they were sent */
	TAILQ_ENTRY(packet) link;
};

TAILQ_HEAD(packets, packet);

enum link_state { CLOSED, OPENING, OPEN };

/* From one server to another. */
struct link {
	enum link_state state;
	uint32_t epoch; /* another one for each connection */
	uint32_t from_life, to_life;
	uint64_t member; /* that was meant */
	bool wanted;     /* something was sent: it is made again when it breaks */
	msec begun;
	msec patience; /* what is not acknowledged for so long breaks it */
	msec retry_at;
	msec backoff;
	struct packets packets;
	size_t count;
	bool scheduled;
	msec last_due;
	bool forgotten;       /* by a firewall, which drops its packets */
	bool untold;          /* that it broke */
	msec stalled_since;   /* 0: not stalled */
	struct server *relay; /* NULL: it is direct; the target: it has dialed back */
	struct path path;     /* its id is 0 while the other's address is not known */
	bool probed, unacknowledged;
	msec acknowledgement_due;
	msec answered_at;                  /* when the sender last heard that both directions work */
	msec spare_until[SIM_SERVERS_MAX]; /* by relay */
};

struct sim_net {
	struct link links[SIM_SERVERS_MAX][SIM_SERVERS_MAX]; /* from, to */
	bool blocked[SIM_SERVERS_MAX][SIM_SERVERS_MAX];
	enum net_fault faults[SIM_SERVERS_MAX][SIM_SERVERS_MAX];
	bool behind_nat[SIM_SERVERS_MAX]; /* no connection to it can be opened, and no UDP passes */
	bool refuses;                     /* see net_refuse_blocked */
	uint64_t known[SIM_SERVERS_MAX]
		      [SIM_SERVERS_MAX]; /* which member a server believes to be at the address of the other; 0: none */
	struct paths paths[SIM_SERVERS_MAX];
	struct packets flying;                             /* datagrams and exchanges */
	uint64_t datagrams;                                /* sent so far */
	uint64_t newest[SIM_SERVERS_MAX][SIM_SERVERS_MAX]; /* that has arrived */
	msec exchange_due[SIM_SERVERS_MAX][SIM_SERVERS_MAX];
	uint32_t latency;        /* milliseconds, at most, as a rule */
	uint32_t loss, lateness; /* per thousand */
	struct arena arena;
	struct buffer payload;
};

void net_set_fault(const struct server *from, const struct server *to, enum net_fault fault);
void net_forget_connections(struct sim *sim); /* the open ones go silent, and new ones work */
/* Whether a new direct connection would deliver a frame of this size, and its acknowledgement. */
bool net_carries(const struct server *from, const struct server *to, size_t size);
bool net_route_carries(const struct server *from, const struct server *relay, const struct server *to, size_t size);
struct server *net_member(const struct server *server, uint64_t member); /* NULL: it has no address for it */
msec net_delay(struct sim *sim);                                         /* of one packet */
void net_describe(struct server *server, uint64_t member, struct path_member facts);
void net_probe(struct server *from, struct server *to, size_t size);
void net_replace(struct server *from, struct server *relay, struct server *to); /* by a spare connection */

/* sim_paths.c */
void paths_start(struct server *server);
void paths_set_member(struct server *from, const struct server *to, uint64_t member); /* 0: none */
/* The relay for a new connection, as in struct link, and whether the tunnels that it needs would be opened. */
struct server *paths_route(struct server *from, struct server *to);
bool paths_can_open(const struct server *from, const struct server *relay, const struct server *to);
void paths_opened(struct server *from, struct server *to);
void paths_delivered(struct server *from, struct server *to, bool is_probe);
size_t paths_first_probe_size(void);

#endif
