/* unit, file and process: what was registered. */
#include "catalog/catalog.h"
#include "catalog/statement.h"

int catalog_unit_insert(struct catalog *catalog, const struct catalog_unit *unit, msec now)
{
	return STATEMENT_RUN(catalog, STATEMENT_UNIT_INSERT, sql_number(unit->id), sql_name(unit->files),
	                     sql_name(unit->attachments), sql_number(now), sql_number(unit->registrar));
}

static struct catalog_unit unit_of(sqlite3_stmt *row)
{
	return (struct catalog_unit){(uint64_t)column_number(row, 0), column_bytes(row, 1), column_bytes(row, 2),
	                             (enum registrar)column_number(row, 3)};
}

int catalog_units(struct catalog *catalog, int (*each)(void *context, const struct catalog_unit *unit), void *context)
{
	sqlite3_stmt *statement = NULL;
	int result = statement_get(catalog, STATEMENT_UNITS, &statement);
	while (statement_next(catalog, statement, &result)) {
		const struct catalog_unit unit = unit_of(statement);
		result = each(context, &unit);
	}
	return result;
}

static void take_text(struct buffer *buffer, struct slice text)
{
	buffer_clear(buffer);
	buffer_append_slice(buffer, text);
}

int catalog_unit_read(struct catalog *catalog, uint64_t number, struct buffer *ret_files,
                      struct buffer *ret_attachments, enum registrar *ret_registrar)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_UNIT_READ, &statement, sql_number(number));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		const struct catalog_unit row = unit_of(statement);
		take_text(ret_files, row.files);
		take_text(ret_attachments, row.attachments);
		if (ret_registrar != NULL)
			*ret_registrar = row.registrar;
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
