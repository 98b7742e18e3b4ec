/* Checks an unpacked log entry against the rules of proto/log.proto. This header is private to wire/commands. */
#ifndef CLUSTERD_WIRE_COMMANDS_VALIDATION_H
#define CLUSTERD_WIRE_COMMANDS_VALIDATION_H

#include "base/error.h"
#include "coordinator/command.h"

#define ASSIGNMENT_NUMBERS 4 /* Assigned.numbers has this many for each call. */

/* Returns ERR_VERSION for what only a newer release can know, and ERR_CORRUPT for what no release writes. */
int command_validate(const Log__Entry *entry, struct error *error);

#endif
