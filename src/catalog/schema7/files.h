/* The part of migration 7 for uploaded files. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_FILES_H
#define CLUSTERD_CATALOG_SCHEMA7_FILES_H

/* private_file is like `file`, for the uploads of `deploy` and Compose. Queries cannot read its column `content`. The row
 * of a file in the nodes' stores outlives its release, because the content stays there for some time. */
/* clang-format off */
#define SCHEMA_7_FILES \
	"CREATE TABLE private_file (" \
	"  hash TEXT NOT NULL PRIMARY KEY," \
	"  size INTEGER NOT NULL," \
	"  released_ms INTEGER," \
	"  content BLOB NOT NULL" \
	") STRICT;"
/* clang-format on */

#endif
