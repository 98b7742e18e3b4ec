/* Reads and writes the table `image`. */
#include "catalog/tables/images.h"

#include "catalog/statement.h"

int catalog_image_put(struct catalog *catalog, const struct catalog_image *row)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_IMAGE_PUT, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 1, row->name);
	bind_name(statement, 2, row->manifests);
	bind_name(statement, 3, row->description);
	bind_number(statement, 4, (uint64_t)row->stored_ms);
	return statement_run(catalog, statement);
}

int catalog_image_delete(struct catalog *catalog, struct slice name)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_IMAGE_DELETE, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 1, name);
	return statement_run(catalog, statement);
}

int catalog_images(struct catalog *catalog, void (*each)(void *context, const struct catalog_image *row), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_IMAGES, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		each(context, &(struct catalog_image){column_text(statement, 0), column_text(statement, 1),
		                                      column_text(statement, 2), (msec)column_number(statement, 3)});
	statement_end(statement);
	return result;
}
