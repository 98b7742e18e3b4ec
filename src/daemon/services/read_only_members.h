/* Lets a daemon without root unpack read-only files and directories that have extended attributes. tar makes them
 * read-only first, and then may set no attribute and write no content. So the archive passes through a filter that makes
 * such members writable for their owner, and marks them with one more attribute. Both are undone afterwards. The mark
 * stays with the file, so nothing here has to interpret the archive's paths and links as tar does. */
#ifndef CLUSTERD_DAEMON_SERVICES_READ_ONLY_MEMBERS_H
#define CLUSTERD_DAEMON_SERVICES_READ_ONLY_MEMBERS_H

#include "base/buffer.h"
#include "base/error.h"

/* It starts as {0}, and its owner finishes `headers`. */
struct read_only_filter {
	struct buffer headers; /* of the next member, as far as they have arrived */
	uint64_t content;      /* bytes that come before those */
	bool has_marked;
};

/* Appends what tar gets for the next piece of the archive. An empty piece ends it. */
void read_only_filter(struct read_only_filter *filter, struct slice piece, struct buffer *out);
/* Makes the marked files below `directory` read-only again. ERR_IO. */
int read_only_restore(const char *directory, struct error *error);

#endif
