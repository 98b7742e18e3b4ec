/* The prepared directories of a node (executor/calls/prepared.h): those of worker jobs, and the deletion of all.
 *
 * The tasks of a worker job's build share VOLUME_DIR/.prepared/JOB/VERSION-HASH, and start in the copy of the job's
 * files that is there. */
#include "executor/tasks/allocations_internal.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "executor/calls/prepared.h"
#include "executor/calls/workdir.h"
#include "executor/tasks/task_usage.h"
#include "executor/tasks/volume_files.h"
#include "os/log.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

#define UNUSED_SECONDS (90 * 86400)      /* after which the directories of a job that runs here no more are removed */
#define STEP_UNUSED_SECONDS (7 * 86400L) /* The environment of a process is deleted after this time without use. */

static const char *directory_of(const struct task *task, struct arena *arena)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	char *path = mem_format("%s/" PREPARED_ROOT "/%.*s/%u-%016" PRIx64, task->allocations->options.volume_directory,
	                        SLICE_ARGS(to_slice(order->job_name)), order->version, order->prepare_hash);
	const char *kept = arena_string(arena, slice_of(path));
	mem_free(path);
	return kept;
}

/* --- removing --- */

static bool is_in_use(const struct allocations *allocations, const char *job, const char *build)
{
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->supervised != NULL && task->order->prepare.len != 0 &&
		    slice_is(to_slice(task->order->job_name), job) &&
		    (build == NULL || task->order->version == strtoul(build, NULL, 10)))
			return true;
	}
	return false;
}

static bool is_kept(const Clusterd__Wire__TaskOrder *order, const char *build)
{
	unsigned long version = strtoul(build, NULL, 10);
	bool kept = version >= order->version; /* The list has only older builds. */
	for (uint32_t i = 0; i < order->n_kept_builds && !kept; i++)
		kept = order->kept_builds[i] == version;
	return kept;
}

/* The volumes may be on another file system than the directories of tasks, so they need a trash of their own. */
static void discard(struct allocations *allocations, char *take_path)
{
	struct error error;
	char *trash = mem_format("%s/" PREPARED_ROOT "/.removal", allocations->options.volume_directory);
	if (allocations->prepared_trash != NULL ||
	    workdirs_create(allocations->loop, trash, &allocations->prepared_trash, &error) == 0) {
		workdirs_remove(allocations->prepared_trash, take_path);
	} else {
		log_write(LOG_WARNING, "jobs", "cannot remove %s: %s", take_path, error.text);
		mem_free(take_path);
	}
	mem_free(trash);
}

static void remove_released_builds(struct allocations *allocations, const Clusterd__Wire__TaskOrder *order,
                                   const char *root, const char *job)
{
	char *path = mem_format("%s/%s", root, job);
	DIR *directory = opendir(path);
	for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
		if (entry->d_name[0] != '.' && !is_kept(order, entry->d_name) &&
		    !is_in_use(allocations, job, entry->d_name))
			discard(allocations, mem_format("%s/%s", path, entry->d_name));
	}
	if (directory != NULL) {
		futimens(dirfd(directory), NULL);
		closedir(directory);
	}
	mem_free(path);
}

static void remove_unneeded(struct allocations *allocations, const Clusterd__Wire__TaskOrder *order)
{
	char *root = mem_format("%s/" PREPARED_ROOT, allocations->options.volume_directory);
	DIR *directory = opendir(root);
	time_t now = loop_wall(allocations->loop) / 1000;
	for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
		struct stat status;
		if (slice_is(to_slice(order->job_name), entry->d_name))
			remove_released_builds(allocations, order, root, entry->d_name);
		else if (entry->d_name[0] != '.' && fstatat(dirfd(directory), entry->d_name, &status, 0) == 0 &&
		         now - status.st_mtime > UNUSED_SECONDS && !is_in_use(allocations, entry->d_name, NULL))
			discard(allocations, mem_format("%s/%s", root, entry->d_name));
	}
	if (directory != NULL)
		closedir(directory);
	mem_free(root);
}

void task_prepared_prune(struct allocations *allocations)
{
	const char *volumes = allocations->options.volume_directory;
	if (volumes == NULL || loop_now(allocations->loop) < allocations->prepared_check_at)
		return;
	allocations->prepared_check_at = loop_now(allocations->loop) + PREPARED_CHECK_MS;
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->order->call->prepare_hash.len != 0)
			prepared_mark_used(volumes, to_slice(task->order->call->prepare_hash));
	}
	prepared_remove_output(volumes);
	char *root = mem_format("%s/" PREPARED_STEPS, volumes);
	DIR *directory = opendir(root);
	for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
		struct stat status;
		if (entry->d_name[0] != '.' && fstatat(dirfd(directory), entry->d_name, &status, 0) == 0 &&
		    loop_wall(allocations->loop) / 1000 - status.st_mtime > STEP_UNUSED_SECONDS)
			discard(allocations, mem_format("%s/%s", root, entry->d_name));
	}
	if (directory != NULL)
		closedir(directory);
	mem_free(root);
}

/* --- measuring --- */

void task_prepared_locate(const struct allocations *allocations, const char *job, struct buffer *builds)
{
	if (job[0] != '.' && strchr(job, '/') == NULL && allocations->options.volume_directory != NULL)
		buffer_format(builds, "%s/" PREPARED_ROOT "/%s", allocations->options.volume_directory, job);
}

void task_prepared_measure(struct buffer *builds)
{
	char *root = mem_string(buffer_string(builds));
	struct json_writer json = {.out = builds};
	DIR *directory = opendir(root);
	buffer_clear(builds);
	json_begin_array(&json, NULL);
	for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
		char *path = mem_format("%s/%s", root, entry->d_name);
		struct error ignored;
		uint64_t bytes;
		if (entry->d_name[0] != '.' && volume_measure(path, &bytes, &ignored) == 0) {
			json_begin_array(&json, NULL);
			json_write_uint(&json, NULL, strtoul(entry->d_name, NULL, 10));
			json_write_uint(&json, NULL, bytes);
			json_end_array(&json);
		}
		mem_free(path);
	}
	json_end_array(&json);
	if (directory != NULL)
		closedir(directory);
	mem_free(root);
}

/* --- starting --- */

int task_prepare_install(const struct task *task, struct error *error)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	if (order->prepare.len == 0)
		return 0;
	struct arena arena = {0};
	char *first = mem_format("%s/" PREPARED_ROOT "/-", task->allocations->options.volume_directory);
	int code = volume_make_parents(first, error);
	if (code == 0)
		code = volume_create(directory_of(task, &arena), error);
	if (code == 0)
		remove_unneeded(task->allocations, order);
	mem_free(first);
	arena_finish(&arena);
	return code != 0 ? error_prefix(error, "`prepare` needs a directory in the node's volume-dir") : 0;
}

const char *task_prepared_path(const struct task *task, struct arena *arena)
{
	return task->record.sandbox ? PREPARED_IN_SANDBOX : directory_of(task, arena);
}

const char *const *task_command(const struct task *task, struct arena *arena)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	const char *const *words = task_words(order->argv, order->n_argv, arena);
	if (order->prepare.len == 0)
		return words;
	return prepared_worker_command(task_prepared_path(task, arena), to_slice(order->prepare), words, arena);
}

void task_prepare_describe(const struct task *task, struct isolation_request *request, struct arena *arena)
{
	if (task->order->prepare.len != 0)
		prepared_share(directory_of(task, arena), request, arena);
}
