/* Finds where a publisher or a service must listen so that other machines can reach it. Private to libclusterd and
 * clusterctl. */
#ifndef CLUSTERD_CLIENT_STREAMS_REACHABLE_H
#define CLUSTERD_CLIENT_STREAMS_REACHABLE_H

#include "base/arena.h"
#include "client/client.h"

struct reachable {
	const char *listen;    /* HOST:0 */
	const char *advertise; /* NULL, or the node's advertised host if this machine does not have it, as behind NAT */
	const char *warning;   /* NULL, or why other machines cannot connect all the same */
};

/* Asks the client's node, and then those at its other addresses, and blocks. The texts live in `arena`.
 * CLUSTERD_ERR_IO: none of them is in this network. */
int reachable_find(struct clusterd_client *client, int timeout_ms, struct arena *arena, struct reachable *ret_reachable,
                   struct clusterd_error *error);

#endif
