/* See task_namespace.h. */
#include "executor/tasks/task_namespace.h"

#include "executor/tasks/allocations_internal.h"

#include <limits.h>

static bool is_foreign(const Clusterd__Wire__TaskOrder *order, struct slice prefix)
{
	return !slice_equal(order != NULL ? name_prefix(to_slice(order->job_name)) : SLICE(""), prefix);
}

bool allocation_is_foreign(struct allocations *allocations, uint64_t id, struct slice prefix)
{
	const struct task *task = task_find(allocations, id);
	struct arena arena = {0};
	char directory[PATH_MAX];
	bool ended;
	if (task != NULL && task->order != NULL)
		return is_foreign(task->order, prefix);
	if (allocations_find_output(allocations, id, directory, sizeof directory, &ended, NULL) != 0)
		return false;
	const Clusterd__Wire__TaskRecord *record = task_record_read(directory, &arena);
	bool result = is_foreign(record != NULL ? record->order : NULL, prefix);
	arena_finish(&arena);
	return result;
}

bool allocations_job_is_foreign(const struct allocations *allocations, uint64_t job, struct slice prefix)
{
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task_job(task) == job)
			return is_foreign(task->order, prefix);
	}
	return false;
}
