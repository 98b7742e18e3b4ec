/* The secrets of a task. The supervisor masks the task's output by itself, with or without a daemon. The daemon needs
 * the values for three other things: health checks and `exec` get them in their environment, a result file and a
 * worker's reports are masked with them, and new values of a template's secrets are added to them. So it keeps them,
 * encrypted, in the file `secrets` of the task's directory, and has the same values after a restart. The file is
 * encrypted again whenever the cluster secret changes. */
#include "base/memory.h"
#include "executor/files/file_io.h"
#include "executor/tasks/allocations_internal.h"
#include "os/log.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define FILE_NAME "secrets"
#define FILE_SIZE_MAX (2U << 20)

static const char *const *entries_of(const struct task *task, struct arena *arena)
{
	static const char *const none[] = {NULL};
	return secret_values_environment(task->secrets, none, arena);
}

static bool is_for_templates(const char *entry)
{
	return strncmp(entry, ISOLATION_TEMPLATE_SECRET, strlen(ISOLATION_TEMPLATE_SECRET)) == 0;
}

int task_secrets_save(const struct task *task, struct error *error)
{
	const struct allocations *allocations = task->allocations;
	struct buffer bundle = BUFFER_EMPTY;
	if (task->secrets == NULL)
		return 0;
	secret_values_seal(task->secrets, allocations->options.secret, (uint64_t)loop_wall(allocations->loop), &bundle);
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
	if (secret_values_open(task->allocations->options.secret, buffer_slice(&bundle), &task->secrets, &error) != 0)
		log_write(LOG_WARNING, "jobs", "%s: %s", task->directory, error.text);
	task->secrets_lost = task->secrets == NULL;
	buffer_finish(&bundle);
	save_again(task);
}

static bool is_known(const struct task *task, const char *entry)
{
	struct arena arena = {0};
	const char *const *known = entries_of(task, &arena);
	while (*known != NULL && strcmp(strchr(*known, '='), strchr(entry, '=')) != 0)
		known++;
	bool found = *known != NULL;
	arena_finish(&arena);
	return found;
}

static bool add_value(struct task *task, struct slice value)
{
	const struct secret *secret = task->allocations->options.secret;
	uint64_t nonce = (uint64_t)loop_wall(task->allocations->loop);
	uint32_t count = secret_values_count(task->secrets);
	struct buffer bundle = BUFFER_EMPTY;
	struct buffer envelope = BUFFER_EMPTY;
	struct secret_values *old = task->secrets;
	struct error error;
	char variable[sizeof ISOLATION_TEMPLATE_SECRET + 10];
	if (old == NULL || count == SECRET_USES_MAX)
		return false;
	snprintf(variable, sizeof variable, ISOLATION_TEMPLATE_SECRET "%u", count);
	const struct secret_use use = {slice_of(variable), SLICE("template")};
	secret_values_seal(old, secret, nonce, &bundle);
	user_secret_seal(secret, use.name, nonce, value, &envelope);
	bundle_add(&bundle, use, buffer_slice(&envelope));
	bool opened = secret_values_open(secret, buffer_slice(&bundle), &task->secrets, &error) == 0;
	bool saved = opened && task_secrets_save(task, &error) == 0;
	if (opened)
		secret_values_release(saved ? old : task->secrets);
	if (!saved) {
		log_write(LOG_WARNING, "jobs", "%s", error.text);
		task->secrets = old;
	}
	buffer_finish(&envelope);
	buffer_finish(&bundle);
	return saved;
}

bool task_secrets_add(struct task *task, struct slice entries)
{
	for (const char *entry = entries.data; entry < entries.data + entries.size; entry += strlen(entry) + 1) {
		const char *equals = strchr(entry, '=');
		if (equals == NULL ||
		    (!is_known(task, entry) && (!is_for_templates(entry) || !add_value(task, slice_of(equals + 1)))))
			return false;
	}
	return true;
}

bool task_secrets_are_masked(struct task *task)
{
	struct arena arena = {0};
	bool masked = supervised_mask(task->supervised, entries_of(task, &arena));
	arena_finish(&arena);
	return masked;
}

struct mask *allocations_mask(const struct allocations *allocations, uint64_t id)
{
	const struct task *task;
	HASH_FIND(hh, allocations->tasks, &id, sizeof id, task);
	return task != nullptr ? secret_values_mask(task->secrets) : nullptr;
}

void task_secrets_remove(const struct task *task)
{
	if (task->secrets == NULL && !task->secrets_lost)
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
		if (!task->put_by && (task->supervised != NULL || task->started_ms != 0)) {
			save_again(task);
			task_personal_save(task);
		}
	}
}
