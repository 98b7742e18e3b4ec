/* The part of the catalog that supports the control of running workflows: the paused state, the idempotency keys of
 * signals, and the recent starts of rate-limited processes. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_CONTROL_H
#define CLUSTERD_CATALOG_CONTROL_H

#include "catalog/catalog.h"

/* Sets the state of an unfinished instance to `paused` or `running`. */
int catalog_instance_pause(struct catalog *catalog, uint64_t instance, bool paused);

struct catalog_sent_signal {
	uint64_t instance;
	struct slice key;    /* the idempotency key */
	struct slice digest; /* of the request */
};
/* Records a signal, and deletes a few records of any instance that are older than `expire_before`. */
int catalog_sent_signal_insert(struct catalog *catalog, const struct catalog_sent_signal *sent, msec now,
                               msec expire_before);
/* Returns 0 if this signal was recorded, ERR_CONFLICT if the key has another digest, and ERR_NOT_FOUND if it is new. */
int catalog_sent_signal_find(struct catalog *catalog, const struct catalog_sent_signal *sent);

/* Records one start of a process, and deletes a few of its records that have left the window of length `period`. */
int catalog_rate_add(struct catalog *catalog, struct slice process, msec now, msec period);
/* Calls `each` for every recorded start after the time `after`, oldest first. */
int catalog_rate_starts(struct catalog *catalog, struct slice process, msec after,
                        void (*each)(void *context, msec time), void *context);

#endif
