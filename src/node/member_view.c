/* Read-only access to a node's membership, for the extension runtime. */
#include "node/member_view.h"

#include "node/cluster/cluster.h"

/* RPC came with this version of the state machine. Each member gossips the highest version that it knows. */

const struct gossip *node_gossip(const struct node *node)
{
	return node->gossip;
}
