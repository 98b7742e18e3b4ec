/* The commands that register definitions, as log entries. Private to this directory. */
#ifndef CLUSTERD_WIRE_COMMAND_REGISTER_H
#define CLUSTERD_WIRE_COMMAND_REGISTER_H

#include "base/arena.h"
#include "base/error.h"
#include "coordinator/command.h"
#include "proto/log.pb-c.h"

void command_register_encode(const struct command *command, struct arena *arena, Clusterd__Log__Entry *entry);
int command_register_decode(const Clusterd__Log__Register *message, struct arena *arena, struct command *command,
                            struct error *error);

#endif
