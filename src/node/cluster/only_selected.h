/* Recognizes the agents that have the option only-selected. */
#ifndef CLUSTERD_NODE_CLUSTER_ONLY_SELECTED_H
#define CLUSTERD_NODE_CLUSTER_ONLY_SELECTED_H

#include "node/node_internal.h"
#include "records/node_tags.h"

bool only_selected_in(const char *tags); /* a JSON object */
bool only_selected_member(const struct gossip_member *member);

#endif
