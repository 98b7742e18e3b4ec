/* Part of the migration to schema 5: clock corrections and restores. */
#ifndef CLUSTERD_CATALOG_SCHEMA5_STORAGE_H
#define CLUSTERD_CATALOG_SCHEMA5_STORAGE_H

#define SCHEMA_5_STORAGE ""

#endif
