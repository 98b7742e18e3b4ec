/* The command line as the user has typed it, for a message that says how to repeat it with one more argument. */
#ifndef CLUSTERCTL_TYPED_COMMAND_H
#define CLUSTERCTL_TYPED_COMMAND_H

#include "command.h"

void typed_command_keep(int argc, char **argv);
/* Returns it quoted for a shell, with `argument` before any "--", unless that is NULL. A password in a URL is masked. */
const char *typed_command_with(struct context *context, const char *argument);

#endif
