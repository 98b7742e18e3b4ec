/* See open_outputs.h. Each link in /proc/PID/fd has the real path of a file, and its mode tells how the file was opened. */
#include "process/open_outputs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns the rest of `file` if it is `path` or lies below that, and otherwise NULL. `path` may contain links. */
static const char *below(const char *path, const char *file)
{
	char real[PATH_MAX];
	if (realpath(path, real) == NULL || strncmp(file, real, strlen(real)) != 0)
		return NULL;
	const char *rest = file + strlen(real);
	return *rest == '/' ? rest + 1 : *rest == '\0' ? rest : NULL;
}

static bool is_output(const char *file, const char *directory, struct slice outputs)
{
	char path[2 * PATH_MAX];
	const char *relative = below(directory, file);
	for (size_t at = 0; at < outputs.size; at += strlen(outputs.data + at) + 1) {
		const char *entry = outputs.data + at;
		int flags = FNM_PATHNAME | FNM_PERIOD | (entry[0] == OPEN_OUTPUTS_DIRECTORIES ? FNM_LEADING_DIR : 0);
		if (entry[0] == OPEN_OUTPUTS_PATH) {
			snprintf(path, sizeof path, "%s/%s", directory, entry + 1);
			if (below(path, file) != NULL)
				return true;
		} else if (relative != NULL && fnmatch(entry + 1, relative, flags) == 0) {
			/* A pattern for directories does not declare a file that has such a name. */
			if (entry[0] == OPEN_OUTPUTS_FILES || fnmatch(entry + 1, relative, FNM_PATHNAME) != 0)
				return true;
		}
	}
	return false;
}

/* Returns 1 if the process writes an output, 0 if it does not, and -1 if its descriptors are hidden. */
static int search(const char *descriptors, const char *directory, struct slice outputs)
{
	char file[PATH_MAX];
	struct stat status;
	int found = 0;
	DIR *list = opendir(descriptors);
	if (list == NULL)
		return errno == EACCES ? -1 : 0;
	for (struct dirent *entry; found == 0 && (entry = readdir(list)) != NULL;) {
		if (fstatat(dirfd(list), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) != 0 ||
		    (status.st_mode & S_IWUSR) == 0)
			continue;
		ssize_t size = readlinkat(dirfd(list), entry->d_name, file, sizeof file - 1);
		file[size > 0 ? size : 0] = '\0';
		if (size < 0 && errno == EACCES)
			found = -1;
		else if (file[0] == '/' && is_output(file, directory, outputs))
			found = fstatat(dirfd(list), entry->d_name, &status, 0) == 0 && status.st_nlink > 0;
	}
	closedir(list);
	return found;
}

bool open_outputs_has_any(pid_t pid, const char *directory, struct slice outputs)
{
	char process[32];
	char descriptors[40];
	struct stat owner;
	snprintf(process, sizeof process, "/proc/%d", (int)pid);
	snprintf(descriptors, sizeof descriptors, "%s/fd", process);
	int found = search(descriptors, directory, outputs);
	/* In a container, root usually lacks CAP_SYS_PTRACE, and sees the descriptors of a user only as that user. */
	if (found < 0 && geteuid() == 0 && stat(process, &owner) == 0 && owner.st_uid != 0) {
		setfsgid(owner.st_gid);
		setfsuid(owner.st_uid);
		found = search(descriptors, directory, outputs);
		setfsuid(0);
		setfsgid(getegid());
	}
	return found > 0;
}
