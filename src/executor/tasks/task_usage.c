/* See task_usage.h. The figures come from /proc and cover all processes below the task's supervisor, so they do not
 * depend on cgroups. Memory is counted as for the limit: anonymous and shared pages, each once. */
#include "executor/tasks/task_usage.h"

#include "base/json_writer.h"
#include "executor/tasks/allocations_internal.h"
#include "process/resident.h"

#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define INTERVAL_MS 250

struct measured {
	pid_t supervisor; /* 0: the task has exited */
	pid_t pid;
	uint64_t id;
	uint64_t ticks[2];
	struct resident memory;
};

void task_usage_prepare(const struct allocations *allocations, uint64_t job, struct buffer *tasks)
{
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		const struct measured entry = {.pid = task->pid, .id = task->id};
		if (task_job(task) == job && task->supervised != NULL && task->pid > 0)
			buffer_append(tasks, &entry, sizeof entry);
	}
}

static int by_supervisor(const void *left, const void *right)
{
	return ((const struct measured *)left)->supervisor - ((const struct measured *)right)->supervisor;
}

static void add_up(const struct processes *processes, struct measured *all, size_t count, size_t sample)
{
	for (size_t i = 0; i < processes->count; i++) {
		const struct process *above = &processes->all[i];
		struct measured *owner = NULL;
		for (size_t steps = 0; owner == NULL && above != NULL && above->parent > 1 && steps < processes->count;
		     steps++) {
			owner = bsearch(&(struct measured){.supervisor = above->parent}, all, count, sizeof *all,
			                by_supervisor);
			above = processes_find(processes, above->parent);
		}
		if (owner != NULL)
			owner->ticks[sample] += processes->all[i].ticks;
		if (owner != NULL && sample == 1)
			resident_add(&owner->memory, &processes->all[i]);
	}
}

static double seconds(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* Returns the seconds between the two samples. */
static double sample_twice(struct measured *all, size_t count)
{
	struct processes processes = {0};
	double start = seconds();
	processes_list(&processes);
	for (size_t i = 0; i < count; i++) {
		const struct process *command = processes_find(&processes, all[i].pid);
		all[i].supervisor = command != NULL ? command->parent : 0;
	}
	qsort(all, count, sizeof *all, by_supervisor);
	add_up(&processes, all, count, 0);
	usleep(INTERVAL_MS * 1000);
	double elapsed = seconds() - start;
	processes_list(&processes);
	add_up(&processes, all, count, 1);
	processes_finish(&processes);
	return elapsed;
}

void task_usage_measure(struct buffer *tasks)
{
	struct measured *all = (struct measured *)(void *)tasks->data;
	size_t count = tasks->size / sizeof *all;
	struct buffer out = BUFFER_EMPTY;
	struct json_writer json = {.out = &out};
	uint64_t per_second = (uint64_t)sysconf(_SC_CLK_TCK);
	double elapsed = count > 0 ? sample_twice(all, count) : 1;
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < count; i++) {
		uint64_t ticks = all[i].ticks[1] > all[i].ticks[0] ? all[i].ticks[1] - all[i].ticks[0] : 0;
		uint64_t percent = (uint64_t)(100 * (double)ticks / (double)per_second / elapsed + 0.5);
		if (all[i].supervisor <= 1)
			continue;
		all[i].memory.files = resident_of_root(all[i].pid);
		json_begin_object(&json, NULL);
		json_write_uint(&json, "allocation", all[i].id);
		json_write_double(&json, "cpu", (double)percent / 100);
		json_write_uint(&json, "cpu_ms", all[i].ticks[1] * 1000 / per_second);
		json_write_uint(&json, "memory", resident_total(&all[i].memory));
		json_end_object(&json);
	}
	json_end_array(&json);
	buffer_finish(tasks);
	*tasks = out;
}
