/* The part of migration 10 for stored files. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA10_FILES_H
#define CLUSTERD_CATALOG_SCHEMA10_FILES_H

/* tables/stored_files.h describes the tables. */
/* clang-format off */
#define SCHEMA_10_FILES \
	"CREATE TABLE stored_file (" \
	"  hash_prefix TEXT PRIMARY KEY, size INTEGER NOT NULL, state TEXT NOT NULL, kept_until_ms INTEGER" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE file_release (instance INTEGER PRIMARY KEY) STRICT;"
/* clang-format on */

#endif
