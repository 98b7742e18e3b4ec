/* The cluster remembers the ids of nodes that were removed, or whose name another node has taken. That tells a machine
 * which returns with outdated data from one that was rebuilt, and so has a new id. */
#ifndef CLUSTERD_COORDINATOR_STATE_FORMER_NODES_H
#define CLUSTERD_COORDINATOR_STATE_FORMER_NODES_H

#include "coordinator/state/machine.h"

struct catalog_node;

/* Call it before the row is applied. Returns 0, or the catalog's error. */
int former_nodes_note(struct machine *machine, const struct catalog_node *row);
bool machine_node_is_former(const struct machine *machine, uint64_t id);
/* For a former node that asks for a name, the member that has this name now, running or not. Otherwise 0. */
uint64_t machine_node_successor(const struct machine *machine, uint64_t id, const char *name);

#endif
