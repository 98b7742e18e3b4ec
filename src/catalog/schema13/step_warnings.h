/* The part of migration 13 for the warnings of reused results. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_STEP_WARNINGS_H
#define CLUSTERD_CATALOG_SCHEMA13_STEP_WARNINGS_H

/* tables/step_results.h describes the table. */
#define SCHEMA_13_STEP_WARNINGS "ALTER TABLE step_result ADD COLUMN step_warnings TEXT;"

#endif
