/* Directories of tasks that have ended and were acknowledged: kept for their output, for a time, and never more than so much. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "executor/calls/workdir.h"
#include "os/file.h"
#include "os/log.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEPT_MS ((msec)24 * 3600 * 1000)
#define KEPT_BYTES ((uint64_t)1 << 30)
#define KEPT_COUNT 2000           /* directories */
#define FAILED_MARK "failed"      /* a file in the directory of something that has failed */
#define USER_FILE "pool-user"     /* in each directory: the job or process that it counts for */
#define DIRECTORY_COST (16 << 10) /* bytes that one takes beside its output */

struct kept {
	uint64_t id;
	msec since; /* on the loop's clock; below 0: before the machine was started */
	bool failed;
	struct pool_claim place, size;
};

struct retention {
	char *directory;
	struct workdirs *workdirs;
	msec kept_for;
	struct shared_pool places, bytes;
	msec grace;
	uint64_t failed_size;
	size_t failed_count;
	struct kept *all; /* the oldest first */
	size_t count;
	size_t capacity;
	void (*removed)(void *context, uint64_t id);
	void *context;
};

static uint64_t directory_size(const char *path)
{
	struct dirent *entry;
	struct stat status;
	uint64_t size = DIRECTORY_COST;
	DIR *directory = opendir(path);
	if (directory == NULL)
		return size;
	while ((entry = readdir(directory)) != NULL) {
		if (fstatat(dirfd(directory), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
		    S_ISREG(status.st_mode) && strcmp(entry->d_name, USER_FILE) != 0)
			size += (uint64_t)status.st_size;
	}
	closedir(directory);
	return size;
}

/* Directories without this file, as on a full disk, count as one user after a restart. */
static void write_user(const char *directory, struct pool_user user)
{
	char *path = mem_format("%s/" USER_FILE, directory);
	int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (file >= 0) {
		file_write_all(file, slice_of(user.name));
		close(file);
	}
	mem_free(path);
}

static struct pool_user read_user(const char *directory)
{
	struct pool_user user = {""};
	char *path = mem_format("%s/" USER_FILE, directory);
	int file = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (file >= 0) {
		file_read_all(file, user.name, sizeof user.name - 1);
		close(file);
	}
	mem_free(path);
	return user;
}

static void push(struct retention *retention, struct kept one, const char *path, struct pool_user user)
{
	pool_claim_set(&one.place, &retention->places, user, 1);
	pool_claim_set(&one.size, &retention->bytes, user, directory_size(path));
	retention->failed_count += one.failed;
	retention->failed_size += one.failed ? one.size.amount : 0;
	mem_grow(retention->all, retention->capacity, retention->count + 1);
	retention->all[retention->count++] = one;
}

static char *path_of(const struct retention *retention, uint64_t id)
{
	return mem_format("%s/%llu", retention->directory, (unsigned long long)id);
}

/* Failures go last, unless they take more than three quarters of the room: new output must be kept for a while, too. */
static size_t least_valuable(const struct retention *retention)
{
	bool failed = retention->failed_count > retention->places.limits.common * 3 / 4 ||
	              retention->failed_size > retention->bytes.limits.common / 4 * 3;
	bool by_count = retention->count > retention->places.limits.common;
	size_t oldest = SIZE_MAX;
	for (size_t i = 0; i < retention->count; i++) {
		const struct kept *one = &retention->all[i];
		if (pool_claim_is_protected(by_count ? &one->place : &one->size))
			continue;
		if (one->failed == failed)
			return i;
		oldest = i < oldest ? i : oldest;
	}
	assert(oldest < retention->count);
	return oldest;
}

static void remove_at(struct retention *retention, size_t index)
{
	struct kept one = retention->all[index];
	retention->failed_count -= one.failed;
	retention->failed_size -= one.failed ? one.size.amount : 0;
	pool_claim_release(&one.place);
	pool_claim_release(&one.size);
	memmove(retention->all + index, retention->all + index + 1, (--retention->count - index) * sizeof one);
	workdirs_remove(retention->workdirs, path_of(retention, one.id));
	if (retention->removed != NULL)
		retention->removed(retention->context, one.id);
}

void retention_prune(struct retention *retention, msec now)
{
	while (retention->count > 0 && now - retention->all[0].since >= retention->kept_for)
		remove_at(retention, 0);
	while (retention->bytes.used > retention->bytes.limits.common || retention->count > retention->places.limits.common) {
		size_t index = least_valuable(retention);
		if (retention->grace != 0 && now - retention->all[index].since < retention->grace)
			break;
		remove_at(retention, index);
	}
}

void retention_watch(struct retention *retention, void (*removed)(void *context, uint64_t id), void *context)
{
	retention->removed = removed;
	retention->context = context;
}

void retention_mark_failed(struct retention *retention, uint64_t id)
{
	size_t after = retention->count;
	while (after > 0 && retention->all[after - 1].id != id)
		after--;
	if (after == 0 || retention->all[after - 1].failed)
		return;
	retention->all[after - 1].failed = true;
	retention->failed_count++;
	retention->failed_size += retention->all[after - 1].size.amount;
	char *path = mem_format("%s/%llu/" FAILED_MARK, retention->directory, (unsigned long long)id);
	int file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (file >= 0)
		close(file);
	mem_free(path);
}

/* Gives the newest directory the file of its user's previous one. A new file would slow an array of short tasks by a tenth. */
static bool link_user(const struct retention *retention, const char *directory)
{
	size_t after = retention->count - 1;
	while (after > 0 && retention->all[after - 1].place.account != retention->all[retention->count - 1].place.account)
		after--;
	if (after == 0)
		return false;
	char *from = mem_format("%s/%llu/" USER_FILE, retention->directory, (unsigned long long)retention->all[after - 1].id);
	char *to = mem_format("%s/" USER_FILE, directory);
	bool linked = link(from, to) == 0;
	mem_free(from);
	mem_free(to);
	return linked;
}

void retention_add(struct retention *retention, uint64_t id, const char *directory, struct pool_user user, msec now)
{
	char *path = path_of(retention, id);
	/* Even an empty one goes to the thread: freeing its block can wait for the disk. */
	workdirs_remove(retention->workdirs, mem_format("%s/work", directory));
	workdirs_remove(retention->workdirs, mem_format("%s/" TASK_ROOT_CHANGES, directory));
	if (rename(directory, path) == 0) {
		push(retention, (struct kept){.id = id, .since = now}, path, user);
		if (!link_user(retention, path))
			write_user(path, user);
	} else {
		log_write(LOG_WARNING, "jobs", "cannot move %s to %s: %s", directory, path, strerror(errno));
	}
	mem_free(path);
	retention_prune(retention, now);
}

bool retention_has(const struct retention *retention, uint64_t id, char *ret_path, size_t size)
{
	snprintf(ret_path, size, "%s/%llu", retention->directory, (unsigned long long)id);
	return access(ret_path, F_OK) == 0;
}

static int order_by_end(const void *left, const void *right)
{
	const struct kept *a = left;
	const struct kept *b = right;
	return a->since != b->since ? (a->since > b->since) - (a->since < b->since) : (a->id > b->id) - (a->id < b->id);
}

/* A running node would have removed whatever precedes an interval as long as `kept_for`. Such an interval is therefore
 * downtime or a jump of the clock, and does not count. Nor does time that lies in the future. */
static void skip_jumps(struct retention *retention, msec now)
{
	msec later = now;
	msec age = 0;
	for (size_t i = retention->count; i-- > 0;) {
		msec since = msec_earlier(retention->all[i].since, now);
		age += later - since < retention->kept_for ? later - since : 0;
		later = since;
		retention->all[i].since = now - age;
	}
}

static void look_through(struct retention *retention, DIR *directory, msec now, msec wall)
{
	struct dirent *entry;
	struct stat status;
	while ((entry = readdir(directory)) != NULL) {
		uint64_t id = strtoull(entry->d_name, NULL, 10);
		if (id == 0)
			continue;
		char *path = path_of(retention, id);
		char *mark = mem_format("%s/" FAILED_MARK, path);
		if (stat(path, &status) == 0)
			push(retention, (struct kept){id, now - (wall - (msec)status.st_mtime * 1000), .failed = access(mark, F_OK) == 0},
			     path, read_user(path));
		mem_free(mark);
		mem_free(path);
	}
	if (retention->count > 0)
		qsort(retention->all, retention->count, sizeof *retention->all, order_by_end);
	skip_jumps(retention, now);
	retention_prune(retention, now);
}

int retention_create(const char *directory, struct workdirs *workdirs, struct retention_limits limits, msec now, msec wall,
                     struct retention **ret_retention, struct error *error)
{
	DIR *handle = mkdir(directory, 0700) == 0 || errno == EEXIST ? opendir(directory) : NULL;
	if (handle == NULL)
		return error_set(error, ERR_IO, "cannot create %s: %s", directory, strerror(errno));
	struct retention *retention = mem_zero(sizeof *retention);
	retention->directory = mem_string(directory);
	retention->workdirs = workdirs;
	retention->kept_for = limits.time != 0 ? limits.time : KEPT_MS;
	if (retention->kept_for < limits.grace)
		retention->kept_for = limits.grace;
	retention->grace = limits.grace;
	retention->bytes.limits.common = limits.bytes != 0 ? limits.bytes : KEPT_BYTES;
	retention->places.limits.common = limits.count != 0 ? limits.count : KEPT_COUNT;
	retention->bytes.limits.light = retention->bytes.limits.common / 100;
	retention->places.limits.light = retention->places.limits.common / 100;
	look_through(retention, handle, now, wall);
	closedir(handle);
	*ret_retention = retention;
	return 0;
}

void retention_destroy(struct retention *retention)
{
	if (retention == NULL)
		return;
	for (size_t i = 0; i < retention->count; i++) {
		pool_claim_release(&retention->all[i].place);
		pool_claim_release(&retention->all[i].size);
	}
	mem_free(retention->directory);
	mem_free(retention->all);
	mem_free(retention);
}
