/* The directories of volumes on this node: ROOT/JOB/NAME.TASK. These functions block, and keep no state. Everybody may
 * pass through the two upper directories, so that a task of another user reaches its volume; only the volume's owner
 * may enter it. */
#ifndef CLUSTERD_EXECUTOR_TASKS_VOLUME_FILES_H
#define CLUSTERD_EXECUTOR_TASKS_VOLUME_FILES_H

#include "base/error.h"
#include "base/slice.h"

#include <stdbool.h>
#include <stdint.h>

/* The names must satisfy volume_name_is_valid. The caller frees the result. */
char *volume_path(const char *root, struct slice job, struct slice name, uint32_t task);
bool volume_exists(const char *path);
bool volume_is_mount_point(const char *path);
bool volume_is_on_other_disk(const char *path, const char *directory); /* follows links */
bool volume_is_empty(const char *path);
/* Creates the directories above a volume. ERR_IO. */
int volume_make_parents(const char *path, struct error *error);
int volume_sync_parent(const char *path, struct error *error); /* ERR_IO */
/* Creates an empty volume durably, unless it exists. ERR_IO. */
int volume_create(const char *path, struct error *error);
/* Makes a filled directory the volume, durably. ERR_CONFLICT: the volume exists. ERR_IO. */
int volume_install(const char *from, const char *path, struct error *error);
/* The bytes that it takes on the disk. ERR_IO. */
int volume_measure(const char *path, uint64_t *ret_bytes, struct error *error);
/* Deletes a directory with its content, without following links or entering other file systems. ERR_IO. */
int volume_remove(const char *path, struct error *error);

#endif
