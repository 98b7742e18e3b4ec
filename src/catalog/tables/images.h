/* The table `image`. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_IMAGES_H
#define CLUSTERD_CATALOG_IMAGES_H

#include "catalog/catalog.h"

struct catalog_image {
	struct slice name;
	struct slice manifests;
	struct slice description;
	msec stored_ms;
};

int catalog_image_put(struct catalog *catalog, const struct catalog_image *row);
int catalog_image_delete(struct catalog *catalog, struct slice name);
int catalog_images(struct catalog *catalog, void (*each)(void *context, const struct catalog_image *row),
                   void *context);

#endif
