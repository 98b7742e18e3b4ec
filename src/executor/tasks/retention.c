/* Directories of tasks that have ended and were acknowledged: kept for their output, for a time, and never more than so much. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "base/table.h"
#include "executor/calls/workdir.h"
#include "os/file.h"
#include "os/log.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uthash.h>

#define KEPT_MS ((msec)24 * 3600 * 1000)
#define KEPT_BYTES ((uint64_t)1 << 30)
#define KEPT_COUNT 2000           /* directories */
#define FAILED_MARK "failed"      /* a file in the directory of something that has failed */
#define HOLD_MARK "hold"          /* a symbolic link, which needs no free block; its target has the numbers of the hold */
#define USER_FILE "pool-user"     /* in each directory: the job or process that it counts for */
#define DIRECTORY_COST (16 << 10) /* bytes that one takes beside its output */

struct kept {
	uint64_t id;
	msec since; /* on the loop's clock; below 0: before the machine was started */
	bool failed;
	struct pool_claim place, size;
};

struct held {
	struct held_directory public;
	struct kept kept; /* It claims no place, and results claim no size either. */
	UT_hash_handle hh;
};

struct retention {
	char *directory;
	struct workdirs *workdirs;
	msec kept_for;
	struct shared_pool places, bytes;
	msec grace;
	uint64_t failed_size;           /* including held failures */
	size_t failed_count;            /* in `all` */
	struct held *failures, *results; /* by id, the oldest first */
	struct kept *all;               /* those without a hold, the oldest first */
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

static void claim_size(struct retention *retention, struct kept *one, const char *path, struct pool_user user)
{
	pool_claim_set(&one->size, &retention->bytes, user, directory_size(path));
	retention->failed_size += one->failed ? one->size.amount : 0;
}

static void release_claims(struct retention *retention, struct kept *one)
{
	retention->failed_size -= one->failed ? one->size.amount : 0;
	pool_claim_release(&one->place);
	pool_claim_release(&one->size);
}

static void push(struct retention *retention, struct kept one, const char *path, struct pool_user user)
{
	pool_claim_set(&one.place, &retention->places, user, 1);
	claim_size(retention, &one, path, user);
	retention->failed_count += one.failed;
	mem_grow(retention->all, retention->capacity, retention->count + 1);
	retention->all[retention->count++] = one;
}

static struct kept take_at(struct retention *retention, size_t index)
{
	struct kept one = retention->all[index];
	retention->failed_count -= one.failed;
	memmove(retention->all + index, retention->all + index + 1, (--retention->count - index) * sizeof one);
	return one;
}

static struct held **table_of(struct retention *retention, enum hold_kind kind)
{
	return kind == HOLD_RESULTS ? &retention->results : &retention->failures;
}

static struct held *add_held(struct retention *retention, struct kept one, struct retention_hold hold)
{
	struct held *held = mem_copy(&(struct held){.public = {one.id, hold, 0}, .kept = one}, sizeof *held);
	struct held **table = table_of(retention, hold.kind);
	HASH_ADD(hh, *table, public.id, sizeof held->public.id, held);
	return held;
}

static struct held *find_held(struct held *table, uint64_t id)
{
	struct held *held;
	HASH_FIND(hh, table, &id, sizeof id, held);
	return held;
}

static struct kept take_held(struct retention *retention, struct held *held)
{
	struct kept one = held->kept;
	struct held **table = table_of(retention, held->public.hold.kind);
	HASH_DELETE(hh, *table, held);
	mem_free(held);
	return one;
}

static void write_hold(const char *directory, struct retention_hold hold)
{
	char *path = mem_format("%s/" HOLD_MARK, directory);
	char *text = mem_format("%d-%" PRIu64 "-%u-%u", (int)hold.kind, hold.owner, hold.ref, hold.attempt);
	if (symlink(text, path) != 0 && errno != EEXIST && errno != ENOENT)
		log_write(LOG_WARNING, "jobs", "cannot create %s: %s", path, strerror(errno));
	mem_free(text);
	mem_free(path);
}

static struct retention_hold read_hold(const char *directory)
{
	struct retention_hold hold = {0};
	char text[64] = "";
	int kind;
	char *path = mem_format("%s/" HOLD_MARK, directory);
	if (readlink(path, text, sizeof text - 1) > 0 &&
	    sscanf(text, "%d-%" SCNu64 "-%u-%u", &kind, &hold.owner, &hold.ref, &hold.attempt) == 4 && kind > HOLD_NONE &&
	    kind <= HOLD_RESULTS)
		hold.kind = (enum hold_kind)kind;
	mem_free(path);
	return hold;
}

static char *path_of(const struct retention *retention, uint64_t id)
{
	return mem_format("%s/%llu", retention->directory, (unsigned long long)id);
}

/* Failures go last, unless they take more than three quarters of the room: new output must be kept for a while, too. A held
 * failure goes after the other failures, and only for its size. Returns it in `ret_held`, or else an index of `all`. */
static size_t least_valuable(const struct retention *retention, struct held **ret_held)
{
	bool failed = retention->failed_count > retention->places.limits.common * 3 / 4 ||
	              retention->failed_size > retention->bytes.limits.common / 4 * 3;
	bool by_count = retention->count > retention->places.limits.common;
	size_t oldest = SIZE_MAX;
	*ret_held = NULL;
	for (size_t i = 0; i < retention->count; i++) {
		const struct kept *one = &retention->all[i];
		if (pool_claim_is_protected(by_count ? &one->place : &one->size))
			continue;
		if (one->failed == failed)
			return i;
		oldest = i < oldest ? i : oldest;
	}
	if (!by_count && (failed || oldest == SIZE_MAX))
		*ret_held = retention->failures;
	while (*ret_held != NULL && pool_claim_is_protected(&(*ret_held)->kept.size))
		*ret_held = (*ret_held)->hh.next;
	assert(*ret_held != NULL || oldest < retention->count);
	return oldest;
}

static void delete_directory(struct retention *retention, struct kept one)
{
	release_claims(retention, &one);
	workdirs_remove(retention->workdirs, path_of(retention, one.id));
	if (retention->removed != NULL)
		retention->removed(retention->context, one.id);
}

void retention_prune(struct retention *retention, msec now)
{
	while (retention->count > 0 && now - retention->all[0].since >= retention->kept_for)
		delete_directory(retention, take_at(retention, 0));
	while (retention->bytes.used > retention->bytes.limits.common || retention->count > retention->places.limits.common) {
		struct held *held;
		size_t index = least_valuable(retention, &held);
		msec since = held != NULL ? held->kept.since : retention->all[index].since;
		if (retention->grace != 0 && now - since < retention->grace)
			break;
		delete_directory(retention, held != NULL ? take_held(retention, held) : take_at(retention, index));
	}
}

struct match {
	const struct retention *retention;
	retention_test *matches;
	void *context;
	struct table by_account; /* A user has many directories, and the file of only one is read. */
};

static bool is_match(struct match *match, const struct kept *one)
{
	uintptr_t account = (uintptr_t)one->size.account;
	uint32_t known = account != 0 ? table_get(&match->by_account, account, 0) : 0;
	if (known != 0)
		return known == 2;
	char *path = path_of(match->retention, one->id);
	struct pool_user user = read_user(path);
	mem_free(path);
	bool matches = match->matches(match->context, one->id, user.name);
	if (account != 0 && user.name[0] != '\0')
		table_put(&match->by_account, account, matches ? 2 : 1);
	return matches;
}

void retention_delete_matching(struct retention *retention, retention_test *matches, void *context)
{
	struct held *const tables[] = {retention->failures, retention->results}, *next;
	struct match match = {.retention = retention, .matches = matches, .context = context};
	for (size_t i = retention->count; i-- > 0;) {
		if (is_match(&match, &retention->all[i]))
			delete_directory(retention, take_at(retention, i));
	}
	for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
		for (struct held *held = tables[i]; held != NULL; held = next) {
			next = held->hh.next;
			if (is_match(&match, &held->kept))
				delete_directory(retention, take_held(retention, held));
		}
	}
	table_finish(&match.by_account);
}

void retention_watch(struct retention *retention, void (*removed)(void *context, uint64_t id), void *context)
{
	retention->removed = removed;
	retention->context = context;
}

void retention_hold_failure(struct retention *retention, uint64_t id, struct retention_hold hold)
{
	assert(hold.kind == HOLD_STEP_FAILURE || hold.kind == HOLD_TASK_FAILURE);
	size_t after = retention->count;
	while (after > 0 && retention->all[after - 1].id != id)
		after--;
	if (after == 0)
		return;
	struct kept one = take_at(retention, after - 1);
	pool_claim_release(&one.place);
	retention->failed_size += one.failed ? 0 : one.size.amount;
	one.failed = true;
	add_held(retention, one, hold);
	char *path = path_of(retention, id);
	write_hold(path, hold);
	mem_free(path);
}

uint64_t retention_large_output(const char *directory, bool deletes)
{
	static const char *const names[] = {"stdout.0", "stderr.0", "stdout-times.0", "stderr-times.0"};
	uint64_t bytes = 0;
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		struct stat status;
		char *path = mem_format("%s/%s", directory, names[i]);
		if (lstat(path, &status) == 0 && (uint64_t)status.st_size > LOG_SIZE * LOG_FILES &&
		    (!deletes || unlink(path) == 0))
			bytes += (uint64_t)status.st_size;
		mem_free(path);
	}
	return bytes;
}

/* The mark of a failure's hold becomes the mark of a failure. */
void retention_release(struct retention *retention, uint64_t id, msec now)
{
	struct held *held = find_held(retention->failures, id);
	if (held == NULL && (held = find_held(retention->results, id)) == NULL)
		return;
	struct kept one = take_held(retention, held);
	char *path = path_of(retention, id);
	char *hold = mem_format("%s/" HOLD_MARK, path);
	char *failed = mem_format("%s/" FAILED_MARK, path);
	if (one.failed) {
		rename(hold, failed);
	} else {
		workdirs_remove(retention->workdirs, mem_format("%s/work", path));
		retention_large_output(path, true);
		unlink(hold);
	}
	release_claims(retention, &one);
	push(retention, one, path, read_user(path));
	size_t last = retention->count - 1, place = last;
	while (place > 0 && retention->all[place - 1].since > one.since)
		place--;
	one = retention->all[last];
	memmove(retention->all + place + 1, retention->all + place, (last - place) * sizeof one);
	retention->all[place] = one;
	mem_free(failed);
	mem_free(hold);
	mem_free(path);
	retention_prune(retention, now);
}

struct held_directory *retention_list_holds(const struct retention *retention, size_t *ret_count)
{
	struct held_directory *list = mem_array(HASH_COUNT(retention->failures) + HASH_COUNT(retention->results) + 1, sizeof *list);
	*ret_count = 0;
	for (const struct held *held = retention->results; held != NULL; held = held->hh.next)
		list[(*ret_count)++] = held->public;
	for (const struct held *held = retention->failures; held != NULL; held = held->hh.next)
		list[(*ret_count)++] = held->public;
	return list;
}

const struct held_directory *retention_find_results(const struct retention *retention, uint64_t id)
{
	const struct held *held = find_held(retention->results, id);
	return held != NULL ? &held->public : NULL;
}

void retention_set_size(struct retention *retention, uint64_t id, uint64_t bytes)
{
	struct held *held = find_held(retention->results, id);
	if (held != NULL)
		held->public.bytes = bytes;
}

void retention_delete_results(struct retention *retention, uint64_t id)
{
	struct held *held = find_held(retention->results, id);
	if (held != NULL)
		delete_directory(retention, take_held(retention, held));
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

void retention_add(struct retention *retention, uint64_t id, const char *directory, struct pool_user user,
                   struct retention_hold hold, msec now)
{
	char *path = path_of(retention, id);
	if (hold.kind == HOLD_RESULTS)
		write_hold(directory, hold); /* first, so that no restart finds the results without it */
	else /* Even an empty one goes to the thread: freeing its block can wait for the disk. */
		workdirs_remove(retention->workdirs, mem_format("%s/work", directory));
	workdirs_remove(retention->workdirs, mem_format("%s/" TASK_ROOT_CHANGES, directory));
	if (rename(directory, path) != 0) {
		log_write(LOG_WARNING, "jobs", "cannot move %s to %s: %s", directory, path, strerror(errno));
	} else if (hold.kind == HOLD_RESULTS) {
		add_held(retention, (struct kept){.id = id, .since = now}, hold);
	} else {
		push(retention, (struct kept){.id = id, .since = now}, path, user);
		if (!link_user(retention, path))
			write_user(path, user);
		if (hold.kind != HOLD_NONE)
			retention_hold_failure(retention, id, hold);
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

static int order_held_by_end(const struct held *a, const struct held *b)
{
	return order_by_end(&a->kept, &b->kept);
}

static void take_up(struct retention *retention, struct kept one, const char *path, msec now)
{
	struct retention_hold hold = read_hold(path);
	if (hold.kind == HOLD_NONE) {
		char *mark = mem_format("%s/" FAILED_MARK, path);
		one.failed = lstat(mark, &(struct stat){0}) == 0;
		push(retention, one, path, read_user(path));
		mem_free(mark);
		return;
	}
	one.since = msec_earlier(one.since, now);
	one.failed = hold.kind != HOLD_RESULTS;
	if (one.failed)
		claim_size(retention, &one, path, read_user(path));
	add_held(retention, one, hold);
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
		if (stat(path, &status) == 0)
			take_up(retention, (struct kept){.id = id, .since = now - (wall - (msec)status.st_mtime * 1000)}, path, now);
		mem_free(path);
	}
	if (retention->count > 0)
		qsort(retention->all, retention->count, sizeof *retention->all, order_by_end);
	HASH_SORT(retention->failures, order_held_by_end);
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
	for (size_t i = 0; i < retention->count; i++)
		release_claims(retention, &retention->all[i]);
	while (retention->failures != NULL || retention->results != NULL) {
		struct kept one = take_held(retention, retention->failures != NULL ? retention->failures : retention->results);
		release_claims(retention, &one);
	}
	mem_free(retention->directory);
	mem_free(retention->all);
	mem_free(retention);
}
