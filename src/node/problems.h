/* The leader's regular look for problems, which coordinator/problems/list.h describes. */
#ifndef CLUSTERD_NODE_PROBLEMS_H
#define CLUSTERD_NODE_PROBLEMS_H

#include "node/node_internal.h"

void problems_turn(struct node *node);
void problems_job_changed(struct node *node, uint64_t job);
msec problems_deadline(const struct node *node);
void problems_forget(struct node *node); /* the node has stopped leading */

#endif
