/* Decides which tasks a personal token may enter, signal and read. An agent has no catalog, so the task's node decides
 * from the task's own record. */
#ifndef CLUSTERD_EXECUTOR_TASKS_TASK_PERSONAL_H
#define CLUSTERD_EXECUTOR_TASKS_TASK_PERSONAL_H

#include "executor/tasks/allocations.h"

/* Returns ERR_DENIED unless the allocation is a personal task of this Unix user, and runs neither as root nor as the
 * node's own user. The task may have ended. */
int allocations_check_person(struct allocations *allocations, uint64_t id, struct slice user, struct error *error);
/* Returns ERR_DENIED unless the allocation is a task of this job. */
int allocations_check_group(struct allocations *allocations, uint64_t id, uint64_t job, struct error *error);
/* Returns the whole CPUs of a personal task that runs, or 0 for any other task. */
uint32_t allocations_personal_cpus(struct allocations *allocations, uint64_t id);
/* Returns a task of that job which runs on this node, or 0. */
uint64_t allocations_running_task_of(struct allocations *allocations, uint64_t job);
/* Notes that the client of an attached task has asked for its output. */
void allocations_hear_client(struct allocations *allocations, uint64_t id);

#endif
