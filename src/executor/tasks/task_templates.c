/* The rendered templates of a task. They come with its order, which the leader sends again when an input changes.
 *
 * In the task's directory, `templates` is a directory, or for a task with secrets a link to one in /dev/shm:
 *   files/N   the current content of template N, replaced by a rename
 *   secrets   the values with which the task started
 *   signal    exists while the task has not been told of a change
 *   outdated  exists if the task needs a restart
 *
 * A sandbox mounts files/ and has links to it (process/isolation/templates.c). Any other task gets copies in its
 * working directory. A task's output is masked with the secrets that it started with, so it never gets newer ones. */
#include "base/log.h"
#include "base/memory.h"
#include "base/path.h"
#include "executor/files/file_io.h"
#include "executor/tasks/allocations_internal.h"
#include "wire/crypto/envelope.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define MEMORY_DIRECTORY "/dev/shm"
#define MEMORY_PREFIX MEMORY_DIRECTORY "/clusterd-templates-"
#define TEMPORARY ".clusterd-template"
#define SIGNAL_POLL_MS 100
#define HANDLER_WAIT_MS 30000 /* a task that is younger and has no handler for the signal would die of it */
#define RETRY_MS 5000

struct task_templates {
	struct allocation_templates wanted; /* decrypted, in the arena */
	struct arena arena;
	char *directory; /* NULL: nothing has been written */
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
	return file_make_parents(work, path) == 0 && symlinkat(target, work, path) == 0;
}

/* The daemon's own copy is written last, so that an interrupted update is repeated. */
static bool write_file(const struct task *task, int directory, uint32_t index, const char *name, bool first)
{
	const struct allocation_template *file = &task->templates->wanted.files[index];
	bool sandbox = task->facts.isolation.sandbox;
	bool done = true;
	if (file->path.data[0] != '/' && (first || !sandbox)) {
		char *path = mem_format("%s/work", task->directory);
		int work = open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		done = work >= 0 && (sandbox ? link_file(work, file->path.data, index)
		                             : replace_file(work, file->path.data, file->content));
		if (work >= 0)
			close(work);
		mem_free(path);
	}
	return done && replace_file(directory, name, file->content);
}

static int write_files(struct task *task, int directory, bool first, struct error *error)
{
	const struct allocation_templates *wanted = &task->templates->wanted;
	const char *mark = wanted->restart ? "outdated" : wanted->signal != 0 ? "signal" : NULL;
	bool new_secrets = !first && wanted->secrets.size != 0 && !has_content(directory, "secrets", wanted->secrets);
	if (new_secrets && !task->templates->outdated && !replace_file(directory, "outdated", SLICE("")))
		return error_set(error, launch_error(errno), "cannot write a template: %s", strerror(errno));
	for (uint32_t i = 0; i < wanted->count; i++) {
		const struct allocation_template *file = &wanted->files[i];
		char name[32];
		snprintf(name, sizeof name, "files/%u", i);
		if ((file->secret && new_secrets) || has_content(directory, name, file->content))
			continue;
		if ((!first && mark != NULL && !replace_file(directory, mark, SLICE(""))) ||
		    !write_file(task, directory, i, name, first))
			return error_set(error, launch_error(errno), "cannot write %s from its template: %s",
			                 file->path.data, strerror(errno));
	}
	return 0;
}

/* After a reboot, somebody else may have taken the name in /dev/shm. */
static char *find_directory(const struct task *task)
{
	char resolved[PATH_MAX];
	struct stat status;
	char *path = mem_format("%s/templates", task->directory);
	ssize_t size = readlink(path, resolved, sizeof resolved);
	if (size > 0) {
		mem_free(path);
		path = mem_format("%.*s", (int)size, resolved);
	}
	if (lstat(path, &status) == 0 && S_ISDIR(status.st_mode) && status.st_uid == geteuid() &&
	    (size < 0 || strncmp(path, MEMORY_PREFIX, strlen(MEMORY_PREFIX)) == 0))
		return path;
	mem_free(path);
	return NULL;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
	(void)status;
	(void)kind;
	(void)walk;
	remove(path);
	return 0;
}

void task_templates_remove(const struct task *task)
{
	bool known = task->templates != NULL && task->templates->directory != NULL;
	char *path = known ? task->templates->directory : task->adopted ? find_directory(task) : NULL;
	if (path != NULL)
		nftw(path, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
	if (known)
		task->templates->directory = NULL;
	mem_free(path);
}

static int make_directory(struct task *task, struct error *error)
{
	struct task_templates *templates = task->templates;
	struct statfs system;
	bool secret = templates->wanted.secrets.size != 0;
	if (secret && (statfs(MEMORY_DIRECTORY, &system) != 0 || system.f_type != TMPFS_MAGIC))
		return error_set(error, ERR_IO, "a template with a secret needs a tmpfs at " MEMORY_DIRECTORY);
	char *path = mem_format("%s/templates", task->directory);
	templates->directory = mem_string(secret ? MEMORY_PREFIX "XXXXXX" : path);
	bool made = secret ? mkdtemp(templates->directory) != NULL && symlink(templates->directory, path) == 0
	                   : mkdir(path, 0700) == 0;
	char *files = mem_format("%s/files", templates->directory);
	int code = made && mkdir(files, 0700) == 0 && chmod(files, 0755) == 0
	                   ? 0
	                   : error_set(error, launch_error(errno), "cannot create %s: %s", files, strerror(errno));
	mem_free(files);
	mem_free(path);
	return code;
}

int task_templates_install(struct task *task, struct error *error)
{
	struct task_templates *templates = task->templates;
	if (templates == NULL)
		return 0;
	if (templates->wanted.failure.size != 0)
		return error_set(error, ERR_INVALID, "%s", templates->wanted.failure.data);
	task_templates_remove(task); /* of an attempt that the machine refused */
	int code = make_directory(task, error);
	assert(templates->directory != NULL);
	if (code == 0 && templates->wanted.secrets.size != 0)
		code = task_write_file(templates->directory, "secrets", templates->wanted.secrets, error);
	if (code != 0)
		return code;
	int directory = open(templates->directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
	code = write_files(task, directory, true, error);
	if (directory >= 0)
		close(directory);
	return code;
}

void task_templates_describe(const struct task *task, struct isolation_request *request, struct arena *arena)
{
	const struct task_templates *templates = task->templates;
	if (templates == NULL || !request->sandbox)
		return;
	struct slice *paths = arena_alloc(arena, (templates->wanted.count + 1) * sizeof *paths);
	for (uint32_t i = 0; i < templates->wanted.count; i++)
		paths[i] = templates->wanted.files[i].path;
	request->templates = slice_of(templates->directory);
	request->template_paths = (struct isolation_paths){paths, templates->wanted.count};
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
	pid_t pid = task->facts.isolation.sandbox ? isolation_sandbox_command(task->pid) : task->pid;
	if (pid <= 0 ||
	    (!handles_signal(pid, number) && loop_wall(task->allocations->loop) - task->started_ms < HANDLER_WAIT_MS))
		return false;
	if (kill(pid, number) != 0 && errno != ESRCH)
		log_write(LOG_WARNING, "jobs", "cannot signal allocation %" PRIu64 ": %s", task->id, strerror(errno));
	return true;
}

static void update(void *context)
{
	struct task *task = context;
	struct task_templates *templates = task->templates;
	struct error error;
	if (task->supervised == NULL || task->stopping)
		return;
	if (templates->directory == NULL)
		templates->directory = find_directory(task);
	int directory = templates->directory != NULL ? open(templates->directory, O_PATH | O_DIRECTORY | O_CLOEXEC)
	                                             : -1;
	msec now = loop_now(task->allocations->loop);
	bool was_outdated = templates->outdated;
	if (directory < 0) {
		/* Somebody has deleted the files, and only a new task can mount new ones. */
		templates->outdated = templates->outdated || templates->directory == NULL || errno == ENOENT;
	} else if (write_files(task, directory, false, &error) != 0) {
		log_write(LOG_WARNING, "jobs", "allocation %" PRIu64 ": %s", task->id, error.text);
		loop_timer_set(templates->timer, now + RETRY_MS);
	} else if (templates->wanted.signal != 0 && faccessat(directory, "signal", F_OK, 0) == 0) {
		if (send_signal(task, templates->wanted.signal))
			unlinkat(directory, "signal", 0);
		else
			loop_timer_set(templates->timer, now + SIGNAL_POLL_MS);
	}
	if (directory >= 0) {
		templates->outdated = faccessat(directory, "outdated", F_OK, 0) == 0;
		close(directory);
	}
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

static void copy_templates(const struct task *task, struct allocation_templates *copy, struct arena *arena)
{
	bool readable = keep(task, &copy->secrets, copy->secrets.size != 0, arena);
	keep(task, &copy->failure, false, arena);
	for (uint32_t i = 0; i < copy->count; i++) {
		struct allocation_template *file = &copy->files[i];
		size_t slash = file->path.size > 0 && file->path.data[0] == '/';
		if (!path_stays_inside((struct slice){file->path.data + slash, file->path.size - slash}))
			copy->failure = SLICE("a template has an invalid path");
		keep(task, &file->path, false, arena);
		readable = keep(task, &file->content, file->secret, arena) && readable;
	}
	if (!readable)
		copy->failure = SLICE("the node cannot decrypt a template; give it the leader's cluster secret");
	if (copy->failure.size != 0)
		copy->count = 0;
}

void allocations_take_templates(struct allocations *allocations, const struct allocation_order *order)
{
	struct task *task;
	struct arena arena = {0};
	HASH_FIND(hh, allocations->tasks, &order->id, sizeof order->id, task);
	if (order->templates == NULL || task == NULL || task->state == ALLOCATION_ENDED)
		return;
	struct allocation_templates copy = *order->templates;
	copy_templates(task, &copy, &arena);
	struct task_templates *templates = task->templates;
	bool waits = task->supervised == NULL;
	if (templates != NULL &&
	    (copy.failure.size != 0 || (waits && !slice_equal(copy.secrets, templates->wanted.secrets)))) {
		if (copy.failure.size != 0)
			log_write(LOG_WARNING, "jobs", "allocation %" PRIu64 " keeps its files: %s", task->id,
			          copy.failure.data);
		templates->outdated = templates->outdated || copy.failure.size == 0;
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
	mem_free(task->templates->directory);
	mem_free(task->templates);
}
