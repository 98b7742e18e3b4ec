/* Removes what a deleted namespace has left on this node: logs, samples, volumes, prepared builds and temporary files.
 * node/jobs/namespace_deletions.c explains why none of them can belong to a later namespace. */
#include "daemon/host_internal.h"

#include "base/memory.h"
#include "executor/calls/prepared.h"
#include "executor/tasks/volume_files.h"
#include "net/jobs_watch.h"
#include "os/file.h"
#include "os/file_glob.h"
#include "records/namespace.h"
#include "sandbox/temporary.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define STAMP_FILE "%s/deleted-namespaces"

constexpr msec RETRY_MS = 10000;

/* A thread removes the directories, because a volume can be large. It uses nothing but this. */
struct namespace_removal {
	struct job job;
	struct jobs *thread;
	struct loop_watch *watch;
	char name[NAMESPACE_MAX + 1];
	uint64_t stamp;
	char *stamp_path, *volumes, *temporary[3];
	bool has_failed; /* The thread sets this. */
	bool has_ended;
	msec retry_at;
};

uint64_t host_cleaned_until(void *context)
{
	const struct host *host = context;
	char text[32] = "", *path = mem_format(STAMP_FILE, host->config->data_dir), *end;
	file_read_start(AT_FDCWD, path, text, sizeof text - 1);
	mem_free(path);
	uint64_t stamp = strtoull(text, &end, 10);
	return *end == '\n' ? stamp : UINT64_MAX;
}

static bool store_stamp(const char *path, uint64_t stamp, enum file_durability durability)
{
	char text[32];
	snprintf(text, sizeof text, "%" PRIu64 "\n", stamp);
	bool is_stored = file_replace(AT_FDCWD, path, slice_of(text), 0600, durability) == 0;
	if (!is_stored)
		log_write(LOG_WARNING, "namespaces", "cannot write %s: %s", path, strerror(errno));
	return is_stored;
}

/* What cannot be removed, such as a mounted disk, gets a name that no later namespace uses. */
static void remove_path(struct namespace_removal *removal, const char *path)
{
	struct error error;
	struct stat status;
	if (lstat(path, &status) != 0)
		return;
	if (S_ISDIR(status.st_mode) ? volume_remove(path, &error) != 0
	                            : unlink(path) != 0 && error_set(&error, ERR_IO, "cannot remove %s", path) != 0) {
		const char *name = strrchr(path, '/') + 1;
		char *aside = mem_format("%.*s.deleted-%" PRIu64 "-%s", (int)(name - path), path, removal->stamp, name);
		bool is_moved = rename(path, aside) == 0;
		log_write(LOG_WARNING, "namespaces", "the files of the deleted namespace %s remain in %s: %s",
		          removal->name, is_moved ? aside : path, error.text);
		removal->has_failed |= !is_moved;
		mem_free(aside);
	}
	removal->has_failed |= volume_sync_parent(path, &error) != 0;
}

static void remove_files(struct job *job)
{
	static const char *const places[] = {"/", "/" SHARED_VOLUME_JOB "/", "/" SHARED_VOLUME_JOB "/.",
	                                     "/" PREPARED_ROOT "/"};
	struct namespace_removal *removal = (struct namespace_removal *)job;
	for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
		char *pattern = mem_format("%s%s~*", places[i], removal->name);
		glob_t found;
		file_glob(slice_of(removal->volumes), pattern, GLOB_NOSORT, &found);
		for (size_t j = 0; j < found.gl_pathc; j++)
			remove_path(removal, found.gl_pathv[j]);
		globfree(&found);
		mem_free(pattern);
	}
	for (size_t i = 0; i < sizeof removal->temporary / sizeof *removal->temporary; i++)
		remove_path(removal, removal->temporary[i]);
	removal->has_failed = removal->has_failed || !store_stamp(removal->stamp_path, removal->stamp, FILE_SYNCED);
}

static void note_end(struct job *job)
{
	((struct namespace_removal *)job)->has_ended = true;
}

/* It waits for the thread, which could otherwise still be removing files when a later namespace has made new ones. */
void host_close_removal(struct host *host)
{
	if (host->removal == nullptr)
		return;
	loop_watch_destroy(host->removal->watch);
	jobs_destroy(host->removal->thread);
	mem_free(host->removal->stamp_path);
	mem_free(host->removal->volumes);
	for (size_t i = 0; i < sizeof host->removal->temporary / sizeof *host->removal->temporary; i++)
		mem_free(host->removal->temporary[i]);
	mem_free(host->removal);
	host->removal = nullptr;
}

/* Nothing else would free this memory before a reboot, and a later node with the same data directory would inherit it. */
void host_remove_shared_memory(const struct host *host)
{
	const char *path = host->isolation.shm_parent.data;
	struct stat status;
	struct error error;
	if (host->allocations != nullptr && allocations_running(host->allocations) == 0 && lstat(path, &status) == 0 &&
	    S_ISDIR(status.st_mode) && status.st_uid == geteuid() && volume_remove(path, &error) != 0)
		log_write(LOG_WARNING, "namespaces", "%s", error.text);
}

static void begin(struct host *host, const char *name, uint64_t stamp)
{
	const struct isolation_policy *policy = &host->isolation;
	struct jobs *thread;
	if (jobs_create("namespace", &thread) != 0)
		return;
	struct namespace_removal *removal = host->removal = mem_alloc(sizeof *removal);
	*removal = (struct namespace_removal){
		.job = {.run = remove_files, .done = note_end},
		.thread = thread,
		.watch = jobs_watch(host->loop, thread),
		.stamp = stamp,
		.stamp_path = mem_format(STAMP_FILE, host->config->data_dir),
		.volumes = volume_directory_of(host->config),
		.temporary = {mem_format("%s/%s", policy->tmp_parent.data, name),
	                      mem_format("%s/%s" OWN_VAR_TMP_SUFFIX, policy->tmp_parent.data, name),
	                      mem_format("%s/%s", policy->shm_parent.data, name)},
		.retry_at = loop_now(host->loop) + RETRY_MS,
	};
	snprintf(removal->name, sizeof removal->name, "%s", name);
	jobs_give(thread, &removal->job);
}

bool host_clean_namespace(void *context, const char *name, uint64_t stamp)
{
	struct host *host = context;
	char prefix[NAME_PREFIX_SIZE];
	if (name[0] == '\0') {
		char *path = mem_format(STAMP_FILE, host->config->data_dir);
		store_stamp(path, stamp, FILE_ATOMIC);
		mem_free(path);
		return true;
	}
	if (host->removal == nullptr) {
		if (allocations_clean_namespace(host->allocations, namespace_prefix(name, prefix)) &&
		    executor_clean_namespace(host->executor, slice_of(prefix)) && host_close_dns_of(host, name)) {
			usage_service_forget(host->usage, prefix);
			begin(host, name, stamp);
		}
		return false;
	}
	if (!host->removal->has_ended || (host->removal->has_failed && loop_now(host->loop) < host->removal->retry_at))
		return false;
	bool is_done = !host->removal->has_failed;
	host_close_removal(host);
	allocations_volumes_changed(host->allocations, true);
	return is_done;
}
