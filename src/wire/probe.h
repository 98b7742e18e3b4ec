/* A probe asks a node whether it can serve the requests that need the cluster. It is a status request that requires no
 * permission. The response is a JSON object, which has the member PROBE_UNAVAILABLE with a reason if the node cannot.
 * A node before 0.7 sends its ordinary status or a refusal at once, and so counts as available. */
#ifndef CLUSTERD_WIRE_PROBE_H
#define CLUSTERD_WIRE_PROBE_H

#include <stdint.h>

#define PROBE_SEEN UINT64_MAX /* Status.seen; no status has this number */
#define PROBE_UNAVAILABLE "unavailable"

#endif
