/* The private part of a personal job: a packed PersonalInput, which is stored and sent only in an envelope. */
#ifndef CLUSTERD_WIRE_PERSONAL_INPUT_H
#define CLUSTERD_WIRE_PERSONAL_INPUT_H

#include "base/arena.h"
#include "proto/wire.pb-c.h"
#include "records/personal_job.h"
#include "wire/crypto/envelope.h"

/* Unpacks and checks an input, into the arena. Returns ERR_INVALID or ERR_LIMIT. No message quotes the input. */
int personal_input_unpack(struct slice packed, struct arena *arena, Clusterd__Wire__PersonalInput **ret_input,
                          struct error *error);
/* The same for its envelope. Returns ERR_NOT_FOUND if the secret lacks the key. */
int personal_input_open(const struct secret *secret, struct slice name, struct slice envelope, struct arena *arena,
                        Clusterd__Wire__PersonalInput **ret_input, struct error *error);

#endif
