/* Keeps a command without a sandbox from the files of its node and from other work. It needs no bubblewrap.
 *
 * In a new mount namespace, each hidden path is covered, and the command's own directories are mounted again at their
 * paths. The kernel lets a process inspect another only within its user namespace, so a new one closes `environ`, `mem`,
 * `fd` and `root` in /proc for the daemon and all other work, even under one uid. account_enter then drops the
 * capabilities with which the command could remove a cover. */
#include "sandbox/internal.h"

#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define COVER_FLAGS (MS_NOSUID | MS_NODEV | MS_NOEXEC)
#define WORD_SEPARATORS " \t\r\n=:,;'\"()<>|&`"

static _Noreturn void fail(const struct isolated *isolated, const char *action, const char *path)
{
	isolated_fail(isolated, errno, "cannot %s %s", action, path);
}

/* ---- Mounts ---- */

static bool is_covered(const struct isolated *isolated, const char *path)
{
	for (size_t i = 0; i < isolated->cover_count; i++) {
		if (path_within(path, isolated->covers[i]))
			return true;
	}
	return false;
}

static void cover_directory(struct isolated *isolated, const char *path)
{
	if (mount("tmpfs", path, "tmpfs", COVER_FLAGS, "mode=0755,size=1m") != 0)
		fail(isolated, "hide", path);
	snprintf(isolated->covers[isolated->cover_count++], PATH_MAX, "%s", path);
}

/* A path within an earlier cover is missing by now. */
static void hide(struct isolated *isolated, const char *name)
{
	char path[PATH_MAX];
	struct stat status;
	if (stat(name, &status) != 0) {
		if (errno != ENOENT && errno != ENOTDIR && errno != EACCES)
			fail(isolated, "hide", name);
	} else if (S_ISDIR(status.st_mode) && realpath(name, path) != NULL) {
		cover_directory(isolated, path);
	} else if (mount("/dev/null", name, NULL, MS_BIND, NULL) != 0) {
		fail(isolated, "hide", name);
	}
}

/* Returns the first directory above `path` that the account may not enter, or NULL. */
static const char *find_barrier(struct isolated *isolated, const char *path)
{
	char *barrier = arena_string(&isolated->arena, slice_of(path));
	char *slash = strchr(barrier + 1, '/');
	bool is_closed = false;
	account_borrow(isolated);
	for (; slash != NULL; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		if (faccessat(AT_FDCWD, barrier, X_OK, AT_EACCESS) != 0) {
			is_closed = errno == EACCES;
			break;
		}
		*slash = '/';
	}
	account_return(isolated);
	return is_closed ? barrier : NULL;
}

/* Programs use absolute paths, so a closed directory on the way is replaced by one that leads only there. The directory
 * becomes a mount, so the command also cannot link a foreign file into it for the daemon to read. */
static void mount_again(struct isolated *isolated, const char *source, const char *path)
{
	const char *barrier = isolated->account.switches ? find_barrier(isolated, path) : NULL;
	if (barrier != NULL)
		cover_directory(isolated, barrier);
	if (file_make_parents(AT_FDCWD, path, 0755) != 0 || (mkdir(path, 0755) != 0 && errno != EEXIST) ||
	    mount(source, path, NULL, MS_BIND | MS_REC, NULL) != 0)
		fail(isolated, "mount", path);
}

/* All tasks of a program have links to one file. A remount must repeat the flags that the namespace has inherited. */
static void protect_program(const struct isolated *isolated)
{
	const char *name = isolated->request.program.data;
	struct statvfs status;
	if (statvfs(name, &status) != 0 || mount(name, name, NULL, MS_BIND, NULL) != 0 ||
	    mount(NULL, name, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | (status.f_flag & COVER_FLAGS), NULL) != 0)
		fail(isolated, "protect the program", name);
}

static void arrange_mounts(struct isolated *isolated, const struct ssh_files *ssh)
{
	const struct isolation_request *request = &isolated->request;
	size_t volume_count = request->hiding != HIDING_NONE ? request->volume_sources.count : 0;
	int *volumes = isolated->volumes;
	for (size_t i = 0; i < volume_count; i++) {
		if ((volumes[i] = open(request->volume_sources.all[i].data, O_PATH | O_DIRECTORY | O_CLOEXEC)) < 0)
			fail(isolated, "open the volume", request->volume_sources.all[i].data);
	}
	temporary_mount(isolated);
	for (size_t i = 0; i < request->hidden.count; i++)
		hide(isolated, request->hidden.all[i].data);
	if (request->is_trial)
		return;
	if (isolated->cover_count != 0)
		ssh_files_mount(ssh, isolated->covers[isolated->cover_count - 1]);
	mount_again(isolated, ".", isolated->directory);
	for (size_t i = 0; i < volume_count; i++)
		mount_again(isolated, text_format(&isolated->arena, "/proc/self/fd/%d", volumes[i]),
		            request->volume_sources.all[i].data);
	/* Otherwise a file that the command writes there would be lost without an error. A cover may lie below a later one. */
	for (size_t i = 0; i < isolated->cover_count; i++) {
		const char *path = isolated->covers[i];
		if (mount(NULL, path, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | COVER_FLAGS, NULL) != 0 &&
		    errno != ENOENT && errno != EINVAL)
			fail(isolated, "protect the cover of", path);
	}
	if (chdir(isolated->directory) != 0)
		fail(isolated, "enter", isolated->directory);
	if (request->program.size != 0 && !isolated->account.switches)
		protect_program(isolated);
}

/* ---- Namespaces ---- */

void hiding_prepare(struct isolated *isolated)
{
	const struct isolation_request *request = &isolated->request;
	size_t mounted_again = request->volume_sources.count + 1;
	isolated->covers = arena_alloc(&isolated->arena, (request->hidden.count + mounted_again) * PATH_MAX);
	isolated->volumes = arena_alloc(&isolated->arena, mounted_again * sizeof *isolated->volumes);
}

void hiding_enter(struct isolated *isolated)
{
	enum isolation_hiding hiding = isolated->request.hiding;
	struct ssh_files ssh = {};
	if (hiding == HIDING_NONE &&
	    (!isolated->account.switches || find_barrier(isolated, isolated->directory) == NULL))
		return;
	bool is_root = geteuid() == 0;
	if (!is_root)
		ssh_files_open(&ssh);
	if (namespaces_enter(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0) {
		isolated_fail(isolated, errno, "cannot create a mount namespace%s",
		              is_root ? " (the daemon needs CAP_SYS_ADMIN)" : " in a user namespace");
	}
	mode_t mask = umask(0);
	arrange_mounts(isolated, &ssh);
	umask(mask);
}

/* In a container, the caller itself has only some ranges of ids. */
static bool map_to_themselves(pid_t pid, const char *name)
{
	char path[64], text[4096] = "";
	char line[128];
	size_t size = 0;
	snprintf(path, sizeof path, "/proc/self/%s", name);
	FILE *own = fopen(path, "re");
	while (own != NULL && size + sizeof line < sizeof text && fgets(line, sizeof line, own) != NULL) {
		char *rest;
		unsigned long first = strtoul(line, &rest, 10);
		(void)!strtoul(rest, &rest, 10);
		size += (size_t)snprintf(text + size, sizeof line, "%lu %lu %lu\n", first, first,
		                         strtoul(rest, NULL, 10));
	}
	if (own == NULL || fclose(own) != 0)
		return false;
	snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
	return file_write_text(path, text);
}

int hiding_map_ids(pid_t pid)
{
	return map_to_themselves(pid, "uid_map") && map_to_themselves(pid, "gid_map") ? 0 : errno;
}

/* ---- Explanations ---- */

/* Says what helps if isolation keeps the command from this absolute path, and returns NULL otherwise. The answer does not
 * depend on whether a file exists there. */
static const char *remedy_for(struct isolated *isolated, const char *path)
{
	const struct isolation_paths *hidden = &isolated->request.hidden;
	if (access(path, F_OK) == 0 || path_within(path, isolated->directory))
		return NULL;
	bool is_denied = errno == EACCES;
	for (size_t i = 0; i < isolated->request.volume_sources.count; i++) {
		if (path_within(path, isolated->request.volume_sources.all[i].data))
			return NULL;
	}
	for (size_t i = 0; i < hidden->count; i++) {
		struct slice name = hidden->all[i];
		if (strcmp(strrchr(name.data, '/'), "/.") == 0)
			name.size -= strlen("/.");
		if (strncmp(path, name.data, name.size) == 0 && (path[name.size] == '/' || path[name.size] == '\0'))
			return "it is private to the node; move it, or set `trusted`";
	}
	if (!isolated->account.switches || !(is_denied || is_covered(isolated, path)))
		return NULL;
	return text_format(&isolated->arena, "the user %s cannot reach it; move it, or set `user` or `trusted`",
	                   isolated->account.name);
}

/* A program that is refused a file reports only "Permission denied", or that there is no such file. */
void hiding_warn_of_arguments(struct isolated *isolated)
{
	if (isolated->request.hiding == HIDING_NONE || isolated->request.beside != 0)
		return;
	for (char *const *word = isolated->plan.argv + 1; *word != NULL; word++) {
		for (const char *rest = *word; *(rest += strspn(rest, WORD_SEPARATORS)) != '\0';
		     rest += strcspn(rest, WORD_SEPARATORS)) {
			char path[PATH_MAX], line[512];
			if (rest[0] != '/')
				continue;
			snprintf(path, sizeof path, "%.*s", (int)strcspn(rest, WORD_SEPARATORS), rest);
			const char *remedy = remedy_for(isolated, path);
			if (remedy == NULL)
				continue;
			snprintf(line, sizeof line, "clusterd: the command names %.200s, but %.250s\n", path, remedy);
			file_write_all(STDERR_FILENO, slice_of(line));
			return;
		}
	}
}

void hiding_explain(struct isolated *isolated, struct start_report *report)
{
	const char *program = isolated->plan.argv[0];
	if (isolated->request.hiding == HIDING_NONE || (report->failure != EACCES && report->failure != ENOENT))
		return;
	const char *remedy = program[0] == '/' ? remedy_for(isolated, program) : NULL;
	if (remedy == NULL && isolated->request.own_tmp.size != 0 && report->failure == ENOENT &&
	    (path_within(program, "/tmp") || path_within(program, "/var/tmp")))
		remedy = "its namespace has its own /tmp and /var/tmp; move it, or add it to `files`";
	if (remedy != NULL) {
		snprintf(report->text, sizeof report->text, "could not be executed: %.100s: %s", program, remedy);
	} else if (isolated->account.switches) { /* The program may be on the PATH, or name an interpreter. */
		size_t size = strlen(report->text);
		snprintf(report->text + size, sizeof report->text - size, " (as the user %s; see `user` and `trusted`)",
		         isolated->account.name);
	}
}
