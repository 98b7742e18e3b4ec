/* The disk's jobs for the catalog, on the checkpoint and commit threads, and what follows from them for the log. */
#include "daemon/storage/disk_internal.h"

#include "base/memory.h"
#include "catalog/catalog.h"
#include "catalog/file/copy.h"
#include "daemon/storage/servers.h"
#include "os/log.h"
#include "store/write_back.h"

#include <assert.h>

#define INSTALL_PATIENCE_MS 12000 /* queries end within QUERY_TIME_DEFAULT; who reads from outside need not */

/* --- checkpoints ---------------------------------------------------------------------------------------------------- */

/* A tail stays for members that are a little behind: it is shorter than the one limit and the other. */
static uint64_t release_up_to(const struct disk_job *job)
{
	const struct wal *wal = job->disk->wal;
	uint64_t last = wal_last_index(wal);
	uint64_t tail = job->disk->log_tail;
	uint64_t by_count = last > tail ? last - tail : 0;
	uint64_t by_size = wal_index_before(wal, job->disk->tail_bytes);
	uint64_t release = by_count > by_size ? by_count : by_size;
	uint64_t most = job->disk->log_bytes_max > 2 * job->given ? job->disk->log_bytes_max : 2 * job->given;
	if (release >= job->needed && wal_size(wal) <= most)
		release = job->needed > 0 ? job->needed - 1 : 0;
	return release < job->applied ? release : job->applied;
}

static void release_run(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	uint64_t release = release_up_to(job);
	if (release > 0)
		job->code = wal_release(job->disk->wal, release, &job->error);
	disk_job_measure(job);
}

static void release_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	struct disk *disk = job->disk;
	uint64_t first = disk->log_first;
	if (disk_job_finish(job) && disk->log_first > first)
		disk->handler->compacted(disk->context, disk->log_first - 1);
	disk_job_release(job);
}

static void checkpoint_run(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	char *wal = mem_format("%s-wal", job->disk->catalog_path); /* SQLite's locks are on the other two files */
	job->code = write_back(wal, &job->error);
	mem_free(wal);
	if (job->code == 0)
		job->code = catalog_checkpoint(job->disk->catalog_path, &job->applied, &job->complete, &job->error);
	if (job->code == 0 && job->complete)
		servers_update_file(job->disk->catalog_path);
	if (job->code != 0 && disk_lacks_files(&job->error)) {
		log_write(LOG_WARNING, "store", "out of file descriptors, skipping a checkpoint: %s", job->error.text);
		job->code = 0;
	}
}

/* Once everything is in the catalog's file, the log may let go of it. */
static void checkpoint_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	struct disk *disk = job->disk;
	disk->checkpointing = false;
	disk->checkpoints += job->complete;
	job->log_size = disk->log_size;
	job->log_first = disk->log_first;
	if (disk_job_finish(job)) {
		if (job->complete) {
			struct disk_job *release = disk_job_create(disk, release_run, release_done);
			release->applied = job->applied;
			release->needed = disk->handler->needed(disk->context);
			release->given = disk->handler->given(disk->context);
			jobs_give(disk->jobs, &release->job);
		}
		disk->handler->checkpointed(disk->context, job->complete);
	}
	disk_job_release(job);
}

void disk_checkpoint(struct disk *disk)
{
	if (disk->checkpointing || disk->failed)
		return;
	disk->checkpointing = true;
	jobs_give(disk->keeper, &disk_job_create(disk, checkpoint_run, checkpoint_done)->job);
}

/* --- commits -------------------------------------------------------------------------------------------------------- */

static void commit_run(struct job *base)
{
	catalog_commit_run(((struct disk_job *)base)->catalog);
}

static void commit_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	catalog_commit_finish(job->catalog);
	if (!job->disk->failed)
		job->disk->handler->committed(job->disk->context);
	disk_job_release(job);
}

void disk_commit(struct disk *disk, struct catalog *catalog)
{
	assert(jobs_idle(disk->committer));
	struct disk_job *job = disk_job_create(disk, commit_run, commit_done);
	job->catalog = catalog;
	jobs_give(disk->committer, &job->job);
}

void disk_commit_wait(struct disk *disk)
{
	jobs_wait(disk->committer);
}

/* --- a copy of another node's catalog ------------------------------------------------------------------------------ */

static void install_run(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	do {
		job->code = catalog_install(job->path, job->disk->catalog_path, INSTALL_PATIENCE_MS, &job->error);
		job->disk->install_locked = job->code == ERR_BUSY; /* the attempt itself has waited for a second */
	} while (disk_job_again(job) || (job->code == ERR_BUSY && !job->disk->closing));
	if (job->code == 0)
		servers_update_file(job->disk->catalog_path);
}

static void reset_run(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	do
		job->code = wal_reset(job->disk->wal, job->last + 1, &job->error);
	while (disk_job_again(job));
	disk_job_measure(job);
}

static void reset_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	struct disk *disk = job->disk;
	disk->installing = false;
	if (disk_job_finish(job))
		disk->handler->installed(disk->context);
	disk_job_release(job);
}

/* The catalog is ahead of its log now: a node that comes up like this empties the log, too (data_dir.c). */
static void install_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	struct disk *disk = job->disk;
	job->log_size = disk->log_size;
	job->log_first = disk->log_first;
	if (disk_job_finish(job)) {
		struct disk_job *reset = disk_job_create(disk, reset_run, reset_done);
		reset->last = job->last;
		jobs_give(disk->jobs, &reset->job);
	}
	disk_job_release(job);
}

/* On the thread of the checkpoints, so that none runs meanwhile. */
void disk_install(struct disk *disk, const char *path, uint64_t index)
{
	struct disk_job *job = disk_job_create(disk, install_run, install_done);
	job->path = mem_string(path);
	job->last = index;
	disk->installing = true;
	jobs_give(disk->keeper, &job->job);
}

bool disk_checkpointing(const struct disk *disk)
{
	return disk->checkpointing;
}

bool disk_installing(const struct disk *disk)
{
	return disk->installing;
}

bool disk_install_locked(const struct disk *disk)
{
	return disk->install_locked;
}

uint64_t disk_checkpoints(const struct disk *disk)
{
	return disk->checkpoints;
}
