/* `deploy`, `ingress enable` and `backup configure` replace all options each time, so that their result depends only on
 * the command. To notice one that was forgotten, the cluster keeps the names of the last options in a key, without the
 * values of variables. The state machine deletes that key when the job is stopped. Both functions need a connection, and
 * ignore errors, because only a warning depends on them. */
#ifndef CLUSTERCTL_DROPPED_OPTIONS_H
#define CLUSTERCTL_DROPPED_OPTIONS_H

#include "command.h"

/* `subject` is the name of the job that the command changes. */
void warn_of_dropped_options(struct context *context, const char *subject);
/* Call it once the options are in force. `passing` lists, with commas, those that need not be repeated. */
void remember_options(struct context *context, const char *subject, const char *passing);

#endif
