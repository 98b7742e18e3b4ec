/* Asks git which files its ignore rules exclude. Private to this directory. */
#ifndef CLUSTERCTL_DEPLOY_IGNORED_H
#define CLUSTERCTL_DEPLOY_IGNORED_H

#include "base/buffer.h"
#include "base/error.h"

#include <stdbool.h>

/* The top of the repository that contains the directory, which the caller frees; or NULL. */
char *ignored_find_repository(const char *directory);
/* Appends the paths that are ignored below `directory`, relative to it and each followed by NUL. That of a directory
 * ends with a slash. The rules are those of the .gitignore files from `top` down, and of top/.git/info/exclude. Both
 * paths are absolute. If the rules exclude `directory` itself, only its own rules apply. */
int ignored_list(const char *top, const char *directory, struct buffer *out, struct error *error);

#endif
