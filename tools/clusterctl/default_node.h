/* Chooses the node to ask, and the token. */
#ifndef CLUSTERCTL_DEFAULT_NODE_H
#define CLUSTERCTL_DEFAULT_NODE_H

struct command_line;
struct context;

/* Sets the address and the token from these options, which may be NULL, from a saved context, or from the environment.
 * Returns an exit code. */
int choose_node(struct context *context, const struct command_line *command, const char *name, const char *address,
                const char *token_file);

/* The project's node, then the system service if this user may use its socket, then the default port. The result depends
 * on which sockets exist, and is valid until the next call. */
const char *default_address(void);
/* Call after connecting. Prints a line if the working directory is in a project, but another node was chosen. */
void tell_of_fallback(const struct context *context);

#endif
