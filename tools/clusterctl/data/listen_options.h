/* Where a publisher or a service listens: the options --listen, --advertise and --reachable. */
#ifndef CLUSTERCTL_LISTEN_OPTIONS_H
#define CLUSTERCTL_LISTEN_OPTIONS_H

#include "command.h"

/* Connects to the node, and returns an exit code. An address is NULL for the default, and lives as long as `context`. */
int listen_options_read(struct context *context, const struct arguments *arguments, const char **ret_listen,
                        const char **ret_advertise);
/* Takes the result of clusterd_publisher_warning or clusterd_service_warning. */
void warn_if_unreachable(const char *reason);

#endif
