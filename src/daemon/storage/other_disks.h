/* Watches the file systems that a node writes to besides that of its data directory: the one with the volumes, and those
 * that are mounted or linked directly below the data directory. A thread asks them, because one on a network may hang. */
#ifndef CLUSTERD_DAEMON_STORAGE_OTHER_DISKS_H
#define CLUSTERD_DAEMON_STORAGE_OTHER_DISKS_H

#include "base/time.h"
#include "records/node_faults.h"

#include <stdint.h>

struct other_disks;

struct disks_report {
	unsigned faults;                   /* a sum of enum node_fault */
	char detail[FAULT_DETAIL_MAX + 1]; /* about the worst disk */
	int64_t volume_free_bytes;         /* below 0: not known */
};

struct other_disks *other_disks_create(const char *data_directory, const char *volume_directory);
/* Returns what the last finished look has found, and begins the next one. */
struct disks_report other_disks_review(struct other_disks *disks, msec now);
void other_disks_destroy(struct other_disks *disks); /* NULL is fine */

#endif
