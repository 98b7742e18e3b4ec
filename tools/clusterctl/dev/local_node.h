/* Starts the node of `clusterctl dev`, and finds out when it is ready. */
#ifndef CLUSTERCTL_DEV_LOCAL_NODE_H
#define CLUSTERCTL_DEV_LOCAL_NODE_H

#include "command.h"
#include "monitor.h"

/* The path of clusterd, which the caller frees. Prints an error and returns NULL if there is none. */
char *local_node_find_daemon(void);
/* Finds clusterd and starts it. Prints an error and returns false if it cannot. */
bool local_node_start(struct monitor *monitor, const char *data_dir);
/* Waits briefly for the node. Once it is ready, prints the link to its web UI and returns 0. Otherwise returns an ERR_
 * code, with the details in the context. No connection stays open, so the caller may fork. */
int local_node_announce(struct context *context, const char *data_dir);

#endif
