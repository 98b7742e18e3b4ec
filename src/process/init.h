/* The duties of process 1, for a daemon that is the first process of a container. */
#ifndef CLUSTERD_PROCESS_INIT_H
#define CLUSTERD_PROCESS_INIT_H

#include <stdbool.h>

/* Does nothing unless this is process 1. Otherwise it forks and returns in the child. The parent reaps orphaned processes, forwards
 * SIGTERM, SIGINT and SIGHUP to the child, and exits with the child's status. Call it before any thread is started.
 * Returns 0, or −1 with errno if it cannot fork. */
int init_if_first_process(void);
/* Whether it has forked. All processes of the container then end when this one does. */
bool init_is_running(void);

#endif
