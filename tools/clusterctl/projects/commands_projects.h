/* The commands for projects of .flow files. */
#ifndef CLUSTERCTL_PROJECTS_COMMANDS_PROJECTS_H
#define CLUSTERCTL_PROJECTS_COMMANDS_PROJECTS_H

#include "command.h"

extern const struct command_topic commands_projects;

int run_apply(struct context *context, const struct arguments *arguments);
int run_project_list(struct context *context, const struct arguments *arguments);
int run_project_show(struct context *context, const struct arguments *arguments);
int run_project_revisions(struct context *context, const struct arguments *arguments);
int run_project_revert(struct context *context, const struct arguments *arguments);
int run_project_remove(struct context *context, const struct arguments *arguments);

#endif
