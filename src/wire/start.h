/* A start is sent as one of four requests with the same body. The clients of release 0.11 send all four,
 * and a node reads `ask` and `redeliver` only from `start_extended`. */
#ifndef CLUSTERD_WIRE_START_H
#define CLUSTERD_WIRE_START_H

#include "base/error.h"
#include "proto/wire.pb-c.h"

#include <stdbool.h>

/* The limits of one `start_many`, which the servers apply without a pause. */
#define START_MANY_MAX 1000
#define START_AT_INDEX "the start at index " /* begins the refusal of such a request */
#define START_MANY_BYTES_MAX (12u << 20)

bool start_has_options(const Clusterd__Wire__Start *start);
/* Makes `start`, whose fields are all set, the body of the request. */
void start_attach(Clusterd__Wire__Request *request, Clusterd__Wire__Start *start);
bool start_has_reuse_options(const Clusterd__Wire__Start *start);
/* Fails with ERR_REUSED if the key of a start or dispatch was first used with other arguments or another queue. */
int check_same_start(const Clusterd__Wire__Response *response, struct error *error);

#endif
