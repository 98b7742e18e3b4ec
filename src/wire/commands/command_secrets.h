/* The commands of secrets as log entries; for command.c only. */
#ifndef CLUSTERD_WIRE_COMMAND_SECRETS_H
#define CLUSTERD_WIRE_COMMAND_SECRETS_H

#include "base/arena.h"
#include "base/error.h"
#include "coordinator/command.h"
#include "proto/log.pb-c.h"

void command_secrets_encode(const struct command *command, struct arena *arena, Clusterd__Log__Entry *entry);
bool command_secrets_has(const Clusterd__Log__Entry *entry);
/* ERR_CORRUPT: the entry breaks a rule that was checked when it was proposed. */
int command_secrets_decode(const Clusterd__Log__Entry *entry, struct command *command, struct error *error);

#endif
