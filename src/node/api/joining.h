/* Private to the API part: what `status --wait` waits for. node.h declares node_has_joined. */
#ifndef CLUSTERD_NODE_API_JOINING_H
#define CLUSTERD_NODE_API_JOINING_H

#include "node/node_internal.h"

/* Appends the fields of the status that say what the node still lacks. */
void joining_status(const struct node *node, struct buffer *out);

#endif
