/* The logs of the workflow steps that ran on this node. An attempt gets a directory when it first writes something, so a
 * silent step costs nothing. The files, their rotation and their retention are those of task output. */
#ifndef CLUSTERD_EXECUTOR_CALLS_STEP_LOGS_H
#define CLUSTERD_EXECUTOR_CALLS_STEP_LOGS_H

#include "base/arena.h"
#include "base/error.h"
#include "base/slice.h"
#include "coordinator/assignment.h"
#include "executor/tasks/retention.h"
#include "net/loop.h"

#include <stdint.h>

struct kept_directories;
struct step_logs;
struct step_log;
struct workdirs;

struct step_log_entry {
	uint64_t id; /* increases with each log; about the time of its first line, in microseconds since 1970 */
	uint64_t instance;
	uint32_t ref;
	uint32_t attempt;
	uint64_t allocation;  /* not 0: a task ran the step, and the log is that task's output */
	bool standard_output; /* of that task, instead of its stderr */
	bool open;            /* the step may still write to it */
	char *process;
};

#define STEP_LOG_NAME "output" /* of the files in a log's directory */

/* Creates `directory` if needed and finds the logs of earlier runs in it. ERR_IO. */
int step_logs_create(struct loop *loop, const char *directory, struct workdirs *workdirs,
                     struct retention_limits limits, uint64_t failed_kept_size, struct step_logs **ret_logs,
                     struct error *error);
void step_logs_destroy(struct step_logs *logs); /* all logs are closed; NULL is fine */

/* Starts the log of an attempt. `id` and `open` of the entry are ignored, and `process` is copied. */
struct step_log *step_log_open(struct step_logs *logs, const struct step_log_entry *entry);
void step_log_write(struct step_log *log, struct slice bytes);
/* Moves the working directory of a failed attempt, in which nothing runs any more, to its log. */
void step_log_keep_directory(struct step_log *log, const char *directory);
struct kept_directories *step_logs_kept_directories(const struct step_logs *logs);
struct retention *step_logs_retention(const struct step_logs *logs);
/* The log of a failed attempt gets a hold. NULL is fine. */
void step_log_close(struct step_log *log, bool failed);
/* Notes, in memory, that the stderr of the entry's task is the log of that attempt. Repeating it has no effect. */
void step_logs_add_task(struct step_logs *logs, struct step_log_entry entry, struct slice process, bool with_stdout);
/* Writes those notes to disk, but drops the one about "stdout" or "stderr" if `is_wanted` is given and says no. */
typedef bool step_output_test(const void *context, const char *name);
void step_logs_settle_task(struct step_logs *logs, uint64_t allocation, step_output_test *is_wanted,
                           const void *context);
/* The task has failed. If it ran a call, its log is kept longer, and includes its standard output. */
void step_logs_task_failed(struct step_logs *logs, uint64_t allocation);
/* Deletes the logs of a namespace, which has no running step or task. */
void step_logs_delete_namespace(struct step_logs *logs, struct slice prefix);
/* Whether a log of the instance has been deleted. */
bool step_logs_removed(const struct step_logs *logs, uint64_t instance);

/* All entries in the order of their ids, valid until the next change. The directories of some may have expired. */
const struct step_log_entry *step_logs_list(const struct step_logs *logs, size_t *ret_count);
char *step_logs_path(const struct step_logs *logs, uint64_t id); /* the caller frees it */
/* Reads to which attempt the log in `directory` belongs, on any thread. It fails while that is still being written. */
bool step_log_identify(const char *directory, struct arena *arena, struct step_log_entry *ret_entry);

#endif
