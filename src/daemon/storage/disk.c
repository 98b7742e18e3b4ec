#include "daemon/storage/disk_internal.h"

#include "os/log.h"
#include "base/memory.h"
#include "os/clock.h"
#include "net/jobs_watch.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define READ_ENTRIES 512 /* of a message to a member, and about what the node applies before it lets the loop go on */
#define READ_BYTES (4u << 20)
#define AGAIN_MS 100

/* --- opening ------------------------------------------------------------------------------------------------------- */

static int open_fs(const char *path, bool create, struct fs **ret_fs, struct error *error)
{
	if (create && mkdir(path, 0700) != 0 && errno != EEXIST)
		return error_set(error, errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "cannot create the directory %s: %s", path,
		                 strerror(errno));
	int code = fs_posix_create(path, ret_fs);
	if (code != 0)
		return error_set(error, ERR_IO, "cannot open the directory %s: %s", path, strerror(-code));
	return 0;
}

int disk_open(const struct disk_options *options, struct disk **ret_disk, struct vote_state *ret_vote,
              struct wal_recovery *ret_recovery, struct error *error)
{
	struct disk *disk = mem_zero(sizeof *disk);
	struct wal_options wal_options = {0};
	char *log_path = mem_format("%s/log", options->directory);
	disk->catalog_path = mem_string(options->catalog_path);
	disk->log_tail = options->log_tail;
	disk->tail_bytes = options->tail_bytes > 0 ? options->tail_bytes : DISK_TAIL_BYTES;
	disk->log_bytes_max = options->log_bytes_max > 0 ? options->log_bytes_max : DISK_LOG_BYTES_MAX;
	int code = open_fs(options->directory, false, &disk->fs, error);
	if (code == 0)
		code = open_fs(log_path, true, &disk->log_fs, error);
	if (code == 0)
		code = store_open(&disk->store, disk->fs, disk->log_fs, &wal_options, error);
	if (options->ret_loss != NULL)
		*options->ret_loss = disk->store.loss;
	mem_free(log_path);
	if (code != 0) {
		disk_close(disk);
		return code;
	}
	disk->wal = disk->store.wal;
	disk->vote = disk->store.vote;
	*ret_recovery = disk->store.recovery;
	disk->log_size = wal_size(disk->wal);
	disk->log_first = wal_first_index(disk->wal);
	*ret_vote = disk->vote;
	*ret_disk = disk;
	return 0;
}

int disk_keep(struct disk *disk, const struct vote_state *state, struct error *error)
{
	assert(disk->jobs == NULL);
	disk->vote = *state;
	return store_save_vote(&disk->store, state, error);
}

int disk_reset(struct disk *disk, uint64_t next, struct error *error)
{
	assert(disk->jobs == NULL);
	int code = wal_reset(disk->wal, next, error);
	disk->log_size = wal_size(disk->wal);
	disk->log_first = wal_first_index(disk->wal);
	return code;
}

int disk_scan(struct disk *disk, uint64_t after,
              int (*each)(void *context, const struct wal_record *record, struct error *error), void *context,
              struct error *error)
{
	assert(disk->jobs == NULL);
	return wal_scan(disk->wal, after, each, context, error);
}

struct witness *disk_witness(struct disk *disk)
{
	assert(disk->jobs == NULL);
	return &disk->store.witness;
}

static void run_here(void *context)
{
	jobs_run_here(context);
}

static void ran_here(void *context)
{
	jobs_collect(context);
}

int disk_run(struct disk *disk, struct loop *loop, const struct disk_handler *handler, void *context,
             struct error *error)
{
	disk->handler = handler;
	disk->context = context;
	int code = jobs_create("disk", &disk->jobs);
	if (code == 0)
		code = jobs_create("checkpoint", &disk->keeper);
	if (code == 0)
		code = jobs_create("commit", &disk->committer);
	if (code != 0)
		return error_set(error, code, "cannot start the disk threads");
	disk->watch = loop_watch_create(loop, jobs_descriptor(disk->jobs), jobs_on_ready, disk->jobs);
	disk->keeper_watch = loop_watch_create(loop, jobs_descriptor(disk->keeper), jobs_on_ready, disk->keeper);
	disk->committer_watch = jobs_watch(loop, disk->committer);
	disk->pause = loop_pause_create(loop, run_here, ran_here, disk->jobs);
	short_syncs_init(&disk->short_syncs);
	loop_watch_set(disk->watch, true, false);
	loop_watch_set(disk->keeper_watch, true, false);
	return 0;
}

void disk_close(struct disk *disk)
{
	if (disk == NULL)
		return;
	disk->failed = true; /* nobody is told any more */
	disk->closing = true;
	loop_watch_destroy(disk->watch);
	loop_watch_destroy(disk->keeper_watch);
	loop_watch_destroy(disk->committer_watch);
	jobs_destroy(disk->committer);
	loop_pause_destroy(disk->pause);
	disk->pause = NULL;
	if (disk->keeper != NULL)
		jobs_destroy(disk->keeper);
	if (disk->jobs != NULL)
		jobs_destroy(disk->jobs);
	store_close(&disk->store);
	if (disk->log_fs != NULL)
		disk->log_fs->operations->destroy(disk->log_fs);
	if (disk->fs != NULL)
		disk->fs->operations->destroy(disk->fs);
	mem_free(disk->catalog_path);
	mem_free(disk);
}

/* --- jobs ---------------------------------------------------------------------------------------------------------- */

struct disk_job *disk_job_create(struct disk *disk, void (*run)(struct job *), void (*done)(struct job *))
{
	struct disk_job *job = mem_zero(sizeof *job);
	job->job.run = run;
	job->job.done = done;
	job->disk = disk;
	return job;
}

bool disk_job_finish(struct disk_job *job)
{
	struct disk *disk = job->disk;
	disk->log_size = job->log_size;
	disk->log_first = job->log_first;
	if (job->code == 0)
		return !disk->failed;
	if (!disk->failed)
		disk->handler->failed(disk->context, &job->error);
	disk->failed = true;
	return false;
}

void disk_job_release(struct disk_job *job)
{
	buffer_finish(&job->bodies);
	mem_free(job->records);
	mem_free(job->path);
	mem_free(job);
}

void disk_job_measure(struct disk_job *job)
{
	job->log_size = wal_size(job->disk->wal);
	job->log_first = wal_first_index(job->disk->wal);
}

bool disk_lacks_files(const struct error *error)
{
	return error->cause == EMFILE || error->cause == ENFILE;
}

bool disk_job_again(struct disk_job *job)
{
	const struct timespec pause = {.tv_nsec = AGAIN_MS * 1000000};
	if (job->code == 0 || !disk_lacks_files(&job->error))
		return false;
	if (!job->waited)
		log_write(LOG_WARNING, "store", "out of file descriptors, retrying disk operation: %s", job->error.text);
	job->waited = true;
	nanosleep(&pause, NULL);
	return true;
}

static int append_entries(struct disk_job *job)
{
	if (job->disk->uncut)
		return error_set(&job->error, ERR_IO, "the Raft log could not be truncated and accepts no more entries");
	return wal_append(job->disk->wal, job->records, job->count, &job->error);
}

static void append_run(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	long long began_us = clock_us(CLOCK_MONOTONIC);
	do
		job->code = append_entries(job);
	while (disk_job_again(job));
	if (job->code == 0)
		job->code = wal_sync(job->disk->wal, &job->error);
	job->wants_prepare = job->code == 0 && wal_wants_prepare(job->disk->wal);
	job->took_us = clock_us(CLOCK_MONOTONIC) - began_us;
	disk_job_measure(job);
}

static void prepare_run(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	job->code = wal_prepare(job->disk->wal, &job->error);
	if (job->code == ERR_NO_SPACE || (job->code != 0 && disk_lacks_files(&job->error)))
		job->code = 0; /* it will be said when there is something to write */
	disk_job_measure(job);
}

static void prepare_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	job->disk->preparing = false;
	disk_job_finish(job);
	disk_job_release(job);
}

/* A piece of the next segment, between two batches: writing it at once would hold up whoever waits for a sync. */
static void need_prepare(struct disk *disk)
{
	if (disk->preparing)
		return;
	disk->preparing = true;
	jobs_give(disk->jobs, &disk_job_create(disk, prepare_run, prepare_done)->job);
}

static void append_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	struct disk *disk = job->disk;
	disk->syncs++;
	short_syncs_note(&disk->short_syncs, clock_us(CLOCK_MONOTONIC), job->took_us, job->here);
	if (disk_job_finish(job))
		disk->handler->synced(disk->context, job->records[job->count - 1].index);
	if (job->wants_prepare && !disk->failed)
		need_prepare(disk);
	disk_job_release(job);
}

/* A loop that ends has no more pauses. */
static bool wants_here(const struct disk *disk, const struct wal_record *records, size_t count)
{
	return disk->pause != NULL && !disk->checkpointing &&
	       short_syncs_expect(&disk->short_syncs, clock_us(CLOCK_MONOTONIC), records, count) &&
	       jobs_idle(disk->jobs) && wal_fits(disk->wal, records, count);
}

void disk_append(struct disk *disk, const struct wal_record *records, size_t count, bool may_block)
{
	struct disk_job *job = disk_job_create(disk, append_run, append_done);
	job->records = mem_copy(records, count * sizeof *records);
	job->count = count;
	for (size_t i = 0; i < count; i++)
		disk->bytes += records[i].body.size;
	disk->appended = true;
	disk->marked = false;
	if (!may_block || !wants_here(disk, records, count)) {
		jobs_give(disk->jobs, &job->job);
		return;
	}
	job->here = true;
	jobs_put_by(disk->jobs, &job->job);
	loop_pause_ask(disk->pause);
}

static void cut_run(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	do
		job->code = wal_cut_after(job->disk->wal, job->last, &job->error);
	while (disk_job_again(job));
	job->disk->uncut = job->code != 0;
	disk_job_measure(job);
}

static void cut_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	disk_job_finish(job);
	disk_job_release(job);
}

void disk_cut(struct disk *disk, uint64_t last)
{
	struct disk_job *job = disk_job_create(disk, cut_run, cut_done);
	job->last = last;
	jobs_give(disk->jobs, &job->job);
}

static void read_run(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	uint64_t wanted = job->to - job->from + 1;
	size_t room = wanted < READ_ENTRIES ? (size_t)wanted : READ_ENTRIES;
	job->records = mem_array(room, sizeof *job->records);
	do {
		int count = wal_read(job->disk->wal, job->from, room, READ_BYTES, job->records, &job->bodies, &job->error);
		job->count = count > 0 ? (size_t)count : 0;
		job->code = count < 0 && (count != ERR_NOT_FOUND || !job->may_be_gone) ? count : 0;
	} while (disk_job_again(job));
	disk_job_measure(job);
}

static void read_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	struct disk *disk = job->disk;
	if (disk_job_finish(job))
		disk->handler->entries(disk->context, job->tag, job->records, job->count);
	disk_job_release(job);
}

void disk_read(struct disk *disk, uint64_t tag, uint64_t from, uint64_t to, bool may_be_gone)
{
	struct disk_job *job = disk_job_create(disk, read_run, read_done);
	job->tag = tag;
	job->from = from;
	job->to = to;
	job->may_be_gone = may_be_gone;
	jobs_give(disk->jobs, &job->job);
}

static void vote_run(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	do
		job->code = store_save_vote(&job->disk->store, &job->vote, &job->error);
	while (disk_job_again(job));
	disk_job_measure(job);
}

static void vote_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	struct disk *disk = job->disk;
	if (disk_job_finish(job))
		disk->handler->vote_saved(disk->context);
	disk_job_release(job);
}

/* Vote and identity are one file: each job has all of it as it is to be then, and they are carried out in order. */
static void save_vote_file(struct disk *disk, void (*done)(struct job *))
{
	struct disk_job *job = disk_job_create(disk, vote_run, done);
	job->vote = disk->vote;
	jobs_give(disk->jobs, &job->job);
}

void disk_save_vote(struct disk *disk, uint64_t term, uint64_t voted_for)
{
	disk->vote.term = term;
	disk->vote.voted_for = voted_for;
	save_vote_file(disk, vote_done);
}

static void identity_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	struct disk *disk = job->disk;
	if (disk_job_finish(job))
		disk->handler->identity_saved(disk->context);
	disk_job_release(job);
}

void disk_save_identity(struct disk *disk, const struct vote_state *identity)
{
	struct vote_state before = disk->vote;
	disk->vote = *identity;
	disk->vote.term = before.term;
	disk->vote.voted_for = before.voted_for;
	disk->vote.node_id = before.node_id;
	disk->vote.starts = before.starts;
	save_vote_file(disk, identity_done);
}

/* --- now and then -------------------------------------------------------------------------------------------------- */

static void idle_run(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	job->code = wal_mark_synced(job->disk->wal, &job->error);
	disk_job_measure(job);
}

static void idle_done(struct job *base)
{
	struct disk_job *job = (struct disk_job *)base;
	job->disk->idling = false;
	disk_job_finish(job);
	disk_job_release(job);
}

void disk_idle(struct disk *disk)
{
	bool quiet = !disk->appended;
	disk->appended = false;
	if (disk->idling || disk->failed || !quiet || disk->marked)
		return;
	disk->marked = true;
	disk->idling = true;
	jobs_give(disk->jobs, &disk_job_create(disk, idle_run, idle_done)->job);
}

bool disk_wants_idle(const struct disk *disk)
{
	return !disk->marked;
}

const char *disk_cluster_id(const struct disk *disk)
{
	return disk->vote.cluster_id;
}

uint64_t disk_log_size(const struct disk *disk)
{
	return disk->log_size;
}

uint64_t disk_log_first(const struct disk *disk)
{
	return disk->log_first;
}

uint64_t disk_syncs(const struct disk *disk)
{
	return disk->syncs;
}

uint64_t disk_bytes(const struct disk *disk)
{
	return disk->bytes;
}

int64_t disk_free_space(struct disk *disk)
{
	return disk->fs->operations->free_space(disk->fs);
}
