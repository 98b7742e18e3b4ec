/* See file.h. */
#include "os/file.h"

#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECE_SIZE 16384

static void close_keeping_errno(int descriptor)
{
	int failure = errno;
	close(descriptor);
	errno = failure;
}

ssize_t file_read_all(int descriptor, char *ret_bytes, size_t size)
{
	size_t done = 0;
	while (done < size) {
		ssize_t got = read(descriptor, ret_bytes + done, size - done);
		if (got < 0 && errno != EINTR)
			return -1;
		if (got == 0)
			break;
		done += got > 0 ? (size_t)got : 0;
	}
	return (ssize_t)done;
}

ssize_t file_read_start(int directory, const char *path, char *ret_bytes, size_t size)
{
	int file = openat(directory, path, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return -1;
	ssize_t got = file_read_all(file, ret_bytes, size);
	close_keeping_errno(file);
	return got;
}

int file_read_rest(int descriptor, size_t limit, struct buffer *out)
{
	while (out->size <= limit) {
		ssize_t got = read(descriptor, buffer_reserve(out, PIECE_SIZE), PIECE_SIZE);
		if (got == 0 || (got < 0 && errno != EINTR))
			return (int)got;
		out->size += got > 0 ? (size_t)got : 0;
	}
	errno = EFBIG;
	return -1;
}

int file_read(const char *path, size_t limit, struct buffer *out)
{
	int file = open(path, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return -1;
	int result = file_read_rest(file, limit, out);
	close_keeping_errno(file);
	return result;
}

int file_write_all(int descriptor, struct slice bytes)
{
	while (bytes.size > 0) {
		ssize_t written = write(descriptor, bytes.data, bytes.size);
		if (written < 0 && errno != EINTR)
			return -1;
		if (written > 0)
			bytes = (struct slice){bytes.data + written, bytes.size - (size_t)written};
	}
	return 0;
}

int file_make_parents(int directory, const char *path, mode_t mode)
{
	char parent[PATH_MAX];
	for (const char *slash = strchr(path + (path[0] == '/'), '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
		snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
		if (mkdirat(directory, parent, mode) != 0 && errno != EEXIST)
			return -1;
	}
	return 0;
}

int file_sync_directory(const char *path)
{
	int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (directory < 0)
		return -1;
	int result = fsync(directory);
	close_keeping_errno(directory);
	return result;
}

int file_replace(int directory, const char *path, struct slice content, mode_t mode, enum file_durability durability)
{
	char fresh[PATH_MAX + 8];
	snprintf(fresh, sizeof fresh, "%s.new", path);
	unlinkat(directory, fresh, 0); /* it may have another mode */
	int file = openat(directory, fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
	if (file < 0)
		return -1;
	bool written = file_write_all(file, content) == 0 && (durability == FILE_ATOMIC || fsync(file) == 0);
	int failure = written ? 0 : errno;
	if ((close(file) != 0 && written) || (written && renameat(directory, fresh, directory, path) != 0))
		failure = errno;
	if (failure == 0)
		return 0;
	unlinkat(directory, fresh, 0);
	errno = failure;
	return -1;
}

static _Thread_local int first_failure; /* nftw passes no context */

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
	(void)status, (void)kind, (void)place;
	if (remove(path) != 0 && first_failure == 0)
		first_failure = errno;
	return 0;
}

int file_remove_tree(const char *path)
{
	first_failure = 0;
	if (nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS) != 0)
		return -1;
	errno = first_failure;
	return first_failure != 0 ? -1 : 0;
}

bool file_same_disk(const char *path, const char *other)
{
	struct stat first, second;
	return stat(path, &first) == 0 && stat(other, &second) == 0 && first.st_dev == second.st_dev;
}
