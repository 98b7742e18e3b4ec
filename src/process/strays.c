#include "process/strays.h"

#include "base/memory.h"
#include "os/file.h"
#include "process/cgroup.h"
#include "process/runner_internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARK "CLUSTERD_DIRECTORY="
#define ROUNDS_MAX 20               /* looks at all processes: who forks all the time is met sooner or later */
#define ENVIRONMENT_READ (64 << 10) /* bytes of each */

struct search {
	const char *directory;
	bool removed; /* whoever has a directory in this one that is not there any more; else who has this one */
	struct stat system;
	char text[ENVIRONMENT_READ + 1];
};

/* `text` is "NAME=value" strings with their NULs. NULL: it is not there. */
static const char *find_variable(const char *text, size_t size, const char *name)
{
	size_t length = strlen(name);
	for (size_t at = 0; at < size; at += strlen(text + at) + 1) {
		if (strncmp(text + at, name, length) == 0)
			return text + at + length;
	}
	return NULL;
}

/* The allocation's directory that the process was started in; NULL: none. */
static const char *directory_of(const char *pid, char *text)
{
	char path[300];
	snprintf(path, sizeof path, "/proc/%s/environ", pid);
	ssize_t size = file_read_start(AT_FDCWD, path, text, ENVIRONMENT_READ);
	if (size < 0)
		return NULL;
	text[size] = '\0';
	const char *found = find_variable(text, (size_t)size, MARK); /* it stands in front, however much follows */
	return found != NULL && found + strlen(found) < text + size ? found : NULL;
}

/* Paths in a container are others, which may have the same names. */
static bool is_of_this_system(const char *pid, const struct stat *system)
{
	char path[300];
	struct stat status;
	snprintf(path, sizeof path, "/proc/%s/ns/pid", pid);
	return stat(path, &status) == 0 && status.st_ino == system->st_ino;
}

static bool is_removed(const char *found, const char *pid, const struct search *search)
{
	size_t length = strlen(search->directory);
	return strncmp(found, search->directory, length) == 0 && found[length] == '/' && access(found, F_OK) != 0 &&
	       errno == ENOENT && is_of_this_system(pid, &search->system);
}

/* A program can clear its environment and leave its session, but keeps its limits. Linux has not used this one since 2.4, so its value
 * can name the directory. */
static rlim_t limit_for(const char *directory)
{
	uint64_t hash = UINT64_C(0xcbf29ce484222325); /* FNV-1a */
	for (; *directory != '\0'; directory++)
		hash = (hash ^ (unsigned char)*directory) * UINT64_C(0x100000001b3);
	return hash >> 2 | UINT64_C(1) << 62;
}

void strays_mark_children(const char *directory)
{
	struct rlimit limit;
	if (getrlimit(RLIMIT_LOCKS, &limit) != 0)
		return;
	limit.rlim_cur = directory != NULL ? limit_for(directory) : limit.rlim_max;
	setrlimit(RLIMIT_LOCKS, &limit);
}

/* A zombie still has its limits, but no root. */
static bool has_limit_mark(const char *pid, const char *directory)
{
	char path[300];
	struct rlimit limit;
	if (prlimit((pid_t)strtol(pid, NULL, 10), RLIMIT_LOCKS, NULL, &limit) != 0 || limit.rlim_cur != limit_for(directory))
		return false;
	snprintf(path, sizeof path, "/proc/%s/root", pid);
	return access(path, F_OK) == 0 || errno != ENOENT;
}

static bool is_stray(const char *pid, struct search *search)
{
	if (!search->removed && has_limit_mark(pid, search->directory))
		return true;
	const char *found = directory_of(pid, search->text);
	if (found == NULL || !search->removed)
		return found != NULL && strcmp(found, search->directory) == 0;
	return is_removed(found, pid, search);
}

/* The directory that a supervisor shows as its last argument, or the end of a long one. NULL for any other process. */
static const char *supervised_directory(const char *pid, char *text)
{
	static const char start[] = SUPERVISOR_NAME "\0" SUPERVISOR_MARK;
	char path[300];
	snprintf(path, sizeof path, "/proc/%s/cmdline", pid);
	ssize_t size = file_read_start(AT_FDCWD, path, text, sizeof start + SUPERVISOR_ROOM_SIZE);
	text[size > 0 ? size : 0] = '\0';
	return size > (ssize_t)sizeof start && memcmp(text, start, sizeof start) == 0 ? text + sizeof start : NULL;
}

static bool supervises(const char *pid, struct search *search)
{
	size_t length = strlen(search->directory);
	const char *found = supervised_directory(pid, search->text);
	if (found == NULL)
		return false;
	if (search->removed)
		return is_removed(found, pid, search);
	return strcmp(found, search->directory + (length > SUPERVISOR_ROOM_SIZE ? length - SUPERVISOR_ROOM_SIZE : 0)) ==
	       0;
}

/* How many were met. */
static int kill_round(struct search *search)
{
	struct dirent *entry;
	int count = 0;
	DIR *all = opendir("/proc");
	if (all == NULL)
		return 0;
	while ((entry = readdir(all)) != NULL) {
		pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
		if (pid <= 0 || pid == getpid())
			continue;
		if (is_stray(entry->d_name, search))
			count += kill(pid, SIGKILL) == 0;
		else if (search->removed && supervises(entry->d_name, search))
			kill(pid, SIGTERM); /* its task may have overwritten the mark, as PostgreSQL does */
	}
	closedir(all);
	return count;
}

static int kill_all(const char *directory, bool removed)
{
	struct search *search = mem_zero(sizeof *search);
	int count = 0;
	int more = 1;
	search->directory = directory;
	search->removed = removed;
	if (removed && stat("/proc/self/ns/pid", &search->system) != 0)
		more = 0;
	for (int round = 0; round < ROUNDS_MAX && more > 0 && (more = kill_round(search)) > 0; round++) {
		count += more;
		usleep(1000); /* until they are gone */
	}
	mem_free(search);
	return count;
}

pid_t strays_find(const char *directory, pid_t likely)
{
	struct search *search = mem_zero(sizeof *search);
	char name[16];
	search->directory = directory;
	snprintf(name, sizeof name, "%d", (int)likely);
	bool known = likely > 0 && (supervises(name, search) || is_stray(name, search));
	pid_t found = known ? likely : 0;
	DIR *all = known ? NULL : opendir("/proc");
	for (const struct dirent *entry; !known && all != NULL && (entry = readdir(all)) != NULL;) {
		pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
		known = pid > 0 && supervises(entry->d_name, search);
		if (known || (pid > 0 && found == 0 && is_stray(entry->d_name, search)))
			found = pid;
	}
	if (all != NULL)
		closedir(all);
	mem_free(search);
	return found;
}

char *strays_mark(const char *directory)
{
	return mem_format(MARK "%s", directory);
}

void strays_end(const char *directory)
{
	char name[SUPERVISOR_GROUP_SIZE];
	char group[CGROUP_PATH_SIZE] = "";
	if (supervisor_group(directory, name) == 0 && cgroup_find_named(name, group) == 0)
		cgroup_kill(group);
	kill_all(directory, false);
	cgroup_remove_patiently(group);
}

bool strays_end_removed(const char *parent)
{
	return kill_all(parent, true) > 0;
}
