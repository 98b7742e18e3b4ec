/* `deploy`, `ingress enable` and `backup configure` replace all options each time, so that their result depends only on
 * the command. To notice one that was forgotten, the cluster keeps the names of the last options in a key, without the
 * values of variables. The state machine deletes that key when the job is stopped. The functions need a connection, and
 * ignore errors, because only a warning depends on them. */
#ifndef CLUSTERCTL_DROPPED_OPTIONS_H
#define CLUSTERCTL_DROPPED_OPTIONS_H

#include "parts.h"

/* `subject` is the name of the job that the command changes. */
void warn_of_dropped_options(struct context *context, const char *subject);
/* Records the options as a part of the command's request, so it needs parts_begin.
 * `passing` lists, with commas, the options that need not be repeated. */
void attach_options(struct context *context, const char *subject, const char *passing, enum part_time time);

#endif
