/* Tells which versions of the state machine a request needs, from the "since" comments of wire.proto. The leader refuses a
 * request that needs more than the cluster has. An older leader would ignore a field that it does not know, so a forwarding
 * node and clusterctl refuse such a request before it gets there.
 *
 * A check that depends on the cluster's state, such as the type of a job, belongs to the request's handler. */
#ifndef CLUSTERD_WIRE_REQUEST_NEEDS_H
#define CLUSTERD_WIRE_REQUEST_NEEDS_H

#include "base/error.h"
#include "proto/wire.pb-c.h"

#include <stdbool.h>

/* A type of request, a field or an action that an older cluster must not be given. */
struct request_need {
	const char *name; /* It is "Message.field", or the name of an enum value. */
	unsigned since;
	const char *subject; /* A refusal says that this needs a newer version. */
	/* A request has the need if it contains this message with this field, and with this value unless that is 0. */
	const char *message;
	uint32_t field;
	uint32_t value;
	bool (*applies)(const Clusterd__Wire__Request *request); /* If it is set, it decides instead. */
};

/* Returns the first need of the request that `version` does not meet, or the next one after `previous`, or NULL. A request that
 * the leader does not serve has no needs. */
const struct request_need *request_next_need(const Clusterd__Wire__Request *request, unsigned version,
                                             const struct request_need *previous);
/* Whether a leader can know the request's type and still lack the need. It would then misread the request. */
bool request_need_is_misread(const struct request_need *need, const Clusterd__Wire__Request *request);

/* Sets ERR_UNSUPPORTED, with a text that names the release which the servers need. */
int request_need_error(const struct request_need *need, struct error *error);

#endif
