/* Agents that can dial the servers, but accept no connections, as behind NAT. Such an agent says so in gossip: because of its
 * option outbound-only, or because a server has had to ask it to dial back (membership/path.h). Its address may be that of
 * another machine too, so it is reached by its id. */
#ifndef CLUSTERD_NODE_CLUSTER_OUTBOUND_H
#define CLUSTERD_NODE_CLUSTER_OUTBOUND_H

#include "node/node_internal.h"

#define KEY_OUTBOUND "outbound" /* gossip: absent, or one of these */
#define OUTBOUND_BY_OPTION "only"
#define OUTBOUND_BY_DIAL_BACK "seen"

/* Completes the facts about the path to a member. */
void outbound_describe(const struct node *node, const struct gossip_member *member, struct path_member *facts);
/* Whether the member must not run a task that other machines connect to. */
bool outbound_hides_tasks(const struct node *node, const struct gossip_member *member);
bool outbound_is_self(const struct node *node); /* whether this node is such an agent */
void outbound_peer_up(struct node *node, uint64_t member);
void outbound_review(struct node *node); /* about every second */

struct gossip_reach outbound_reach(void *context, uint64_t member); /* the context is the node */
/* Sends a datagram of gossip by UDP, on connections, or both ways. */
void outbound_send_datagram(struct node *node, const struct gossip_datagram *datagram, struct slice bytes);
void outbound_take_frame(struct node *node, uint64_t from, uint32_t hops, struct slice payload); /* FRAME_GOSSIP */

#endif
