/* The part of migration 7 for images and registries. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_IMAGES_H
#define CLUSTERD_CATALOG_SCHEMA7_IMAGES_H

/* clang-format off */
#define SCHEMA_7_IMAGES ""
/* clang-format on */

#endif
