/* See job_volumes.h. */
#include "catalog/tables/jobs/job_volumes.h"

#include "base/json_reader.h"
#include "catalog/statement.h"

#include <stdio.h>

struct volume_row {
	ROW_MEMBERS(VOLUME_COLUMNS)
};

#define KEY_OF(volume) sql_name((volume)->job), sql_name((volume)->name), sql_number((volume)->task)

struct catalog_volume catalog_volume_of_entry(struct arena *arena, struct slice entry)
{
	return (struct catalog_volume){slice_of(json_keep(arena, json_get(entry, "job"))),
	                               slice_of(json_keep(arena, json_get(entry, "name"))),
	                               (uint32_t)json_get_number(entry, "task")};
}

void catalog_volume_write(struct json_writer *json, const struct catalog_volume *volume)
{
	json_write_slice(json, "job", volume->job);
	json_write_slice(json, "name", volume->name);
	json_write_uint(json, "task", volume->task);
}

int catalog_volume_read(struct catalog *catalog, const struct catalog_volume *volume,
                        struct catalog_volume_row *ret_row)
{
	sqlite3_stmt *statement;
	*ret_row = (struct catalog_volume_row){0};
	int result = STATEMENT_BIND(catalog, STATEMENT_VOLUME_READ, &statement, KEY_OF(volume));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		ROW_READ(struct volume_row, VOLUME_COLUMNS);
		snprintf(ret_row->node, sizeof ret_row->node, "%s", row.node.data);
		ret_row->created = row.created;
		ret_row->stamp = volume_stamp_parse(row.stamp);
		ret_row->move_id = row.move_id;
		if (row.move_id != 0)
			snprintf(ret_row->moving_to, sizeof ret_row->moving_to, "%s", row.moving_to.data);
	}
	statement_end(statement);
	return result == 1 ? 0 : result == 0 ? ERR_NOT_FOUND : result;
}

int catalog_volume_set_stamp(struct catalog *catalog, const struct catalog_volume *volume,
                             const struct volume_stamp *stamp)
{
	char text[VOLUME_STAMP_SIZE];
	return STATEMENT_RUN(catalog, STATEMENT_VOLUME_STAMP, KEY_OF(volume),
	                     sql_name(slice_of(volume_stamp_print(stamp, text))));
}

int catalog_volume_set_move(struct catalog *catalog, const struct catalog_volume *volume, struct slice to, uint64_t id)
{
	return STATEMENT_RUN(catalog, STATEMENT_VOLUME_MOVE, KEY_OF(volume), sql_name(to), sql_number(id));
}

int catalog_volumes_each(struct catalog *catalog, catalog_volume_visitor *visit, void *context)
{
	sqlite3_stmt *statement = NULL;
	int result = statement_get(catalog, STATEMENT_VOLUMES_CREATED, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct volume_row, VOLUME_COLUMNS);
		const struct volume_stamp stamp = volume_stamp_parse(row.stamp);
		visit(context, &(struct catalog_volume){row.job, row.name, row.task}, row.node.data, &stamp);
	}
	return result;
}

int catalog_volume_put(struct catalog *catalog, const struct catalog_volume *volume, struct slice node, bool created)
{
	return STATEMENT_RUN(catalog, STATEMENT_VOLUME_PUT, KEY_OF(volume), sql_name(node), sql_number(created));
}

int catalog_volume_delete(struct catalog *catalog, const struct catalog_volume *volume)
{
	return STATEMENT_RUN(catalog, STATEMENT_VOLUME_DELETE, KEY_OF(volume));
}

int catalog_volumes_rename_node(struct catalog *catalog, struct slice from, struct slice to)
{
	return STATEMENT_RUN(catalog, STATEMENT_VOLUMES_RENAME, sql_name(from), sql_name(to));
}
