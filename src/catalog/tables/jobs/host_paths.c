/* See host_paths.h. */
#include "catalog/tables/jobs/host_paths.h"

#include "catalog/statement.h"

static int visit_rows(struct catalog *catalog, sqlite3_stmt *statement, int result, catalog_host_path_visitor *visit,
                      void *context)
{
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_host_path, HOST_PATH_COLUMNS);
		visit(context, &row);
	}
	return result;
}

int catalog_host_paths_each(struct catalog *catalog, catalog_host_path_visitor *visit, void *context)
{
	sqlite3_stmt *statement = NULL;
	int result = statement_get(catalog, STATEMENT_HOST_PATHS, &statement);
	return visit_rows(catalog, statement, result, visit, context);
}

int catalog_host_paths_named(struct catalog *catalog, struct slice path, catalog_host_path_visitor *visit,
                             void *context)
{
	sqlite3_stmt *statement = NULL;
	int result = STATEMENT_BIND(catalog, STATEMENT_HOST_PATHS_NAMED, &statement, sql_name(path));
	return visit_rows(catalog, statement, result, visit, context);
}

int catalog_host_paths_of_task(struct catalog *catalog, struct slice job, uint32_t task,
                               catalog_host_path_visitor *visit, void *context)
{
	sqlite3_stmt *statement = NULL;
	int result = STATEMENT_BIND(catalog, STATEMENT_HOST_PATHS_OF_TASK, &statement, sql_name(job), sql_number(task));
	return visit_rows(catalog, statement, result, visit, context);
}

int catalog_host_path_users(struct catalog *catalog, struct slice node, struct slice path,
                            catalog_host_path_visitor *visit, void *context)
{
	sqlite3_stmt *statement = NULL;
	int result = STATEMENT_BIND(catalog, STATEMENT_HOST_PATH_USERS, &statement, sql_name(node), sql_name(path));
	return visit_rows(catalog, statement, result, visit, context);
}

int catalog_host_path_put(struct catalog *catalog, const struct catalog_host_path *row)
{
	int result = catalog_host_path_set_stamp(catalog, row->node, row->path, row->stamp);
	if (result != 0)
		return result;
	return STATEMENT_RUN(catalog, STATEMENT_HOST_PATH_PUT, sql_name(row->node), sql_name(row->path),
	                     sql_name(row->job), sql_name(row->stamp), sql_number(row->task));
}

int catalog_host_path_set_stamp(struct catalog *catalog, struct slice node, struct slice path, struct slice stamp)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_HOST_PATH_RECALL, sql_name(node), sql_name(path));
	if (result != 0)
		return result;
	return STATEMENT_RUN(catalog, STATEMENT_HOST_PATH_STAMP, sql_name(node), sql_name(path), sql_name(stamp));
}

int catalog_host_path_delete(struct catalog *catalog, struct slice node, struct slice path)
{
	return STATEMENT_RUN(catalog, STATEMENT_HOST_PATH_DELETE, sql_name(node), sql_name(path));
}

int catalog_host_paths_rename_node(struct catalog *catalog, struct slice from, struct slice to)
{
	return STATEMENT_RUN(catalog, STATEMENT_HOST_PATHS_RENAME, sql_name(from), sql_name(to));
}
