/* What disk.c (the log, the vote) and disk_catalog.c (checkpoints, copies) share. */
#ifndef CLUSTERD_DAEMON_STORAGE_DISK_INTERNAL_H
#define CLUSTERD_DAEMON_STORAGE_DISK_INTERNAL_H

#include "daemon/storage/disk.h"

#include "daemon/storage/short_syncs.h"
#include "net/jobs.h"

#include <stdatomic.h>

struct disk {
	struct jobs *jobs;   /* the disk thread */
	struct jobs *keeper; /* the thread that makes checkpoints */
	struct jobs *committer;
	struct loop_watch *committer_watch;
	struct loop_watch *watch;
	struct loop_watch *keeper_watch;
	struct loop_pause *pause; /* in which the loop's thread does the disk thread's work */
	const struct disk_handler *handler;
	void *context;
	struct fs *fs;     /* of the data directory */
	struct fs *log_fs;
	struct store store;
	struct wal *wal;   /* once the disk thread runs: its own, or the loop's while it has no jobs */
	bool uncut;        /* the same: it has entries that were to go, and takes no others */
	struct vote_state vote;
	char *catalog_path;
	uint64_t log_tail;
	uint64_t tail_bytes;
	uint64_t log_bytes_max;

	/* Of the last job that was done, for who asks on the loop's thread. */
	uint64_t log_size;
	uint64_t log_first;
	uint64_t syncs;
	uint64_t bytes;
	uint64_t checkpoints;
	bool checkpointing;
	bool installing;
	atomic_bool install_locked; /* the installation waits for another program's write lock */
	atomic_bool closing;
	bool preparing;
	bool idling;
	bool appended; /* since the last disk_idle */
	bool marked;   /* the synced index is written down */
	bool failed;
	struct short_syncs short_syncs;
};

/* A job with its outcome. */
struct disk_job {
	struct job job;
	struct disk *disk;
	int code;
	struct error error;
	bool waited; /* for a descriptor */
	uint64_t log_size;
	uint64_t log_first;
	/* append, read */
	struct wal_record *records;
	size_t count;
	uint64_t tag, from, to;
	bool may_be_gone;
	struct buffer bodies;
	bool wants_prepare; /* append, prepare */
	long long took_us;  /* append */
	bool here;          /* on the loop's thread */
	/* vote, identity */
	struct vote_state vote;
	/* cut */
	uint64_t last;
	/* checkpoint, release */
	bool complete;
	uint64_t applied;
	uint64_t needed;
	uint64_t given;
	/* commit */
	struct catalog *catalog;
	/* install: `last` is the index */
	char *path;
};

struct disk_job *disk_job_create(struct disk *disk, void (*run)(struct job *), void (*done)(struct job *));
/* On the thread that has the log: notes its size and its first index. */
void disk_job_measure(struct disk_job *job);
/* Whether the job is to be tried again, now that some time has passed: there were too many open files, which breaks nothing. Those behind
 * it wait with it, since they count on what it does. */
bool disk_job_again(struct disk_job *job);
/* Takes over what the job found out; false: it failed, and so has the disk. */
bool disk_job_finish(struct disk_job *job);
void disk_job_release(struct disk_job *job);

#endif
