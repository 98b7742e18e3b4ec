/* What others want to know of the tasks that are here. */
#include "executor/tasks/allocations_internal.h"

#include <stdio.h>
#include <unistd.h>

uint32_t allocations_running(const struct allocations *allocations)
{
	uint32_t count = 0;
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next)
		count += task->state != TASK_ENDED;
	return count;
}

int allocations_find_process(const struct allocations *allocations, uint64_t id, char *ret_path, size_t size, int *ret_pid,
                             struct error *error)
{
	const struct task *task;
	HASH_FIND(hh, allocations->tasks, &id, sizeof id, task);
	if (task == NULL)
		return error_set(error, ERR_NOT_FOUND, "allocation %llu is not running on %s", (unsigned long long)id,
		                 allocations->options.node_name);
	if (task->state != TASK_RUNNING || task->pid <= 0)
		return error_set(error, ERR_CONFLICT, "allocation %llu is not running", (unsigned long long)id);
	snprintf(ret_path, size, "%s", task->directory);
	*ret_pid = task->pid;
	return 0;
}

int allocations_find_output(const struct allocations *allocations, uint64_t id, char *ret_path, size_t size, bool *ret_ended,
                            struct error *error)
{
	const struct task *task;
	HASH_FIND(hh, allocations->tasks, &id, sizeof id, task);
	if (task != NULL)
		snprintf(ret_path, size, "%s", task->directory);
	else if (!retention_has(allocations->retention, id, ret_path, size))
		return error_set(error, ERR_NOT_FOUND, "the output of allocation %llu is no longer stored on %s",
		                 (unsigned long long)id, allocations->options.node_name);
	*ret_ended = task == NULL || task->state == TASK_ENDED;
	return 0;
}

struct slice allocations_job_name(const struct allocations *allocations, uint64_t id, int pid)
{
	const struct task *task = allocations->tasks;
	pid_t session = id == 0 && pid > 0 && task != NULL ? getsid(pid) : -1;
	if (session <= 0)
		HASH_FIND(hh, allocations->tasks, &id, sizeof id, task);
	while (session > 0 && task != NULL && (task->supervised == NULL || task->pid != session))
		task = task->hh.next;
	return task != NULL ? to_slice(task->order->job_name) : SLICE("");
}
