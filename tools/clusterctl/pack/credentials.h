/* Recognizes what must not be uploaded by accident. Private to this directory. The functions return a remark as in
 * struct pack_entry, or NULL. */
#ifndef CLUSTERCTL_PACK_CREDENTIALS_H
#define CLUSTERCTL_PACK_CREDENTIALS_H

#include "command.h"

#include <sys/stat.h>

/* Whether a regular file or a directory is a node's data, or a file contains a token or secret that this client
 * holds, or is a secret from which its token derives. These rules are exact. A lookalike gets `ret_likeness`. */
const char *credentials_inspect(const struct context *context, const char *path, const struct stat *status,
                                const char **ret_likeness);
/* Whether `path`, with its links resolved, lies within a node's data. Data that has the working directory in it, as
 * that of a task has, does not count. */
const char *credentials_inspect_place(const char *path);

#endif
