/* Private to this directory. The functions for handlers are declared in request.h. */
#ifndef CLUSTERD_NODE_API_COMMIT_WAITS_H
#define CLUSTERD_NODE_API_COMMIT_WAITS_H

#include "node/api/request.h"

/* Sends the response when all that was applied is committed. */
void commit_hold_response(struct node *node, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__Response *response, struct slice payload);

#endif
