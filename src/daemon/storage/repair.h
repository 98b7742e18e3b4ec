/* Replaces a catalog that is damaged, or that another program has changed, with a snapshot from another server.
 *
 * This runs before the node starts, and downloads the snapshot as a client does. To the cluster, the server is simply
 * down meanwhile. It keeps its Raft log and its vote, so it forgets nothing that it has acknowledged. */
#ifndef CLUSTERD_DAEMON_STORAGE_REPAIR_H
#define CLUSTERD_DAEMON_STORAGE_REPAIR_H

#include "daemon/storage/data_dir.h"

/* `data` has its disk open and its catalog closed. `cause` says what is wrong with it, and `damaged` that it is more
 * than changed rows. Returns ERR_BUSY if no server can provide a snapshot now, and ERR_NOT_FOUND, without a text, if no
 * other server is known. The catalog is unchanged in both cases. */
int repair_catalog(const struct config *config, struct data_dir *data, const char *path, const char *cause,
                   bool damaged, struct error *error);

#endif
