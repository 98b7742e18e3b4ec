/* See task_pause.h. */
#include "executor/tasks/task_pause.h"

#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "os/log.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define MARK_PATH "%s/backup-stop" /* an empty file in the task's directory */

void task_stop_for_copy(struct task *task)
{
	char path[PATH_MAX];
	if (task->stopping)
		return;
	snprintf(path, sizeof path, MARK_PATH, task->directory);
	int file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (file >= 0)
		close(file);
	else
		log_write(LOG_WARNING, "jobs", "cannot write %s: %s", path, strerror(errno));
	task_stop_because(task, "backup", "it was stopped so that its volume could be copied");
}

bool task_is_backup_stop(const struct task *task)
{
	char path[PATH_MAX];
	snprintf(path, sizeof path, MARK_PATH, task->directory);
	return access(path, F_OK) == 0;
}

bool allocations_stop_for_backup(struct allocations *allocations, struct slice job, uint32_t index)
{
	bool running = false;
	for (struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->supervised != NULL && (index == EVERY_TASK || task->order->task == index) &&
		    task_has_volumes_of(task, job)) {
			task_stop_for_copy(task);
			running = true;
		}
	}
	return running;
}

bool allocations_stop_job_for_backup(struct allocations *allocations, uint64_t job)
{
	bool running = false;
	for (struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->supervised != NULL && task->order->job == job) {
			task_stop_for_copy(task);
			running = true;
		}
	}
	return running;
}

char *task_pause_path(const char *volume_directory, uint64_t job)
{
	return mem_format("%s/job-%llu", volume_directory, (unsigned long long)job);
}
