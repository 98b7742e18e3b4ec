/* Checks of paths that come from users. They look at the text only, never at the file system. */
#ifndef CLUSTERD_BASE_PATH_H
#define CLUSTERD_BASE_PATH_H

#include "base/slice.h"

/* Whether `path` is relative and has no empty, "." or ".." component. It does not look for NUL bytes. */
bool path_stays_inside(struct slice path);

#endif
