/* The part of the catalog that supports the control of running workflows: the paused state, and the recent starts of
 * rate-limited processes. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_CONTROL_H
#define CLUSTERD_CATALOG_CONTROL_H

#include "catalog/catalog.h"

/* Sets the state of an unfinished instance to `paused` or `running`. */
int catalog_instance_pause(struct catalog *catalog, uint64_t instance, bool paused);

/* Appends the arguments of a job, if it has any. */
int catalog_job_args(struct catalog *catalog, uint64_t job, struct buffer *out);

/* Records one start of a process, and deletes a few of its records that have left the window of length `period`. */
int catalog_rate_add(struct catalog *catalog, struct slice process, msec now, msec period);
/* Calls `each` for every recorded start after the time `after`, oldest first. */
int catalog_rate_starts(struct catalog *catalog, struct slice process, msec after,
                        void (*each)(void *context, msec time), void *context);

#endif
