/* See uploads.h. */
#include "catalog/tables/jobs/uploads.h"

#include "catalog/statement.h"

int catalog_private_file_insert(struct catalog *catalog, struct slice hash, struct slice content)
{
	return STATEMENT_RUN(catalog, STATEMENT_PRIVATE_FILE_INSERT, sql_name(hash), sql_bytes(content));
}

int catalog_file_is_private(struct catalog *catalog, struct slice sha256)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_PRIVATE_FILE_FIND, sql_name(sha256));
}

int catalog_private_files_release(struct catalog *catalog, struct slice name, uint32_t version, msec now, msec kept)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_PRIVATE_FILES_RELEASE, sql_name(name), sql_number(version),
	                           sql_number(now));
	if (result != 0)
		return result;
	return STATEMENT_RUN(catalog, STATEMENT_PRIVATE_FILES_EXPIRE,
	                     sql_number(now > kept ? (uint64_t)(now - kept) : 0));
}

int catalog_released_units(struct catalog *catalog, struct slice name, void (*each)(void *context, uint64_t unit),
                           void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_RELEASED_UNITS, &statement, sql_name(name));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		each(context, column_number(statement, 0));
	statement_end(statement);
	return result;
}

int catalog_unit_versions(struct catalog *catalog, uint64_t unit,
                          void (*each)(void *context, struct slice name, uint32_t version), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_UNIT_VERSIONS, &statement, sql_number(unit));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		each(context, column_text(statement, 0), (uint32_t)column_number(statement, 1));
	statement_end(statement);
	return result;
}

/* The rows are deleted and inserted again. SQLite merges pages only after a deletion, so an update could leave each small
 * row on a page of its own. */
int catalog_unit_replace(struct catalog *catalog, uint64_t unit, struct slice files, enum registrar registrar)
{
	uint64_t registered = 0;
	const struct catalog_unit row = {unit, files, SLICE("[]"), registrar};
	int result = STATEMENT_NUMBER(catalog, STATEMENT_UNIT_TIME, &registered, sql_number(unit));
	if (result == 0)
		result = STATEMENT_RUN(catalog, STATEMENT_UNIT_DELETE, sql_number(unit));
	if (result == 0)
		result = catalog_unit_insert(catalog, &row, (msec)registered);
	return result != 0 ? result : STATEMENT_RUN(catalog, STATEMENT_UNIT_SOURCES_DELETE, sql_number(unit));
}
