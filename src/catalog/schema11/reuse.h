/* The part of migration 11 for reused results. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA11_REUSE_H
#define CLUSTERD_CATALOG_SCHEMA11_REUSE_H

/* tables/step_results.h describes the table. */
/* clang-format off */
#define SCHEMA_11_REUSE \
	"CREATE TABLE outdated_result (" \
	"  key TEXT PRIMARY KEY, workflow TEXT NOT NULL, instance INTEGER NOT NULL, last_instance INTEGER NOT NULL" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX outdated_result_age ON outdated_result (workflow, last_instance);"
/* clang-format on */

#endif
