/* See host_paths.h. This also keeps a task from starting while one of its host paths has the wrong stamp. */
#include "executor/tasks/host_paths.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "executor/tasks/allocations_internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#define BOOT_ID_SIZE 14 /* This much of the kernel's id is enough to tell two boots apart. */

static bool is_local(uint32_t type)
{
	/* linux/magic.h lacks some of them. FUSE serves GlusterFS, sshfs, virtiofs and the clients of object stores. */
	static const uint32_t others[] = {
		NFS_SUPER_MAGIC,
		0xff534d42 /* CIFS */,
		0xfe534d42 /* SMB2 */,
		0x00c36400 /* Ceph */,
		V9FS_MAGIC,
		0x0bd00bd0 /* Lustre */,
		0x47504653 /* GPFS */,
		0x19830326 /* BeeGFS */,
		0x01161970 /* GFS2 */,
		OCFS2_SUPER_MAGIC,
		AFS_SUPER_MAGIC,
		AFS_FS_MAGIC,
		0x65735546 /* FUSE */,
		PROC_SUPER_MAGIC,
		SYSFS_MAGIC,
		CGROUP_SUPER_MAGIC,
		CGROUP2_SUPER_MAGIC,
		DEBUGFS_MAGIC,
		TRACEFS_MAGIC,
		BPF_FS_MAGIC,
	};
	for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
		if (type == others[i])
			return false;
	}
	return true;
}

static void read_boot_id(char ret_id[BOOT_ID_SIZE])
{
	int file = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
	ssize_t size = file >= 0 ? read(file, ret_id, BOOT_ID_SIZE - 1) : 0;
	ret_id[size > 0 ? size : 0] = '\0';
	if (file >= 0)
		close(file);
}

static bool read_status(const char *path, struct statx *ret_status)
{
	return statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO | STATX_BTIME, ret_status) == 0;
}

/* An editor replaces a file by another, so a file has the stamp of its directory. */
static void read_stamp(const char *path, const char *boot, char ret_stamp[HOST_PATH_STAMP_SIZE])
{
	struct statx status;
	struct statfs disk;
	char *real = realpath(path, NULL);
	bool exists = real != NULL && statfs(real, &disk) == 0 && read_status(real, &status) &&
	              (!S_ISREG(status.stx_mode) || read_status(dirname(real), &status));
	free(real);
	if (!exists || !S_ISDIR(status.stx_mode) || !is_local((uint32_t)disk.f_type)) {
		snprintf(ret_stamp, HOST_PATH_STAMP_SIZE, "%s", exists ? HOST_PATH_NOT_LOCAL : "");
		return;
	}
	const struct statx_timestamp born = status.stx_mask & STATX_BTIME ? status.stx_btime
	                                                                  : (struct statx_timestamp){0};
	bool is_volatile = disk.f_type == TMPFS_MAGIC;
	snprintf(ret_stamp, HOST_PATH_STAMP_SIZE, "%llu:%lld.%09u%s%s", (unsigned long long)status.stx_ino,
	         (long long)born.tv_sec, born.tv_nsec, is_volatile ? "@" : "", is_volatile ? boot : "");
}

/* A file system in memory, such as /run, is expected to be empty after a boot. Its stamps end with the id of the boot. */
bool host_path_check(const char *path, const char *expected, char ret_stamp[HOST_PATH_STAMP_SIZE])
{
	char boot[BOOT_ID_SIZE];
	const char *expected_boot = strchr(expected, '@');
	read_boot_id(boot);
	read_stamp(path, boot, ret_stamp);
	return expected[0] == '\0' || strcmp(expected, ret_stamp) == 0 ||
	       (expected_boot != NULL && strcmp(expected_boot + 1, boot) != 0);
}

/* A directory is within itself. */
static bool is_within(const char *path, const char *directory)
{
	char *inner = realpath(path, NULL);
	char *outer = realpath(directory, NULL);
	size_t size = outer != NULL && strcmp(outer, "/") != 0 ? strlen(outer) : 0;
	bool within = inner != NULL && outer != NULL && strncmp(inner, outer, size) == 0 &&
	              (inner[size] == '\0' || inner[size] == '/');
	free(inner);
	free(outer);
	return within;
}

static bool may_be_written(const char *path, const struct isolation_policy *policy)
{
	bool is_allowed = !policy->strict;
	for (size_t i = 0; i < policy->writable.count; i++)
		is_allowed |= is_within(path, policy->writable.all[i].data);
	for (size_t i = 0; i < policy->hidden.count; i++)
		is_allowed &= !is_within(path, policy->hidden.all[i].data) &&
		              !is_within(policy->hidden.all[i].data, path);
	return is_allowed;
}

bool host_path_has_data(const char *path, const struct isolation_policy *policy)
{
	if (!may_be_written(path, policy))
		return false;
	DIR *directory = opendir(path);
	if (directory == NULL)
		return errno != ENOENT;
	bool has_entry = false;
	for (const struct dirent *entry; !has_entry && (entry = readdir(directory)) != NULL;)
		has_entry = strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
	closedir(directory);
	return has_entry;
}

static struct slice keep_if_changed(struct task *task, struct slice kept, struct slice text)
{
	return slice_equal(kept, text) ? kept : slice_of(arena_string(&task->arena, text));
}

/* The task's reports have the stamps of the paths that pass. */
const char *task_host_paths_check(struct task *task)
{
	struct arena arena = {0};
	struct buffer found = BUFFER_EMPTY;
	struct json_writer json = {.out = &found};
	struct json_iterator paths;
	struct slice key, expected;
	char stamp[HOST_PATH_STAMP_SIZE];
	const char *absent = NULL;
	if (task->host_paths.size == 0)
		return NULL;
	json_begin_object(&json, NULL);
	for (json_iterate(&paths, task->host_paths); json_next(&paths, &key, &expected);) {
		const char *path = json_keep(&arena, (struct slice){key.data - 1, key.size + 2}); /* with its quotes */
		if (host_path_check(path, json_keep(&arena, expected), stamp))
			json_write_string(&json, path, stamp);
		else if (absent == NULL)
			absent = path;
	}
	json_end_object(&json);
	task->report.host_paths = to_bytes(
		keep_if_changed(task, to_slice(task->report.host_paths), buffer_slice(&found)));
	if (absent != NULL && (task->absent_path == NULL || strcmp(task->absent_path, absent) != 0))
		task->absent_path = arena_string(&task->arena, slice_of(absent));
	absent = absent != NULL ? task->absent_path : NULL;
	buffer_finish(&found);
	arena_finish(&arena);
	return absent;
}

/* A task that has outlived its daemon, or that an earlier release has started, reports its stamps when it is ordered again. */
void task_host_paths_expect(struct task *task, const Clusterd__Wire__TaskOrder *order)
{
	struct slice paths = to_slice(order->host_paths);
	bool is_valid = paths.size != 0 && json_check(paths, NULL) == 0 && json_kind(paths) == JSON_OBJECT;
	task->host_paths = keep_if_changed(task, task->host_paths, is_valid ? paths : SLICE(""));
	task->report.host_paths.len = task->host_paths.size != 0 ? task->report.host_paths.len : 0;
	if (task->supervised != NULL)
		task_host_paths_check(task);
}
