/* Derives the map of each node (overlay/map.h) from the replicated state. A node's map has only the networks in which
 * it has tasks, and the nodes that share them. A node of the ingress also gets the routed ports of all tasks. */
#ifndef CLUSTERD_COORDINATOR_NETWORK_MAPS_H
#define CLUSTERD_COORDINATOR_NETWORK_MAPS_H

#include "coordinator/state/jobs/jobs.h"

struct network_maps;

/* Reads the state. The result is valid until the machine applies another entry. Fails only if the catalog does. */
int network_maps_create(const struct machine *machine, struct catalog *catalog, struct network_maps **ret_maps);
void network_maps_destroy(struct network_maps *maps);

/* Appends nothing if the node needs no network. Fails only if the catalog does. */
int network_maps_print(const struct network_maps *maps, const struct node_use *node, struct buffer *out);

/* Whether the task is not lost while its daemon is missing, but its router answers (node/jobs/losses.c). */
bool network_maps_task_stays(const struct allocation *allocation);

#endif
