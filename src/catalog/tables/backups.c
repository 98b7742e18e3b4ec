/* See backups.h. */
#include "catalog/tables/backups.h"

#include "catalog/statement.h"

int catalog_backup_volumes(struct catalog *catalog, struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_BACKUP_VOLUMES, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 1, SLICE(""));
	while ((result = statement_row(catalog, statement)) == 1)
		buffer_append_slice(out, column_text(statement, 0));
	statement_end(statement);
	return result;
}
