/* Chooses a node when no option or environment variable names one. */
#ifndef CLUSTERCTL_DEFAULT_NODE_H
#define CLUSTERCTL_DEFAULT_NODE_H

struct context;

/* The project's node, then the system service if this user may use its socket, then the default port. The result depends
 * on which sockets exist, and is valid until the next call. */
const char *default_address(void);
/* Call after connecting. Prints a line if the working directory is in a project, but another node was chosen. */
void tell_of_fallback(const struct context *context);

#endif
