/* Read-only access to a node's membership, for the extension runtime. */
#ifndef CLUSTERD_NODE_MEMBER_VIEW_H
#define CLUSTERD_NODE_MEMBER_VIEW_H

#include "membership/gossip.h"

struct node;

const struct gossip *node_gossip(const struct node *node);
/* Whether the member's program knows FRAME_RPC. */
bool node_member_has_rpc(const struct gossip_member *member);

#endif
