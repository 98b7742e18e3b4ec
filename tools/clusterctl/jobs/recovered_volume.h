/* `recover` waits for each directory that it has not restored, and for each copy that may be newer, until the user has
 * chosen one. */
#ifndef CLUSTERCTL_JOBS_RECOVERED_VOLUME_H
#define CLUSTERCTL_JOBS_RECOVERED_VOLUME_H

#include "base/slice.h"

struct context;

/* Records that choice in a restored cluster. It needs a connection, and only warns of a failure. */
void recover_accept_volume(struct context *context, const char *job, const char *name, unsigned task);
/* Asks the live nodes except `own` for copies of a volume that may be newer than `stamp`. Returns an exit code, and a JSON
 * array of {node, stamp}, whose stamp is null if the node did not answer. */
int volume_find_newer_copies(struct context *context, const char *job, const char *name, unsigned task, const char *own,
                             const char *stamp, struct slice *ret_copies);
/* The stamp with which an adoption also replaces those copies, so that they are no longer a problem. */
char *volume_replace_copies(struct context *context, const char *stamp, struct slice copies);

#endif
