/* Advice for people who type what another tool would accept. */
#ifndef CLUSTERCTL_HINTS_H
#define CLUSTERCTL_HINTS_H

#include "command.h"

/* These print on stderr what is wrong, and what to use instead. `words` are the arguments that are not options. */
void refuse_command(const char *const *words, int count);
void refuse_option(const char *const *words, int count, const struct flag *flags, struct slice option);
/* After the usage of a command that has too many or too few arguments: names another command, if one fits better. */
void hint_for_arguments(const struct command_line *command, bool too_many);

/* After a failed connection: what to do if the address seems to be that of the HTTP API, or else NULL. */
const char *hint_for_address(const struct context *context);

#endif
