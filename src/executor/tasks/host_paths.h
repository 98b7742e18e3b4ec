/* Reads the stamps of host paths (records/host_path_stamp.h) from the disk. These functions block. */
#ifndef CLUSTERD_EXECUTOR_TASKS_HOST_PATHS_H
#define CLUSTERD_EXECUTOR_TASKS_HOST_PATHS_H

#include "executor/calls/isolation_policy.h"
#include "records/host_path_stamp.h"

#include <stdbool.h>

/* Reads the path's stamp, and returns whether the path is the one that had the stamp `expected`. */
bool host_path_check(const char *path, const char *expected, char ret_stamp[HOST_PATH_STAMP_SIZE]);
/* Returns whether the path is a file, or a directory that is not known to be empty, and the node lets work write to it. */
bool host_path_has_data(const char *path, const struct isolation_policy *policy);

#endif
