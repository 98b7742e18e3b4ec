/* The table volume, which says on which node each volume lies, and which stamp it has. */
#ifndef CLUSTERD_CATALOG_JOB_VOLUMES_H
#define CLUSTERD_CATALOG_JOB_VOLUMES_H

#include "base/arena.h"
#include "base/volume_stamp.h"
#include "catalog/catalog.h"

struct catalog_volume {
	struct slice job;
	struct slice name;
	uint32_t task;
};

struct catalog_volume_row {
	char node[256];
	bool created;
	struct volume_stamp stamp;
};

/* The volume that an entry in a node's list of directories names. */
struct catalog_volume catalog_volume_of_entry(struct arena *arena, struct slice entry);
/* ERR_NOT_FOUND. After an error, the row is all zero. */
int catalog_volume_read(struct catalog *catalog, const struct catalog_volume *volume,
                        struct catalog_volume_row *ret_row);
int catalog_volume_set_stamp(struct catalog *catalog, const struct catalog_volume *volume,
                             const struct volume_stamp *stamp);
/* Visits those that have been created. */
typedef void catalog_volume_visitor(void *context, const struct catalog_volume *volume, const char *node,
                                    const struct volume_stamp *stamp);
int catalog_volumes_each(struct catalog *catalog, catalog_volume_visitor *visit, void *context);
/* The row has no stamp afterwards. */
int catalog_volume_put(struct catalog *catalog, const struct catalog_volume *volume, struct slice node, bool created);
int catalog_volume_delete(struct catalog *catalog, const struct catalog_volume *volume);
int catalog_volumes_rename_node(struct catalog *catalog, struct slice from, struct slice to);

#endif
