/* The options that give an argument by name: --set NAME=VALUE and --sheet PARAMETER=FILE. */
#ifndef CLUSTERCTL_NAMED_ARGUMENTS_H
#define CLUSTERCTL_NAMED_ARGUMENTS_H

#include "command.h"

/* If the command has any, adds them to the object in `json`, which may be empty. The words of `start` move there
 * too, as the other parameters in order. Files are still paths afterwards. Returns 0 or an ERR_ code. */
int add_named_arguments(struct context *context, const struct arguments *arguments, Clusterd__Wire__Start *start,
                        struct buffer *json);

#endif
