/* File operations for the files that steps receive and return. They keep no state and may run on any thread. */
#ifndef CLUSTERD_EXECUTOR_FILES_FILE_IO_H
#define CLUSTERD_EXECUTOR_FILES_FILE_IO_H

#include "base/error.h"
#include "base/slice.h"

#include <stdint.h>
#include <sys/types.h>

struct opened_file {
	int descriptor; /* the caller closes it */
	uint64_t size;
	bool shared; /* it has other hard links */
};

/* Opens a regular file that a step has named. `path` is absolute or relative to `directory`, and after following all
 * symbolic links it must lie in `directory`, or in `other` if that is not NULL. ERR_DENIED, ERR_NOT_FOUND, ERR_INVALID. */
int file_open_inside(const char *directory, const char *other, const char *path, struct opened_file *ret_file,
                     struct error *error);
/* Reads `size` bytes, or fewer at the end of the file. Returns their number, or -1 with errno set. */
ssize_t file_read_all(int descriptor, char *ret_bytes, size_t size);
/* Returns 0, or -1 with errno set. */
int file_write_all(int descriptor, struct slice bytes);
/* Creates the missing directories that `path` is in. Returns 0, or -1 with errno set. */
int file_make_parents(int directory, const char *path);
/* Creates a new file for writing, and its missing parent directories below `directory`. Returns its descriptor, or -1
 * with errno set. */
int file_create_below(int directory, const char *path, mode_t mode);
/* The same for a hard link to the file `from`. Returns 0, or -1 with errno set. */
int file_link_below(const char *from, int directory, const char *path);
/* Starts writing a range to disk, so that a later fsync has little left to do. */
void file_start_writing(int descriptor, uint64_t offset, uint64_t size);
/* Makes the complete file at `path` read-only and durable, and renames it into the store. Its modification time is fixed,
 * so that a later change is noticed. Returns 0, or -1 with errno set. */
int file_install(int descriptor, const char *path, const char *stored);
int file_sync_directory(const char *path); /* 0, or -1 with errno set */

#endif
