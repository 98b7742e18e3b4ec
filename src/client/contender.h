/* The holder of a lock, or the leader of an election. Private to libclusterd and clusterctl. */
#ifndef CLUSTERD_CLIENT_CONTENDER_H
#define CLUSTERD_CLIENT_CONTENDER_H

#include "client/clusterd.h"

/* Gives the holder's fencing token, and blocks. `kind` is "lock" or "election". CLUSTERD_ERR_NOT_FOUND: it has no holder. */
int contender_find_token(struct clusterd_client *client, const char *kind, const char *name, uint64_t *ret_token,
                         int timeout_ms);

#endif
