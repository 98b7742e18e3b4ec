/* The part of migration 7 for builds and the moves of instances. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_BUILDS_H
#define CLUSTERD_CATALOG_SCHEMA7_BUILDS_H

/* clang-format off */
#define SCHEMA_7_BUILDS ""
/* clang-format on */

#endif
