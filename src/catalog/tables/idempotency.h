/* The table idempotency_key, which holds the responses to recent writes that had an idempotency key. */
#ifndef CLUSTERD_CATALOG_IDEMPOTENCY_H
#define CLUSTERD_CATALOG_IDEMPOTENCY_H

#include "catalog/catalog.h"

struct catalog_idempotency {
	struct slice key;
	struct slice fingerprint;
	msec created_ms;
	uint64_t number; /* This and the next two members are those of struct answer. */
	bool existed;
	struct slice text; /* data is NULL if there is none */
};

/* Returns 1 if the key is known, 0 if not, or an ERR_ code. The slices of the row point into `storage`. */
int catalog_idempotency_read(struct catalog *catalog, struct slice key, struct buffer *storage,
                             struct catalog_idempotency *ret_row);
/* Adds a row. Also deletes up to two of the oldest rows, if they were created before `expired_before` or are not among
 * the newest `kept`. */
int catalog_idempotency_insert(struct catalog *catalog, const struct catalog_idempotency *row, msec expired_before,
                               uint64_t kept);

#endif
