/* See task_namespace.h. */
#include "executor/tasks/task_namespace.h"

#include "executor/calls/attachments.h"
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

struct search {
	struct allocations *allocations;
	struct slice prefix;
};

/* The user is "job NAME". Without it, the task's record is read. */
static bool is_in_namespace(void *context, uint64_t id, const char *user)
{
	const struct search *search = context;
	const char *name = strchr(user, ' ');
	return name != NULL ? name_has_prefix(slice_of(name + 1), search->prefix)
	                    : !allocation_is_foreign(search->allocations, id, search->prefix);
}

/* The leader's list of tasks has stopped those that a returning node still has. */
bool allocations_clean_namespace(struct allocations *allocations, struct slice prefix)
{
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (!is_foreign(task->order, prefix))
			return false;
	}
	attachments_clear(allocations->attachments);
	retention_delete_matching(allocations->retention, is_in_namespace, &(struct search){allocations, prefix});
	return true;
}
