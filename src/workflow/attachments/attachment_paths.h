/* Finds the files, templates and image archives that parsed .flow files name, for registry_attachments. */
#ifndef CLUSTERD_WORKFLOW_ATTACHMENT_PATHS_H
#define CLUSTERD_WORKFLOW_ATTACHMENT_PATHS_H

#include "lang/parser.h"

/* Appends each path once, with a NUL after it. */
void attachment_paths_list(const struct syntax *syntax, struct buffer *out);

#endif
