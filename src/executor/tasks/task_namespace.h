/* Tells the namespace of a task on its own node, which may have no catalog. */
#ifndef CLUSTERD_EXECUTOR_TASKS_TASK_NAMESPACE_H
#define CLUSTERD_EXECUTOR_TASKS_TASK_NAMESPACE_H

#include "executor/tasks/allocations.h"

/* These return true if the node has that task, or one of that job, and its job's name lacks this prefix. For the first,
 * the task may have ended. */
bool allocation_is_foreign(struct allocations *allocations, uint64_t id, struct slice prefix);
bool allocations_job_is_foreign(const struct allocations *allocations, uint64_t job, struct slice prefix);

#endif
