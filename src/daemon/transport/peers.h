/* Connections with other nodes. Knows no node: what comes is told to a handler.
 *
 * To each member that anything is sent to there is one outgoing connection, made with the first frame and made again whenever it breaks.
 * It carries frames to the member, in order; what the member has to say comes over the member's own. Exchanges of gossip go over
 * connections of their own, to an address whose node need not be known, and are answered on the same connection.
 *
 * All calls of the handler come from the loop, none from inside a function of this file. */
#ifndef CLUSTERD_DAEMON_TRANSPORT_PEERS_H
#define CLUSTERD_DAEMON_TRANSPORT_PEERS_H

#include "base/buffer.h"
#include "base/error.h"
#include "daemon/transport/resolver.h"
#include "membership/path.h"
#include "net/loop.h"
#include "wire/connection.h"

struct peers;
struct stream;

struct peers_handler {
	/* The connection to a member is open: what is sent from now on goes over it, after what was sent since the last `down`. */
	void (*up)(void *context, uint64_t member);
	/* It is not any more, or could not be made: what was sent may be lost. Also without an `up` before. */
	void (*down)(void *context, uint64_t member);
	/* Messages and payloads are borrowed. `message` is NULL for frames without. */
	void (*message)(void *context, uint64_t member, int frame_type, uint32_t stream,
	                const ProtobufCMessage *message, struct slice payload);
	/* A piece of an exchange, from the node at this address. What is to be answered is appended to `reply` (empty: nothing). */
	void (*exchange)(void *context, const char *from, struct slice bytes, struct buffer *reply);
	/* What was given to peers_exchange for this address has not been answered, and will not be. */
	void (*exchange_failed)(void *context, const char *address);
	/* A copy of this running member has connected from the address, and is refused. */
	void (*copy_found)(void *context, uint64_t member, const char *address);
	/* A member has refused this node as a copy. */
	void (*refused)(void *context, const struct error *error);
	/* The state of the path to a member has changed. It may send frames, but must not change an address. */
	void (*path)(void *context, uint64_t member, struct path_state state);
	/* The node at the address, whose cluster has this id, has refused a connection. This may be NULL. */
	void (*turned_away)(void *context, const char *cluster_id, const char *address);
};

struct peers_options {
	uint64_t id;
	uint64_t generation;    /* grows with each start */
	const char *cluster_id; /* "": none yet */
	const char *name;
	const char *address;         /* HOST:PORT, as others reach this node */
	const char *listening;       /* HOST:PORT, as it reaches itself; NULL: the same */
	const struct secret *secret; /* must outlive it */
	const char *secret_file;     /* for people, whose secret is not the right one; NULL: there is nothing to say */
	bool local;                  /* no peers but on loopback: nobody else has the secret */
	bool outbound_only;
	uint64_t seed;               /* differs for each start */
	uint32_t connections_max;    /* incoming, of members; 0: PEERS_CONNECTIONS_MAX */
	msec election_timeout;
	/* Milliseconds; 0: the constants below. */
	msec connect_ms;
	msec answer_ms;
	msec idle_ms;
	msec stall_ms;
};

#define PEERS_CONNECTIONS_MAX 1024
#define PEERS_EXCHANGES_MAX 64     /* incoming connections for exchanges */
#define PEERS_EXCHANGES_OUT_MAX 16 /* outgoing ones; more have failed at once */
#define PEERS_RELAYED_MAX 256      /* connections that a server relays */
#define PEERS_CONNECT_MS 5000      /* to connect and to be greeted */
#define PEERS_ANSWER_MS 5000       /* a piece of an exchange is answered within */
#define PEERS_EXCHANGE_IDLE_MS \
	10000 /* then its connection is closed by who made it; the other side waits three times as long */
#define PEERS_RETRY_MIN_MS 50 /* between attempts to connect; doubled after each failure */
#define PEERS_RETRY_MAX_MS 1000
#define PEERS_STALL_MS 10000         /* a connection whose peer takes nothing for so long is closed */
#define PEERS_PENDING_MAX (1u << 20) /* bytes kept for a connection that is being made; more are dropped */
#define PEERS_QUEUE_MAX \
	(32u << 20) /* bytes queued to a member: beyond, Raft's frames, which may be lost, are dropped */

/* `resolver` must outlive it. */
struct peers *peers_create(struct loop *loop, const struct peers_options *options, struct resolver *resolver,
                           const struct peers_handler *handler, void *context);
void peers_destroy(struct peers *peers); /* NULL is fine */
/* This node belongs to a cluster now; connections that are open stay. */
void peers_set_cluster(struct peers *peers, const char *cluster_id);
/* The keys of the secret have changed. Closes the connections that may have been made with a removed key. */
void peers_keys_changed(struct peers *peers);
/* As this node introduces itself; for whoever greets peers that connect. */
const struct connection_node *peers_self(const struct peers *peers);
/* A peer that has connected, been greeted and proved itself: takes both. What it has sent already and nobody consumed comes again. */
void peers_take(struct peers *peers, struct stream *take_stream, struct connection *take_connection);
/* Counts, and logs with a limit on how often, why two nodes did not come together. `who`: for the log. */
void peers_refused(struct peers *peers, enum connection_refusal refusal, const char *who, const char *text);
/* With whom there was no connection the last time, and why ("10.0.0.1:9189: …"), if that was within a minute; else "". */
const char *peers_apart(const struct peers *peers);
/* Why the member cannot connect to this node, in its own words; "" if it has not said so. */
const char *peers_diagnosis(const struct peers *peers, uint64_t member);
/* false: frames of members are not read, so that they feel it; until it is true again. */
void peers_set_reading(struct peers *peers, bool reading);

/* From now on the member is reached at this address, and has been heard there; "": its connections are closed, nothing is sent to it. */
void peers_address(struct peers *peers, uint64_t member, const char *address);
void peers_describe(struct peers *peers, uint64_t member, struct path_member facts); /* after peers_address */
/* The member does not answer: what was sent may be lost. The system sends it again ever more seldom, and would find out late that the
 * network is back: an open connection is given up, and made again. */
void peers_renew(struct peers *peers, uint64_t member);
/* Returns the generation of the member at the other end of the open connection. If there is none, starts connecting and
 * returns 0. */
uint64_t peers_connect(struct peers *peers, uint64_t member);
/* Sends a frame of up to FRAME_PEER_SIZE_MAX, or drops it: the member has no address, or too much waits for it already. */
void peers_send(struct peers *peers, uint64_t member, int frame_type, uint32_t stream, const ProtobufCMessage *message,
                const struct slice *payload, size_t payload_count);
/* A piece of an exchange to whoever is at the address. */
void peers_exchange(struct peers *peers, const char *address, struct slice bytes);

struct peers_counts {
	uint32_t connected; /* members that frames can be sent to now */
	uint32_t incoming;  /* connections that came, exchanges included */
	uint64_t frames_sent;
	uint64_t frames_received;
	uint64_t frames_dropped;
	uint64_t failed;   /* connections that broke the rules after they were open */
	uint64_t stalled;  /* outgoing connections whose peer took nothing any more */
	uint64_t replaced; /* incoming ones of a member that has connected anew */
	uint64_t refused[REFUSAL_COUNT];
};
const struct peers_counts *peers_counts(const struct peers *peers);

#endif
