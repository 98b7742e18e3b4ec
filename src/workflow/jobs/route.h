/* The normal form of a route's host and path. Two routes are the same if their normal forms are equal, and the ingress
 * matches a request in the same form. */
#ifndef CLUSTERD_WORKFLOW_JOBS_ROUTE_H
#define CLUSTERD_WORKFLOW_JOBS_ROUTE_H

#include "base/buffer.h"

/* In lower case, and without the final dot of an absolute name. */
void route_normal_host(struct slice host, struct buffer *out);
/* In lower case, with dots and repeated slashes resolved, so that /public/../admin is not below /public. An empty path is "/".
 * A route's path is a `prefix`, whose last segment may go on: "/." begins "/.git". `out` must be empty. */
void route_normal_path(struct slice path, bool prefix, struct buffer *out);

#endif
