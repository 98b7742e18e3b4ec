/* See job_volumes.h. */
#include "catalog/tables/jobs/job_volumes.h"

#include "base/json_reader.h"
#include "catalog/statement.h"

#include <stdio.h>

struct catalog_volume catalog_volume_of_entry(struct arena *arena, struct slice entry)
{
	return (struct catalog_volume){slice_of(json_keep(arena, json_get(entry, "job"))),
	                               slice_of(json_keep(arena, json_get(entry, "name"))),
	                               (uint32_t)json_get_number(entry, "task")};
}

static int prepare(struct catalog *catalog, enum statement_id id, const struct catalog_volume *volume,
                   sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	if (result != 0)
		return result;
	bind_name(*ret_statement, 1, volume->job);
	bind_name(*ret_statement, 2, volume->name);
	bind_number(*ret_statement, 3, volume->task);
	return 0;
}

int catalog_volume_read(struct catalog *catalog, const struct catalog_volume *volume,
                        struct catalog_volume_row *ret_row)
{
	sqlite3_stmt *statement;
	*ret_row = (struct catalog_volume_row){0};
	int result = prepare(catalog, STATEMENT_VOLUME_READ, volume, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		snprintf(ret_row->node, sizeof ret_row->node, "%s", column_text(statement, 0).data);
		ret_row->created = column_number(statement, 1) != 0;
		ret_row->stamp = volume_stamp_parse(column_text(statement, 2));
	}
	statement_end(statement);
	return result == 1 ? 0 : result == 0 ? ERR_NOT_FOUND : result;
}

int catalog_volume_set_stamp(struct catalog *catalog, const struct catalog_volume *volume,
                             const struct volume_stamp *stamp)
{
	sqlite3_stmt *statement;
	char text[VOLUME_STAMP_SIZE];
	int result = prepare(catalog, STATEMENT_VOLUME_STAMP, volume, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 4, slice_of(volume_stamp_print(stamp, text)));
	return statement_run(catalog, statement);
}

int catalog_volumes_each(struct catalog *catalog, catalog_volume_visitor *visit, void *context)
{
	sqlite3_stmt *row;
	int result = statement_get(catalog, STATEMENT_VOLUMES_CREATED, &row);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, row)) == 1) {
		const struct catalog_volume volume = {column_text(row, 0), column_text(row, 1),
		                                      (uint32_t)column_number(row, 2)};
		const struct volume_stamp stamp = volume_stamp_parse(column_text(row, 4));
		visit(context, &volume, column_text(row, 3).data, &stamp);
	}
	statement_end(row);
	return result;
}

int catalog_volume_put(struct catalog *catalog, const struct catalog_volume *volume, struct slice node, bool created)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_VOLUME_PUT, volume, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 4, node);
	bind_number(statement, 5, created);
	return statement_run(catalog, statement);
}

int catalog_volume_delete(struct catalog *catalog, const struct catalog_volume *volume)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_VOLUME_DELETE, volume, &statement);
	return result == 0 ? statement_run(catalog, statement) : result;
}

int catalog_volumes_rename_node(struct catalog *catalog, struct slice from, struct slice to)
{
	return STATEMENT_RUN(catalog, STATEMENT_VOLUMES_RENAME, sql_name(from), sql_name(to));
}
