/* File operations for the files that steps receive and return. */
#include "executor/files/file_io.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* `resolved` contains no symbolic links. */
static bool is_inside(const char *directory, const char *resolved)
{
	char root[PATH_MAX];
	if (directory == NULL || realpath(directory, root) == NULL)
		return false;
	size_t length = strcmp(root, "/") == 0 ? 0 : strlen(root);
	return strncmp(resolved, root, length) == 0 && (resolved[length] == '/' || resolved[length] == '\0');
}

/* `found` is an O_PATH descriptor. All checks use it, because a step that still runs can change what `path` leads to. */
static int open_found(const char *directory, const char *other, const char *path, int found,
                      struct opened_file *ret_file, struct error *error)
{
	char name[32];
	char resolved[PATH_MAX] = "";
	struct stat status;
	snprintf(name, sizeof name, "/proc/self/fd/%d", found);
	if (readlink(name, resolved, sizeof resolved - 1) < 0 ||
	    (!is_inside(directory, resolved) && !is_inside(other, resolved)))
		return error_set(error, ERR_DENIED, "%.200s leads outside the working directory", path);
	if (fstat(found, &status) != 0 || !S_ISREG(status.st_mode))
		return error_set(error, ERR_INVALID, "%.200s is not a regular file", path);
	int descriptor = open(name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (descriptor < 0)
		return error_set(error, ERR_NOT_FOUND, "cannot open %.200s: %s", path, strerror(errno));
	*ret_file = (struct opened_file){descriptor, (uint64_t)status.st_size, status.st_nlink > 1};
	return 0;
}

int file_open_inside(const char *directory, const char *other, const char *path, struct opened_file *ret_file,
                     struct error *error)
{
	char joined[PATH_MAX];
	char resolved[PATH_MAX];
	if (path[0] == '\0')
		return error_set(error, ERR_INVALID, "the path is empty");
	if (snprintf(joined, sizeof joined, "%s/%s", path[0] == '/' ? "" : directory, path) >= (int)sizeof joined)
		return error_set(error, ERR_INVALID, "the path %.100s... is too long", path);
	int found = realpath(joined, resolved) != NULL ? open(resolved, O_PATH | O_CLOEXEC) : -1;
	if (found < 0)
		return error_set(error, ERR_NOT_FOUND, "cannot find %.200s: %s", path, strerror(errno));
	int code = open_found(directory, other, path, found, ret_file, error);
	close(found);
	return code;
}

int file_create_below(int directory, const char *path, mode_t mode)
{
	if (file_make_parents(directory, path, 0777) != 0)
		return -1;
	return openat(directory, path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, mode);
}

int file_link_below(const char *from, int directory, const char *path)
{
	return file_make_parents(directory, path, 0777) != 0 ? -1 : linkat(AT_FDCWD, from, directory, path, 0);
}

void file_start_writing(int descriptor, uint64_t offset, uint64_t size)
{
	(void)sync_file_range(descriptor, (off_t)offset, (off_t)size, SYNC_FILE_RANGE_WRITE);
}

int file_install(int descriptor, const char *path, const char *stored)
{
	const struct timespec times[2] = {{.tv_sec = 1}, {.tv_sec = 1}};
	if (fchmod(descriptor, 0555) != 0 || futimens(descriptor, times) != 0 || fsync(descriptor) != 0)
		return -1;
	return rename(path, stored);
}
