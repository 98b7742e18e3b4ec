/* Finds the leader among a client's addresses and keeps a second connection to it. Private to src/client.
 *
 * The node of the owner's main link reports who leads, through a blocking status request. If that is another node, all
 * other addresses are tried concurrently, and the connection to the one that leads is kept. The owner continues to use
 * its main link meanwhile, so a dead or silent address delays nothing. */
#ifndef CLUSTERD_CLIENT_LEADER_H
#define CLUSTERD_CLIENT_LEADER_H

#include "client/link.h"

#define LEADER_STREAM (UINT32_MAX - 1) /* reserved for the status requests */

struct leader;

struct leader_handler {
	void (*found)(void *context);                            /* leader_link has become available */
	void (*frame)(void *context, const struct frame *frame); /* may be NULL */
	void (*lost)(void *context);                             /* leader_link is NULL again */
};

/* Returns NULL if there is only one address. The other functions accept that and do nothing. */
struct leader *leader_create(struct link_base *base, Clusterd__Wire__Role role, const struct leader_handler *handler,
                             void *context);
void leader_destroy(struct leader *leader);
/* The main link has a new connection. */
void leader_watch(struct leader *leader, struct link *main_link);
/* Takes a frame of the main link. Returns false if it is the owner's. */
bool leader_take_frame(struct leader *leader, const struct frame *frame);
/* The open connection to the leader, or NULL. */
struct link *leader_link(const struct leader *leader);
/* Closes that connection, calls `lost`, and searches again later. */
void leader_drop(struct leader *leader);
/* Gives that connection to the caller, which must set its handler. */
struct link *leader_release(struct leader *leader);
/* Sends a status request. It blocks until the status differs from `seen`, unless that is 0. */
void leader_ask_status(struct link *link, uint32_t stream, uint64_t seen);

#endif
