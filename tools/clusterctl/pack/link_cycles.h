/* For the commands that walk a directory and follow its symbolic links. */
#ifndef CLUSTERCTL_LINK_CYCLES_H
#define CLUSTERCTL_LINK_CYCLES_H

#include <stdbool.h>
#include <stddef.h>

/* Whether `path` is a link to a directory through which the walk has reached it, or to one that contains such a
 * directory. The walk began at the first `top` bytes of the path, or in the working directory if that is 0. */
bool link_leads_back(const char *path, size_t top);

#endif
