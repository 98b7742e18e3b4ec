/* Reads and writes the table `image`. */
#include "catalog/tables/images.h"

#include "catalog/statement.h"

int catalog_image_put(struct catalog *catalog, const struct catalog_image *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_IMAGE_PUT, sql_name(row->name), sql_name(row->manifests),
	                     sql_name(row->description), sql_number(row->stored_ms));
}

int catalog_image_delete(struct catalog *catalog, struct slice name)
{
	return STATEMENT_RUN(catalog, STATEMENT_IMAGE_DELETE, sql_name(name));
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
