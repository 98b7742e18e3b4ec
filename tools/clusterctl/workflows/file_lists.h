/* Reads the words of a command that stand for a list of files. */
#ifndef CLUSTERCTL_WORKFLOWS_FILE_LISTS_H
#define CLUSTERCTL_WORKFLOWS_FILE_LISTS_H

#include "base/buffer.h"
#include "base/error.h"

#include <stdbool.h>

/* Appends a JSON array of paths. A word is the path of an existing file, or else a pattern. A single word that is valid JSON is
 * appended as it is. Without `allows_paths`, a path is refused, because a shell may have expanded a pattern into words that
 * would fill the next parameters. */
int file_list_write(const char *const *words, size_t count, bool allows_paths, struct buffer *out, struct error *error);

#endif
