/* Keeps directories with the output of finished tasks and workflow steps, for a limited time and up to a total size. */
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

/* `now` is on the loop's clock, here and below, so that a step of the wall clock removes nothing. */
int retention_create(const char *directory, struct workdirs *workdirs, struct retention_limits limits, msec now,
                     msec wall, struct retention **ret_retention, struct error *error);
void retention_destroy(struct retention *retention);
/* Takes over a directory, which becomes ID in the retention's own. */
void retention_add(struct retention *retention, uint64_t id, const char *directory, struct pool_user user, msec now);
/* When room is needed, this directory goes after those of successes. An unknown id is ignored. */
void retention_mark_failed(struct retention *retention, uint64_t id);
/* From now on, `removed` is called for each directory that is deleted. */
void retention_watch(struct retention *retention, void (*removed)(void *context, uint64_t id), void *context);
void retention_prune(struct retention *retention, msec now);
bool retention_has(const struct retention *retention, uint64_t id, char *ret_path, size_t size);

#endif
