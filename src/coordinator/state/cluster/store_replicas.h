/* The catalog's record of the replicas of the eventually consistent store (coordinator/copies/replicas.c). It outlasts their
 * members, and a restore. It is a JSON array of {id, name, state} in the table meta, where the store extension reads it too. */
#ifndef CLUSTERD_COORDINATOR_STATE_STORE_REPLICAS_H
#define CLUSTERD_COORDINATOR_STATE_STORE_REPLICAS_H

#include "coordinator/copies/inventory.h"
#include "coordinator/state/machine.h"

struct catalog_node;

/* These three return 0, or the catalog's error. */
int store_replicas_load(struct machine *machine);
int store_replicas_set(struct machine *machine, const Log__JobControl *control);
/* Call it before the node's row is applied to the catalog. */
int store_replicas_note_node(struct machine *machine, const struct catalog_node *row);
/* Sets the record of each member of the inventory, and adds the others as gone. It does not read the catalog. */
void machine_store_replicas(const struct machine *machine, struct copy_inventory *inventory);

#endif
