/* The files of a unit share its attachments, except those with a path "/DIRECTORY//NAME". Such an attachment is NAME only
 * for the .flow files in DIRECTORY, which look for it before a shared one. */
#ifndef CLUSTERD_WORKFLOW_LOCAL_ATTACHMENTS_H
#define CLUSTERD_WORKFLOW_LOCAL_ATTACHMENTS_H

#include "base/arena.h"

/* That path for the .flow file `source`, followed by a NUL. */
struct slice attachment_local_path(struct arena *arena, struct slice source, struct slice name);
/* NAME of such a path. Any other is returned as it is. */
struct slice attachment_name(struct slice path);
#define ATTACHMENT_LOCAL_FEATURE "using one name for the attachments of several directories"

#endif
