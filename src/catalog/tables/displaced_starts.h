/* The table displaced_start has the arguments of starts that were debounced or skipped. The rows of an instance last until a
 * worker has accepted its arguments, or it has finished. See coordinator/state/instances/displaced_starts.c. */
#ifndef CLUSTERD_CATALOG_DISPLACED_STARTS_H
#define CLUSTERD_CATALOG_DISPLACED_STARTS_H

#include "catalog/catalog.h"

struct catalog_displaced {
	uint32_t version; /* This is the version of the workflow. It is 0 if there is no such row. */
	struct buffer args, types;
};

/* With `is_next`, the row is taken before the others of the instance, and otherwise after them. */
int catalog_displaced_put(struct catalog *catalog, uint64_t instance, bool is_next, uint32_t version, struct slice args,
                          struct slice types);
/* Reads and deletes the row with the highest `seq`. The caller finishes the buffers. */
int catalog_displaced_take(struct catalog *catalog, uint64_t instance, struct catalog_displaced *out);
int catalog_displaced_delete(struct catalog *catalog, uint64_t instance);

#endif
