/* A start is sent as one of two requests with the same body. A node ignores fields that it does not know, but refuses
 * an unknown request. So a start that must not lose its options on an older node is sent as `start_with`. */
#ifndef CLUSTERD_WIRE_START_H
#define CLUSTERD_WIRE_START_H

#include "proto/wire.pb-c.h"

#include <stdbool.h>

static inline bool start_has_options(const Clusterd__Wire__Start *start)
{
	return start->queue[0] != '\0' || start->at_ms != 0 || start->delay_ms != 0 || start->reuse_key ||
	       start->signal[0] != '\0';
}

/* Makes `start`, whose fields are all set, the body of the request. */
static inline void start_attach(Clusterd__Wire__Request *request, Clusterd__Wire__Start *start)
{
	request->body_case = start_has_options(start) ? CLUSTERD__WIRE__REQUEST__BODY_START_WITH
	                                              : CLUSTERD__WIRE__REQUEST__BODY_START;
	request->start = start;
}

#endif
