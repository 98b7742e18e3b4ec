/* Connects the inventory of the cluster's data (coordinator/copies/inventory.h) to gossip, Raft and the catalog. Each node
 * gossips the state of its own copies. The leader keeps the catalog's record of the store's replicas in step with that. */
#ifndef CLUSTERD_NODE_CLUSTER_COPIES_H
#define CLUSTERD_NODE_CLUSTER_COPIES_H

#include "coordinator/copies/inventory.h"
#include "node/node_internal.h"

struct copies_state {
	struct own_copies own;
	bool is_joining;         /* This server says by gossip that it does not know its stored files yet. */
	bool has_joined;         /* This server has known its stored files at some time since its start. */
	uint64_t gossip_seen;    /* The sequence number of gossip when the leader last reviewed the record. */
	uint64_t proposed_index; /* The last change of the record that this leader has not reviewed yet, or 0. */
};

/* Adds the members as gossip and the record know them. Any node may call it, and it does not read the catalog. */
void copies_list_members(const struct node *node, struct copy_inventory *inventory);
/* The same on a server, with the members that only the catalog remembers. Those that were removed or replaced are gone. */
void copies_list_all_members(const struct node *node, struct copy_inventory *inventory);
/* Adds the members with all their facts, and all data except the volumes. Only the leader may call it. */
void copies_take_inventory(const struct node *node, struct copy_inventory *inventory);
/* Proposes a new record of the member's replica; RECORD_NONE forgets the replica. Only the leader may call it. */
void copies_propose_record(struct node *node, const struct member_facts *member, enum replica_record record);
void copies_begin_term(struct node *node);
void copies_lead(struct node *node); /* A leader that is ready calls this in each turn. */

/* Sets the state of this node's own copies. `knows_files` is called until it has returned true once. */
void copies_set_own(struct node *node, struct own_copies own, bool (*knows_files)(const struct node *node));
void copies_announce(struct node *node); /* Tries again to announce what did not fit into this node's gossip. */
struct own_copies copies_own(const struct node *node);
bool copies_awaits_store(const struct node *node);
bool copies_lacks_predecessors_store(const struct node *node);

#endif
