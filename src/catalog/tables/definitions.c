/* unit, file and process: what was registered. */
#include "catalog/catalog.h"
#include "catalog/statement.h"

int catalog_unit_insert(struct catalog *catalog, uint64_t id, struct slice files, struct slice attachments, msec now)
{
	const struct unit_row *row = &(struct unit_row){.id = id, .files = files, .attachments = attachments};
	return STATEMENT_RUN(catalog, STATEMENT_UNIT_INSERT, sql_number(now), ROW_VALUES(UNIT_COLUMNS));
}

int catalog_units(struct catalog *catalog,
                  int (*each)(void *context, uint64_t id, struct slice files, struct slice attachments), void *context)
{
	sqlite3_stmt *statement = NULL;
	int result = statement_get(catalog, STATEMENT_UNITS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct unit_row, UNIT_COLUMNS);
		result = each(context, row.id, row.files, row.attachments);
	}
	return result;
}

static void take_text(struct buffer *buffer, struct slice text)
{
	buffer_clear(buffer);
	buffer_append_slice(buffer, text);
}

int catalog_unit_read(struct catalog *catalog, uint64_t number, struct buffer *ret_files, struct buffer *ret_attachments)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_UNIT_READ, &statement, sql_number(number));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		ROW_READ(struct unit_row, UNIT_COLUMNS);
		take_text(ret_files, row.files);
		take_text(ret_attachments, row.attachments);
	}
	statement_end(statement);
	if (result == 0)
		return catalog_refuse(catalog, ERR_NOT_FOUND, "no such definition unit");
	return result < 0 ? result : 0;
}

int catalog_file_insert(struct catalog *catalog, struct slice hash, bool executable, struct slice content)
{
	return STATEMENT_RUN(catalog, STATEMENT_FILE_INSERT, sql_name(hash), sql_number(executable),
	                     sql_bytes(content));
}

int catalog_file_read(struct catalog *catalog, struct slice hash, bool *ret_executable, struct buffer *ret_content)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_FILE_READ, &statement, sql_name(hash));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		*ret_executable = column_number(statement, 0) != 0;
		buffer_clear(ret_content);
		buffer_append_slice(ret_content, column_bytes(statement, 1));
	}
	statement_end(statement);
	if (result == 0)
		return catalog_refuse(catalog, ERR_NOT_FOUND, "no file with this hash");
	return result < 0 ? result : 0;
}

int catalog_process_insert(struct catalog *catalog, const struct catalog_process *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_PROCESS_INSERT, ROW_VALUES(PROCESS_COLUMNS));
}
