/* The rendered templates of a task. They come with its order, which the leader sends again when an input changes.
 *
 * The directory `templates` in the task's directory has:
 *   files/N   the current content of template N, replaced by a rename
 *   signal    exists while the task has not been told of a change
 *   outdated  exists if the task needs a restart
 *
 * A sandbox mounts files/ and has links to it (sandbox/templates.c). Any other task gets copies in its
 * working directory.
 *
 * If a file has a secret, files/ stays empty on disk. The sandbox's monitor covers it with a tmpfs in a mount namespace
 * of its own, which ends with the task, and the daemon reaches that through /proc. A new value is only written once the
 * supervisor masks it. */
#include "base/hex.h"
#include "base/memory.h"
#include "base/path.h"
#include "executor/files/file_io.h"
#include "executor/tasks/allocations_internal.h"
#include "os/file.h"
#include "os/log.h"
#include "wire/crypto/envelope.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define TEMPORARY ".clusterd-template"
#define POLL_MS 100
#define HANDLER_WAIT_MS 30000 /* a task that is younger and has no handler for the signal would die of it */
#define RETRY_MS 5000
#define NOT_MASKED 1

struct allocation_template {
	struct slice path;
	struct slice content;
	bool secret;
};

/* A TaskTemplates message after decryption. Its texts end with a NUL. */
struct allocation_templates {
	struct allocation_template files[TEMPLATES_MAX];
	uint32_t count;
	struct slice failure;
	struct slice secrets;
	int signal;
	bool restart;
};

struct task_templates {
	struct allocation_templates wanted; /* decrypted, in the arena */
	struct arena arena;
	struct loop_timer *timer;
	bool outdated;
};

/* ---- Files ---- */

static bool has_content(int directory, const char *name, struct slice content)
{
	int file = openat(directory, name, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return false;
	char *bytes = mem_zero(content.size + 1);
	bool same = file_read_all(file, bytes, content.size + 1) == (ssize_t)content.size &&
	            memcmp(bytes, content.data, content.size) == 0;
	mem_free(bytes);
	close(file);
	return same;
}

/* Follows no link, because the task may control the directories. Returns false with errno set. */
static bool replace_file(int base, const char *path, struct slice content)
{
	char *copy = mem_string(path);
	char *rest = copy;
	const char *name = strsep(&rest, "/");
	int directory = fcntl(base, F_DUPFD_CLOEXEC, 0);
	for (; rest != NULL && directory >= 0; name = strsep(&rest, "/")) {
		mkdirat(directory, name, 0755);
		int inner = openat(directory, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		close(directory);
		directory = inner;
	}
	if (directory >= 0)
		unlinkat(directory, TEMPORARY, 0);
	int file = directory >= 0 ? openat(directory, TEMPORARY, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
	bool done = file >= 0 && file_write_all(file, content) == 0 && fchmod(file, 0644) == 0 &&
	            renameat(directory, TEMPORARY, directory, name) == 0;
	int failure = errno;
	if (file >= 0)
		close(file);
	if (directory >= 0)
		close(directory);
	mem_free(copy);
	errno = failure;
	return done;
}

static bool link_file(int work, const char *path, uint32_t index)
{
	char target[64];
	snprintf(target, sizeof target, ISOLATION_TEMPLATES "/%u", index);
	return file_make_parents(work, path, 0777) == 0 && symlinkat(target, work, path) == 0;
}

static bool is_in_memory(const struct task *task)
{
	return task->templates->wanted.secrets.size != 0;
}

static int open_below(const struct task *task, const char *name)
{
	char *path = mem_format("%s/%s", task->directory, name);
	int directory = open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	mem_free(path);
	return directory;
}

/* Returns -1 with errno set; ESRCH: the sandbox has ended. */
static int open_files(const struct task *task, int directory)
{
	struct stat disk;
	struct stat memory;
	if (!is_in_memory(task))
		return openat(directory, "files", O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (fstatat(directory, "files", &disk, 0) != 0)
		return -1;
	char *path = mem_format("/proc/%d/root%s/templates/files", (int)task->pid, task->directory);
	int files = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	mem_free(path);
	if (files < 0 && errno != ENOENT)
		return -1;
	/* If another process has taken the monitor's id, the path leads to the disk. */
	if (files >= 0 && fstat(files, &memory) == 0 && memory.st_dev != disk.st_dev)
		return files;
	if (files >= 0)
		close(files);
	errno = ESRCH;
	return -1;
}

/* The daemon's own copy is written last, so that an interrupted update is repeated. */
static bool write_file(const struct task *task, int files, uint32_t index, const char *name, bool first)
{
	const struct allocation_template *file = &task->templates->wanted.files[index];
	bool sandbox = task->record.sandbox;
	bool done = true;
	if (file->path.data[0] != '/' && (first || !sandbox)) {
		int work = open_below(task, "work");
		done = work >= 0 && (sandbox ? link_file(work, file->path.data, index)
		                             : replace_file(work, file->path.data, file->content));
		if (work >= 0)
			close(work);
	}
	return done && ((first && is_in_memory(task)) || replace_file(files, name, file->content));
}

static int report_failure(const struct allocation_template *file, struct error *error)
{
	return error_set(error, launch_error(errno), "cannot write %s from its template: %s", file->path.data,
	                 strerror(errno));
}

/* Returns NOT_MASKED while the supervisor does not mask a new secret yet. */
static int change_files(struct task *task, int directory, int files, struct error *error)
{
	const struct allocation_templates *wanted = &task->templates->wanted;
	const char *mark = wanted->restart ? "outdated" : wanted->signal != 0 ? "signal" : NULL;
	bool may_know = !is_in_memory(task) || task_secrets_add(task, wanted->secrets);
	if (may_know && is_in_memory(task) && !task_secrets_are_masked(task))
		return NOT_MASKED;
	for (uint32_t i = 0; i < wanted->count; i++) {
		const struct allocation_template *file = &wanted->files[i];
		bool withheld = file->secret && !may_know;
		char name[16];
		snprintf(name, sizeof name, "%u", i);
		if (has_content(files, name, file->content))
			continue;
		if ((mark != NULL && !replace_file(directory, withheld ? "outdated" : mark, SLICE(""))) ||
		    (!withheld && !write_file(task, files, i, name, false)))
			return report_failure(file, error);
	}
	return 0;
}

void task_templates_remove(const struct task *task)
{
	if (task->templates == NULL && !task->adopted)
		return;
	char *path = mem_format("%s/templates", task->directory);
	file_remove_tree(path);
	mem_free(path);
}

int task_templates_install(struct task *task, struct error *error)
{
	if (task->templates == NULL)
		return 0;
	const struct allocation_templates *wanted = &task->templates->wanted;
	if (wanted->failure.size != 0)
		return error_set(error, ERR_INVALID, "%s", wanted->failure.data);
	char *parent = mem_format("%s/templates", task->directory);
	char *path = mem_format("%s/files", parent);
	bool made = mkdir(parent, 0700) == 0 && mkdir(path, 0700) == 0 && chmod(path, 0755) == 0;
	int files = made ? open_below(task, "templates/files") : -1;
	int code = files >= 0 ? 0
	                      : error_set(error, launch_error(errno), "cannot create %s: %s", path, strerror(errno));
	for (uint32_t i = 0; i < wanted->count && code == 0; i++) {
		char name[16];
		snprintf(name, sizeof name, "%u", i);
		if (!write_file(task, files, i, name, true))
			code = report_failure(&wanted->files[i], error);
	}
	if (files >= 0)
		close(files);
	mem_free(path);
	mem_free(parent);
	return code;
}

void task_templates_describe(const struct task *task, struct isolation_request *request, struct arena *arena)
{
	const struct task_templates *templates = task->templates;
	if (templates == NULL || !request->sandbox)
		return;
	struct slice *paths = arena_alloc(arena, (templates->wanted.count + 1) * sizeof *paths);
	struct slice *contents = arena_alloc(arena, (templates->wanted.count + 1) * sizeof *contents);
	for (uint32_t i = 0; i < templates->wanted.count; i++) {
		paths[i] = templates->wanted.files[i].path;
		contents[i] = templates->wanted.files[i].content;
	}
	char *directory = mem_format("%s/templates", task->directory);
	request->templates = slice_of(arena_string(arena, slice_of(directory)));
	mem_free(directory);
	request->template_paths = (struct isolation_paths){paths, templates->wanted.count};
	request->template_files = (struct isolation_paths){contents, is_in_memory(task) ? templates->wanted.count : 0};
}

/* ---- Changes ---- */

static bool handles_signal(pid_t pid, int number)
{
	char line[256];
	uint64_t all = 0;
	snprintf(line, sizeof line, "/proc/%d/status", (int)pid);
	FILE *file = fopen(line, "re");
	while (file != NULL && fgets(line, sizeof line, file) != NULL) {
		if (strncmp(line, "SigCgt:", 7) == 0 || strncmp(line, "SigBlk:", 7) == 0)
			all |= strtoull(line + 7, NULL, 16);
	}
	if (file != NULL)
		fclose(file);
	return number <= 64 && (all >> (number - 1) & 1) != 0;
}

/* Only the command gets it, not its children. Returns false if it is too early. */
static bool send_signal(const struct task *task, int number)
{
	pid_t pid = task->record.sandbox || task->record.has_own_tmp ? isolation_sandbox_command(task->pid) : task->pid;
	if (pid <= 0 ||
	    (!handles_signal(pid, number) && loop_wall(task->allocations->loop) - task->started_ms < HANDLER_WAIT_MS))
		return false;
	if (kill(pid, number) != 0 && errno != ESRCH)
		log_write(LOG_WARNING, "jobs", "cannot signal allocation %" PRIu64 ": %s", task->id, strerror(errno));
	return true;
}

/* Returns after how many milliseconds it has to be tried again, or 0. */
static msec follow_inputs(struct task *task, int directory)
{
	int signal = task->templates->wanted.signal;
	struct error error;
	int files = directory >= 0 ? open_files(task, directory) : -1;
	if (files < 0 && (errno == ENOENT || errno == ESRCH)) {
		/* If somebody has deleted the files, only a new task can mount new ones. */
		task->templates->outdated = task->templates->outdated || errno == ENOENT;
		return 0;
	}
	int code = files >= 0 ? change_files(task, directory, files, &error)
	                      : error_set(&error, ERR_IO, "cannot open its templates: %s", strerror(errno));
	if (files >= 0)
		close(files);
	if (faccessat(directory, "outdated", F_OK, 0) == 0)
		task->templates->outdated = true;
	if (code == NOT_MASKED)
		return POLL_MS;
	if (code != 0) {
		log_write(LOG_WARNING, "jobs", "allocation %" PRIu64 ": %s", task->id, error.text);
		return RETRY_MS;
	}
	if (signal == 0 || faccessat(directory, "signal", F_OK, 0) != 0)
		return 0;
	if (!send_signal(task, signal))
		return POLL_MS;
	unlinkat(directory, "signal", 0);
	return 0;
}

static void update(void *context)
{
	struct task *task = context;
	struct task_templates *templates = task->templates;
	if (task->supervised == NULL || task->stopping)
		return;
	bool was_outdated = templates->outdated;
	int directory = open_below(task, "templates");
	msec delay = is_in_memory(task) && task->pid <= 0 ? POLL_MS : follow_inputs(task, directory);
	if (directory >= 0)
		close(directory);
	if (delay != 0)
		loop_timer_set(templates->timer, loop_now(task->allocations->loop) + delay);
	if (templates->outdated && !was_outdated)
		task_files_moved(task, NULL); /* reports it */
}

bool task_templates_outdated(const struct task *task)
{
	return task->templates != NULL && task->templates->outdated;
}

/* ---- Orders ---- */

static bool keep(const struct task *task, struct slice *text, bool encrypted, struct arena *arena)
{
	const struct secret *secret = task->allocations->options.secret;
	struct buffer plain = BUFFER_EMPTY;
	bool kept = !encrypted || (secret != NULL && envelope_open(secret, ALLOCATION_TEMPLATE_PURPOSE, SLICE(""),
	                                                           *text, &plain, NULL) == 0);
	struct slice from = encrypted ? buffer_slice(&plain) : *text;
	*text = (struct slice){arena_string(arena, from), from.size};
	buffer_finish(&plain);
	return kept;
}

static struct allocation_templates copy_templates(const struct task *task, const Clusterd__Wire__TaskTemplates *packed,
                                                  struct arena *arena)
{
	struct allocation_templates copy = {.failure = to_slice(packed->failure),
	                                    .secrets = to_slice(packed->secrets),
	                                    .signal = packed->signal <= INT8_MAX ? (int)packed->signal : 0,
	                                    .restart = packed->restart};
	bool readable = keep(task, &copy.secrets, copy.secrets.size != 0, arena);
	keep(task, &copy.failure, false, arena);
	for (; copy.count < packed->n_files && copy.count < TEMPLATES_MAX; copy.count++) {
		const Clusterd__Wire__TaskTemplate *from = packed->files[copy.count];
		struct allocation_template *file = &copy.files[copy.count];
		*file = (struct allocation_template){to_slice(from->path), to_slice(from->content), from->secret};
		size_t slash = file->path.size > 0 && file->path.data[0] == '/';
		if (!path_stays_inside((struct slice){file->path.data + slash, file->path.size - slash}))
			copy.failure = SLICE("a template has an invalid path");
		keep(task, &file->path, false, arena);
		readable = keep(task, &file->content, file->secret, arena) && readable;
	}
	if (!readable)
		copy.failure = SLICE("the node cannot decrypt a template; give it the leader's cluster secret");
	if (copy.failure.size != 0)
		copy.count = 0;
	return copy;
}

/* A task that has not started yet must get the values that its files have. */
static bool renew_secrets(struct task *task, const Clusterd__Wire__TaskOrder *order)
{
	struct secret_values *values = NULL;
	if (task->secrets == NULL)
		return true;
	if (secret_values_open(task->allocations->options.secret, to_slice(order->secrets), &values,
	                       &(struct error){0}) != 0 ||
	    values == NULL)
		return false;
	secret_values_release(task->secrets);
	task->secrets = values;
	return true;
}

void allocations_take_templates(struct allocations *allocations, const Clusterd__Wire__TaskOrder *order)
{
	struct task *task;
	struct arena arena = {0};
	HASH_FIND(hh, allocations->tasks, &order->id, sizeof order->id, task);
	if (order->templates == NULL || task == NULL || task->state == TASK_ENDED)
		return;
	struct allocation_templates copy = copy_templates(task, order->templates, &arena);
	struct task_templates *templates = task->templates;
	if (templates != NULL && task->supervised == NULL && copy.failure.size == 0 && !renew_secrets(task, order))
		copy.failure = SLICE("the node cannot decrypt its secrets");
	if (templates != NULL && copy.failure.size != 0) {
		log_write(LOG_WARNING, "jobs", "allocation %" PRIu64 " keeps its files: %s", task->id,
		          copy.failure.data);
		arena_finish(&arena);
		return;
	}
	if (templates == NULL) {
		templates = task->templates = mem_zero(sizeof *templates);
		templates->timer = loop_timer_create(allocations->loop, update, task);
	}
	arena_finish(&templates->arena);
	templates->arena = arena;
	templates->wanted = copy;
	update(task);
}

void task_templates_destroy(struct task *task)
{
	if (task->templates == NULL)
		return;
	loop_timer_destroy(task->templates->timer);
	arena_finish(&task->templates->arena);
	mem_free(task->templates);
}
