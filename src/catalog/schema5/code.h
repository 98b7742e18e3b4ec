/* Part of the migration to schema 5: workflows that are functions in a worker. */
#ifndef CLUSTERD_CATALOG_SCHEMA5_CODE_H
#define CLUSTERD_CATALOG_SCHEMA5_CODE_H

#define SCHEMA_5_CODE ""

#endif
