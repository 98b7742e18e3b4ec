/* Ends a personal task that has exceeded its memory, without killing the script around the program that is to blame.
 *
 * Only the largest process is killed at first, by the kernel where that enforces the limit, and otherwise by the node.
 * The rest of the task then has a few seconds, in which a script can record the failure. */
#include "executor/tasks/allocations_internal.h"

#include "records/personal_task.h"

#include <signal.h>
#include <stdio.h>

#define CLEAN_UP_MS 5000
#define KERNEL_LOOK_MS 2000

static bool is_doomed(const struct task *task)
{
	return task->report.out_of_memory;
}

static void on_time(void *context)
{
	struct task *task = context;
	if (task->supervised == NULL)
		return;
	if (is_doomed(task)) {
		task_stop(task);
		supervised_kill(task->supervised);
	} else if (supervised_was_out_of_memory(task->supervised)) {
		task_memory_exceeded(task, 0, "the kernel has killed one of its processes");
	} else {
		loop_timer_set(task->memory_timer, loop_now(task->allocations->loop) + KERNEL_LOOK_MS);
	}
}

static void wake_in(struct task *task, msec delay)
{
	if (task->memory_timer == NULL)
		task->memory_timer = loop_timer_create(task->allocations->loop, on_time, task);
	loop_timer_set(task->memory_timer, loop_now(task->allocations->loop) + delay);
}

void task_memory_watch_kernel(struct task *task)
{
	wake_in(task, KERNEL_LOOK_MS);
}

void task_memory_exceeded(struct task *task, pid_t largest, const char *why)
{
	if (!is_doomed(task)) {
		task->report.out_of_memory = true;
		task->report.end_cause = END_CAUSE_OUT_OF_MEMORY;
		snprintf(task->text, sizeof task->text, "out of memory: %s", why);
		task_reason_write(task->directory, task->text, task->report.end_cause);
		task_note_usage(task, (struct program_usage){.peak_memory = task->order->memory});
		sigqueue(task->pid, PERSONAL_MEMORY_SIGNAL, (union sigval){0});
		wake_in(task, CLEAN_UP_MS);
	}
	if (largest > 0)
		kill(largest, SIGKILL);
}
