/* The secrets of a task. The supervisor masks the task's output by itself, with or without a daemon. The daemon needs
 * the values for two other things: a health check command gets them in its environment, and a result file is masked
 * with them. For such tasks it keeps them, encrypted, in the file `secrets` of the task's directory, so that it has the
 * same values after a restart. The file is encrypted again whenever the cluster secret changes. */
#include "base/log.h"
#include "base/memory.h"
#include "executor/files/file_io.h"
#include "executor/tasks/allocations_internal.h"

#include <fcntl.h>
#include <unistd.h>

#define FILE_NAME "secrets"
#define FILE_SIZE_MAX (2U << 20)

static bool needs_file(const struct task_facts *facts)
{
	return facts->check.kind == JOB_CHECK_EXEC || facts->result_path.size != 0;
}

int task_secrets_save(const struct task *task, struct error *error)
{
	const struct allocations *allocations = task->allocations;
	struct buffer bundle = BUFFER_EMPTY;
	if (task->facts.secrets == NULL || !needs_file(&task->facts))
		return 0;
	secret_values_seal(task->facts.secrets, allocations->options.secret, (uint64_t)loop_wall(allocations->loop),
	                   &bundle);
	int code = task_write_file(task->directory, FILE_NAME, buffer_slice(&bundle), error);
	buffer_finish(&bundle);
	return code;
}

static void save_again(const struct task *task)
{
	struct error error;
	if (task_secrets_save(task, &error) != 0)
		log_write(LOG_WARNING, "jobs", "%s", error.text);
}

void task_secrets_load(struct task *task)
{
	struct buffer bundle = BUFFER_EMPTY;
	struct error error;
	if (!needs_file(&task->facts))
		return;
	char *path = mem_format("%s/" FILE_NAME, task->directory);
	bool exists = access(path, F_OK) == 0;
	int file = exists ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	mem_free(path);
	if (!exists)
		return;
	ssize_t size = file >= 0 ? file_read_all(file, buffer_reserve(&bundle, FILE_SIZE_MAX), FILE_SIZE_MAX) : -1;
	if (file >= 0)
		close(file);
	bundle.size = size > 0 ? (size_t)size : 0;
	if (secret_values_open(task->allocations->options.secret, buffer_slice(&bundle), &task->facts.secrets,
	                       &error) != 0)
		log_write(LOG_WARNING, "jobs", "%s: %s", task->directory, error.text);
	task->facts.secrets_lost = task->facts.secrets == NULL;
	buffer_finish(&bundle);
	save_again(task);
}

void task_secrets_remove(const struct task *task)
{
	if (task->facts.secrets == NULL && !task->facts.secrets_lost)
		return;
	char *path = mem_format("%s/" FILE_NAME, task->directory);
	unlink(path);
	mem_free(path);
}

void task_secrets_follow_rotation(struct allocations *allocations)
{
	const struct secret *secret = allocations->options.secret;
	if (secret == NULL || secret_revision(secret) == allocations->secret_revision)
		return;
	allocations->secret_revision = secret_revision(secret);
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (!task->put_by && (task->supervised != NULL || task->started_ms != 0))
			save_again(task);
	}
}
