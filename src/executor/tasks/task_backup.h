/* The tasks of the backup jobs (workflow/jobs/backup_jobs.h) do not run their command. The node starts its own executable
 * instead, which needs no clusterctl and no sandbox: that process decides whether it may use the job's variables. */
#ifndef CLUSTERD_EXECUTOR_TASKS_TASK_BACKUP_H
#define CLUSTERD_EXECUTOR_TASKS_TASK_BACKUP_H

#include "executor/tasks/allocations_internal.h"

/* Whether it is such a task, and asks the node for nothing else that would have to be isolated. */
bool task_is_backup(const struct task *task);
/* Replaces the command, and renames the variables. */
void task_backup_describe(const struct allocations_options *options, const Clusterd__Wire__TaskOrder *order,
                          struct supervised_options *how, struct arena *arena);

#endif
