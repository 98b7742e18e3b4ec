/* See backups.h. */
#include "catalog/tables/backups.h"

#include "catalog/statement.h"

static int append_rows(struct catalog *catalog, sqlite3_stmt *statement, int result, struct buffer *out)
{
	while (statement_next(catalog, statement, &result))
		buffer_append_slice(out, column_text(statement, 0));
	return result;
}

int catalog_backup_volumes(struct catalog *catalog, struct buffer *out)
{
	sqlite3_stmt *statement = NULL;
	int result = STATEMENT_BIND(catalog, STATEMENT_BACKUP_VOLUMES, &statement, sql_name(SLICE("")));
	return append_rows(catalog, statement, result, out);
}

int catalog_backup_paths(struct catalog *catalog, struct buffer *out)
{
	sqlite3_stmt *statement = NULL;
	int result = statement_get(catalog, STATEMENT_BACKUP_PATHS, &statement);
	return append_rows(catalog, statement, result, out);
}

int catalog_backup_secrets(struct catalog *catalog, struct buffer *out)
{
	sqlite3_stmt *statement = NULL;
	int result = statement_get(catalog, STATEMENT_BACKUP_SECRETS, &statement);
	return append_rows(catalog, statement, result, out);
}

int catalog_submitted_jobs(struct catalog *catalog, struct buffer *out)
{
	sqlite3_stmt *statement = NULL;
	int result = statement_get(catalog, STATEMENT_SUBMITTED_JOBS, &statement);
	return append_rows(catalog, statement, result, out);
}

int catalog_has_volumes(struct catalog *catalog)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_HAS_VOLUMES, sql_number(true));
}

int catalog_verification_error(struct catalog *catalog, struct buffer *out)
{
	return STATEMENT_TEXT(catalog, STATEMENT_VERIFICATION_ERROR, out, sql_name(SLICE("failed")));
}
