/* Decides what the node keeps of a task that has ended. The output of a batch job lasts as long as the job. So does the
 * working directory of a submitted program, which has no other place for its results. Any other task keeps only
 * the log of a failure. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "executor/calls/workdir.h"
#include "records/node_faults.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_submitted(const struct task *task)
{
	return task->order->batch && task->order->program->path.len != 0 && task->order->call->instance == 0;
}

/* The leader asks for all output of a batch job. A personal task writes to its owner's files instead. */
bool task_keeps_output(const struct task *task)
{
	return is_submitted(task) || (task->order->keeps_output && task->order->personal == NULL);
}

/* The task may have replaced the directory with a symbolic link. */
static DIR *open_work(const char *directory)
{
	char *path = mem_format("%s/work", directory);
	int handle = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	mem_free(path);
	return handle >= 0 ? fdopendir(handle) : NULL;
}

/* The program is a hard link to a stored file, unless the task has replaced it. */
static void remove_program(const struct task *task)
{
	struct stat status;
	DIR *work = open_work(task->directory);
	if (work == NULL)
		return;
	char *name = mem_format("%.*s", SLICE_ARGS(to_slice(task->order->program->path)));
	if (fstatat(dirfd(work), name, &status, AT_SYMLINK_NOFOLLOW) == 0 && status.st_nlink > 1 &&
	    (uint64_t)status.st_size == task->order->program->size)
		unlinkat(dirfd(work), name, 0);
	mem_free(name);
	closedir(work);
}

bool task_directory_has_files(const char *directory)
{
	DIR *work = open_work(directory);
	size_t entries = 0; /* including . and .. */
	while (work != NULL && entries <= 2 && readdir(work) != NULL)
		entries++;
	if (work != NULL)
		closedir(work);
	return entries > 2;
}

static bool has_output(const struct task *task, const char *file)
{
	char *path = mem_format("%s/%s", task->directory, file);
	bool found = access(path, F_OK) == 0;
	mem_free(path);
	return found;
}

struct retention_hold task_results_settle(const struct task *task)
{
	const Clusterd__Wire__TaskCall *call = task->order->call;
	if (task_keeps_output(task) &&
	    strncmp(task->text, TASK_FILLED_DISK_REASON, strlen(TASK_FILLED_DISK_REASON)) == 0) {
		retention_large_output(task->directory, true);
	} else if (task_keeps_output(task)) {
		if (is_submitted(task))
			remove_program(task);
		else
			workdirs_remove(task->allocations->workdirs, mem_format("%s/work", task->directory));
		if (task_directory_has_files(task->directory) || has_output(task, "stdout.0") ||
		    has_output(task, "stderr.0"))
			return (struct retention_hold){.kind = HOLD_RESULTS, .owner = task_job(task)};
	}
	if (task->failed && call->instance != 0)
		return (struct retention_hold){HOLD_STEP_FAILURE, call->instance, call->ref, call->attempt};
	return (struct retention_hold){.kind = task->failed ? HOLD_TASK_FAILURE : HOLD_NONE, .owner = task_job(task)};
}

struct retention *allocations_retention(const struct allocations *allocations)
{
	return allocations->retention;
}

int allocations_find_files(struct allocations *allocations, uint64_t id, char **ret_path)
{
	char directory[PATH_MAX];
	if (task_find(allocations, id) != NULL)
		return ERR_BUSY;
	if (retention_find_results(allocations->retention, id) == NULL ||
	    !retention_has(allocations->retention, id, directory, sizeof directory) ||
	    !task_directory_has_files(directory))
		return ERR_NOT_FOUND;
	*ret_path = mem_format("%s/work", directory);
	return 0;
}

int allocations_delete_results(struct allocations *allocations, uint64_t job, uint64_t id)
{
	const struct held_directory *held = retention_find_results(allocations->retention, id);
	if (held != NULL && held->hold.owner == job)
		retention_delete_results(allocations->retention, id);
	return task_find(allocations, id) != NULL ? ERR_BUSY : 0;
}
