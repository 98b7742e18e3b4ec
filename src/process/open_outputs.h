/* Finds out whether a process has a declared output of a step open for writing.
 *
 * A list of outputs is a sequence of entries. Each has one of the letters below, a relative path or pattern, and a NUL.
 * The list is this plain because the init of a sandbox reads it too. */
#ifndef CLUSTERD_PROCESS_OPEN_OUTPUTS_H
#define CLUSTERD_PROCESS_OPEN_OUTPUTS_H

#include "base/slice.h"

#include <fcntl.h>
#include <sys/types.h>

#define OPEN_OUTPUTS_PATH 'p'        /* The entry is a file, or a directory with all that is in it. */
#define OPEN_OUTPUTS_FILES 'f'       /* The entry is a pattern for files. */
#define OPEN_OUTPUTS_DIRECTORIES 'd' /* The entry is a pattern for directories. */

/* The file of `stdout = file` is opened with this flag, which every inherited descriptor then shows. The flag has no
 * effect on a regular file, so no program that opens the file by name has a reason to give it. */
#define OPEN_OUTPUTS_STDOUT_FLAG O_ASYNC

enum open_output {
	OUTPUT_NOT_OPEN,
	OUTPUT_INHERITED, /* The only open output is the standard output that the command was given. */
	OUTPUT_OPENED,    /* The process, or one of its ancestors, has opened an output by name. */
};

/* Returns OUTPUT_NOT_OPEN also if Linux does not show this process the descriptors of `pid`. */
enum open_output open_outputs_find(pid_t pid, const char *directory, struct slice outputs);

#endif
