/* See event_waits.h. */
#include "catalog/tables/event_waits.h"

#include "catalog/statement.h"

int catalog_event_waits(struct catalog *catalog, struct slice prefix, struct slice signal, struct slice key,
                        uint32_t max, uint64_t *ret_instances)
{
	return STATEMENT_IDS(catalog, STATEMENT_EVENT_WAITS, ret_instances, sql_name(signal), sql_name(key),
	                     sql_name(prefix), sql_number(max));
}
