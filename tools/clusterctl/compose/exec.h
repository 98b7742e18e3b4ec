/* What `compose exec` and `compose run` share. Private to this directory. */
#ifndef CLUSTERCTL_COMPOSE_EXEC_H
#define CLUSTERCTL_COMPOSE_EXEC_H

#include "compose.h"
#include "jobs/exec.h"

/* As exec_describe, with a terminal if this is one, or as --tty and --no-tty say. */
bool compose_describe_command(struct compose *compose, struct exec_call *ret_call);

#endif
