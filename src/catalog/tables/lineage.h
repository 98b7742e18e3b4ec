/* The lineage of a cluster is an id that a restore inherits, whereas each restore gets a new cluster id. It is the id of
 * the first cluster in a line of restores. Use it for what must differ between clusters, but survive a restore. It is
 * the same on all servers, never changes, and is not secret. */
#ifndef CLUSTERD_CATALOG_LINEAGE_H
#define CLUSTERD_CATALOG_LINEAGE_H

#include "catalog/catalog.h"

/* Replaces the contents of the buffer. Returns 0 or an ERR_ code. */
int catalog_lineage(struct catalog *catalog, struct buffer *ret_id);

#endif
