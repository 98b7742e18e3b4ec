/* Prints the plans of `apply`, `job plan`, `compose up --dry-run` and `deploy --dry-run`. */
#ifndef CLUSTERCTL_PROJECTS_PLAN_H
#define CLUSTERCTL_PROJECTS_PLAN_H

#include "command.h"

/* Prints a response that has the member `plan`, with its warnings. Returns the exit code of a dry run: 1 if there are
 * changes, and 2 if the command would be refused. */
int print_plan(struct context *context, struct slice json);
/* Only the lines of that member. */
void print_plan_lines(struct slice plan);
/* The exit code for a dry run that has failed with `code`. It is never 1, which stands for changes. */
int plan_exit(int code);

#endif
