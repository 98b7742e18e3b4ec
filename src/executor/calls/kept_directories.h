/* The working directories of failed attempts, for instances that were started with --keep-failed. Each lies in the
 * directory of a step log, and is deleted with it. This module bounds their total size, and finds them for an export. */
#ifndef CLUSTERD_EXECUTOR_CALLS_KEPT_DIRECTORIES_H
#define CLUSTERD_EXECUTOR_CALLS_KEPT_DIRECTORIES_H

#include "executor/calls/step_logs.h"

#define KEPT_DIRECTORY_NAME "kept" /* in the directory of a log */

/* `size_max` is in bytes; 0: 1 GiB. */
struct kept_directories *kept_directories_create(struct loop *loop, struct workdirs *workdirs, uint64_t size_max);
void kept_directories_destroy(struct kept_directories *kept); /* the files stay; NULL is fine */
/* The attempt has failed, but its directory is still in use. kept_directories_add must follow. */
void kept_directories_expect(struct kept_directories *kept, const struct step_log_entry *attempt);
/* Takes over the directory at `path`, in place of that of an earlier attempt. NULL: the attempt has none after all. */
void kept_directories_add(struct kept_directories *kept, const struct step_log_entry *log, const char *path);
void kept_directories_log_removed(struct kept_directories *kept, uint64_t log);
/* The path is valid until the next change. ERR_BUSY: ask again soon. ERR_NOT_FOUND. */
int kept_directories_find(const struct kept_directories *kept, uint64_t instance, uint32_t ref, uint32_t attempt,
                          const char **ret_path);

#endif
