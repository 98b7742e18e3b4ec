/* Prints the warnings that nodes have sent with the results of steps, such as that of a pattern without matches. */
#ifndef CLUSTERCTL_STEP_WARNINGS_H
#define CLUSTERCTL_STEP_WARNINGS_H

#include "command.h"

void step_warnings_print(struct context *context, uint64_t instance);

#endif
