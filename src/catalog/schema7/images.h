/* The part of migration 7 for images and registries. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_IMAGES_H
#define CLUSTERD_CATALOG_SCHEMA7_IMAGES_H

/* The columns are those of struct image_record in workflow/jobs/image.h. */
/* clang-format off */
#define SCHEMA_7_IMAGES \
	"CREATE TABLE image (" \
	"  name TEXT PRIMARY KEY," /* REPOSITORY@DIGEST, or REPOSITORY:TAG for the last lookup of a tag */ \
	"  manifests TEXT NOT NULL," \
	"  description TEXT NOT NULL," \
	"  stored_ms INTEGER NOT NULL" \
	") STRICT;"
/* clang-format on */

#endif
