/* Keeps ssh working in the user namespace of an unprivileged node. Root's files belong to `nobody` there, and ssh refuses an
 * included file that belongs to neither root nor its own user. So each file that the site's configuration includes is covered
 * with a read-only copy, which belongs to the command's user.
 *
 * A file that ssh would refuse outside the namespace gets no copy. Nor does a failure here stop the command, which may not
 * use ssh at all; ssh then names the file itself. This code shares the runner's memory, so it cannot use glob or stdio. */
#include "sandbox/internal.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/sendfile.h>
#include <unistd.h>

#define SSH_DIRECTORY "/etc/ssh"
#define SEPARATORS " \t\r=\""

constexpr int OPEN_FLAGS = O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC;

static bool is_same_file(const struct stat *one, const struct stat *other)
{
	return one->st_dev == other->st_dev && one->st_ino == other->st_ino;
}

static void add_file(struct ssh_files *files, int directory, const char *name)
{
	struct stat status, earlier;
	int file = files->count < sizeof files->all / sizeof *files->all ? openat(directory, name, OPEN_FLAGS) : -1;
	bool is_wanted = file >= 0 && fstat(file, &status) == 0 && S_ISREG(status.st_mode) && status.st_uid == 0 &&
	                 (status.st_mode & (S_IWGRP | S_IWOTH)) == 0;
	for (size_t i = 0; i < files->count && is_wanted; i++)
		is_wanted = fstat(files->all[i], &earlier) == 0 && !is_same_file(&status, &earlier);
	if (is_wanted)
		files->all[files->count++] = file;
	else if (file >= 0)
		close(file);
}

/* Only the last part of the pattern may have wildcards. */
static void add_matches(struct ssh_files *files, const char *pattern)
{
	alignas(struct dirent64) char entries[2048];
	char path[PATH_MAX];
	ssize_t size;
	snprintf(path, sizeof path, "%s%s", pattern[0] == '/' ? "/" : SSH_DIRECTORY "/", pattern);
	char *name = strrchr(path, '/');
	*name++ = '\0';
	int directory = open(path, OPEN_FLAGS | O_DIRECTORY);
	if (directory < 0)
		return;
	while ((size = getdents64(directory, entries, sizeof entries)) > 0) {
		for (ssize_t at = 0; at < size;) {
			const struct dirent64 *entry = (const void *)(entries + at);
			if (fnmatch(name, entry->d_name, FNM_PERIOD) == 0)
				add_file(files, directory, entry->d_name);
			at += entry->d_reclen;
		}
	}
	close(directory);
}

static void add_included(struct ssh_files *files, int file)
{
	char text[8192];
	ssize_t size;
	for (off_t offset = 0; (size = pread(file, text, sizeof text - 1, offset)) > 0; offset += size) {
		const char *last = size == sizeof text - 1 ? memrchr(text, '\n', (size_t)size) : nullptr;
		size = last != nullptr ? last + 1 - text : size;
		text[size] = '\0';
		for (char *rest = text, *line, *words; (line = strsep(&rest, "\n")) != nullptr;) {
			const char *word = strtok_r(line, SEPARATORS, &words);
			if (word == nullptr || strcasecmp(word, "Include") != 0)
				continue;
			while ((word = strtok_r(nullptr, SEPARATORS, &words)) != nullptr && word[0] != '#')
				add_matches(files, word);
		}
	}
}

/* ssh does not check the owner of the first file. */
void ssh_files_open(struct ssh_files *files)
{
	int first = open(SSH_DIRECTORY "/ssh_config", OPEN_FLAGS);
	if (first < 0)
		return;
	add_included(files, first);
	close(first);
	for (size_t i = 0; i < files->count; i++)
		add_included(files, files->all[i]);
}

void ssh_files_mount(const struct ssh_files *files, const char *scratch)
{
	for (size_t i = 0; i < files->count; i++) {
		char source[PATH_MAX], target[PATH_MAX] = "";
		struct stat status, visible;
		snprintf(source, sizeof source, "/proc/self/fd/%d", files->all[i]);
		/* A file that is hidden by now must stay so. */
		if (readlink(source, target, sizeof target - 1) < 0 || fstat(files->all[i], &status) != 0 ||
		    stat(target, &visible) != 0 || !is_same_file(&status, &visible))
			continue;
		snprintf(source, sizeof source, "%s/ssh", scratch);
		int copy = open(source, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0444);
		if (copy < 0)
			continue;
		bool is_whole = sendfile(copy, files->all[i], nullptr, (size_t)status.st_size) == status.st_size;
		if (close(copy) == 0 && is_whole && mount(source, target, nullptr, MS_BIND, nullptr) == 0)
			mount(nullptr, target, nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID | MS_NODEV,
			      nullptr);
		unlink(source);
	}
}
