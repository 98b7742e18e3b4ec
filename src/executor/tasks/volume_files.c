/* See volume_files.h. */
#include "executor/tasks/volume_files.h"

#include "base/memory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PARENT_MODE 0711

char *volume_path(const char *root, struct slice job, struct slice name, uint32_t task)
{
	return mem_format("%s/%.*s/%.*s.%u", root, SLICE_ARGS(job), SLICE_ARGS(name), task);
}

bool volume_exists(const char *path)
{
	struct stat status;
	return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

/* Before Linux 5.8, only the mount of another file system is noticed. */
bool volume_is_mount_point(const char *path)
{
#ifdef STATX_ATTR_MOUNT_ROOT
	struct statx status;
	if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, 0, &status) == 0 &&
	    (status.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT) != 0)
		return (status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
#endif
	struct stat own;
	struct stat above;
	char *parent = mem_format("%s/..", path);
	bool differs = lstat(path, &own) == 0 && S_ISDIR(own.st_mode) && stat(parent, &above) == 0 &&
	               own.st_dev != above.st_dev;
	mem_free(parent);
	return differs;
}

bool volume_is_on_other_disk(const char *path, const char *directory)
{
	struct stat volume;
	struct stat volumes;
	return stat(path, &volume) == 0 && stat(directory, &volumes) == 0 && volume.st_dev != volumes.st_dev;
}

/* A new file system has lost+found. */
bool volume_is_empty(const char *path)
{
	DIR *directory = opendir(path);
	bool empty = directory != NULL;
	for (const struct dirent *entry; empty && (entry = readdir(directory)) != NULL;)
		empty = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
		        strcmp(entry->d_name, "lost+found") == 0;
	if (directory != NULL)
		closedir(directory);
	return empty;
}

static int fail(struct error *error, const char *action, const char *path)
{
	return error_set(error, ERR_IO, "cannot %s %s: %s", action, path, strerror(errno));
}

static int sync_directory(const char *path, int (*flush)(int file), struct error *error)
{
	int file = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int code = file >= 0 && flush(file) == 0 ? 0 : fail(error, "sync", path);
	if (file >= 0)
		close(file);
	return code;
}

int volume_sync_parent(const char *path, struct error *error)
{
	char *parent = mem_format("%.*s", (int)(strrchr(path, '/') - path) + 1, path);
	int code = sync_directory(parent, fsync, error);
	mem_free(parent);
	return code;
}

static int make_directory(const char *path, mode_t mode, struct error *error)
{
	if (volume_exists(path))
		return 0;
	if (mkdir(path, mode) != 0 || chmod(path, mode) != 0)
		return fail(error, "create", path);
	return volume_sync_parent(path, error);
}

int volume_make_parents(const char *path, struct error *error)
{
	char *parent = mem_string(path);
	int code = 0;
	for (char *slash = strchr(parent + 1, '/'); slash != NULL && code == 0; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		code = make_directory(parent, PARENT_MODE, error);
		*slash = '/';
	}
	mem_free(parent);
	return code;
}

int volume_create(const char *path, struct error *error)
{
	int code = volume_make_parents(path, error);
	return code == 0 ? make_directory(path, 0700, error) : code;
}

int volume_install(const char *from, const char *path, struct error *error)
{
	int code = sync_directory(from, syncfs, error);
	if (code != 0)
		return code;
	if (renameat2(AT_FDCWD, from, AT_FDCWD, path, RENAME_NOREPLACE) == 0)
		return volume_sync_parent(path, error);
	return errno == EEXIST ? error_set(error, ERR_CONFLICT, "%s has been created meanwhile", path)
	                       : fail(error, "create", path);
}

static FTS *walk(const char *path, int options)
{
	char *const paths[] = {(char *)(uintptr_t)path, NULL};
	return fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV | options, NULL);
}

int volume_measure(const char *path, uint64_t *ret_bytes, struct error *error)
{
	FTS *tree = walk(path, FTS_COMFOLLOW);
	uint64_t bytes = 0;
	if (tree == NULL)
		return fail(error, "read", path);
	for (const FTSENT *entry = fts_read(tree); entry != NULL; entry = fts_read(tree)) {
		if (entry->fts_info == FTS_DP || entry->fts_info == FTS_NS || entry->fts_info == FTS_ERR)
			continue;
		const struct stat *status = entry->fts_statp;
		uint64_t names = S_ISREG(status->st_mode) && status->st_nlink > 1 ? status->st_nlink : 1;
		bytes += (uint64_t)status->st_blocks * S_BLKSIZE / names;
	}
	fts_close(tree);
	*ret_bytes = bytes;
	return 0;
}

int volume_remove(const char *path, struct error *error)
{
	FTS *tree = walk(path, 0);
	int code = 0;
	if (tree == NULL)
		return fail(error, "read", path);
	for (const FTSENT *entry = fts_read(tree); entry != NULL; entry = fts_read(tree)) {
		if (entry->fts_info == FTS_D && geteuid() != 0)
			chmod(entry->fts_accpath, 0700); /* the task may have made it read-only */
		if (entry->fts_info != FTS_D && remove(entry->fts_accpath) != 0 && errno != ENOENT && code == 0)
			code = fail(error, "delete", entry->fts_path);
	}
	fts_close(tree);
	return code;
}
