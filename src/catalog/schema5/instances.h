/* Part of the migration to schema 5: queues, delays and signals of workflow instances. */
#ifndef CLUSTERD_CATALOG_SCHEMA5_INSTANCES_H
#define CLUSTERD_CATALOG_SCHEMA5_INSTANCES_H

#define SCHEMA_5_INSTANCES ""

#endif
