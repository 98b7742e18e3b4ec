/* The table host_path has a row for each path of a node to which a task has written, with the stamp that the path had
 * (records/host_path_stamp.h). Only a service has a row for each task; other jobs have the task 0. Batch jobs that run once
 * share the empty job name, so their rows do not accumulate. All rows of one node and path have the same stamp.
 *
 * A path that was found on its node, and not reported by a task, has the name of the job or process that declares it, and the task
 * HOST_PATH_NO_TASK. A forgotten path has one such row, without a name. Only catalog_host_path_users visits that row, and a new
 * stamp deletes it. */
#ifndef CLUSTERD_CATALOG_HOST_PATHS_H
#define CLUSTERD_CATALOG_HOST_PATHS_H

#include "catalog/catalog.h"

#define HOST_PATH_NO_TASK UINT32_MAX

struct catalog_host_path {
	struct slice node, path, job;
	struct slice stamp; /* It is empty after `host-path adopt`, until a task has used the path again. */
	uint32_t task;
};

/* The slices of a row end with a NUL, and last only during the call. A visitor must not use this table. */
typedef void catalog_host_path_visitor(void *context, const struct catalog_host_path *row);

/* Visits all rows, ordered by node and path. */
int catalog_host_paths_each(struct catalog *catalog, catalog_host_path_visitor *visit, void *context);
int catalog_host_paths_named(struct catalog *catalog, struct slice path, catalog_host_path_visitor *visit,
                             void *context);
int catalog_host_paths_of_task(struct catalog *catalog, struct slice job, uint32_t task,
                               catalog_host_path_visitor *visit, void *context);
int catalog_host_path_users(struct catalog *catalog, struct slice node, struct slice path,
                            catalog_host_path_visitor *visit, void *context);
int catalog_host_path_put(struct catalog *catalog, const struct catalog_host_path *row);
int catalog_host_path_set_stamp(struct catalog *catalog, struct slice node, struct slice path, struct slice stamp);
int catalog_host_path_delete(struct catalog *catalog, struct slice node, struct slice path); /* "" means all paths. */
int catalog_host_paths_rename_node(struct catalog *catalog, struct slice from, struct slice to);

#endif
