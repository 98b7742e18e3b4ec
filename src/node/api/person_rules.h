/* Private to the api part: what a personal token may do, as far as a request alone decides it. */
#ifndef CLUSTERD_NODE_API_PERSON_RULES_H
#define CLUSTERD_NODE_API_PERSON_RULES_H

#include "base/error.h"
#include "proto/wire.pb-c.h"

/* What else must hold before an allowed request is served. */
struct person_claim {
	bool names_job; /* The job with the id `job` must belong to the token's user. */
	uint64_t job;
};

/* Returns ERR_DENIED with an explanation, unless the request is open to personal tokens. It must have a caller. */
int person_check_request(const Clusterd__Wire__Request *message, struct person_claim *ret_claim, struct error *error);

/* Whether it is one of the requests that act on the namespace of the token's user. */
bool person_request_is_of_pipeline(const Clusterd__Wire__Request *message);

#endif
