/* See task_usage.h. The figures come from /proc and cover all processes below the task's supervisor, so they do not
 * depend on cgroups. Memory is counted as for the limit: anonymous and shared pages, each once. */
#include "executor/tasks/task_usage.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "executor/tasks/allocations_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define SPAN_MIN_MS 1000 /* CPU time is counted in ticks, which would distort the average of a shorter time. */

/* All personal jobs of one owner have the same name, so their ids tell them apart. */
static const char *name_in_reports(const struct task *task, struct arena *arena)
{
	struct buffer name = BUFFER_EMPTY;
	buffer_append_slice(&name, to_slice(task->order->job_name));
	if (task->order->personal != NULL)
		buffer_format(&name, "#%" PRIu64, task->order->job);
	const char *kept = arena_string(arena, buffer_slice(&name));
	buffer_finish(&name);
	return kept;
}

struct task_usage *task_usage_list(const struct allocations *allocations, struct arena *arena, size_t *ret_count)
{
	struct task_usage *all = arena_alloc(arena, (HASH_COUNT(allocations->tasks) + 1) * sizeof *all);
	*ret_count = 0;
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->order->job_name.len == 0)
			continue; /* its file `order` is damaged */
		all[(*ret_count)++] = (struct task_usage){.id = task->id,
		                                          .job = name_in_reports(task, arena),
		                                          .version = task->order->version,
		                                          .adopted = task->adopted,
		                                          .pid = task->supervised != NULL ? task->pid : 0};
	}
	return all;
}

void task_usage_directories(const struct allocations *allocations,
                            void (*each)(void *context, struct slice job, const char *path), void *context)
{
	static const char *const parts[] = {"work", TASK_ROOT_CHANGES};
	struct arena arena = {0};
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->supervised == NULL || task->order->job_name.len == 0)
			continue;
		struct slice job = slice_of(name_in_reports(task, &arena));
		for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
			char *path = mem_format("%s/%s", task->directory, parts[i]);
			each(context, job, path);
			mem_free(path);
		}
		for (uint32_t i = 0; i < task->volume_count; i++)
			each(context, job, task->volumes[i].path);
	}
	arena_finish(&arena);
}

static int by_supervisor(const void *left, const void *right)
{
	return ((const struct task_usage *)left)->supervisor - ((const struct task_usage *)right)->supervisor;
}

static struct task_usage *owner_of(const struct processes *processes, const struct process *above,
                                   struct task_usage *all, size_t count)
{
	struct task_usage *owner = NULL;
	for (size_t steps = 0; owner == NULL && above != NULL && above->parent > 1 && steps < processes->count;
	     steps++) {
		owner = bsearch(&(struct task_usage){.supervisor = above->parent}, all, count, sizeof *all,
		                by_supervisor);
		above = processes_find(processes, above->parent);
	}
	return owner;
}

void task_usage_sample(struct task_usage *all, size_t count)
{
	struct processes processes = {0};
	uint64_t per_second = (uint64_t)sysconf(_SC_CLK_TCK);
	if (count == 0)
		return;
	processes_list(&processes);
	for (size_t i = 0; i < count; i++) {
		const struct process *command = processes_find(&processes, all[i].pid);
		all[i].supervisor = command != NULL ? command->parent : 0;
		all[i].cpu_ms = 0;
		all[i].memory.files = command != NULL ? resident_of_root(all[i].pid) + resident_of_mounts(all[i].pid)
		                                      : 0;
	}
	qsort(all, count, sizeof *all, by_supervisor);
	for (size_t i = 0; i < processes.count; i++) {
		struct task_usage *owner = owner_of(&processes, &processes.all[i], all, count);
		if (owner == NULL)
			continue;
		owner->cpu_ms += processes.all[i].ticks * 1000 / per_second;
		resident_add(&owner->memory, &processes.all[i]);
	}
	processes_finish(&processes);
}

void task_usage_keep(const struct allocations *allocations, const struct task_usage *all, size_t count, msec time)
{
	for (const struct task_usage *one = all; one < all + count; one++) {
		struct task *task;
		HASH_FIND(hh, allocations->tasks, &one->id, sizeof one->id, task);
		if (task == NULL || task->supervised == NULL || one->supervisor <= 1)
			continue;
		task_note_usage(task, (struct program_usage){one->cpu_ms, resident_total(&one->memory)});
		task->readings[0] = task->readings[1];
		task->readings[1] = (struct cpu_reading){time, one->cpu_ms};
	}
}

uint64_t task_usage_cpu_since(const struct task_usage *task, const struct task_usage *earlier, size_t count)
{
	const struct task_usage *before = count > 0 ? bsearch(task, earlier, count, sizeof *task, by_supervisor) : NULL;
	if (before == NULL || before->id != task->id)
		return task->adopted ? 0 : task->cpu_ms;
	return task->cpu_ms > before->cpu_ms ? task->cpu_ms - before->cpu_ms : 0;
}

void task_usage_prepare(const struct allocations *allocations, uint64_t job, struct buffer *tasks)
{
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		const struct task_usage entry = {.pid = task->pid,
		                                 .id = task->id,
		                                 .peak_memory = task->usage.peak_memory,
		                                 .span = loop_now(allocations->loop) - task->readings[0].time,
		                                 .cpu_ms_then = task->readings[0].cpu_ms};
		if (task_job(task) == job && task->supervised != NULL && task->pid > 0)
			buffer_append(tasks, &entry, sizeof entry);
	}
}

void task_usage_measure(struct buffer *tasks)
{
	struct task_usage *all = (struct task_usage *)(void *)tasks->data;
	size_t count = tasks->size / sizeof *all;
	struct buffer out = BUFFER_EMPTY;
	struct json_writer json = {.out = &out};
	task_usage_sample(all, count);
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < count; i++) {
		if (all[i].supervisor <= 1)
			continue;
		uint64_t used = all[i].cpu_ms > all[i].cpu_ms_then ? all[i].cpu_ms - all[i].cpu_ms_then : 0;
		uint64_t elapsed = (uint64_t)(all[i].span > SPAN_MIN_MS ? all[i].span : SPAN_MIN_MS);
		uint64_t percent = (100 * used + elapsed / 2) / elapsed;
		json_begin_object(&json, NULL);
		json_write_uint(&json, "allocation", all[i].id);
		json_write_double(&json, "cpu", (double)percent / 100);
		json_write_uint(&json, "cpu_ms", all[i].cpu_ms);
		json_write_uint(&json, "memory", resident_total(&all[i].memory));
		json_write_uint(&json, "peak_memory", all[i].peak_memory);
		json_end_object(&json);
	}
	json_end_array(&json);
	buffer_finish(tasks);
	*tasks = out;
}
