/* Read-only access to a node's membership, for the extension runtime. */
#ifndef CLUSTERD_NODE_MEMBER_VIEW_H
#define CLUSTERD_NODE_MEMBER_VIEW_H

#include "membership/gossip.h"

struct node;

const struct gossip *node_gossip(const struct node *node);

#endif
