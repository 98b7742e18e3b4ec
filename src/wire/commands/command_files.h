/* Private to wire: the encoding of the command about stored files. */
#ifndef CLUSTERD_WIRE_COMMAND_FILES_H
#define CLUSTERD_WIRE_COMMAND_FILES_H

#include "base/arena.h"
#include "base/error.h"
#include "coordinator/command.h"
#include "proto/log.pb-c.h"

Clusterd__Log__StoredFiles *command_stored_files_encode(const struct command *command, struct arena *arena);
int command_stored_files_decode(const Clusterd__Log__StoredFiles *message, struct command *command,
                                struct error *error);

#endif
