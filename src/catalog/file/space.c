/* Measures how much of the catalog's file is free pages, so that the daemon can decide when to shrink it. */
#include "catalog/catalog.h"
#include "catalog/statement.h"

int catalog_space(struct catalog *catalog, struct catalog_space *ret_space)
{
	static const enum statement_id ids[] = {STATEMENT_PAGES, STATEMENT_FREE_PAGES};
	uint64_t bytes[2] = {0};
	for (size_t i = 0; i < 2; i++) {
		sqlite3_stmt *statement;
		int result = statement_get(catalog, ids[i], &statement);
		if (result != 0)
			return result;
		result = statement_row(catalog, statement);
		if (result == 1)
			bytes[i] = column_number(statement, 0) * catalog->page_size;
		statement_end(statement);
		if (result < 0)
			return result;
	}
	*ret_space = (struct catalog_space){.total = bytes[0], .unused = bytes[1]};
	sqlite3_file *file = NULL;
	sqlite3_int64 size = 0;
	if (sqlite3_file_control(catalog->database, "main", SQLITE_FCNTL_FILE_POINTER, &file) == SQLITE_OK &&
	    file->pMethods != NULL && file->pMethods->xFileSize(file, &size) == SQLITE_OK && bytes[0] > (uint64_t)size)
		ret_space->growth = bytes[0] - (uint64_t)size;
	return 0;
}
