/* The table idempotency_key, which holds the responses to recent writes that had an idempotency key. */
#ifndef CLUSTERD_CATALOG_IDEMPOTENCY_H
#define CLUSTERD_CATALOG_IDEMPOTENCY_H

#include "catalog/catalog.h"

/* clang-format off */
#define IDEMPOTENCY_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, key, name) NEXT(struct slice, fingerprint, name) NEXT(msec, created_ms, number) \
	NEXT(uint64_t, number, number) /* This and the next two members are those of struct answer. */ \
	NEXT(bool, existed, number) NEXT(struct slice, text, text)
struct catalog_idempotency { ROW_MEMBERS(IDEMPOTENCY_COLUMNS) };
/* clang-format on */

/* Returns 1 if the key is known, 0 if not, or an ERR_ code. The slices of the row point into `storage`. */
int catalog_idempotency_read(struct catalog *catalog, struct slice key, struct buffer *storage,
                             struct catalog_idempotency *ret_row);
/* Adds a row. Also deletes up to two of the oldest rows, if they were created before `expired_before`. A row that is no
 * longer among the newest `kept` is deleted if its key ends with ".generated", or with `counts_all`. */
int catalog_idempotency_insert(struct catalog *catalog, const struct catalog_idempotency *row, msec expired_before,
                               uint64_t kept, bool counts_all);
/* Deletes some rows that are not among the newest `kept`. Returns their number, or an ERR_ code. */
int catalog_idempotency_purge(struct catalog *catalog, uint64_t kept);

#endif
