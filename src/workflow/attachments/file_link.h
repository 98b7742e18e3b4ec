/* Symbolic links among the files of a definition. A link is an attachment without content, whose hash is "@" and its
 * target in hexadecimal. It therefore travels with the list of files, and a new target makes a new version.
 *
 * A target is any number of "../" and then a normalized path, and does not lead above the working directory. As long as
 * no link is placed below another, no chain of such links leads out of it either. */
#ifndef CLUSTERD_WORKFLOW_FILE_LINK_H
#define CLUSTERD_WORKFLOW_FILE_LINK_H

#include "base/buffer.h"

#define FILE_LINK_TARGET_MAX 4000 /* bytes */

static inline bool file_hash_is_link(struct slice hash)
{
	return hash.size != 0 && hash.data[0] == '@';
}

void file_link_write(struct slice target, struct buffer *ret_hash);
/* Reads the target of the link at `path`. Returns false if it is malformed, or breaks the rule above. */
bool file_link_read(struct slice path, struct slice hash, char ret_target[FILE_LINK_TARGET_MAX + 1]);

#endif
