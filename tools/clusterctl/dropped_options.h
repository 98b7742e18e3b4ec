/* What happens to the options that a repeated command omits.
 *
 * `backup configure` keeps all of them, and `deploy` keeps --workflows, because their loss would delete backups or widen a
 * job's rights. Their values are read from the job's declaration.
 *
 * Otherwise `deploy` and `ingress enable` replace all options, so that their result depends only on the command. To notice one
 * that was forgotten, the cluster keeps the names of the last options in a key, without the values of variables. The state
 * machine deletes that key when the job is stopped. */
#ifndef CLUSTERCTL_DROPPED_OPTIONS_H
#define CLUSTERCTL_DROPPED_OPTIONS_H

#include "parts.h"

/* Returns a copy of the arguments with one more option. The copy lasts as long as the command. */
const struct arguments *with_option(struct context *context, const struct arguments *arguments, const char *name,
                                    const char *value);
/* Returns the text of one setting of a job's declaration, which is empty if it has none. */
struct slice declared_setting(struct context *context, const char *declaration, const char *name);

/* These two need a connection, and ignore errors, because only a warning depends on them. `subject` is the name of the job
 * that the command changes. */
void warn_of_dropped_options(struct context *context, const char *subject);
/* Records the options as a part of the command's request, so it needs parts_begin.
 * `passing` lists, with commas, the options that need not be repeated. */
void attach_options(struct context *context, const char *subject, const char *passing, enum part_time time);

#endif
