/* See step_results.h. */
#include "catalog/tables/step_results.h"

#include "catalog/statement.h"

int catalog_step_result_put(struct catalog *catalog, const struct step_result *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_STEP_RESULT_PUT, ROW_VALUES(STEP_RESULT_COLUMNS));
}

int catalog_step_result_copy(struct catalog *catalog, uint64_t from_instance, uint32_t from_ref, uint64_t instance,
                             uint32_t ref)
{
	return STATEMENT_RUN(catalog, STATEMENT_STEP_RESULT_COPY, sql_number(from_instance), sql_number(from_ref),
	                     sql_number(instance), sql_number(ref));
}

int catalog_step_results_release(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_RUN(catalog, STATEMENT_STEP_RESULTS_RELEASE, sql_number(instance));
}

int catalog_step_warnings_put(struct catalog *catalog, uint64_t instance, uint32_t ref, struct slice lines)
{
	return STATEMENT_RUN(catalog, STATEMENT_STEP_WARNINGS_PUT, sql_number(instance), sql_number(ref),
	                     sql_name(lines));
}

int catalog_step_warnings_read(struct catalog *catalog, uint64_t instance, uint32_t ref, struct buffer *out)
{
	sqlite3_stmt *statement;
	int code = STATEMENT_BIND(catalog, STATEMENT_STEP_WARNINGS_READ, &statement, sql_number(instance),
	                          sql_number(ref));
	if (code != 0)
		return code;
	if ((code = statement_row(catalog, statement)) == 1)
		buffer_append_slice(out, column_text(statement, 0));
	statement_end(statement);
	return code < 0 ? code : 0;
}

int catalog_step_result_exists(struct catalog *catalog, uint64_t instance, uint32_t ref)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_STEP_RESULT_EXISTS, sql_number(instance), sql_number(ref));
}

static int read_row(struct catalog *catalog, sqlite3_stmt *statement, struct step_result *position)
{
	int found = statement_row(catalog, statement);
	if (found == 1) {
		ROW_READ(struct step_result, STEP_RESULT_COLUMNS);
		row.key = position->key;
		row.parts = SLICE("");
		*position = row;
	}
	statement_end(statement);
	return found;
}

int catalog_step_result_read(struct catalog *catalog, struct step_result *row)
{
	sqlite3_stmt *statement;
	int code = STATEMENT_BIND(catalog, STATEMENT_STEP_RESULT_READ, &statement, sql_number(row->instance),
	                          sql_number(row->ref));
	return code != 0 ? code : read_row(catalog, statement, row);
}

int catalog_step_result_older(struct catalog *catalog, struct step_result *row)
{
	sqlite3_stmt *statement;
	int code = STATEMENT_BIND(catalog, STATEMENT_STEP_RESULT_OLDER, &statement, sql_name(row->key),
	                          sql_number(row->computed_ms), sql_number(row->source_instance),
	                          sql_number(row->source_ref));
	return code != 0 ? code : read_row(catalog, statement, row);
}

int catalog_step_result_next(struct catalog *catalog, struct step_result *row)
{
	sqlite3_stmt *statement;
	int code = STATEMENT_BIND(catalog, STATEMENT_STEP_RESULT_NEXT, &statement, sql_name(row->key),
	                          sql_number(row->instance), sql_number(row->ref));
	return code != 0 ? code : read_row(catalog, statement, row);
}

int catalog_step_result_is_used(struct catalog *catalog, const struct step_result *row, uint64_t instance)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_STEP_RESULT_USED, sql_name(row->key), sql_number(row->computed_ms),
	                         sql_number(row->source_instance), sql_number(row->source_ref), sql_number(instance));
}

int catalog_rerun_put(struct catalog *catalog, struct slice workflow, struct slice process, msec time)
{
	return STATEMENT_RUN(catalog, STATEMENT_RERUN_PUT, sql_name(workflow), sql_name(process), sql_number(time));
}

int catalog_rerun_read(struct catalog *catalog, struct slice workflow, struct slice process, msec *ret_time)
{
	uint64_t time = 0;
	int code = STATEMENT_NUMBER(catalog, STATEMENT_RERUN_READ, &time, sql_name(workflow), sql_name(process));
	*ret_time = (msec)time;
	return code;
}

int catalog_results_outdate(struct catalog *catalog, struct slice key, struct slice workflow, uint64_t instance,
                            uint64_t last_instance)
{
	int code = STATEMENT_RUN(catalog, STATEMENT_STEP_RESULTS_OUTDATE, sql_name(key), sql_number(instance));
	if (code != 0)
		return code;
	return STATEMENT_RUN(catalog, STATEMENT_OUTDATED_PUT, sql_name(key), sql_name(workflow), sql_number(instance),
	                     sql_number(last_instance));
}

int catalog_outdated_by(struct catalog *catalog, struct slice key, uint64_t *ret_instance)
{
	*ret_instance = 0;
	return STATEMENT_NUMBER(catalog, STATEMENT_OUTDATED_READ, ret_instance, sql_name(key));
}

int catalog_outdated_expire(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	int code = statement_get(catalog, STATEMENT_OUTDATED_EXPIRE, &statement);
	return code != 0 ? code : statement_run(catalog, statement);
}

int catalog_belongs_to_fork(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_BELONGS_TO_FORK, sql_number(instance));
}

int catalog_reuse_options(struct catalog *catalog, uint64_t instance, struct buffer *out)
{
	sqlite3_stmt *statement;
	int code = STATEMENT_BIND(catalog, STATEMENT_REUSE_OPTIONS, &statement, sql_number(instance));
	if (code != 0)
		return code;
	if ((code = statement_row(catalog, statement)) == 1)
		buffer_append_slice(out, column_text(statement, 0));
	statement_end(statement);
	return code < 0 ? code : 0;
}
