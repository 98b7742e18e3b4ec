/* Finds files by a pattern below a path whose own characters are never wildcards. */
#ifndef CLUSTERD_OS_FILE_GLOB_H
#define CLUSTERD_OS_FILE_GLOB_H

#include "base/slice.h"

#include <glob.h>

/* This is glob(3) for the paths that begin with `prefix` and continue as `pattern`. */
int file_glob(struct slice prefix, const char *pattern, int flags, glob_t *ret_found);

#endif
