/* File operations that need more than one system call. They keep no state, may run on any thread, and return -1 with
 * errno set if they fail. `directory` is a descriptor or AT_FDCWD, as for openat. The Raft log has its own layer
 * (store/fs.h), so that tests can inject faults. */
#ifndef CLUSTERD_OS_FILE_H
#define CLUSTERD_OS_FILE_H

#include "base/buffer.h"

#include <fcntl.h>
#include <sys/types.h>

/* Reads `size` bytes, or fewer at the end of the file, and returns their number. */
ssize_t file_read_all(int descriptor, char *ret_bytes, size_t size);
/* The same for the start of the file at `path`. */
ssize_t file_read_start(int directory, const char *path, char *ret_bytes, size_t size);
/* Appends the rest of the file. It stops, and fails with EFBIG, once `out` has more than `limit` bytes. */
int file_read_rest(int descriptor, size_t limit, struct buffer *out);
/* The same for the whole file at `path`. */
int file_read(const char *path, size_t limit, struct buffer *out);
int file_write_all(int descriptor, struct slice bytes);

enum file_durability {
	FILE_ATOMIC, /* a reader sees the old content or the new, but a power cut can leave an empty file */
	FILE_SYNCED, /* that also holds after a power cut */
};

/* Writes PATH.new, and renames it. The caller ensures that there is only one writer. */
int file_replace(int directory, const char *path, struct slice content, mode_t mode, enum file_durability durability);
/* Creates the missing directories that `path` is in. If it ends with a slash, that includes its last part. */
int file_make_parents(int directory, const char *path, mode_t mode);
int file_sync_directory(const char *path);
bool file_same_disk(const char *path, const char *other); /* false if either is missing */
/* Removes as much as it can, and follows no symbolic link. Nobody else may change the tree meanwhile. */
int file_remove_tree(const char *path);

#endif
