/* Where the cluster's servers are, for a node that has to download a catalog. The catalog itself says so, and the file
 * `servers` repeats it, one address a line, for when the catalog is lost. The file is only a hint, and is not synced. */
#ifndef CLUSTERD_DAEMON_STORAGE_SERVERS_H
#define CLUSTERD_DAEMON_STORAGE_SERVERS_H

#include "base/buffer.h"

#include <stdbool.h>
#include <stdint.h>

/* All take the path of the catalog, and may be called from any one thread. Addresses are appended, each with a NUL. */
bool servers_only_one(const char *path);
void servers_from_catalog(const char *path, uint64_t except, struct buffer *out);
void servers_from_file(const char *path, struct buffer *out);
/* Call it whenever the log may be about to lose its beginning: until then, the log can rebuild the catalog. */
void servers_update_file(const char *path);

#endif
