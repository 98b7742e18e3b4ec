/* Private to src/catalog. Retention's fast path, for instances that are small enough to be deleted whole. */
#ifndef CLUSTERD_CATALOG_EXPIRE_H
#define CLUSTERD_CATALOG_EXPIRE_H

#include "catalog/catalog.h"

/* Deletes up to `count` of the oldest instances that finished before `before`, and subtracts their calls, events,
 * signals and checkpoints from `*rows`. Deletes nothing if that would use up `*rows`. Returns the number
 * of instances deleted, or an ERR_. */
int expire_small_instances(struct catalog *catalog, msec before, int count, int *rows);

#endif
