/* Tells in advance whether this node would start a task, so that its volume is not moved here in vain. */
#ifndef CLUSTERD_EXECUTOR_TASKS_START_CHECK_H
#define CLUSTERD_EXECUTOR_TASKS_START_CHECK_H

#include "executor/tasks/allocations.h"

/* `packed` is a valid TaskOrder with `isolation`. This blocks, and may run on any thread. ERR_DENIED. */
int allocations_check_start(const struct allocations *allocations, struct slice packed, struct error *error);

#endif
