/* The patterns of --exclude. Private to this directory. */
#ifndef CLUSTERCTL_PACK_EXCLUDE_H
#define CLUSTERCTL_PACK_EXCLUDE_H

#include "command.h"

/* Whether a pattern matches this relative path itself. The caller asks about the directories above it. */
bool exclude_matches(const struct context *context, const char *name);
/* Whether a pattern matches the path, or a directory that is named by more than its first `top` bytes. */
bool exclude_covers(const struct context *context, const char *name, size_t top);

#endif
