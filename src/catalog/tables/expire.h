/* Private to src/catalog. How retention selects and counts instances, and its fast path for small ones. */
#ifndef CLUSTERD_CATALOG_EXPIRE_H
#define CLUSTERD_CATALOG_EXPIRE_H

#include "catalog/catalog.h"

/* The instances of a group (retention.h), or, if that has no data, all that finished before a time and are not kept. */
struct expiry {
	struct slice group;
	msec before;
};

/* Finds up to `count` of the oldest. Returns the number of ids, which are sorted, or an ERR_. */
int expiry_find_oldest(struct catalog *catalog, struct expiry which, int count, uint64_t *ret_ids);
/* Deletes up to `count` of the oldest, and subtracts their calls, events, signals and checkpoints from `*rows`. Deletes
 * nothing if that would use up `*rows`. Returns the number of instances deleted, or an ERR_. */
int expire_small_instances(struct catalog *catalog, struct expiry which, int count, int *rows);
/* Keeps the sizes of the groups current. Call it with -1 before a change that can affect the group of these instances,
 * and with 1 afterwards. */
int expiry_count(struct catalog *catalog, uint64_t first, uint64_t last, int sign);

#endif
