#include "executor/calls/workdir.h"

#include "base/memory.h"
#include "net/jobs_watch.h"
#include "os/log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define SWEEP_STEP 128      /* names removed by one job */
#define SWEEP_DELAY_MS 20   /* so that one job removes the directories of many short calls */
#define SWEEPS_LAST 100     /* at the end */
#define NAMES_TRIED 1000000 /* for a free one in the trash */

struct workdirs {
	struct job job; /* first: removes some of the trash */
	struct jobs *jobs;
	struct loop_watch *jobs_watch;
	bool due;      /* `sweep` is set for what was thrown away */
	bool sweeping; /* the job is given */
	bool again;    /* something has come meanwhile */
	bool rest;     /* as the job found it: there is more to do */
	struct loop *loop;
	struct loop_timer *sweep;
	char *root;
	char *cache;
	int root_handle;
	int trash; /* descriptor */
	uint64_t next_work;
	atomic_ullong next_trash; /* both threads throw things away */
	atomic_bool moved;        /* something was moved into the trash since a look at it began */
	bool warned;
};

/* ---- Emptying the trash ---- */

/* Moves an entry of `directory` into the trash under a free name. 0 or −1 (errno). */
static int discard(struct workdirs *workdirs, int directory, const char *name)
{
	char free_name[32];
	for (int i = 0; i < NAMES_TRIED; i++) {
		snprintf(free_name, sizeof free_name, "%llu", workdirs->next_trash++);
		/* Onto an empty directory it may go. */
		if (renameat(directory, name, workdirs->trash, free_name) == 0) {
			workdirs->moved = true;
			return 0;
		}
		if (errno != EEXIST && errno != ENOTEMPTY && errno != ENOTDIR && errno != EISDIR)
			return -1;
	}
	return -1;
}

/* Opens a directory whatever its mode is, and makes it one that can be emptied. Never follows a link. −1: it is
 * none. */
static int open_to_empty(int parent, const char *name)
{
	char path[64];
	int handle = openat(parent, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (handle < 0)
		return -1;
	snprintf(path, sizeof path, "/proc/self/fd/%d", handle);
	chmod(path, 0700);
	int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	close(handle);
	return directory;
}

/* Moving a directory elsewhere needs the right to write in it, which whoever worked there may have taken away. 0 or −1 (errno). */
static int discard_closed(struct workdirs *workdirs, int directory, const char *name)
{
	int inner = open_to_empty(directory, name);
	if (inner < 0)
		return -1;
	close(inner);
	return discard(workdirs, directory, name);
}

/* A directory in a directory is moved to the top of the trash when it is not empty: so no tree, however deep, needs
 * recursion. */
static bool remove_inner(struct workdirs *workdirs, int directory, const char *name)
{
	if (unlinkat(directory, name, 0) == 0 || unlinkat(directory, name, AT_REMOVEDIR) == 0)
		return true;
	return discard_closed(workdirs, directory, name) == 0;
}

static bool is_dots(const char *name)
{
	return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

/* The kernel locks the trash while it removes a name, and the loop needs that lock to throw anything away. Freeing a
 * directory's block can wait for the disk, so an open descriptor delays that until the lock has been released. */
static bool remove_if_empty(const struct workdirs *workdirs, const char *name)
{
	int handle = openat(workdirs->trash, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	bool is_removed = unlinkat(workdirs->trash, name, AT_REMOVEDIR) == 0;
	if (handle >= 0)
		close(handle);
	return is_removed;
}

/* Empties and removes one entry of the trash; takes from `budget`, and returns early when it is used up. False:
 * something in it cannot be removed. */
static bool remove_outer(struct workdirs *workdirs, const char *name, int *budget)
{
	struct dirent *entry;
	bool removable = true;
	--*budget;
	if (remove_if_empty(workdirs, name) || unlinkat(workdirs->trash, name, 0) == 0)
		return true;
	int handle = open_to_empty(workdirs->trash, name);
	DIR *directory = handle >= 0 ? fdopendir(handle) : NULL;
	if (directory == NULL) {
		if (handle >= 0)
			close(handle);
		return false;
	}
	while (*budget > 0 && (entry = readdir(directory)) != NULL) {
		if (is_dots(entry->d_name))
			continue;
		--*budget;
		removable = remove_inner(workdirs, dirfd(directory), entry->d_name) && removable;
	}
	closedir(directory);
	return removable && (*budget <= 0 || remove_if_empty(workdirs, name));
}

/* True: there is more to do. */
static bool sweep_some(struct workdirs *workdirs, int budget)
{
	struct dirent *entry;
	bool progress = false;
	workdirs->moved = false;
	int handle = openat(workdirs->trash, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *directory = handle >= 0 ? fdopendir(handle) : NULL;
	if (directory == NULL) {
		if (handle >= 0)
			close(handle);
		return false;
	}
	while (budget > 0 && (entry = readdir(directory)) != NULL) {
		if (is_dots(entry->d_name))
			continue;
		if (remove_outer(workdirs, entry->d_name, &budget)) {
			progress = true;
		} else if (!workdirs->warned) {
			workdirs->warned = true;
			log_write(LOG_WARNING, "executor", "cannot remove %s/trash/%s: %s", workdirs->root, entry->d_name,
			          strerror(errno));
		}
	}
	closedir(directory);
	return progress && (budget <= 0 || workdirs->moved);
}

static void sweep_run(struct job *job)
{
	struct workdirs *workdirs = (struct workdirs *)job;
	workdirs->rest = sweep_some(workdirs, SWEEP_STEP);
}

static void sweep_done(struct job *job)
{
	struct workdirs *workdirs = (struct workdirs *)job;
	workdirs->sweeping = false;
	if (workdirs->rest || workdirs->again)
		loop_timer_set(workdirs->sweep, loop_now(workdirs->loop));
}

/* On a thread: the system takes seconds to remove a file of many gigabytes. */
static void on_sweep(void *context)
{
	struct workdirs *workdirs = context;
	workdirs->due = false;
	workdirs->again = workdirs->sweeping;
	if (workdirs->sweeping)
		return;
	workdirs->sweeping = true;
	jobs_give(workdirs->jobs, &workdirs->job);
}

static int start_thread(struct workdirs *workdirs, struct error *error)
{
	workdirs->job.run = sweep_run;
	workdirs->job.done = sweep_done;
	if (jobs_create("sweep", &workdirs->jobs) != 0)
		return error_set(error, ERR_IO, "cannot start the thread that empties %s/trash", workdirs->root);
	workdirs->jobs_watch = jobs_watch(workdirs->loop, workdirs->jobs);
	return 0;
}

/* ---- The door ---- */

/* work/ or cache/: what is there is thrown away. */
static int renew(struct workdirs *workdirs, const char *name, struct error *error)
{
	if (discard(workdirs, workdirs->root_handle, name) != 0 && errno != ENOENT)
		return error_set(error, ERR_IO, "cannot empty %s/%s: %s", workdirs->root, name, strerror(errno));
	if (mkdirat(workdirs->root_handle, name, 0700) != 0)
		return error_set(error, ERR_IO, "cannot create %s/%s: %s", workdirs->root, name, strerror(errno));
	return 0;
}

/* Tells ext4 that the directories in this one are unrelated, so that it spreads them over the disk. Without a journal, it
 * otherwise examines every inode that was deleted nearby in the last seconds, for each file that it creates. Spreading examines
 * every block group, so the short-lived directories of steps stay together in work/. */
static void spread_directories(int directory)
{
	int flags;
	if (ioctl(directory, FS_IOC_GETFLAGS, &flags) == 0)
		ioctl(directory, FS_IOC_SETFLAGS, &(int){flags | FS_TOPDIR_FL});
}

static int open_directories(struct workdirs *workdirs, struct error *error)
{
	const int flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;
	workdirs->root_handle = open(workdirs->root, flags);
	if (workdirs->root_handle < 0)
		return error_set(error, ERR_IO, "cannot open %s: %s", workdirs->root, strerror(errno));
	if (mkdirat(workdirs->root_handle, "trash", 0700) != 0 && errno != EEXIST)
		return error_set(error, ERR_IO, "cannot create %s/trash: %s", workdirs->root, strerror(errno));
	workdirs->trash = openat(workdirs->root_handle, "trash", flags | O_NOFOLLOW);
	if (workdirs->trash < 0)
		return error_set(error, ERR_IO, "cannot open %s/trash: %s", workdirs->root, strerror(errno));
	spread_directories(workdirs->root_handle);
	int result = renew(workdirs, "work", error);
	return result != 0 ? result : renew(workdirs, "cache", error);
}

static void release(struct workdirs *workdirs)
{
	if (workdirs->trash >= 0)
		close(workdirs->trash);
	if (workdirs->root_handle >= 0)
		close(workdirs->root_handle);
	loop_timer_destroy(workdirs->sweep);
	mem_free(workdirs->cache);
	mem_free(workdirs->root);
	mem_free(workdirs);
}

int workdirs_create(struct loop *loop, const char *directory, struct workdirs **ret_workdirs, struct error *error)
{
	char root[PATH_MAX];
	if (mkdir(directory, 0700) != 0 && errno != EEXIST)
		return error_set(error, ERR_IO, "cannot create %s: %s", directory, strerror(errno));
	if (realpath(directory, root) == NULL)
		return error_set(error, ERR_IO, "cannot find %s: %s", directory, strerror(errno));
	struct workdirs *workdirs = mem_zero(sizeof *workdirs);
	workdirs->loop = loop;
	workdirs->root = mem_string(root);
	workdirs->cache = mem_format("%s/cache", root);
	workdirs->root_handle = -1;
	workdirs->trash = -1;
	workdirs->sweep = loop_timer_create(loop, on_sweep, workdirs);
	int result = open_directories(workdirs, error);
	if (result == 0)
		result = start_thread(workdirs, error);
	if (result != 0) {
		release(workdirs);
		return result;
	}
	loop_timer_set(workdirs->sweep, loop_now(loop));
	*ret_workdirs = workdirs;
	return 0;
}

void workdirs_destroy(struct workdirs *workdirs)
{
	if (workdirs == NULL)
		return;
	loop_watch_destroy(workdirs->jobs_watch);
	jobs_destroy(workdirs->jobs);
	discard(workdirs, workdirs->root_handle, "work");
	discard(workdirs, workdirs->root_handle, "cache");
	workdirs->warned = true; /* children that are being killed may still write: the next start removes that */
	for (int i = 0; i < SWEEPS_LAST && sweep_some(workdirs, SWEEP_STEP); i++)
		;
	release(workdirs);
}

/* Somebody who clears up may have removed the one that all of them are in. */
static bool add_directory(const struct workdirs *workdirs, const char *path)
{
	if (mkdir(path, 0700) == 0)
		return true;
	return errno == ENOENT && mkdirat(workdirs->root_handle, "work", 0700) == 0 && mkdir(path, 0700) == 0;
}

int workdirs_add(struct workdirs *workdirs, char **ret_path, struct error *error)
{
	char *path = mem_format("%s/work/%llu", workdirs->root, (unsigned long long)++workdirs->next_work);
	if (!add_directory(workdirs, path)) {
		int code = errno == ENOSPC ? ERR_NO_SPACE : ERR_IO;
		int result = error_set(error, code, "cannot create %s: %s", path, strerror(errno));
		mem_free(path);
		return result;
	}
	*ret_path = path;
	return 0;
}

void workdirs_remove(struct workdirs *workdirs, char *take_path)
{
	if (take_path == NULL)
		return;
	if (discard(workdirs, AT_FDCWD, take_path) != 0 && errno != ENOENT &&
	    (errno != EACCES || discard_closed(workdirs, AT_FDCWD, take_path) != 0))
		log_write(LOG_WARNING, "executor", "cannot remove %s: %s", take_path, strerror(errno));
	mem_free(take_path);
	if (!workdirs->due)
		loop_timer_set(workdirs->sweep, loop_now(workdirs->loop) + SWEEP_DELAY_MS);
	workdirs->due = true;
}

const char *workdirs_cache(const struct workdirs *workdirs)
{
	return workdirs->cache;
}
