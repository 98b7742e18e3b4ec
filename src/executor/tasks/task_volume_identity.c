/* A task outlives its daemon, and keeps the directories that it was started with. If the volume-dir is copied meanwhile, the
 * next daemon finds copies with valid stamps that get none of the task's writes. So a task's file `volumes` has the inodes that
 * it really uses, and any other directory in their place is marked as outdated for as long as the task runs. */
#include "base/memory.h"
#include "executor/tasks/allocations_internal.h"
#include "executor/tasks/volume_records.h"
#include "os/log.h"
#include "process/strays.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_NAME "volumes"

/* All zero: unknown. */
struct inode {
	uint64_t device, number;
};

/* A copy differs in both. The volume alone may be replaced when it is filled, and the parent alone differs if the volume
 * is a link to a disk of its own. */
struct identity {
	struct inode volume, parent;
};

static struct inode inode_of(const char *path)
{
	struct stat status;
	return stat(path, &status) == 0 ? (struct inode){status.st_dev, status.st_ino} : (struct inode){0};
}

static struct identity identity_of(const char *path)
{
	char *parent = mem_format("%.*s", (int)(strrchr(path, '/') - path), path);
	const struct identity identity = {inode_of(path), inode_of(parent)};
	mem_free(parent);
	return identity;
}

static bool differs(struct inode used, struct inode found)
{
	return used.number != 0 && (used.device != found.device || used.number != found.number);
}

void task_volumes_record_identity(const struct task *task)
{
	struct identity all[JOB_VOLUMES_MAX];
	struct error error;
	for (uint32_t i = 0; i < task->volume_count; i++)
		all[i] = identity_of(task->volumes[i].path);
	const struct slice bytes = {(const char *)all, task->volume_count * sizeof *all};
	if (bytes.size != 0 && task_write_file(task->directory, FILE_NAME, bytes, &error) != 0)
		log_write(LOG_WARNING, "jobs", "%s", error.text);
}

/* A task of release 0.6 has no such file. Without a sandbox, its link tells the same. */
static struct identity used_by(const struct task *task, uint32_t index)
{
	struct identity used = {0};
	char target[PATH_MAX] = "";
	char *path = mem_format("%s/" FILE_NAME, task->directory);
	char *link = mem_format("%s/work/%.*s", task->directory, SLICE_ARGS(task_volume(task->order, index).path));
	int file = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	if (file >= 0 && pread(file, &used, sizeof used, (off_t)(index * sizeof used)) != sizeof used)
		used = (struct identity){0};
	if (file >= 0)
		close(file);
	else if (!task->record.sandbox && readlink(link, target, sizeof target - 1) > 0 && target[0] == '/')
		used = identity_of(target);
	mem_free(link);
	mem_free(path);
	return used;
}

static void mark_outdated(const struct task *task, const char *path)
{
	struct volume_record record;
	struct error error;
	volume_record_read(path, &record);
	if (record.outdated)
		return;
	record.outdated = true;
	log_write(LOG_WARNING, "jobs",
	          "%s is an outdated copy, because task %u of job %.*s has kept running in the directory that it was "
	          "started with; run `clusterctl node stop`, and copy the former volume-dir again",
	          path, task->order->task, SLICE_ARGS(to_slice(task->order->job_name)));
	if (volume_record_write(path, &record, &error) != 0)
		log_write(LOG_ERROR, "jobs", "%s", error.text);
	allocations_volumes_changed(task->allocations, false);
}

void task_volumes_check_identity(struct task *task)
{
	for (uint32_t i = 0; i < task->order->n_volumes; i++) {
		const struct identity used = used_by(task, i);
		if (used.volume.number == 0)
			continue;
		char *path = task_volume_path(task, task->order, i);
		const struct identity found = identity_of(path);
		if (differs(used.volume, found.volume) && differs(used.parent, found.parent) &&
		    (task->volumes_elsewhere || strays_find(task->directory, 0) != 0)) {
			task->volumes_elsewhere = true;
			if (found.volume.number != 0)
				mark_outdated(task, path);
		}
		mem_free(path);
	}
}
