/* The connection to one node of several: made again, with the next one, whenever it is lost. */
#ifndef CLUSTERD_CLIENT_LINK_H
#define CLUSTERD_CLIENT_LINK_H

#include "client/timers.h"

#include "base/error.h"
#include "base/slice.h"
#include "proto/wire.pb-c.h"
#include "records/namespace.h"
#include "wire/connection.h"
#include "wire/frame.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/types.h>

struct link;

/* What epoll wakes: the first member of whatever has a descriptor in the client's loop. */
struct pollee {
	void (*ready)(struct pollee *pollee, uint32_t events);
	TAILQ_ENTRY(pollee) grave;
};

#define LINK_ADDRESSES_MAX 32
#define LINK_PROBE_STREAM UINT32_MAX

/* What links of one client have in common; must outlive them. */
struct link_base {
	int epoll;
	pid_t creator; /* of `epoll` */
	struct timers timers;
	msec now; /* monotonic; as of the begin of the turn */
	char *addresses[LINK_ADDRESSES_MAX];
	size_t address_count;
	char *name;
	char *token; /* "": none was named */
	char namespace[NAMESPACE_MAX + 1]; /* "": none was chosen */
	msec silence; /* of a node that is to answer */
	/* The cluster that a node was of: others are refused until none of it has been there for a while. Who was emptied, and is a
	 * cluster by itself now, does not answer in its place. */
	char cluster[CONNECTION_NAME_MAX + 1]; /* "": none was met */
	const char *required;                  /* only this cluster or its successor is accepted; borrowed; NULL: any */
	msec met;                              /* when a node of it was there last */
	unsigned int clusters_left;            /* changes when another one is taken: versions and sessions are its own */
	struct buffer encrypted;               /* to read into, for links with TLS */
	TAILQ_HEAD(link_list, link) links;
	TAILQ_HEAD(pollee_graves, pollee) graves; /* destroyed in this turn */
};

struct link_handler {
	void (*open)(void *context); /* from here on frames may be sent */
	/* The link may be destroyed or moved from inside. */
	void (*frame)(void *context, const struct frame *frame);
	/* The connection was lost, or could not be made, which is tried again. `all`: each address has failed since the last call with it,
	 * or since it was open. */
	void (*lost)(void *context, const struct error *error, bool all);
};

/* HOST:PORT,… or paths; a path that is there is no list. ERR_INVALID, ERR_LIMIT. */
int link_base_init(struct link_base *base, const char *addresses, const char *name, const char *token, msec silence,
                   struct error *error);
void link_base_finish(struct link_base *base); /* its links are destroyed */
/* Destroyed links are freed; what waits to be sent is sent. At the end of a turn. */
void link_base_end_turn(struct link_base *base);
void link_base_close(const struct link_base *base, int take_descriptor); /* and stops watching it */
/* Frees it at the end of the turn: epoll may have told of it already. `take_pollee` is the begin of its memory. */
void link_base_bury(struct link_base *base, struct pollee *take_pollee);
void link_base_free_buried(struct link_base *base);
bool link_base_is_idle(const struct link_base *base); /* nothing waits to be sent at once */

struct link *link_create(struct link_base *base, Clusterd__Wire__Role role, const struct link_handler *handler,
                         void *context);
void link_start_at(struct link *link, size_t index); /* of the addresses; before it connects */
size_t link_index(const struct link *link);
/* `call` is made when connecting takes so long that other addresses are worth trying meanwhile. */
void link_when_slow(struct link *link, timer_call *call, void *context);
void link_probe(struct link *link); /* see wire/probe.h; the response comes on LINK_PROBE_STREAM */
void link_set_handler(struct link *link, const struct link_handler *handler, void *context);
void link_destroy(struct link *link); /* NULL is fine */
/* Connects if it is not; else, when the connection is lost, it stays so until this is called. */
void link_want(struct link *link);
/* Answers are awaited: silence is looked into. */
void link_expect(struct link *link, bool expects);
bool link_is_open(const struct link *link);
/* Whether the node has closed the connection, which the loop has yet to notice. */
bool link_is_hung_up(const struct link *link);
const char *link_address(const struct link *link);
msec link_since(const struct link *link); /* when it turned to this address; 0: it has had no other */
/* The last reason why there is no connection; code 0: there is none. */
const struct error *link_failure(const struct link *link);
/* This node is of no use: `lost` is not called; connects to the next one. */
void link_move(struct link *link, const struct error *reason);
/* Only when it is open; else nothing. ERR_LIMIT. */
int link_send(struct link *link, enum frame_type type, uint32_t stream, const ProtobufCMessage *message,
              struct slice payload);
void link_send_frame(struct link *link, struct slice frame);
/* Writes what was sent, as far as it is taken now, which otherwise happens at the end of the turn. */
void link_flush(struct link *link);

#endif
