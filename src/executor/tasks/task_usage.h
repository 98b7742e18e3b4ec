/* Measures running tasks, and lists and signals their processes, on request. */
#ifndef CLUSTERD_EXECUTOR_TASKS_TASK_USAGE_H
#define CLUSTERD_EXECUTOR_TASKS_TASK_USAGE_H

#include "executor/tasks/allocations.h"

/* Appends what task_usage_measure needs to know of this node's tasks of a job. */
void task_usage_prepare(const struct allocations *allocations, uint64_t job, struct buffer *tasks);
/* Replaces that by the JSON of ReadOutput.usage_of_job. It blocks for a quarter of a second, on any thread. */
void task_usage_measure(struct buffer *tasks);

/* task_prepare.c. The same two steps for ReadOutput.prepared_of_job; the second reads whole directories. */
void task_prepared_locate(const struct allocations *allocations, const char *job, struct buffer *builds);
void task_prepared_measure(struct buffer *builds);

/* task_processes.c. The process of the task's command; 0: it does not run. */
int task_process(struct allocations *allocations, uint64_t id);
/* See TaskControl in wire.proto. */
int task_signal(struct allocations *allocations, uint64_t id, int number, msec grace, struct error *error);
/* Appends the JSON of that process and its descendants. It blocks, on any thread. */
void task_list_processes(int command, struct buffer *out);

#endif
