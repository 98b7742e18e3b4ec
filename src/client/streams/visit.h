/* The way to a door: connects to an address and greets. Where it fails, it says so, and is over. */
#ifndef CLUSTERD_CLIENT_STREAMS_VISIT_H
#define CLUSTERD_CLIENT_STREAMS_VISIT_H

#include "client/client.h"
#include "client/streams/channel.h"
#include "client/streams/greeting.h"
#include "wire/crypto/ticket.h"

#define VISIT_MS 5000 /* to connect, and to greet */

struct visit;

/* What one visitor keeps from one visit to the next, so that it can connect again while no node answers. */
struct visitor {
	struct clusterd_client *client;
	bool listed; /* the address is from the cluster, so a node is asked for a ticket */
	uint64_t allocation; /* of that publication */
	bool has_ticket;
	struct ticket ticket;
};

/* Called once, from a turn; the visit is gone then. `error` NULL: the channel and what has come already are the caller's. */
typedef void visit_done(void *context, const struct greeting *greeting, struct channel *take_channel, struct buffer *take_rest,
                        const struct error *error);

/* Tries the ways in of stream_auth.h in their order.
 * `visitor` and the strings of `config` must outlive it. Never calls from inside. */
struct visit *visit_begin(struct visitor *visitor, const char *address, const struct greeting_config *config, visit_done *done,
                          void *context);
void visit_cancel(struct visit *visit); /* nobody is told; NULL is fine */
/* Nobody else than who was meant can fail with this code: another try is of no use. */
bool visit_is_final(int code);

#endif
