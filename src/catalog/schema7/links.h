/* The part of migration 7 for links. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_LINKS_H
#define CLUSTERD_CATALOG_SCHEMA7_LINKS_H

/* clang-format off */
#define SCHEMA_7_LINKS ""
/* clang-format on */

#endif
