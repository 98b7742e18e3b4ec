/* See call_usage.h. */
#include "catalog/tables/call_usage.h"

#include "catalog/tables/pending.h"

int catalog_call_usage_put(struct catalog *catalog, const struct catalog_call_usage *row)
{
	return pending_add_row(catalog, PENDING_USAGE, row->instance, row);
}
