/* Decides how a node's connection to each member is made: directly, through a server that relays it, or in a tunnel that the
 * member opens when a server asks it to dial back. The daemon's transport and the simulator
 * report what happens to their connections, and carry out what this module asks for.
 *
 * A connection begins with a probe that fills whole packets. From then on its receiver acknowledges, on the same connection
 * and within a tick, that more bytes have arrived. A slow link that makes progress is therefore never silent. Only an
 * acknowledgement ends a silence, because a path may accept connections and carry nothing.
 *
 * A silent connection is kept while spare connections are tried, and is replaced only by one whose probe is acknowledged
 * first. So a member that is merely busy loses nothing. Time is counted in ticks, which a pause of this node does not add to. */
#ifndef CLUSTERD_MEMBERSHIP_PATH_H
#define CLUSTERD_MEMBERSHIP_PATH_H

#include "base/time.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#define PATH_TICK_MS 250
#define PATH_FIRST_PROBE_SIZE 9216         /* a jumbo frame */
#define PATH_DIAL_BACK (UINT64_C(1) << 63) /* in place of a relay's id: the member's own tunnel */

/* What the node is told. All zero means that both directions work, and this one is direct. */
struct path_state {
	bool silent;      /* the member does not acknowledge this node's connection, or there is none */
	bool silent_back; /* the member has said the same of its own connection to this node */
	uint64_t relay;   /* the server that carries the connection, or PATH_DIAL_BACK; 0: none */
	bool dialed_back; /* the member has said that its connection runs in this node's tunnel */
};

/* The bits of an acknowledgement. One without progress only reports a change of the other direction. */
enum {
	PATH_ACK_PROGRESS = 1,
	PATH_ACK_SILENT_BACK = 2,
	PATH_ACK_DIALED_BACK = 4,
	PATH_ACK_WANTS_TUNNEL = 8, /* asks the receiver to dial back, once */
};

/* What gossip says of the member. */
struct path_member {
	bool live;
	bool server;
	bool connect;       /* keep a connection to it even if there is nothing to send */
	bool may_dial_back; /* it is an agent, and this node is a server */
	bool indirect;      /* do not begin with a direct connection */
	bool never_direct;  /* nor try one later: the option outbound-only rules it out */
};

struct path {
	uint64_t id;
	struct path_member member;
	struct path_state state, reported;
	bool connected;
	bool waiting;        /* for an acknowledgement */
	uint32_t ticks;      /* since `waiting` last changed */
	uint32_t age;        /* of the connection, in ticks */
	uint64_t last_relay; /* that was tried */
	TAILQ_ENTRY(path) entry;
};

struct paths {
	TAILQ_HEAD(, path) all;
	uint32_t count;
	uint32_t silence_ticks;
};

struct path_actions {
	uint32_t probe;     /* send one with this much padding; 0: none */
	bool try_direct;    /* open a spare connection, unless one is being tried */
	uint64_t try_relay; /* the same through this server; 0: none */
	bool try_dial_back;
};

void paths_init(struct paths *paths, msec election_timeout);
void path_add(struct paths *paths, struct path *path, uint64_t id);
void path_remove(struct paths *paths, struct path *path);

/* How to make a connection that is not a spare one: a relay, PATH_DIAL_BACK, or 0 for a direct one. */
uint64_t path_route(const struct paths *paths, struct path *path);
void path_sent(struct path *path); /* or wanted to, without a connection */
void path_opened(struct path *path, uint64_t relay);
void path_closed(struct path *path);
void path_acknowledged(struct path *path, uint32_t bits);
/* The acknowledgement of the member's own connection. The path may be NULL. */
uint32_t path_acknowledgement(const struct path *path, bool progress);
struct path_actions path_tick(const struct paths *paths, struct path *path);

/* Whether a spare connection that has just been acknowledged should replace the present one. */
bool path_prefers(const struct path *path, uint64_t relay);
bool path_is_relayed(const struct path *path); /* and works */
/* Whether this node should relay other members' connections to this one. */
bool path_accepts_relayed(const struct path *path);
bool path_needs_dial_back(const struct path *path); /* for those too */
/* Whether the state has changed since the last call. The node and the member must then be told. */
bool path_take_change(struct path *path);

#endif
