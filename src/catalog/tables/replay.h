/* What the state machine needs to rebuild and continue an instance beyond its calls: its last checkpoint, and the order of
 * the signals that are queued for it. */
#ifndef CLUSTERD_CATALOG_REPLAY_H
#define CLUSTERD_CATALOG_REPLAY_H

#include "catalog/catalog.h"

struct catalog_saved_state {
	uint64_t instance;
	uint32_t step;
	uint32_t last_ref;
	struct slice open_refs; /* a JSON array */
	uint64_t seq;           /* of the history when it was taken */
	struct slice state;
};

/* Replaces the instance's checkpoint. */
int catalog_saved_state_put(struct catalog *catalog, const struct catalog_saved_state *saved);
/* Appends the state to `out`. Sets the step to 0 if the instance has no checkpoint. */
int catalog_saved_state_read(struct catalog *catalog, uint64_t instance, uint32_t *ret_step, struct buffer *out);

/* Returns 1 if a checkpoint covers history that is older than `before`, 0 if not, or an ERR_. */
int catalog_has_old_history(struct catalog *catalog, msec before);
/* Deletes up to `rows` rows of such history, oldest first, and the calls in it that recovery no longer needs. The `start`
 * event of an instance stays. */
int catalog_expire_old_history(struct catalog *catalog, msec before, uint32_t rows);

/* Returns 1 if more than `count` such signals are queued, or if their values have more than `bytes`. */
int catalog_signals_exceed(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key,
                           uint64_t count, uint64_t bytes);
/* The seq of the signal that catalog_signal_pop would take; 0 if none is queued. */
int catalog_signal_peek(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key,
                        uint64_t *ret_seq);
/* Reads the position of the signal with which the queued ones reach `count` or `bytes`, or 0 if they reach neither. */
int catalog_signal_batch(struct catalog *catalog, uint64_t instance, struct slice name, struct slice key,
                         uint32_t count, uint64_t bytes, uint64_t *ret_seq);

#endif
