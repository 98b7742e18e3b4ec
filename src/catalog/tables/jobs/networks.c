/* See networks.h. */
#include "catalog/tables/jobs/networks.h"

#include "catalog/statement.h"

#include <stdio.h>

static const char *const kind_names[] = {
	[ADDRESS_OF_SERVICE] = "service",
	[ADDRESS_OF_TASK] = "task",
	[ADDRESS_OF_HOST] = "host",
	[ADDRESS_OF_ROUTER] = "router",
};

#define KEY_OF(owner)                                                                                       \
	sql_name(slice_of(kind_names[(owner)->kind])), sql_number((owner)->id), sql_name((owner)->network), \
		sql_name((owner)->job)

int catalog_address_of(struct catalog *catalog, const struct address_owner *owner, uint32_t *ret_address)
{
	uint64_t address = 0;
	int result = STATEMENT_NUMBER(catalog, STATEMENT_ADDRESS_OF, &address, KEY_OF(owner));
	if (result == 0)
		*ret_address = (uint32_t)address;
	return result;
}

int catalog_address_put(struct catalog *catalog, const struct address_owner *owner, uint32_t address)
{
	return STATEMENT_RUN(catalog, STATEMENT_ADDRESS_PUT, KEY_OF(owner), sql_number(address));
}

int catalog_address_delete(struct catalog *catalog, const struct address_owner *owner)
{
	return STATEMENT_RUN(catalog, STATEMENT_ADDRESS_DELETE, KEY_OF(owner));
}

int catalog_addresses_clear(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_ADDRESSES_CLEAR, &statement);
	return result == 0 ? statement_run(catalog, statement) : result;
}

struct address_row {
	ROW_MEMBERS(ADDRESS_COLUMNS)
};

int catalog_addresses(struct catalog *catalog, uint32_t first, catalog_address_visitor *each, void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_ADDRESSES_FROM, &statement, sql_number(first));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct address_row, ADDRESS_COLUMNS);
		struct address_owner owner = {ADDRESS_OF_SERVICE, row.owner, row.network, row.job};
		while (owner.kind < ADDRESS_OF_ROUTER && !slice_is(row.kind, kind_names[owner.kind]))
			owner.kind++;
		if (!each(context, row.address, &owner))
			break;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_tunnel_put(struct catalog *catalog, uint64_t node, uint16_t port, struct slice key)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_RUN(catalog, STATEMENT_TUNNEL_PUT, sql_number(node), sql_number(port), sql_name(key));
	if (result == 0)
		result = statement_get(catalog, STATEMENT_TUNNELS_PRUNE, &statement);
	return result == 0 ? statement_run(catalog, statement) : result;
}

int catalog_tunnel_of(struct catalog *catalog, uint64_t node, struct catalog_tunnel *ret_tunnel)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_TUNNEL_OF, &statement, sql_number(node));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result >= 0)
		*ret_tunnel = (struct catalog_tunnel){0};
	if (result == 1) {
		struct slice key = column_text(statement, 1);
		ret_tunnel->port = (uint16_t)column_number(statement, 0);
		snprintf(ret_tunnel->key, sizeof ret_tunnel->key, "%.*s", SLICE_ARGS(key));
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}
