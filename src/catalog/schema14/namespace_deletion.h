/* Part of migration 14: the deletions of namespaces. See tables/namespace_deletion.h. */
#ifndef CLUSTERD_CATALOG_SCHEMA14_NAMESPACE_DELETION_H
#define CLUSTERD_CATALOG_SCHEMA14_NAMESPACE_DELETION_H

/* clang-format off */
#define SCHEMA_14_NAMESPACE_DELETION \
	"CREATE TABLE namespace_deletion (" \
	"  name TEXT PRIMARY KEY, state TEXT NOT NULL, tables_done INTEGER NOT NULL DEFAULT 0, position ANY," \
	"  stamp INTEGER NOT NULL DEFAULT 0, next_unit INTEGER NOT NULL DEFAULT 0, emptied_ms INTEGER" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX namespace_deletion_stamp ON namespace_deletion (stamp);"
/* clang-format on */

#endif
