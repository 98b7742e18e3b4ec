/* Removes the prefix of a client's namespace from a response. The node of the client does so just before it sends
 * it. */
#ifndef CLUSTERD_WIRE_SHORT_NAMES_H
#define CLUSTERD_WIRE_SHORT_NAMES_H

#include "base/arena.h"
#include "proto/wire.pb-c.h"

/* Returns a copy in the arena, and may replace `*payload`. Values of users stay as they are. */
const Clusterd__Wire__Response *response_omit_prefix(struct arena *arena, struct slice prefix,
                                                     const Clusterd__Wire__Response *response, struct slice *payload);

#endif
