/* See unpublished.h. Every server must read the same positions, so the buffered keys are stored before a change. */
#include "catalog/tables/unpublished.h"

#include "base/memory.h"
#include "catalog/statement.h"
#include "catalog/tables/expire.h"
#include "catalog/tables/namespaces.h"

#define EXPIRE_AT_ONCE 4096

int catalog_unpublished_keep(struct catalog *catalog, uint64_t version, uint64_t instance)
{
	int code = keys_store(catalog);
	if (code == 0 && version >= FEATURE_FOREIGN_EVENTS && (code = catalog_has_namespaces(catalog)) == 1)
		code = STATEMENT_RUN(catalog, STATEMENT_UNPUBLISHED_KEEP_FOREIGN, sql_number(instance));
	return code != 0 ? code : STATEMENT_RUN(catalog, STATEMENT_UNPUBLISHED_KEEP, sql_number(instance));
}

int catalog_unpublished_keep_oldest(struct catalog *catalog, uint64_t version, struct slice group, int count)
{
	int code = keys_store(catalog);
	int has_bridge = code != 0 ? code : STATEMENT_HAS_ROW(catalog, STATEMENT_HAS_BRIDGE, sql_number(1));
	if (has_bridge <= 0)
		return has_bridge;
	uint64_t *ids = mem_array((size_t)count, sizeof *ids);
	int found = expiry_find_oldest(catalog, (struct expiry){.group = group}, count, ids);
	for (int i = 0; i < found && code == 0; i++)
		code = catalog_unpublished_keep(catalog, version, ids[i]);
	mem_free(ids);
	return found < 0 ? found : code;
}

int catalog_unpublished_has_expired(struct catalog *catalog, msec before)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_UNPUBLISHED_UNNEEDED, sql_number(before), sql_number(1));
}

int catalog_unpublished_expire(struct catalog *catalog, msec before)
{
	int code = keys_store(catalog);
	if (code != 0)
		return code;
	return STATEMENT_RUN(catalog, STATEMENT_UNPUBLISHED_EXPIRE, sql_number(before), sql_number(EXPIRE_AT_ONCE));
}
