/* The stamp of a file or directory is the text "SIZE MODIFIED LISTING", from which a Path value is made. It tells whether
 * the content has changed without reading it. clusterctl takes it for an argument, and a step's process takes it again.
 *
 * A directory has the total size and the newest time of the files below it, and a digest of the names, sizes and times of
 * all entries. LISTING is empty for a file. Links are followed. Nothing in a stamp depends on the machine that takes it. */
#ifndef CLUSTERD_PROCESS_PATH_STAMP_H
#define CLUSTERD_PROCESS_PATH_STAMP_H

#include <limits.h>

struct path_stamp {
	char text[96];
	char place[PATH_MAX]; /* After a failure, this is the entry that could not be read. */
};

/* Returns 0 or errno's value, which is ENOTSUP for what is neither a file nor a directory. It may block, so the daemon
 * must not call it. */
int path_stamp_take(const char *path, struct path_stamp *ret_stamp);
const char *path_stamp_describe(int failure);

#endif
