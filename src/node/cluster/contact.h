/* Whether this node is in contact with each member. It is while its connection to the member and the member's connection to
 * it are both acknowledged (membership/path.h), directly or through a relay. Gossip plays no part, because its datagrams
 * take other paths than work does. Placement, dispatch, lost_after and the problems all read this. */
#ifndef CLUSTERD_NODE_CLUSTER_CONTACT_H
#define CLUSTERD_NODE_CLUSTER_CONTACT_H

#include "node/node_internal.h"

void contact_set_connected(struct node *node, uint64_t member, bool connected);
void contact_set_path(struct node *node, uint64_t member, struct path_state path);

bool contact_has(const struct node *node, uint64_t member); /* true for this node itself */
/* A connection is open, so that frames can be sent, whether or not they arrive. */
bool contact_is_connected(const struct node *node, uint64_t member);
/* Either direction is known not to work. Unlike !contact_has, this is false for a member that was never dialed. */
bool contact_is_silent(const struct node *node, uint64_t member);
struct path_state contact_path(const struct node *node, uint64_t member);
/* When the work of the member is given up; MSEC_NEVER while it is in contact. */
msec contact_deadline(const struct node *node, uint64_t member, msec leading_since, msec lost_after);

#endif
