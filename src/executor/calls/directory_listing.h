/* Turns the paths that stand for Directory values into listings, in which paths stand for the Files. */
#ifndef CLUSTERD_EXECUTOR_CALLS_DIRECTORY_LISTING_H
#define CLUSTERD_EXECUTOR_CALLS_DIRECTORY_LISTING_H

#include "base/buffer.h"
#include "base/error.h"

/* Appends valid JSON, with each string at which `shape` has a Directory replaced by a listing of that directory.
 * Symbolic links are followed. Unless `base` is NULL, paths are relative to it and must stay in it or in `other`, which
 * may be NULL. Returns the number of listings, ERR_LIMIT for more than DIRECTORY_ENTRIES_MAX entries in all of them, or
 * another error. */
int directories_list(struct slice shape, struct slice json, const char *base, const char *other, struct buffer *out,
                     struct error *error);
/* The same without a base, and without the entries for whose path `leaves_out` is true. */
int directories_list_except(struct slice shape, struct slice json, bool (*leaves_out)(void *context, const char *path),
                            void *context, struct buffer *out, struct error *error);

#endif
