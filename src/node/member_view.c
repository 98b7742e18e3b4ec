/* Access to a node's membership, for the extension runtime. */
#include "node/member_view.h"

#include "node/cluster/cluster.h"

#include <assert.h>

const struct gossip *node_gossip(const struct node *node)
{
	return node->gossip;
}

int node_set_extension_pair(struct node *node, struct slice key, const char *value)
{
	assert(gossip_key_has_prefix(key, GOSSIP_KEY_EXTENSION));
	if (node->failed)
		return ERR_CLOSED;
	return cluster_change(node, value != NULL ? GOSSIP_SET : GOSSIP_DELETE, key,
	                      slice_of(value != NULL ? value : ""));
}
