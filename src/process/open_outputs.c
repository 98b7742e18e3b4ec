/* See open_outputs.h. Each link in /proc/PID/fd has the real path of a file, and its mode tells how the file was opened. */
#include "process/open_outputs.h"

#include "base/wildcard.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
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
		const char *rest;
		if (entry[0] == OPEN_OUTPUTS_PATH) {
			snprintf(path, sizeof path, "%s/%s", directory, entry + 1);
			if (below(path, file) != NULL)
				return true;
		} else if (relative != NULL && (rest = wildcard_match_path(entry + 1, relative)) != NULL) {
			/* A pattern for directories does not declare a file that has such a name. */
			if ((entry[0] == OPEN_OUTPUTS_FILES) == (*rest == '\0'))
				return true;
		}
	}
	return false;
}

/* Returns the flags with which a descriptor was opened, or 0 if Linux does not show them. */
static unsigned long flags_of(int directory, const char *name)
{
	char path[NAME_MAX + 16];
	char text[128] = "";
	snprintf(path, sizeof path, "../fdinfo/%s", name);
	int file = openat(directory, path, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return 0;
	const char *flags = read(file, text, sizeof text - 1) > 0 ? strstr(text, "flags:") : NULL;
	close(file);
	return flags != NULL ? strtoul(flags + strlen("flags:"), NULL, 8) : 0;
}

/* Reads the path of a descriptor's file, and returns the descriptor's flags. In a container, root usually lacks
 * CAP_SYS_PTRACE, and may read the descriptors of another user only as that user. */
static unsigned long read_descriptor(int directory, const char *name, const struct stat *link, char ret_file[PATH_MAX])
{
	ssize_t size = readlinkat(directory, name, ret_file, PATH_MAX - 1);
	bool changes_user = size < 0 && errno == EACCES && geteuid() == 0 && link->st_uid != 0;
	if (changes_user) {
		setfsgid(link->st_gid);
		setfsuid(link->st_uid);
		size = readlinkat(directory, name, ret_file, PATH_MAX - 1);
	}
	unsigned long flags = flags_of(directory, name);
	if (changes_user) {
		setfsuid(0);
		setfsgid(getegid());
	}
	ret_file[size > 0 ? size : 0] = '\0';
	return flags;
}

enum open_output open_outputs_find(pid_t pid, const char *directory, struct slice outputs)
{
	char file[PATH_MAX];
	struct stat link;
	enum open_output found = OUTPUT_NOT_OPEN;
	snprintf(file, sizeof file, "/proc/%d/fd", (int)pid);
	DIR *list = opendir(file);
	if (list == NULL)
		return found;
	for (struct dirent *entry; found != OUTPUT_OPENED && (entry = readdir(list)) != NULL;) {
		if (fstatat(dirfd(list), entry->d_name, &link, AT_SYMLINK_NOFOLLOW) != 0 ||
		    (link.st_mode & S_IWUSR) == 0)
			continue;
		unsigned long flags = read_descriptor(dirfd(list), entry->d_name, &link, file);
		if (file[0] == '/' && is_output(file, directory, outputs) && access(file, F_OK) == 0)
			found = (flags & OPEN_OUTPUTS_STDOUT_FLAG) != 0 ? OUTPUT_INHERITED : OUTPUT_OPENED;
	}
	closedir(list);
	return found;
}
