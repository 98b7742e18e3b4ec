/* Whether a node can serve the requests that need the cluster. Clients ask this in order to choose among their
 * addresses, so the answer decides no result. */
#ifndef CLUSTERD_NODE_AVAILABILITY_H
#define CLUSTERD_NODE_AVAILABILITY_H

struct node;

/* NULL if it can; otherwise the reason, as a constant text that any client may see. */
const char *node_unavailable(const struct node *node);

#endif
