/* The part of migration 7 for replicated services. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_REPLICAS_H
#define CLUSTERD_CATALOG_SCHEMA7_REPLICAS_H

#include "catalog/endpoint_query.h"

/* clang-format off */

/* allocation.serving is NULL unless the allocation's version has `serves`. */
#define SCHEMA_7_REPLICAS \
	"ALTER TABLE allocation ADD COLUMN serving INTEGER;" \
	"DROP VIEW endpoint;" \
	"CREATE VIEW endpoint AS" ENDPOINTS_WHERE("coalesce(a.serving, a.healthy OR NOT p.checked)") ";"

/* clang-format on */

#endif
