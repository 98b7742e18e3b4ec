#include "executor/tasks/allocations.h"

#include "os/log.h"
#include "base/memory.h"
#include "executor/tasks/allocations_internal.h"
#include "executor/calls/attachments.h"
#include "executor/calls/workdir.h"
#include "process/launch.h"
#include "process/strays.h"
#include "process/supervisor.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <uthash.h>

#define REPORT_AGAIN_MS 5000 /* of an end that nobody has acknowledged */

static void on_again(void *context)
{
	struct allocations *allocations = context;
	struct task *task;
	for (task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->state == TASK_ENDED)
			task_note(task);
		else if (task->volumes_elsewhere)
			task_volumes_check_identity(task);
	}
	task_secrets_follow_rotation(allocations);
	retention_prune(allocations->retention, loop_now(allocations->loop));
	task_prepared_prune(allocations);
	loop_timer_set(allocations->again, loop_now(allocations->loop) + REPORT_AGAIN_MS);
}

/* ---- After a restart ---- */

static void take_up(struct allocations *allocations, uint64_t id)
{
	struct task *task = task_add(allocations, id);
	if (!task_record_load(task))
		log_write(LOG_WARNING, "jobs", "%s/order is incomplete or damaged", task->directory);
	task_reason_load(task);
	task->adopted = true;
	task_call_log_begin(task);
	task_volumes_check_identity(task);
	task->supervised = supervised_adopt(allocations->runners, task->directory, &task_supervised_handler, task);
	if (task->stopping) {
		task->state = TASK_STOPPING;
		supervised_stop(task->supervised);
	}
	task_secrets_load(task);
	task_personal_load(task);
	if (task->secrets_lost && task_checks_by_command(task))
		task_stop_because(task, "secrets", "its health check needs values that this node can no longer decrypt");
}

static int take_up_all(struct allocations *allocations, struct error *error)
{
	struct dirent *entry;
	char *end;
	DIR *directory = opendir(allocations->directory);
	if (strays_end_removed(allocations->directory))
		log_write(LOG_WARNING, "jobs", "killed tasks that were still running after their data directory was removed");
	if (directory == NULL)
		return error_set(error, ERR_IO, "cannot open %s: %s", allocations->directory, strerror(errno));
	while ((entry = readdir(directory)) != NULL) {
		uint64_t id = strtoull(entry->d_name, &end, 10);
		if (id > 0 && *end == '\0')
			take_up(allocations, id);
	}
	closedir(directory);
	return 0;
}

/* ---- The door ---- */

static int open_parts(struct allocations *allocations, struct error *error)
{
	char root[PATH_MAX];
	int code = workdirs_create(allocations->loop, allocations->options.directory, &allocations->workdirs, error);
	if (code != 0)
		return code;
	if (realpath(allocations->options.directory, root) == NULL)
		return error_set(error, ERR_IO, "cannot find %s: %s", allocations->options.directory, strerror(errno));
	allocations->directory = mem_string(root);
	if (launch_is_noexec(AT_FDCWD, root))
		log_write(LOG_WARNING, "jobs",
		          "%s is on a file system that is mounted with noexec, so steps and tasks cannot execute their "
		          "own files; remove that mount option, or choose another data-dir",
		          root);
	allocations->attachments = attachments_create(workdirs_cache(allocations->workdirs), allocations->handler.fetch,
	                                              allocations->context);
	char *ended = mem_format("%s/ended", root);
	const struct allocations_options *options = &allocations->options;
	const struct retention_limits limits = {options->kept, options->kept_bytes, options->kept_count, options->kept_grace};
	code = retention_create(ended, allocations->workdirs, limits, loop_now(allocations->loop), loop_wall(allocations->loop),
	                        &allocations->retention, error);
	mem_free(ended);
	if (code == 0)
		code = runners_open(allocations->loop, &allocations->runners, error);
	if (code == 0)
		code = task_limits_create(allocations->loop, root, task_exceeded, allocations, &allocations->limits, error);
	return code == 0 ? take_up_all(allocations, error) : code;
}

int allocations_create(struct loop *loop, const struct allocations_options *options,
                       const struct allocations_handler *handler, void *context, struct allocations **ret_allocations,
                       struct error *error)
{
	assert(handler->report != NULL && handler->fetch != NULL);
	struct allocations *allocations = mem_zero(sizeof *allocations);
	allocations->loop = loop;
	allocations->handler = *handler;
	allocations->context = context;
	TAILQ_INIT(&allocations->dirty);
	allocations->soon = loop_timer_create(loop, task_reports_send, allocations);
	allocations->again = loop_timer_create(loop, on_again, allocations);
	allocations_set_options(allocations, options);
	health_find_hosts(allocations->options.address, &allocations->hosts);
	allocations->starts = task_starts_create(loop, allocations->options.starts, task_begin, allocations);
	int code = open_parts(allocations, error);
	if (code != 0) {
		allocations_destroy(allocations);
		return code;
	}
	task_prepared_prune(allocations);
	loop_timer_set(allocations->again, loop_now(loop) + REPORT_AGAIN_MS);
	*ret_allocations = allocations;
	return 0;
}

void allocations_destroy(struct allocations *allocations)
{
	if (allocations == NULL)
		return;
	task_secrets_follow_rotation(allocations);
	while (allocations->tasks != NULL)
		task_release(allocations->tasks);
	volume_reports_destroy(allocations->volume_reports);
	task_starts_destroy(allocations->starts);
	task_limits_destroy(allocations->limits);
	runners_close(allocations->runners);
	attachments_destroy(allocations->attachments);
	retention_destroy(allocations->retention);
	workdirs_destroy(allocations->workdirs);
	workdirs_destroy(allocations->prepared_trash);
	loop_timer_destroy(allocations->soon);
	loop_timer_destroy(allocations->again);
	for (size_t i = 0; i < sizeof allocations->strings / sizeof *allocations->strings; i++)
		mem_free(allocations->strings[i]);
	mem_free(allocations->directory);
	mem_free(allocations);
}

void allocations_stop(struct allocations *allocations, uint64_t id)
{
	struct task *task = task_find(allocations, id);
	if (task == NULL) {
		if (!task_report_kept(allocations, id))
			task_report_lost(allocations, id, 0, 0);
		return;
	}
	if (task->state == TASK_ENDED)
		task_note(task);
	task_stop(task);
}

void allocations_acknowledge(struct allocations *allocations, uint64_t id)
{
	struct task *task = task_find(allocations, id);
	if (task != NULL && task->state == TASK_ENDED)
		task_retire(task);
}

void allocations_report_all(struct allocations *allocations)
{
	for (struct task *task = allocations->tasks; task != NULL; task = task->hh.next)
		task_note(task);
}

static int compare_ids(const void *left, const void *right)
{
	const uint64_t *one = left, *other = right;
	return (*one > *other) - (*one < *other);
}

static bool is_among(uint64_t id, const uint64_t *known, size_t count)
{
	return count > 0 && bsearch(&id, known, count, sizeof *known, compare_ids) != NULL;
}

void allocations_keep_only(struct allocations *allocations, const uint64_t *known, size_t count)
{
	struct task *next;
	for (struct task *task = allocations->tasks; task != NULL; task = next) {
		next = task->hh.next;
		if (is_among(task->id, known, count))
			continue;
		task_stop(task);
		if (task->state == TASK_ENDED)
			task_retire(task);
		else
			task_set_forgotten(task, true);
	}
}
