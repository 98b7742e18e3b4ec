/* The tables, as numbered migrations. */
#ifndef CLUSTERD_CATALOG_SCHEMA_H
#define CLUSTERD_CATALOG_SCHEMA_H

#include <stddef.h>

/* "clst" in the file's header: what file(1) and catalog_open know a catalog by. */
#define SCHEMA_APPLICATION_ID 0x636C7374
/* "clsT" marks a copy of `schema_template` that has not become a catalog yet. Such a file counts as empty. */
#define SCHEMA_TEMPLATE_ID 0x636C7354
#define SCHEMA_QUOTE(text) #text
#define SCHEMA_SET_ID(id) "PRAGMA application_id = " SCHEMA_QUOTE(id)
/* These settings take effect only in an empty file. */
#define SCHEMA_FILE_FORMAT "PRAGMA page_size = 4096; PRAGMA auto_vacuum = INCREMENTAL"

/* SQL that takes a catalog from schema `version` − 1 to `version`; 1 … CATALOG_SCHEMA_VERSION. */
const char *schema_migration(int version);
/* A database file with the empty tables of all migrations. write_schema.c generates it. */
extern const unsigned char schema_template[];
extern const size_t schema_template_size;

#endif
