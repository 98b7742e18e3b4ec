/* See backups.h. */
#include "catalog/tables/backups.h"

#include "catalog/statement.h"

int catalog_backup_volumes(struct catalog *catalog, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_BACKUP_VOLUMES, &statement, sql_name(SLICE("")));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		buffer_append_slice(out, column_text(statement, 0));
	statement_end(statement);
	return result;
}

int catalog_has_volumes(struct catalog *catalog)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_HAS_VOLUMES, sql_number(true));
}
