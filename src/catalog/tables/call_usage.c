/* See call_usage.h. */
#include "catalog/tables/call_usage.h"

#include "catalog/statement.h"

int catalog_call_usage_put(struct catalog *catalog, const struct catalog_call_usage *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_USAGE_PUT, ROW_VALUES(CALL_USAGE_COLUMNS));
}
