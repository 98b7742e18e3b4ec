/* Ends a publisher's connection to a subscriber whose machine is gone. That needs two facts: the machine no longer
 * acknowledges the connection, and the subscriber's session has expired. The first alone may be a short outage between
 * the two programs, and the second alone a subscriber that is paused or cannot reach a node. Private to src/client. */
#ifndef CLUSTERD_CLIENT_STREAMS_LIVENESS_H
#define CLUSTERD_CLIENT_STREAMS_LIVENESS_H

#include "client/client.h"
#include "client/streams/channel.h"

struct liveness;

/* Shuts the socket down in that case, so that its owner reads the end. */
struct liveness *liveness_create(struct clusterd_client *client, const struct channel *channel, uint64_t session);
void liveness_destroy(struct liveness *liveness); /* NULL is fine */

#endif
