/* Access to a node's membership, for the extension runtime. */
#ifndef CLUSTERD_NODE_MEMBER_VIEW_H
#define CLUSTERD_NODE_MEMBER_VIEW_H

#include "membership/gossip.h"

struct node;

const struct gossip *node_gossip(const struct node *node);
/* Sets a pair that begins with GOSSIP_KEY_EXTENSION, or deletes it if `value` is NULL. ERR_LIMIT, ERR_NOT_FOUND. */
int node_set_extension_pair(struct node *node, struct slice key, const char *value);

#endif
