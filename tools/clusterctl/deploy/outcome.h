/* Says what a deployment has changed, or why its worker has failed. Private to this directory. All of it goes to
 * standard error, and a query that fails causes only a warning. */
#ifndef CLUSTERCTL_DEPLOY_OUTCOME_H
#define CLUSTERCTL_DEPLOY_OUTCOME_H

#include "command.h"

/* The workflows that the job serves now, with their schedules, as JSON for the next function. */
const char *outcome_read_workflows(struct context *context, const char *job);
/* Lists the workflows and schedules that differ from those `before`, and the instances that stay on older builds. */
void outcome_print_changes(struct context *context, const char *job, const char *before);
/* Prints the end of the output of the build's last task that has failed. */
void outcome_print_failure(struct context *context, const char *job, long long build);

#endif
