/* Finds out what has filled a disk, and with --protect-disk ends a step that has. A thread measures the directories, and
 * only while the disk is full. */
#ifndef CLUSTERD_DAEMON_STORAGE_DISK_USERS_H
#define CLUSTERD_DAEMON_STORAGE_DISK_USERS_H

#include "daemon/config.h"
#include "executor/calls/executor.h"
#include "executor/tasks/allocations.h"

struct disk_users;

enum full_disk { FULL_NONE, FULL_DATA, FULL_VOLUMES };

struct disk_users *disk_users_create(const struct config *config, const char *volume_directory,
                                     struct executor *executor, struct allocations *allocations);
void disk_users_destroy(struct disk_users *users); /* NULL is fine */
/* Call it regularly. Returns the largest user of the full disk and what frees its space, or "" while that is unknown. The
 * text has at most FAULT_DETAIL_MAX bytes, and lasts until the next call. */
const char *disk_users_review(struct disk_users *users, msec now, enum full_disk full);

#endif
