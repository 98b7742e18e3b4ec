/* See open_outputs.h. Each link in /proc/PID/fd has the real path of a file, and its mode tells how the file was opened. */
#include "process/open_outputs.h"

#include "base/wildcard.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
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

/* A pattern for directories does not declare a file that has such a name. */
static bool matches_pattern(const char *entry, const char *file)
{
	bool is_pattern = entry[0] == OPEN_OUTPUTS_FILES || entry[0] == OPEN_OUTPUTS_DIRECTORIES;
	const char *rest = is_pattern ? wildcard_match_path(entry + 1, file) : NULL;
	return rest != NULL && (entry[0] == OPEN_OUTPUTS_FILES) == (*rest == '\0');
}

static bool is_output(const char *file, const char *directory, struct slice outputs)
{
	char path[2 * PATH_MAX];
	const char *relative = below(directory, file);
	for (size_t at = 0; at < outputs.size; at += strlen(outputs.data + at) + 1) {
		const char *entry = outputs.data + at;
		if (entry[0] == OPEN_OUTPUTS_PATH) {
			snprintf(path, sizeof path, "%s/%s", entry[1] == '/' ? "" : directory, entry + 1);
			if (below(path, file) != NULL)
				return true;
		} else if (relative != NULL && matches_pattern(entry, relative)) {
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

/* In a container, root usually lacks CAP_SYS_PTRACE, and may look into a process of another user only as that user.
 * Call this after a failure. If it returns true, become_root must follow. */
static bool become_owner(const struct stat *status)
{
	if (errno != EACCES || geteuid() != 0 || status->st_uid == 0)
		return false;
	setfsgid(status->st_gid);
	setfsuid(status->st_uid);
	return true;
}

static void become_root(void)
{
	setfsuid(0);
	setfsgid(getegid());
}

/* Reads the path of a descriptor's file, and returns the descriptor's flags. */
static unsigned long read_descriptor(int directory, const char *name, const struct stat *link, char ret_file[PATH_MAX])
{
	ssize_t size = readlinkat(directory, name, ret_file, PATH_MAX - 1);
	bool changes_user = size < 0 && become_owner(link);
	if (changes_user)
		size = readlinkat(directory, name, ret_file, PATH_MAX - 1);
	unsigned long flags = flags_of(directory, name);
	if (changes_user)
		become_root();
	ret_file[size > 0 ? size : 0] = '\0';
	return flags;
}

enum open_output open_outputs_find(pid_t pid, const char *directory, struct slice outputs, ino_t pipe)
{
	char file[PATH_MAX];
	char pipe_name[32];
	struct stat link;
	enum open_output found = OUTPUT_NOT_OPEN;
	snprintf(pipe_name, sizeof pipe_name, "pipe:[%llu]", (unsigned long long)pipe);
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
		else if (strcmp(file, pipe_name) == 0)
			found = OUTPUT_INHERITED;
	}
	closedir(list);
	return found;
}

uint64_t open_outputs_count_writes(pid_t pid)
{
	char text[256];
	struct stat status;
	snprintf(text, sizeof text, "/proc/%d/io", (int)pid);
	int file = open(text, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return UINT64_MAX;
	ssize_t size = read(file, text, sizeof text - 1);
	if (size < 0 && fstat(file, &status) == 0 && become_owner(&status)) {
		size = read(file, text, sizeof text - 1);
		become_root();
	}
	close(file);
	text[size > 0 ? size : 0] = '\0';
	const char *count = strstr(text, "syscw:");
	return count != NULL ? strtoull(count + strlen("syscw:"), NULL, 10) : UINT64_MAX;
}

bool open_outputs_has(struct slice outputs, char kind)
{
	for (size_t at = 0; at < outputs.size; at += strlen(outputs.data + at) + 1) {
		if (outputs.data[at] == kind)
			return true;
	}
	return false;
}

bool open_outputs_has_files(struct slice outputs)
{
	return open_outputs_has(outputs, OPEN_OUTPUTS_PATH) || open_outputs_has(outputs, OPEN_OUTPUTS_FILES) ||
	       open_outputs_has(outputs, OPEN_OUTPUTS_DIRECTORIES);
}

uint64_t open_outputs_stamp_of(const struct stat *status)
{
	uint64_t time = (uint64_t)status->st_ctim.tv_sec * 1000000000 + (uint64_t)status->st_ctim.tv_nsec;
	return (time + (uint64_t)status->st_size) * (2 * (uint64_t)status->st_ino + 1);
}

uint64_t open_outputs_stamp(const char *directory, struct slice outputs)
{
	char root[2 * PATH_MAX];
	uint64_t stamp = 0;
	for (const char *entry = outputs.data; entry < outputs.data + outputs.size; entry += strlen(entry) + 1) {
		bool is_path = entry[0] == OPEN_OUTPUTS_PATH;
		snprintf(root, sizeof root, "%s/%s", entry[1] == '/' ? "" : directory, is_path ? entry + 1 : ".");
		int options = FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR;
		FTS *walk = entry[1] != '\0' ? fts_open((char *const[]){root, NULL}, options, NULL) : NULL;
		for (const FTSENT *file; walk != NULL && (file = fts_read(walk)) != NULL;) {
			if (file->fts_info == FTS_F &&
			    (is_path || matches_pattern(entry, file->fts_path + strlen(root) + 1)))
				stamp += open_outputs_stamp_of(file->fts_statp);
		}
		if (walk != NULL)
			fts_close(walk);
	}
	return stamp;
}
