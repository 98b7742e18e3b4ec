/* Turns the node's options into its isolation policy. */
#ifndef CLUSTERD_DAEMON_SERVICES_NODE_ISOLATION_H
#define CLUSTERD_DAEMON_SERVICES_NODE_ISOLATION_H

#include "daemon/config.h"
#include "executor/calls/isolation_policy.h"

/* ERR_INVALID: the sandbox options are wrong. */
int node_isolation_check(const struct config *config, struct error *error);
/* The policy borrows from `config` and `arena`. */
struct isolation_policy node_isolation_policy(const struct config *config, struct arena *arena);
/* Why the node cannot isolate work that has no sandbox; NULL if it can, or need not. Only the first call tries it. */
const char *node_isolation_obstacle(const struct config *config);
/* Creates the hidden directories that may be missing. Work that has started before a directory existed would see it. */
void node_isolation_create_hidden(const struct config *config);
struct isolation_runtime node_isolation_runtime(const struct config *config); /* borrows from it */

#endif
