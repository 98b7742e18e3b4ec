/* Chooses the namespace of a command. The node enforces the rules of namespaces. This adds what the node cannot see: that
 * a command made of ordinary requests is for the whole cluster, and that an id was looked up by a stored name. */
#ifndef CLUSTERCTL_CHOSEN_NAMESPACE_H
#define CLUSTERCTL_CHOSEN_NAMESPACE_H

#include "command.h"

/* Sets context->namespace, which has that of the saved context so far. `given` is the option, or NULL. `values` and
 * `flags` are those of `arguments`; a command that needs a stored name gets it there. Returns an exit code. */
int choose_namespace(struct context *context, const struct arguments *arguments, const char *given, const char **values,
                     const char **flags);
/* Call this for each client that may send a change. */
void apply_namespace_rules(struct client *client);
/* Call this after a name or a key has been turned into an id. If it is a stored name, the command can then only read,
 * because the node would not see that name. Returns an exit code. */
int note_looked_up_name(struct context *context, const char *name);

#endif
