/* The normal form of a route's host and path. Two routes are the same if their normal forms are equal, and the ingress
 * matches a request in the same form. */
#ifndef CLUSTERD_WORKFLOW_JOBS_ROUTE_H
#define CLUSTERD_WORKFLOW_JOBS_ROUTE_H

#include "base/buffer.h"

/* A route's options are a JSON object with any of the members max_body (bytes), timeout_ms, strip_path, request_headers
 * and response_headers. Caddy's configuration never changes while it runs, so it has a handler for each of these
 * timeouts, and for each of so many headers. */
#define ROUTE_TIMEOUT_SECONDS {1, 2, 5, 10, 15, 20, 30, 60, 120, 300, 600, 1800, 3600}
#define ROUTE_TIMEOUTS_TEXT "1s, 2s, 5s, 10s, 15s, 20s, 30s, 1m, 2m, 5m, 10m, 30m or 1h"
#define ROUTE_HEADERS_MAX 16
#define ROUTE_BODY_BITS_MIN 10
#define ROUTE_BODY_BITS_MAX 40

/* In lower case, and without the final dot of an absolute name. */
void route_normal_host(struct slice host, struct buffer *out);
/* In lower case, with dots and repeated slashes resolved, so that /public/../admin is not below /public. An empty path is "/".
 * A route's path is a `prefix`, whose last segment may go on: "/." begins "/.git". `out` must be empty. */
void route_normal_path(struct slice path, bool prefix, struct buffer *out);

#endif
