/* Private to src/wire: the commands that record assignments and results. Messages and commands are in `arena`. */
#ifndef CLUSTERD_WIRE_COMMAND_CALLS_H
#define CLUSTERD_WIRE_COMMAND_CALLS_H

#include "proto/log.pb-c.h"
#include "wire/commands/command.h"

Clusterd__Log__Results *command_results_encode(const struct command *command, struct arena *arena);
Clusterd__Log__Assigned *command_assigned_encode(const struct command *command, struct arena *arena);
/* Both return ERR_CORRUPT for an inconsistent message. An unknown failure cause is ERR_VERSION. */
int command_results_decode(const Clusterd__Log__Results *message, struct arena *arena, struct command *command,
                           struct error *error);
int command_assigned_decode(const Clusterd__Log__Assigned *message, struct arena *arena, struct command *command,
                            struct error *error);

#endif
