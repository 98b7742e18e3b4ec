/* The table `image`. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_IMAGES_H
#define CLUSTERD_CATALOG_IMAGES_H

#include "catalog/catalog.h"

/* clang-format off */
#define IMAGE_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, name, name) NEXT(struct slice, manifests, name) NEXT(struct slice, description, name) \
	NEXT(msec, stored_ms, number)
struct catalog_image { ROW_MEMBERS(IMAGE_COLUMNS) };
/* clang-format on */

int catalog_image_put(struct catalog *catalog, const struct catalog_image *row);
int catalog_image_delete(struct catalog *catalog, struct slice name);
int catalog_images(struct catalog *catalog, void (*each)(void *context, const struct catalog_image *row),
                   void *context);

#endif
