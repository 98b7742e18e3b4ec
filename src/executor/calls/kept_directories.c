/* See kept_directories.h. A thread measures each directory, because a step can leave any number of files. It also
 * deletes the inputs, which the cluster stores anyway and which would often exceed the bound by themselves. */
#include "executor/calls/kept_directories.h"

#include "base/memory.h"
#include "executor/calls/workdir.h"
#include "net/jobs_watch.h"
#include "os/file.h"
#include "os/log.h"
#include "workflow/steps/outputs.h"

#include <assert.h>
#include <fts.h>
#include <inttypes.h>
#include <sys/stat.h>

#define DEFAULT_SIZE_MAX ((uint64_t)1 << 30)
#define ENTRY_COST 512 /* bytes, so that empty files count too */

struct kept_directory {
	uint64_t instance;
	uint32_t ref, attempt;
	uint64_t log;
	char *path;    /* NULL: it is only expected */
	uint64_t size; /* 0: it has not been measured */
};

struct kept_directories {
	struct loop *loop;
	struct workdirs *workdirs;
	struct jobs *thread; /* NULL until it is needed */
	struct loop_watch *watch;
	uint64_t size, size_max;
	struct kept_directory *all; /* at most one for each call, the oldest first */
	size_t count, capacity;
};

struct measurement {
	struct job job;
	struct kept_directories *kept;
	uint64_t log;
	char *path;
	uint64_t size, size_max;
};

static struct kept_directory *find_call(const struct kept_directories *kept, const struct step_log_entry *attempt)
{
	for (size_t i = 0; i < kept->count; i++) {
		if (kept->all[i].instance == attempt->instance && kept->all[i].ref == attempt->ref)
			return &kept->all[i];
	}
	return NULL;
}

static struct kept_directory *find_log(const struct kept_directories *kept, uint64_t log)
{
	for (size_t i = 0; i < kept->count; i++) {
		if (kept->all[i].log == log)
			return &kept->all[i];
	}
	return NULL;
}

static void delete_directory(struct kept_directories *kept, struct kept_directory *one)
{
	if (one == NULL)
		return;
	assert(kept->size >= one->size);
	kept->size -= one->size;
	workdirs_remove(kept->workdirs, one->path);
	memmove(one, one + 1, (--kept->count - (size_t)(one - kept->all)) * sizeof *one);
}

static void measure(struct job *job)
{
	struct measurement *measurement = (struct measurement *)job;
	FTS *walk = fts_open((char *const[]){measurement->path, NULL}, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
	for (FTSENT *entry;
	     walk != NULL && measurement->size <= measurement->size_max && (entry = fts_read(walk)) != NULL;) {
		if (entry->fts_info == FTS_DP)
			continue;
		if (entry->fts_errno != 0) /* What cannot be measured could have any size. */
			measurement->size += measurement->size_max;
		else if (entry->fts_level == 1 && outputs_path_is_input(slice_of(entry->fts_name)) &&
		         file_remove_tree(entry->fts_path) == 0)
			fts_set(walk, entry, FTS_SKIP);
		else
			measurement->size += ENTRY_COST + (uint64_t)entry->fts_statp->st_blocks * S_BLKSIZE;
	}
	if (walk != NULL)
		fts_close(walk);
}

static void drop_measurement(struct job *job)
{
	mem_free(((struct measurement *)job)->path);
	mem_free(job);
}

static void on_measured(struct job *job)
{
	const struct measurement *measurement = (struct measurement *)job;
	struct kept_directories *kept = measurement->kept;
	struct kept_directory *one = find_log(kept, measurement->log);
	if (one != NULL && measurement->size > kept->size_max) {
		log_write(LOG_WARNING, "executor",
		          "the directory of call %u of workflow %" PRIu64
		          " is not kept: it exceeds failed-kept-size, or is unreadable",
		          one->ref, one->instance);
		delete_directory(kept, one);
	} else if (one != NULL) {
		one->size = measurement->size;
		kept->size += one->size;
	}
	for (size_t i = 0; kept->size > kept->size_max;) {
		assert(i < kept->count);
		if (kept->all[i].size != 0)
			delete_directory(kept, &kept->all[i]);
		else
			i++;
	}
	drop_measurement(job);
}

void kept_directories_expect(struct kept_directories *kept, const struct step_log_entry *attempt)
{
	struct kept_directory *earlier = find_call(kept, attempt);
	if (earlier != NULL && earlier->attempt > attempt->attempt)
		return;
	delete_directory(kept, earlier);
	mem_grow(kept->all, kept->capacity, kept->count + 1);
	kept->all[kept->count++] = (struct kept_directory){attempt->instance, attempt->ref,
	                                                   .attempt = attempt->attempt};
}

void kept_directories_add(struct kept_directories *kept, const struct step_log_entry *log, const char *path)
{
	kept_directories_expect(kept, log);
	struct kept_directory *one = find_call(kept, log);
	assert(one != NULL);
	if (one->attempt != log->attempt) { /* A later attempt has failed while this one was being stopped. */
		workdirs_remove(kept->workdirs, mem_string(path));
		return;
	}
	one->log = log->id;
	one->path = mem_string(path);
	if (kept->thread == NULL && jobs_create("kept-steps", &kept->thread) == 0)
		kept->watch = jobs_watch(kept->loop, kept->thread);
	if (path == NULL || kept->thread == NULL) {
		delete_directory(kept, one);
		return;
	}
	struct measurement *measurement = mem_alloc(sizeof *measurement);
	*measurement = (struct measurement){
		{.run = measure, .done = on_measured}, kept, log->id, mem_string(path), ENTRY_COST, kept->size_max};
	jobs_give(kept->thread, &measurement->job);
}

void kept_directories_log_removed(struct kept_directories *kept, uint64_t log)
{
	delete_directory(kept, find_log(kept, log));
}

int kept_directories_find(const struct kept_directories *kept, uint64_t instance, uint32_t ref, uint32_t attempt,
                          const char **ret_path)
{
	const struct kept_directory *one = find_call(kept, &(struct step_log_entry){.instance = instance, .ref = ref});
	if (one == NULL || one->attempt != attempt)
		return ERR_NOT_FOUND;
	if (one->size == 0)
		return ERR_BUSY;
	*ret_path = one->path;
	return 0;
}

struct kept_directories *kept_directories_create(struct loop *loop, struct workdirs *workdirs, uint64_t size_max)
{
	struct kept_directories *kept = mem_zero(sizeof *kept);
	kept->loop = loop;
	kept->workdirs = workdirs;
	kept->size_max = size_max != 0 ? size_max : DEFAULT_SIZE_MAX;
	return kept;
}

void kept_directories_destroy(struct kept_directories *kept)
{
	if (kept == NULL)
		return;
	loop_watch_destroy(kept->watch);
	if (kept->thread != NULL)
		jobs_abandon(kept->thread, drop_measurement);
	for (size_t i = 0; i < kept->count; i++)
		mem_free(kept->all[i].path);
	mem_free(kept->all);
	mem_free(kept);
}
