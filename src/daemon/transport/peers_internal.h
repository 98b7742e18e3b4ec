/* What peers.c (members), link.c (one connection) and exchanges share. */
#ifndef CLUSTERD_DAEMON_TRANSPORT_PEERS_INTERNAL_H
#define CLUSTERD_DAEMON_TRANSPORT_PEERS_INTERNAL_H

#include "daemon/transport/peers.h"

#include "base/random.h"
#include "net/bridge.h"
#include "net/stream.h"

#include <sys/queue.h>
#include <uthash.h>

#define PATIENCE \
	2 /* times a stall: the system closes a connection with a host that is gone, when peers_link_due cannot see it */
#define FAILURE_SIZE 200

enum link_phase {
	LINK_WAITING,  /* outgoing: until it is time to connect, or the name is known */
	LINK_GREETING, /* connecting, hello is on its way */
	LINK_OPEN,
	LINK_ENDING, /* last words are on their way; nobody owns it any more */
	LINK_PHASES,
};

/* One connection with another node. */
struct link {
	TAILQ_ENTRY(link) entry;
	struct peers *peers;
	struct peer *peer; /* whose frames it carries; NULL: exchanges, or ending */
	struct stream *stream;
	struct connection *connection;
	struct loop_timer *timer;
	enum link_phase phase;
	char *address; /* of the other side; "" for incoming ones it is what they say */
	bool outgoing;
	bool exchanges;
	bool checking;        /* copies.c has it: an incoming link that waits, or the outgoing one that it waits for */
	struct link *partner; /* the other of those two, or NULL */
	bool busy;            /* its input is being taken: it is destroyed when that returns */
	bool doomed;
	bool over;     /* the owner knows, or is being told, that it has ended */
	bool look;     /* WAITING: the timer means that it is to be dialled; else that the name was not found in time */
	bool hopeless; /* it has failed already, which is told by the timer */
	bool tell_down; /* the connection before it was up, and nobody has been told that it is gone */
	bool stall_watched;
	msec deadline; /* WAITING, GREETING: until it must be open; MSEC_NEVER: not dialled yet */
	msec opened_at;
	msec progress_at;      /* when the other side was last seen to take something */
	struct buffer pending; /* frames until it is open */
	uint64_t pending_count;
	uint64_t written;    /* bytes given to the stream */
	uint64_t taken;      /* of them, taken by the system when last looked at */
	uint32_t unanswered; /* exchanges: pieces */
	uint64_t member;     /* at the other end; 0: not known */
	struct connection_purpose purpose;
	uint64_t relay;      /* outgoing: the server that carries it, or PATH_DIAL_BACK; 0: none */
	int inner;           /* a tunnel: the socket of the connection that it will carry; else -1 */
	bool probed;         /* incoming: the first probe has arrived whole */
	bool unacknowledged; /* incoming: bytes have arrived since `acknowledged_at` */
	msec acknowledged_at;
};

/* A member. */
struct peer {
	uint64_t id;
	char *address; /* "": not known */
	bool wanted;   /* something has been sent to it */
	bool is_up;    /* the handler believes so */
	struct link *out;
	struct link *in;
	uint64_t generation; /* the highest that has connected */
	uint64_t process;    /* the one that is known not to be a copy */
	msec backoff;
	struct path path;
	char failure[FAILURE_SIZE];   /* of the last attempt to connect to it; "": that has succeeded */
	char diagnosis[FAILURE_SIZE]; /* its `failure` for this node */
	UT_hash_handle hh;
};

TAILQ_HEAD(link_list, link);

struct peers {
	struct loop *loop;
	struct resolver *resolver;
	const struct peers_handler *handler;
	void *context;
	char *cluster_id;
	char *name;
	char *address;
	char *listening;
	char *secret_file;
	bool local;
	bool outbound_only;
	struct connection_node self;
	struct connection_config config; /* of outgoing connections */
	struct random random;
	uint32_t connections_max;
	msec connect_ms;
	msec answer_ms;
	msec idle_ms;
	msec stall_ms;
	struct peer *members;
	struct link_list links;
	struct paths paths;
	struct loop_timer *tick;    /* of the paths, while there are members */
	struct bridges bridges;     /* both ends of tunnels */
	struct bridges own_tunnels; /* that members have opened for this node's own connections */
	TAILQ_HEAD(, tunnel_request) requests;
	uint32_t relayed_requests; /* those for other members' connections */
	uint32_t incoming_count;   /* of members */
	uint32_t exchanges_in;
	uint32_t exchanges_out;
	bool reading;
	struct loop_timer *review; /* closes the links that are no longer acceptable */
	struct buffer out;
	struct arena arena;
	struct peers_counts counts;
	msec quiet_until[REFUSAL_COUNT]; /* for the log */
	uint32_t unsaid[REFUSAL_COUNT];
	msec failed_quiet_until;
	char apart[300]; /* with whom there was no connection, the last time, and why */
	msec apart_at;
	char other_node[ERROR_TEXT_SIZE]; /* the last refusal of this kind that was logged */
};

void peers_note_apart(struct peers *peers, const char *who, const char *reason);
void peers_admit(struct link *link); /* an incoming one that is not from a copy */
struct peer *peer_find(const struct peers *peers, uint64_t id);
void peers_replace_out(struct peer *peer, struct link *spare);

/* probes.c */
void probes_tick(void *context);
void probes_begin(struct link *link); /* an outgoing one, before any other frame */
void probes_link_open(struct link *link);
void probes_link_frame(struct link *link, const struct frame *frame); /* FRAME_PROBE or FRAME_PROBE_ACK */
void probes_bytes_came(struct link *link);
void probes_ask_for_tunnel(struct link *link); /* an incoming one */
void probes_close_spares(struct peers *peers, uint64_t member, bool outgoing);

/* relay.c */
int relay_dial(struct link *link, int *ret_descriptor, struct error *error); /* opens a tunnel for it */
void relay_tunnel_open(struct link *tunnel);
void relay_serve(struct link *tunnel);         /* an incoming one */
void relay_dial_back(const struct link *link); /* to the server that has asked on this outgoing link */

/* dial_back.c */
bool dial_back_is_possible(const struct peer *peer);
void dial_back_request(struct peers *peers, const struct peer *peer, struct stream *take_stream, bool relayed);
void dial_back_repeat(struct peers *peers, const struct peer *peer); /* it has a new incoming link */
void dial_back_arrived(struct link *tunnel);
void dial_back_expire(struct peers *peers, msec now);

/* copies.c */
void copies_check(struct link *link, struct peer *peer); /* later admits or ends the incoming link */
void copies_link_over(struct link *check);
struct link *copies_detach(struct link *link); /* returns its partner */

/* peers_tls.c */
void peers_tls_init(struct peers *peers);
void peers_tls_finish(struct peers *peers);
struct tls *peers_tls_client(const struct peers *peers);
void peers_tls_link_open(const struct link *link); /* incoming or outgoing */

/* link.c */
struct link *peer_connection_create(struct peers *peers, const char *address, struct peer *peer, msec dial_at);
struct link *link_take(struct peers *peers, struct stream *take_stream, struct connection *take_connection);
void peer_connection_destroy(struct link *link); /* at once, without a word; NULL is fine */
/* Tells the other side why, lets that go out, then closes. The owner has let go of it, or is told by peers_link_over. */
void link_end(struct link *link, const struct error *cause);
/* It is of no use any more: the owner is told, nothing is said to the other side. */
void link_fail(struct link *link, const char *reason);
/* As resolver_find, for an address that this node may connect to. */
int link_resolve(struct peers *peers, const char *address, struct address *ret_addresses, size_t *ret_count,
                 struct error *error);
void link_wake(struct link *link); /* WAITING: dials soon, from the loop */
/* Queues a frame. false: it is too large or there is no room. */
bool peer_connection_send(struct link *link, enum frame_type type, uint32_t stream, const ProtobufCMessage *message,
                          const struct slice *payload, size_t payload_count);

/* From link.c to the owner. */
void peers_link_open(struct link *link);
void peers_link_frame(struct link *link, const struct frame *frame, const ProtobufCMessage *message);
/* It has ended, or could not be made. The owner lets go of it; link.c destroys it. */
void peers_link_over(struct link *link, const char *reason);
void peers_link_due(struct link *link); /* OPEN: its timer */

/* exchanges.c, likewise for links that carry exchanges. */
void exchanges_link_open(struct link *link);
void exchanges_link_frame(struct link *link, const struct frame *frame);
void exchanges_link_over(struct link *link, const char *reason);
void exchanges_link_due(struct link *link);

#endif
