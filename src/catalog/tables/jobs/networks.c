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

static int get_for_owner(struct catalog *catalog, enum statement_id id, const struct address_owner *owner,
                         sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	if (result != 0)
		return result;
	bind_name(*ret_statement, 1, slice_of(kind_names[owner->kind]));
	bind_number(*ret_statement, 2, owner->id);
	bind_name(*ret_statement, 3, owner->network);
	bind_name(*ret_statement, 4, owner->job);
	return 0;
}

int catalog_address_of(struct catalog *catalog, const struct address_owner *owner, uint32_t *ret_address)
{
	sqlite3_stmt *statement;
	int result = get_for_owner(catalog, STATEMENT_ADDRESS_OF, owner, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result >= 0)
		*ret_address = result == 1 ? (uint32_t)column_number(statement, 0) : 0;
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_address_put(struct catalog *catalog, const struct address_owner *owner, uint32_t address)
{
	sqlite3_stmt *statement;
	int result = get_for_owner(catalog, STATEMENT_ADDRESS_PUT, owner, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 5, address);
	return statement_run(catalog, statement);
}

int catalog_address_delete(struct catalog *catalog, const struct address_owner *owner)
{
	sqlite3_stmt *statement;
	int result = get_for_owner(catalog, STATEMENT_ADDRESS_DELETE, owner, &statement);
	return result == 0 ? statement_run(catalog, statement) : result;
}

int catalog_addresses_clear(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_ADDRESSES_CLEAR, &statement);
	return result == 0 ? statement_run(catalog, statement) : result;
}

int catalog_addresses(struct catalog *catalog, uint32_t first, catalog_address_visitor *each, void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_ADDRESSES_FROM, &statement, sql_number(first));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		struct address_owner owner = {ADDRESS_OF_SERVICE, column_number(statement, 2),
		                              column_text(statement, 3), column_text(statement, 4)};
		while (owner.kind < ADDRESS_OF_ROUTER && !slice_is(column_text(statement, 1), kind_names[owner.kind]))
			owner.kind++;
		if (!each(context, (uint32_t)column_number(statement, 0), &owner))
			break;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_tunnel_put(struct catalog *catalog, uint64_t node, uint16_t port, struct slice key)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_TUNNEL_PUT, &statement, sql_number(node), sql_number(port),
	                            sql_name(key));
	if (result != 0)
		return result;
	result = statement_run(catalog, statement);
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
