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

/* In a container, root usually lacks CAP_SYS_PTRACE, and may read the links of another user only as that user. */
static void read_link(int directory, const char *name, const struct stat *link, char ret_file[PATH_MAX])
{
	ssize_t size = readlinkat(directory, name, ret_file, PATH_MAX - 1);
	if (size < 0 && errno == EACCES && geteuid() == 0 && link->st_uid != 0) {
		setfsgid(link->st_gid);
		setfsuid(link->st_uid);
		size = readlinkat(directory, name, ret_file, PATH_MAX - 1);
		setfsuid(0);
		setfsgid(getegid());
	}
	ret_file[size > 0 ? size : 0] = '\0';
}

bool open_outputs_has_any(pid_t pid, const char *directory, struct slice outputs)
{
	char file[PATH_MAX];
	struct stat link;
	bool found = false;
	snprintf(file, sizeof file, "/proc/%d/fd", (int)pid);
	DIR *list = opendir(file);
	if (list == NULL)
		return false;
	for (struct dirent *entry; !found && (entry = readdir(list)) != NULL;) {
		if (fstatat(dirfd(list), entry->d_name, &link, AT_SYMLINK_NOFOLLOW) != 0 ||
		    (link.st_mode & S_IWUSR) == 0)
			continue;
		read_link(dirfd(list), entry->d_name, &link, file);
		found = file[0] == '/' && is_output(file, directory, outputs) && access(file, F_OK) == 0;
	}
	closedir(list);
	return found;
}
