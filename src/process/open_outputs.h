/* Finds out whether a process has a declared output of a step open for writing.
 *
 * A list of outputs is a sequence of entries. Each has one of the letters below, a relative path or pattern, and a NUL.
 * The list is this plain because the init of a sandbox reads it too. */
#ifndef CLUSTERD_PROCESS_OPEN_OUTPUTS_H
#define CLUSTERD_PROCESS_OPEN_OUTPUTS_H

#include "base/slice.h"

#include <stdbool.h>
#include <sys/types.h>

#define OPEN_OUTPUTS_PATH 'p'        /* a file, or a directory with all that is in it */
#define OPEN_OUTPUTS_FILES 'f'       /* a pattern for files */
#define OPEN_OUTPUTS_DIRECTORIES 'd' /* a pattern for directories */

/* Returns false also if Linux does not show this process the descriptors of `pid`. */
bool open_outputs_has_any(pid_t pid, const char *directory, struct slice outputs);

#endif
