/* Warns once for each process that has a reused call whose command or `env` names a path on the host. The content at such a
 * path is not in the call's key, so the result may be stale. */
#ifndef CLUSTERCTL_HOST_PATHS_H
#define CLUSTERCTL_HOST_PATHS_H

#include "command.h"

struct forecast;

void host_paths_warn_of_instance(struct context *context, uint64_t id);
void host_paths_warn_of_forecast(const struct forecast *forecast);

#endif
