/* The commands `namespace list` and `namespace delete`. */
#ifndef CLUSTERCTL_NAMESPACES_H
#define CLUSTERCTL_NAMESPACES_H

#include "command.h"

int run_namespace_list(struct context *context, const struct arguments *arguments);
int run_namespace_delete(struct context *context, const struct arguments *arguments);

#endif
