/* Measures the CPU and memory of running tasks, on request. */
#ifndef CLUSTERD_EXECUTOR_TASKS_TASK_USAGE_H
#define CLUSTERD_EXECUTOR_TASKS_TASK_USAGE_H

#include "base/buffer.h"

struct allocations;

/* Appends what task_usage_measure needs to know of this node's tasks of a job. */
void task_usage_prepare(const struct allocations *allocations, uint64_t job, struct buffer *tasks);
/* Replaces that by the JSON of ReadOutput.usage_of_job. It blocks for a quarter of a second, on any thread. */
void task_usage_measure(struct buffer *tasks);

/* task_prepare.c. The same two steps for ReadOutput.prepared_of_job; the second reads whole directories. */
void task_prepared_locate(const struct allocations *allocations, const char *job, struct buffer *builds);
void task_prepared_measure(struct buffer *builds);

#endif
