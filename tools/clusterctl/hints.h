/* Advice for people who type what another tool would accept. */
#ifndef CLUSTERCTL_HINTS_H
#define CLUSTERCTL_HINTS_H

#include "command.h"

/* For words that are not a command: appends what to use instead, as the end of a sentence. `second` may be NULL. Returns
 * false if the words mean nothing that is known, which leaves misspellings to the caller. */
bool hint_for_command(const char *first, const char *second, struct buffer *out);

/* After a failed connection: what to do if the address seems to be that of the HTTP API, or else NULL. */
const char *hint_for_address(const struct context *context);

#endif
