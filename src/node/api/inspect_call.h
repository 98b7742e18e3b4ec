/* Serves InspectCall, from which `workflow recreate` rebuilds the working directory of a call. */
#ifndef CLUSTERD_NODE_API_INSPECT_CALL_H
#define CLUSTERD_NODE_API_INSPECT_CALL_H

#include "node/api/internal.h"

int inspect_call(struct node *node, const Clusterd__Wire__InspectCall *what, struct buffer *out, struct error *error);

#endif
