/* Measures running tasks, and lists and signals their processes. */
#ifndef CLUSTERD_EXECUTOR_TASKS_TASK_USAGE_H
#define CLUSTERD_EXECUTOR_TASKS_TASK_USAGE_H

#include "executor/tasks/allocations.h"

#include "base/arena.h"
#include "process/resident.h"

struct task_usage {
	uint64_t id;
	const char *job; /* its name; that of a personal job is followed by #ID */
	uint32_t version;
	bool adopted;         /* an earlier daemon started it */
	pid_t pid;            /* 0: it does not run */
	uint64_t peak_memory; /* task_usage_prepare sets this to the most of the earlier samples. */
	msec span;            /* It also sets the time since the sample before the last, */
	uint64_t cpu_ms_then; /* and the CPU time in that sample. */
	/* The measurements. */
	pid_t supervisor; /* 1 or less: the task has exited, and the others mean nothing */
	uint64_t cpu_ms;  /* since it started */
	struct resident memory;
};

/* Lists the tasks of this node, in the arena, until their end is acknowledged. */
struct task_usage *task_usage_list(const struct allocations *allocations, struct arena *arena, size_t *ret_count);
/* Fills in the measurements, and reorders the list. It blocks, on any thread. */
void task_usage_sample(struct task_usage *all, size_t count);
/* Counts the samples of that time towards the tasks' present use of CPU, and towards what they report when they end. The
 * kernel knows the peak of only their largest process. */
void task_usage_keep(const struct allocations *allocations, const struct task_usage *all, size_t count, msec time);
/* The CPU time in ms that a task has used since an earlier sample. If that lacks it: since it started, or 0 if it was
 * adopted. */
uint64_t task_usage_cpu_since(const struct task_usage *task, const struct task_usage *earlier, size_t count);
/* Visits the directories that running tasks write to, which may not exist. A shared volume comes once for each task. */
void task_usage_directories(const struct allocations *allocations,
                            void (*each)(void *context, struct slice job, const char *path), void *context);

/* Appends what task_usage_measure needs to know of this node's tasks of a job. */
void task_usage_prepare(const struct allocations *allocations, uint64_t job, struct buffer *tasks);
/* Replaces that by the JSON of ReadOutput.usage_of_job. It reads /proc, on any thread. */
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
