/* The layers of an unpacked image, and the files that an overlay of them would show. A layer is a directory in the
 * format of overlayfs: a character device hides what the layers below have under its name. No directory is opaque,
 * because the two back ends would need different attributes for that.
 *
 * A layer lies in IMAGES/layers/NAME/root. The directory of an image has a hard link layers/N to the file
 * IMAGES/layers/NAME/name for each of its layers, from the bottom up. The number of links to that file therefore says
 * whether any image uses the layer. An image that release 0.3 has unpacked has the single layer rootfs/ instead. */
#ifndef CLUSTERD_SANDBOX_LAYERS_H
#define CLUSTERD_SANDBOX_LAYERS_H

#include "sandbox/file_view.h"

#define LAYERS_MAX 64
#define LAYERS_DIRECTORY "layers"
#define LAYER_ROOT "root"
#define LAYER_NAME_FILE "name" /* starts with the name */
#define LAYER_NAME_SIZE 64

/* Start with {0}. The lowest layer comes first. */
struct layers {
	const char *roots[LAYERS_MAX];
	int descriptors[LAYERS_MAX];
	size_t count;
};

/* Puts a directory on top. `root` is held. Returns false with errno set. */
bool layers_add(struct layers *layers, const char *root);
/* Adds the layers of the image in this directory. Returns false if it is damaged. */
bool layers_open(struct layers *layers, struct arena *arena, const char *image);
void layers_close(struct layers *layers);

/* Paths are absolute within the image. Only layers_follow resolves links; to the others, a path through one is missing. */

/* Returns the file's path on the host, or NULL if the image lacks it. */
const char *layers_find(const struct layers *layers, struct arena *arena, const char *path, struct stat *ret_status);
struct file_facts layers_inspect(const struct layers *layers, struct arena *arena, const char *path);
/* As view_follow. */
const char *layers_follow(const struct layers *layers, struct arena *arena, const char *path);
/* Appends the names in a directory. Returns false with errno set if a layer cannot be read. */
bool layers_list(const struct layers *layers, const char *directory, struct words *names);

#endif
