/* The table link_revocation. */
#include "catalog/tables/link_revocations.h"

#include "catalog/statement.h"

int catalog_revocation_read(struct catalog *catalog, struct slice target, msec *ret_time)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_REVOCATION_READ, (uint64_t *)ret_time, sql_name(target));
}

int catalog_revocation_put(struct catalog *catalog, struct slice target, struct slice prefix, msec time)
{
	return STATEMENT_RUN(catalog, STATEMENT_REVOCATION_PUT, sql_name(target), sql_number(time), sql_name(prefix));
}

int catalog_revocations_count(struct catalog *catalog, struct slice except, struct slice prefix, int64_t *ret_count)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_REVOCATION_COUNT, (uint64_t *)ret_count, sql_name(except),
	                        sql_name(prefix));
}

int catalog_revocations_delete(struct catalog *catalog, struct slice except, msec until)
{
	return STATEMENT_RUN(catalog, STATEMENT_REVOCATIONS_DELETE, sql_name(except), sql_number(until));
}
