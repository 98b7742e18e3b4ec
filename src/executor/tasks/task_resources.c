/* Decides how a task's limits are enforced: by its cgroup where possible, otherwise by the measurements of task_limits.c. Also checks
 * that its ports are free, and passes on the deadline of a fenced task, which its supervisor enforces. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "process/supervisor.h"
#include "sandbox/process_table.h"

#include <errno.h>

static uint64_t uncounted_processes(const struct task *task)
{
	bool forwarded = task_has_network(task->order) && !task_in_cluster_network(task->order);
	uint64_t network = forwarded ? ISOLATION_NETWORK_PROCESSES : 0;
	if (task->record.has_own_tmp && task->record.processes != 0)
		return PROCESS_TABLE_HELPERS;
	return task->record.sandbox && task->record.processes != 0 ? ISOLATION_SANDBOX_PROCESSES + network : 0;
}

struct cgroup_limits task_cgroup_limits(const struct task *task)
{
	/* pids.max only makes fork fail. It is set higher, so that the task exceeds its own limit and is killed with a clear message. */
	uint64_t processes = 2 * task->record.processes + uncounted_processes(task);
	if (processes != 0 && task->record.image.len != 0)
		processes += ISOLATION_RUNTIME_THREADS;
	return (struct cgroup_limits){.cpu = task->order->cpu,
	                              .cpu_limit = task->order->cpu_limit,
	                              .memory = task->order->memory,
	                              .spares_others = task->order->personal != NULL,
	                              .processes = processes};
}

/* A restart of the service resets the cgroups of running tasks. Their limits can be restored, but the kernel then counts only memory
 * that is allocated afterwards, so adopted tasks are measured as well. */
void task_enforce_limits(struct task *task)
{
	const struct cgroup_limits limits = task_cgroup_limits(task);
	bool by_kernel = (task->adopted || limits.memory > 0) && supervised_limit(task->supervised, &limits);
	uint64_t uncounted = uncounted_processes(task);
	const struct task_limit limit = {
		.id = task->id,
		.pid = task->pid,
		.directory = mem_format("%s/work", task->directory),
		.processes = task->record.processes,
		.uncounted = uncounted > 0 && isolation_runs_process_one(task->pid) ? uncounted - 1 : uncounted,
		.disk = task->order->disk,
		.root_disk = task->record.root_disk,
		.memory = by_kernel && !task->adopted ? 0 : limits.memory,
	};
	task_limits_add(task->allocations->limits, &limit);
	mem_free(limit.directory);
	if (by_kernel && limits.spares_others)
		task_memory_watch_kernel(task);
}

static bool is_in_use(uint16_t port)
{
	static const char *const wildcards[] = {"0.0.0.0:1", "[::]:1"};
	struct address any;
	for (size_t i = 0; i < sizeof wildcards / sizeof *wildcards; i++) {
		address_parse(wildcards[i], &any);
		if (address_try_bind(&any, port, SOCK_STREAM) == EADDRINUSE ||
		    address_try_bind(&any, port, SOCK_DGRAM) == EADDRINUSE)
			return true;
	}
	return false;
}

uint16_t task_port_in_use(const Clusterd__Wire__TaskOrder *order)
{
	for (uint32_t i = 0; i < order->n_ports; i++) {
		if ((order->assigned_ports >> i & 1) != 0 && is_in_use((uint16_t)order->ports[i]->number))
			return (uint16_t)order->ports[i]->number;
	}
	return 0;
}

void allocations_extend(struct allocations *allocations, uint64_t id, msec deadline)
{
	struct task *task;
	HASH_FIND(hh, allocations->tasks, &id, sizeof id, task);
	if (task == NULL)
		return;
	if (task->holds_order && task->deadline > loop_now(allocations->loop) && task->deadline < deadline)
		task->deadline = deadline;
	if (task->supervised != NULL)
		supervised_extend(task->supervised, deadline);
}
