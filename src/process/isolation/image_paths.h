/* Private to process/isolation. bwrap does not follow an image's symbolic links, such as /var/run, when it creates a
 * directory or a mount point, so it is given paths without them. */
#ifndef CLUSTERD_PROCESS_ISOLATION_IMAGE_PATHS_H
#define CLUSTERD_PROCESS_ISOLATION_IMAGE_PATHS_H

#include "process/isolation/internal.h"

/* Where `path` leads in the command's image, whether or not it exists. Without an image, it returns `path`. */
const char *image_resolve(struct isolated *isolated, const char *path);

#endif
