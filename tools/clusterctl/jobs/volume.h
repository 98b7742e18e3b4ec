/* What volume.c shares with `compose`. */
#ifndef CLUSTERCTL_JOBS_VOLUME_H
#define CLUSTERCTL_JOBS_VOLUME_H

#include "command.h"

#define VOLUME_ACTION(name) CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_##name

/* The id of the node that the client is connected to, or 0 with a message in the context. */
uint64_t volume_own_node(struct context *context);
int run_volume_create(struct context *context, const struct arguments *arguments);

#endif
