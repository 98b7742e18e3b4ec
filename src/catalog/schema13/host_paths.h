/* Part of migration 13: the paths of nodes to which tasks have written. See tables/jobs/host_paths.h. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_HOST_PATHS_H
#define CLUSTERD_CATALOG_SCHEMA13_HOST_PATHS_H

/* clang-format off */
#define SCHEMA_13_HOST_PATHS \
	"CREATE TABLE host_path (" \
	"  job TEXT NOT NULL, task INTEGER NOT NULL, path TEXT NOT NULL, node TEXT NOT NULL, stamp TEXT NOT NULL," \
	"  PRIMARY KEY (job, task, path, node)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX host_path_node ON host_path (node, path, job);"
/* clang-format on */

#endif
