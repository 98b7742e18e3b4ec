/* What a node remembers about a volume outside its data directory, which a rebuild or restore replaces. The record is
 * the hidden file ROOT/JOB/.NAME.TASK beside the volume, and the stamp (records/volume_stamp.h) is .NAME.TASK.stamp.
 * `path` is always that of the volume. These functions block. */
#ifndef CLUSTERD_EXECUTOR_TASKS_VOLUME_RECORDS_H
#define CLUSTERD_EXECUTOR_TASKS_VOLUME_RECORDS_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/table.h"
#include "records/volume_stamp.h"

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

struct volume_record {
	uint64_t member; /* the id of the node that wrote the record; 0: there is no record */
	bool outdated;   /* the volume has been moved or forgotten, so this is an old copy */
	bool superseded; /* and the volume has existed since then, so not even a new volume starts with this copy */
	char writer[PATH_MAX]; /* the directory of the allocation that last had the volume; may be empty */
};

void volume_record_read(const char *path, struct volume_record *ret_record);
/* Syncs the record if `outdated` changes. ERR_IO. */
int volume_record_write(const char *path, const struct volume_record *record, struct error *error);
void volume_record_remove(const char *path);
/* Marks the copy as superseded if it is outdated. A failure is only logged. */
void volume_supersede(const char *path);
/* Renames the directory to an outdated copy, and appends the name of that, NAME-old-TIME. ERR_IO. */
int volume_set_aside(const char *path, uint64_t member, struct buffer *ret_name, struct error *error);
/* Whether its last task came with another `file`, but kept the content because a task had changed it. */
bool volume_differs_from_seed(const char *path);

enum volume_verdict volume_check(const char *path, struct volume_version expected);
struct volume_copy volume_copy_at(const char *path);
/* If the directory is the volume, raises its counter, or gives it its first stamp. A failure is only logged: the
 * stamp then stays valid. */
void volume_note_use(const char *path, struct volume_version expected);
/* The same, but a volume that no task uses keeps its counter, so that an identical copy stays valid. */
void volume_note_export(const char *path, struct volume_version expected, bool in_use);
/* Gives the directory a new id. `stamp` is the catalog's, and afterwards the new one. ERR_IO. */
int volume_renew(const char *path, struct volume_stamp *stamp, struct error *error);
/* Those three do not sync. This must succeed before the catalog is told of a stamp. ERR_IO. */
int volume_sync_stamp(const char *path, struct error *error);

/* Makes volume_is_held true until the returned descriptor is closed. Returns -1 if the disk does not allow that. */
int volume_hold(const char *path);
bool volume_is_held(const char *path);

struct volume_lists {
	const char *job;      /* empty: all */
	struct buffer *all;   /* gets the JSON list that VolumeFiles in wire.proto describes */
	struct table *synced; /* the durable counters by id; all listed stamps are made durable. May be NULL. */
	uint64_t member;      /* without `all`: see tasks.list_volumes in node/node.h */
	struct buffer *inherited;
	struct buffer *used;
	const char *namespace; /* With `all`: only its volumes are listed, without their prefix. NULL: all are. */
};
/* Lists the volumes that have a directory below `root`, sorted by job and directory name. */
void volumes_list(const char *root, const struct volume_lists *lists);

#endif
