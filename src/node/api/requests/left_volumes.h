/* Runs the guard of a registration (coordinator/state/projects/guard.h) on the leader. If the guard must know whether some
 * volumes are written, the request waits while a survey asks their nodes, and is then handled again from the start. */
#ifndef CLUSTERD_NODE_API_REQUESTS_LEFT_VOLUMES_H
#define CLUSTERD_NODE_API_REQUESTS_LEFT_VOLUMES_H

#include "node/api/request.h"

/* Returns whether the command may be proposed, and appends the guard's warnings. Otherwise the request has been refused, or
 * waits. A dry run of a project gets its plan as the response, with `warnings` among its diagnostics. */
bool request_passes_guard(const struct request *request, const Log__Entry *command, const struct registration *trial,
                          struct buffer *warnings);

void surveys_answered(struct node *node, uint32_t stream, const Clusterd__Wire__Response *response,
                      struct slice payload);
void surveys_turn(struct node *node, msec now);
msec surveys_deadline(const struct node *node);
void surveys_destroy(struct node *node);

#endif
