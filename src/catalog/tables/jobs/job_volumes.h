/* The table volume, which says on which node each volume lies, and which stamp it has. */
#ifndef CLUSTERD_CATALOG_JOB_VOLUMES_H
#define CLUSTERD_CATALOG_JOB_VOLUMES_H

#include "base/arena.h"
#include "base/json_writer.h"
#include "catalog/catalog.h"
#include "records/volume_stamp.h"

struct catalog_volume {
	struct slice job;
	struct slice name;
	uint32_t task;
};

struct catalog_volume_row {
	char node[256];
	bool created;
	struct volume_stamp stamp;
	char moving_to[256];
	uint64_t move_id; /* 0: it is not being moved */
};

/* The volume that an entry in a node's list of directories names. */
struct catalog_volume catalog_volume_of_entry(struct arena *arena, struct slice entry);
void catalog_volume_write(struct json_writer *json, const struct catalog_volume *volume); /* the members of one */
/* ERR_NOT_FOUND. After an error, the row is all zero. */
int catalog_volume_read(struct catalog *catalog, const struct catalog_volume *volume,
                        struct catalog_volume_row *ret_row);
int catalog_volume_set_stamp(struct catalog *catalog, const struct catalog_volume *volume,
                             const struct volume_stamp *stamp);
int catalog_volume_set_move(struct catalog *catalog, const struct catalog_volume *volume, struct slice to, uint64_t id);
/* Visits those that have been created. */
typedef void catalog_volume_visitor(void *context, const struct catalog_volume *volume, const char *node,
                                    const struct volume_stamp *stamp);
int catalog_volumes_each(struct catalog *catalog, catalog_volume_visitor *visit, void *context);
/* The row has no stamp and no move afterwards. */
int catalog_volume_put(struct catalog *catalog, const struct catalog_volume *volume, struct slice node, bool created);
int catalog_volume_delete(struct catalog *catalog, const struct catalog_volume *volume);
int catalog_volumes_rename_node(struct catalog *catalog, struct slice from, struct slice to);

#endif
