/* Warns when a worker job takes the names of a stopped one, and with them its waiting instances. A build declares its
 * names only when it runs, and may finish those instances at once. So a command reads the free names before its change,
 * and compares them after it has stopped waiting. A query that fails causes only a warning. */
#ifndef CLUSTERCTL_JOBS_TAKEOVERS_H
#define CLUSTERCTL_JOBS_TAKEOVERS_H

#include "command.h"

/* Returns JSON for the next function. The context's arena has it. */
const char *takeovers_read_free_names(struct context *context);
/* `jobs` is an array of a response. Its objects have a `job` or a `name`, and may have a `type`. */
void takeovers_warn(struct context *context, const char *free_names, struct slice jobs);

#endif
