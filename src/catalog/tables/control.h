/* The part of the catalog that supports the control of running workflows: the paused state, queues, and the recent starts of
 * rate-limited processes. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_CONTROL_H
#define CLUSTERD_CATALOG_CONTROL_H

#include "catalog/catalog.h"

/* Sets the state of an unfinished instance to `paused` or `running`. */
int catalog_instance_pause(struct catalog *catalog, uint64_t instance, bool paused);

/* Frees the key of an instance for another one. */
int catalog_instance_drop_key(struct catalog *catalog, uint64_t id);
/* No other instance may have the key. */
int catalog_instance_set_key(struct catalog *catalog, uint64_t id, struct slice key);
/* Appends the detail of an instance's last event `key_released`. Unless it `may_be_earlier`, only signals may follow it. */
int catalog_key_release(struct catalog *catalog, uint64_t id, bool may_be_earlier, struct buffer *out);
/* Deletes a finished instance. Returns 1, or 0 if it is so large that retention has to delete the rest. */
int catalog_instance_delete(struct catalog *catalog, uint64_t id);

/* `position` must be higher than that of all instances in the queue. */
int catalog_queue_join(struct catalog *catalog, struct slice queue, uint64_t instance, uint64_t position);
int catalog_queue_leave(struct catalog *catalog, uint64_t instance);
/* The instance whose turn it is, or 0 if the queue is empty. */
int catalog_queue_first(struct catalog *catalog, struct slice queue, uint64_t *ret_instance);

/* The version of the job with this key. Errors as catalog_job_by_key. */
int catalog_job_version(struct catalog *catalog, struct slice key, struct slice name, uint64_t *ret_version);
/* Appends the arguments of a job, if it has any. */
int catalog_job_args(struct catalog *catalog, uint64_t job, struct buffer *out);

/* Records one start of a process, and deletes a few of its records that have left the window of length `period`.
 * `value` is from limit_value. */
int catalog_rate_add(struct catalog *catalog, struct slice process, uint64_t value, msec now, msec period);
/* Calls `each` for every recorded start after the time `after`, oldest first: those with a value, or those without. */
int catalog_rate_starts(struct catalog *catalog, struct slice process, bool by_value, msec after,
                        void (*each)(void *context, uint64_t value, msec time), void *context);

#endif
