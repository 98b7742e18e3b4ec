/* The leader's part in projects: it decides when it is the turn of each step (coordinator/state/projects/projects.h). */
#ifndef CLUSTERD_NODE_PROJECTS_H
#define CLUSTERD_NODE_PROJECTS_H

#include "node/node_internal.h"

void projects_wake(struct node *node); /* a project has changed, or this node has begun to lead */
void projects_turn(struct node *node);
msec projects_deadline(const struct node *node);

#endif
