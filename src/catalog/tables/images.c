/* Reads and writes the table `image`. */
#include "catalog/tables/images.h"

#include "catalog/statement.h"

int catalog_image_put(struct catalog *catalog, const struct catalog_image *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_IMAGE_PUT, ROW_VALUES(IMAGE_COLUMNS));
}

int catalog_image_delete(struct catalog *catalog, struct slice name)
{
	return STATEMENT_RUN(catalog, STATEMENT_IMAGE_DELETE, sql_name(name));
}

int catalog_images(struct catalog *catalog, void (*each)(void *context, const struct catalog_image *row), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_IMAGES, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_image, IMAGE_COLUMNS);
		each(context, &row);
	}
	return result;
}
