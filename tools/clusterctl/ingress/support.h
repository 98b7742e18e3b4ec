/* The `ingress` commands. This header is private to the directory. The ingress itself is in src/ingress. */
#ifndef CLUSTERCTL_INGRESS_SUPPORT_H
#define CLUSTERCTL_INGRESS_SUPPORT_H

#include "ask.h"

#include "ingress/ingress.h"

/* support.c: as need_client. The node lasts as long as the command. */
int need_ingress_node(struct context *context, struct ingress_node **ret_node);
/* old_status.c: fills in the table for an ingress of release 0.4, with its authority or all else. Returns an exit code. */
int old_ingress_read(struct context *context, struct ingress_node *node, struct ingress_table *table, bool authority);

#endif
