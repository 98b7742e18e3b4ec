/* Reads the words of a command that stand for a list of files. */
#ifndef CLUSTERCTL_WORKFLOWS_FILE_LISTS_H
#define CLUSTERCTL_WORKFLOWS_FILE_LISTS_H

#include "command.h"

#include "base/buffer.h"
#include "base/error.h"

#include <stdbool.h>

/* Refuses a path that is not UTF-8, because the JSON of the arguments cannot hold it. */
int check_path_is_text(struct slice path, struct error *error);

/* Writes a JSON array of paths, without those that --exclude matches, into the empty buffer `out`.
 * A word is the path of an existing file, or else a pattern. A single word that is valid JSON is written as it is.
 * Without `allows_paths`, a path is refused, because a shell may have expanded a pattern into words that
 * would fill the next parameters. */
int file_list_write(struct context *context, const char *const *words, size_t count, bool allows_paths,
                    struct buffer *out);

#endif
