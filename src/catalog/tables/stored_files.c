/* The tables stored_file and file_release. */
#include "catalog/tables/stored_files.h"

#include "catalog/statement.h"

int catalog_stored_file_read(struct catalog *catalog, struct slice hash, struct stored_file *ret_row)
{
	sqlite3_stmt *statement;
	*ret_row = (struct stored_file){.hash_prefix = stored_file_prefix(hash), .state = SLICE("")};
	int result = STATEMENT_BIND(catalog, STATEMENT_STORED_FILE_READ, &statement, sql_name(ret_row->hash_prefix));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct stored_file, STORED_FILE_COLUMNS);
		row.hash_prefix = ret_row->hash_prefix;
		row.state = slice_is(row.state, STORED_UNUSED)      ? SLICE(STORED_UNUSED)
		            : slice_is(row.state, STORED_FORGOTTEN) ? SLICE(STORED_FORGOTTEN)
		                                                    : SLICE(STORED_REFERENCED);
		*ret_row = row;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_stored_file_write(struct catalog *catalog, const struct stored_file *row)
{
	if (row->state.size == 0)
		return STATEMENT_RUN(catalog, STATEMENT_STORED_FILE_DELETE, sql_name(row->hash_prefix));
	return STATEMENT_RUN(catalog, STATEMENT_STORED_FILE_PUT, ROW_VALUES(STORED_FILE_COLUMNS));
}

int catalog_stored_files_with(struct catalog *catalog, struct slice digits,
                              void (*each)(void *context, struct slice prefix), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_STORED_FILE_RANGE, &statement, sql_name(digits));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		each(context, column_text(statement, 0));
	statement_end(statement);
	return result;
}

int catalog_file_release_put(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_RUN(catalog, STATEMENT_FILE_RELEASE_PUT, sql_number(instance));
}

int catalog_file_release_delete(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_RUN(catalog, STATEMENT_FILE_RELEASE_DELETE, sql_number(instance));
}

int catalog_started_with_release(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_STARTED_WITH_RELEASE, sql_number(instance));
}

int catalog_has_file_release(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_FILE_RELEASE_HAS, sql_number(instance));
}

int catalog_files_are_released(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_FILES_ARE_RELEASED, sql_number(instance));
}
