/* Says whose share of a pool (records/shared_pool.h) a request uses. That follows from its caller, which the first node
 * derives from the credential (node/api/access.c), so a client cannot choose it. */
#ifndef CLUSTERD_WIRE_POOL_USERS_H
#define CLUSTERD_WIRE_POOL_USERS_H

#include "records/shared_pool.h"
#include "wire/request.h"

bool request_uses_pool(const Clusterd__Wire__Request *request);
struct pool_user pool_user_of(const Clusterd__Wire__Caller *caller); /* NULL: the daemon itself */

#endif
