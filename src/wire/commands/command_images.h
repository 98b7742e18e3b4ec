/* The command that remembers an image, as a log entry; for command.c only. */
#ifndef CLUSTERD_WIRE_COMMAND_IMAGES_H
#define CLUSTERD_WIRE_COMMAND_IMAGES_H

#include "base/arena.h"
#include "base/error.h"
#include "coordinator/command.h"
#include "proto/log.pb-c.h"

void command_image_encode(const struct command *command, struct arena *arena, Clusterd__Log__Entry *entry);
/* ERR_CORRUPT: the entry breaks a rule that was checked when it was proposed. */
int command_image_decode(const Clusterd__Log__Image *image, struct command *command, struct error *error);

#endif
