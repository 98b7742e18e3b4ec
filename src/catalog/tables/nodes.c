/* node: the members, as the leader has written them down. */
#include "catalog/catalog.h"
#include "catalog/statement.h"

int catalog_nodes(struct catalog *catalog, void (*each)(void *context, const struct catalog_node *node), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_NODES, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_node, NODE_COLUMNS);
		each(context, &row);
	}
	return result;
}

int catalog_node_put(struct catalog *catalog, const struct catalog_node *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_NODE_PUT, sql_number(row->id), ROW_VALUES(NODE_PUT_COLUMNS));
}

int catalog_node_delete(struct catalog *catalog, uint64_t id)
{
	return STATEMENT_RUN(catalog, STATEMENT_NODE_DELETE, sql_number(id));
}

int catalog_node_eligible(struct catalog *catalog, uint64_t id, bool eligible)
{
	return STATEMENT_RUN(catalog, STATEMENT_NODE_ELIGIBLE, sql_number(id), sql_number(eligible));
}

int catalog_node_drain(struct catalog *catalog, uint64_t id, struct slice drain, msec until, bool awaits_people)
{
	return STATEMENT_RUN(catalog, STATEMENT_NODE_DRAIN, sql_number(id), sql_text(drain), sql_optional(until),
	                     sql_optional(awaits_people));
}

int catalog_node_resources(struct catalog *catalog, uint64_t id, struct slice resources)
{
	return STATEMENT_RUN(catalog, STATEMENT_NODE_RESOURCES, sql_number(id), sql_filled(resources));
}
