/* File operations for the files that steps receive and return. They keep no state and may run on any thread. */
#ifndef CLUSTERD_EXECUTOR_FILES_FILE_IO_H
#define CLUSTERD_EXECUTOR_FILES_FILE_IO_H

#include "base/error.h"
#include "os/file.h"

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

#endif
