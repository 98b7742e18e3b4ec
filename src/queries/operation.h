/* An operation takes several requests, and has rules of its own between them. It is written once, as a state machine that
 * does no I/O. clusterctl runs it with try_operation, and a route runs it with operation_start.
 *
 * The caller sends the requests that `prepare` has made, passes each response to `take` in any order, and then calls
 * `prepare` again. The requests are ordinary ones, so the node checks each, and a write takes effect once. */
#ifndef CLUSTERD_QUERIES_OPERATION_H
#define CLUSTERD_QUERIES_OPERATION_H

#include "base/error.h"
#include "base/slice.h"
#include "proto/wire.pb-c.h"

struct operation_result {
	int code;                                 /* This is 0 or an ERR_ code. */
	const char *error;                        /* This is the message of the error. */
	const Clusterd__Wire__Response *response; /* This and the payload exist only without an error. */
	struct slice payload;
};

struct client_operation {
	/* Returns the number of requests to send together. It returns 0 when the operation has ended. */
	size_t (*prepare)(struct client_operation *operation);
	/* Returns false if the result is an error that ends the operation, which the caller then reports. */
	bool (*take)(struct client_operation *operation, size_t index, const struct operation_result *result);
	Clusterd__Wire__Request *requests; /* They last until the next call of `prepare`. */
	size_t requests_max;
	struct slice payload; /* Each of the requests has this payload. */
	struct error refusal; /* Its code is not 0 if one of the operation's own rules has ended it. */
};

#endif
