/* The part of migration 10 for work that waits. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA10_WAITING_H
#define CLUSTERD_CATALOG_SCHEMA10_WAITING_H

/* clang-format off */
#define SCHEMA_10_WAITING \
	"CREATE TABLE paused_process (name TEXT PRIMARY KEY, paused_ms INTEGER NOT NULL) STRICT, WITHOUT ROWID;"
/* clang-format on */

#endif
