/* Stops a task so that its volumes can be copied at rest. */
#ifndef CLUSTERD_EXECUTOR_TASKS_TASK_PAUSE_H
#define CLUSTERD_EXECUTOR_TASKS_TASK_PAUSE_H

#include "executor/tasks/allocations.h"

#define EVERY_TASK UINT32_MAX

/* Sends the stop signal to a task of a job with volumes, or to EVERY_TASK of it on this node. The leader starts them
 * again as after any exit. Returns whether one has yet to exit. */
bool allocations_stop_for_backup(struct allocations *allocations, struct slice job, uint32_t index);
/* The same for a job that mounts a host path, by its id. */
bool allocations_stop_job_for_backup(struct allocations *allocations, uint64_t job);
/* While this path is held like a volume, no task of that job starts. The caller frees it. */
char *task_pause_path(const char *volume_directory, uint64_t job);

struct task;
void task_stop_for_copy(struct task *task); /* the same for one task */
/* Whether that function has stopped the task, possibly in an earlier daemon. */
bool task_is_backup_stop(const struct task *task);

#endif
