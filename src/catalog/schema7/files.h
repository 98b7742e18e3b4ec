/* The part of migration 7 for uploaded files. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_FILES_H
#define CLUSTERD_CATALOG_SCHEMA7_FILES_H

/* clang-format off */
#define SCHEMA_7_FILES ""
/* clang-format on */

#endif
