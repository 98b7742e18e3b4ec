/* Finds out what has filled a disk, and with --protect-disk ends a step or batch task that has. A thread measures the
 * directories, and only while the disk is full. */
#ifndef CLUSTERD_DAEMON_STORAGE_DISK_USERS_H
#define CLUSTERD_DAEMON_STORAGE_DISK_USERS_H

#include "daemon/config.h"
#include "daemon/storage/hold_review.h"
#include "executor/calls/executor.h"
#include "executor/tasks/allocations.h"

struct disk_users;

enum full_disk { FULL_NONE, FULL_DATA, FULL_VOLUMES };

/* An attempt that has filled the disk. If the node had to restart, the leader takes the attempt for lost, so the daemon
 * keeps a list of them across the restart. */
struct disk_filler {
	struct executor_key key;
	uint64_t bytes;
	struct disk_filler *next;
};

struct disk_users *disk_users_create(const struct config *config, const char *volume_directory,
                                     struct executor *executor, struct allocations *allocations,
                                     const struct hold_review *holds);
void disk_users_destroy(struct disk_users *users); /* NULL is fine */
/* Call it regularly. Returns the largest user of the full disk and what frees its space, or "" while that is unknown. The
 * text has at most FAULT_DETAIL_MAX bytes, and lasts until the next call. */
const char *disk_users_review(struct disk_users *users, msec now, enum full_disk full);
/* Call it when a write has failed for lack of space, before the steps are stopped. It blocks while it measures. */
void disk_users_note_filler(struct disk_users *users, msec now, struct disk_filler **fillers);
/* Removes the call from the list and returns its error, which the caller frees. NULL: the call is not listed. */
char *disk_fillers_take(struct disk_filler **fillers, struct executor_key key);

#endif
