/* What a node still holds (ListHoldings in wire.proto), for the commands that take one out of service. */
#ifndef CLUSTERCTL_CLUSTER_HOLDINGS_H
#define CLUSTERCTL_CLUSTER_HOLDINGS_H

#include "command.h"

/* By the node's name or id. Empty if the cluster does not respond. */
struct slice holdings_of(struct context *context, const char *node);
/* The names in one of its lists, such as "tasks", separated by commas. */
const char *holdings_names(struct context *context, struct slice holdings, const char *list);
/* Prints "NODE: WHAT: NAMES", unless the list is empty. */
void holdings_print(struct context *context, struct slice holdings, const char *list, const char *what);
void holdings_warn(struct context *context, const char *node, struct slice holdings);
/* Prints only the part of that which costs no data: unused copies of volumes, and jobs that need the node. */
void holdings_print_leftovers(struct context *context, struct slice holdings);

#endif
