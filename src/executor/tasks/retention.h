/* Keeps directories with the output of finished tasks and workflow steps, for a limited time and up to a total size.
 * A directory that a job or an instance still needs has a hold, which exempts it from some of the limits. The daemon asks
 * the cluster which holds have ended (daemon/storage/hold_review.h). */
#ifndef CLUSTERD_EXECUTOR_TASKS_RETENTION_H
#define CLUSTERD_EXECUTOR_TASKS_RETENTION_H

#include "base/error.h"
#include "base/time.h"
#include "records/shared_pool.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LOG_SIZE ((uint64_t)10 << 20) /* of one file of output */
#define LOG_FILES 3

#define TASK_ROOT_CHANGES "root" /* in the directory of a task, has its changes to its image */

struct retention;
struct workdirs;

/* A field that is 0 has its default: 24 hours, 1 GiB and 2,000 directories. */
struct retention_limits {
	msec time;
	uint64_t bytes;
	size_t count;
	msec grace; /* no limit deletes a younger directory; default 0 */
};

enum hold_kind {
	HOLD_NONE,
	HOLD_STEP_FAILURE, /* Of the limits, only the total size applies to the log of a failure. */
	HOLD_TASK_FAILURE,
	HOLD_RESULTS, /* No limit applies to the output of a batch job, or to the working files of a submitted one. */
};

/* A hold lasts while its owner exists, and while the directory is that of the last attempt. */
struct retention_hold {
	enum hold_kind kind;
	uint64_t owner;        /* an instance for HOLD_STEP_FAILURE, and otherwise a job */
	uint32_t ref, attempt; /* These identify the attempt of the instance's call. */
};

struct held_directory {
	uint64_t id;
	struct retention_hold hold;
	uint64_t bytes; /* The size of the results is 0 until retention_set_size. */
};

/* `now` is on the loop's clock, here and below, so that a step of the wall clock removes nothing. */
int retention_create(const char *directory, struct workdirs *workdirs, struct retention_limits limits, msec now,
                     msec wall, struct retention **ret_retention, struct error *error);
void retention_destroy(struct retention *retention);
/* Takes over a directory, which becomes ID in the retention's own. Only HOLD_RESULTS keeps its work/. */
void retention_add(struct retention *retention, uint64_t id, const char *directory, struct pool_user user,
                   struct retention_hold hold, msec now);
/* Gives the hold of a failure to a directory that has none. When room is needed, the directory goes after those of
 * successes, also once the hold has ended. An unknown id is ignored. */
void retention_hold_failure(struct retention *retention, uint64_t id, struct retention_hold hold);
/* Ends a hold, if there is one. Results lose their work/, and their output if that is larger than any other log. */
void retention_release(struct retention *retention, uint64_t id, msec now);
/* Returns a copy of all holds, which the caller frees. */
struct held_directory *retention_list_holds(const struct retention *retention, size_t *ret_count);
const struct held_directory *retention_find_results(const struct retention *retention, uint64_t id); /* or NULL */
/* These two ignore a directory without HOLD_RESULTS. */
void retention_set_size(struct retention *retention, uint64_t id, uint64_t bytes);
void retention_delete_results(struct retention *retention, uint64_t id);
/* The output of a batch job is not rotated. This returns the bytes of those files in a task's directory that are
 * larger than a rotated log, and with `deletes` it deletes them. */
uint64_t retention_large_output(const char *directory, bool deletes);
/* From now on, `removed` is called for each directory that is deleted. */
void retention_watch(struct retention *retention, void (*removed)(void *context, uint64_t id), void *context);
/* Deletes the directories for which `matches` returns true, with or without a hold. `user` is empty if it is unknown. */
typedef bool retention_test(void *context, uint64_t id, const char *user);
void retention_delete_matching(struct retention *retention, retention_test *matches, void *context);
void retention_prune(struct retention *retention, msec now);
bool retention_has(const struct retention *retention, uint64_t id, char *ret_path, size_t size);

#endif
