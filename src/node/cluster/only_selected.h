/* Agents with the option only-selected. A leader of an earlier release would ignore their tag and give them any work.
 * So until every server has FEATURE_ONLY_SELECTED, such an agent offers no slots, and gossips KEY_FULL, for which every
 * release keeps tasks away. It starts in that state, because it does not know the servers yet. */
#ifndef CLUSTERD_NODE_CLUSTER_ONLY_SELECTED_H
#define CLUSTERD_NODE_CLUSTER_ONLY_SELECTED_H

#include "node/node_internal.h"
#include "records/node_tags.h"

#define KEY_AWAITS_UPGRADE "awaits-upgrade" /* gossip: "1" in that state */

bool only_selected_in(const char *tags); /* a JSON object */
bool only_selected_member(const struct gossip_member *member);
bool only_selected_awaits_upgrade(const struct node *node, uint64_t member);
void only_selected_review(struct node *node); /* about every second */

#endif
