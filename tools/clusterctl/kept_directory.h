/* Fetches a directory that a node has kept of a step or a task. The node sends a tar stream, as for a volume, in which a
 * symbolic link stays a link. The functions return an ERR_ code, with its message in the context. */
#ifndef CLUSTERCTL_KEPT_DIRECTORY_H
#define CLUSTERCTL_KEPT_DIRECTORY_H

#include "command.h"

/* Repeats a request about such directories while the node is still stopping the program, or measuring its directory.
 * `ret_transfer` gets the id of the export that the request has started. */
int kept_directory_ask(struct context *context, Clusterd__Wire__Request *request, uint64_t *ret_transfer);
/* Renames a file or directory. It never overwrites: an existing `target` must have the same contents already, as after an
 * earlier fetch, and `stage` is then deleted. */
int kept_directory_install(struct context *context, const char *stage, const char *target);
/* `request` has `stream` as its body, and continues the export. The whole directory is then installed as `target`. */
int kept_directory_download(struct context *context, Clusterd__Wire__Request *request,
                            Clusterd__Wire__ContinueVolume *stream, const char *target);

#endif
