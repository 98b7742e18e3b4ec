/* Encodes and decodes the part of a log entry that describes a new personal job. */
#ifndef CLUSTERD_WIRE_COMMANDS_COMMAND_PERSONAL_H
#define CLUSTERD_WIRE_COMMANDS_COMMAND_PERSONAL_H

#include "base/arena.h"
#include "proto/log.pb-c.h"
#include "records/personal_job.h"

Clusterd__Log__PersonalJob *command_personal_encode(const struct personal_job *job,
                                                    struct arena *arena); /* NULL without an owner */
/* `packed` may be NULL. Returns ERR_CORRUPT if it is invalid. */
int command_personal_decode(const Clusterd__Log__PersonalJob *packed, struct personal_job *ret_job,
                            struct error *error);

#endif
