/* Finds out whether a process has an output of a step open for writing, and whether an output has changed.
 *
 * A list of outputs is a sequence of entries. Each has one of the letters below, a path or pattern, and a NUL. Only the
 * path of a Path is absolute. The list is this plain because the init of a sandbox reads it too. */
#ifndef CLUSTERD_PROCESS_OPEN_OUTPUTS_H
#define CLUSTERD_PROCESS_OPEN_OUTPUTS_H

#include "base/slice.h"

#include <fcntl.h>
#include <stdint.h>
#include <sys/stat.h>

#define OPEN_OUTPUTS_PATH 'p'        /* The entry is a file, or a directory with all that is in it. */
#define OPEN_OUTPUTS_FILES 'f'       /* The entry is a pattern for files. */
#define OPEN_OUTPUTS_DIRECTORIES 'd' /* The entry is a pattern for directories. */
#define OPEN_OUTPUTS_STDOUT 's'      /* Standard output is an output. The entry has no path. */
#define OPEN_OUTPUTS_GROUP 'g'       /* The process has `output`, so its whole group is awaited. It has no path. */

/* The file of `stdout = file` is opened with this flag, which every inherited descriptor then shows. The flag has no
 * effect on a regular file, so no program that opens the file by name has a reason to give it. */
#define OPEN_OUTPUTS_STDOUT_FLAG O_ASYNC

enum open_output {
	OUTPUT_NOT_OPEN,
	OUTPUT_INHERITED, /* The only open output is the standard output that the command was given. */
	OUTPUT_OPENED,    /* The process, or one of its ancestors, has opened an output by name. */
};

/* Returns OUTPUT_NOT_OPEN also if Linux does not show this process the descriptors of `pid`. `pipe` is the inode of
 * the pipe that captures standard output, or 0. */
enum open_output open_outputs_find(pid_t pid, const char *directory, struct slice outputs, ino_t pipe);
/* Counts the writes of a process and of the children that it has collected. Returns UINT64_MAX if that is hidden. */
uint64_t open_outputs_count_writes(pid_t pid);
bool open_outputs_has(struct slice outputs, char kind);
bool open_outputs_has_files(struct slice outputs);
/* These return a number that changes with any of the outputs, or with one file. */
uint64_t open_outputs_stamp(const char *directory, struct slice outputs);
uint64_t open_outputs_stamp_of(const struct stat *status);

#endif
