/* Shortens a value for people, so that hashes do not crowd out the rest. */
#ifndef CLUSTERD_WORKFLOW_FILE_NAMES_H
#define CLUSTERD_WORKFLOW_FILE_NAMES_H

#include "base/buffer.h"

/* Appends JSON with <NAME> for each File, and <NAME/> for each Directory. Any other text is appended as it is. */
void file_names_print(struct slice text, struct buffer *out);

#endif
