/* The choice of a namespace, and the commands `namespace list` and `namespace delete`. */
#ifndef CLUSTERCTL_NAMESPACES_H
#define CLUSTERCTL_NAMESPACES_H

#include "command.h"

/* Sets context->namespace, which has that of the saved context so far. `given` is the option, or NULL. */
int choose_namespace(struct context *context, const struct command_line *command, const char *given);
/* Without a namespace, a command that changes many things at once gets `default`, or the namespace of a stored name in
 * `--process`. That name is then shortened in `flags`, the values of the command's options. */
void keep_to_one_namespace(struct context *context, const struct arguments *arguments, const char **flags);

int run_namespace_list(struct context *context, const struct arguments *arguments);
int run_namespace_delete(struct context *context, const struct arguments *arguments);

#endif
