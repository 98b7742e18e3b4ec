/* How many bytes may be unacknowledged on the way to one member: as many as it has acknowledged in the last round trip and a
 * half, plus a target delay. The window therefore grows while acknowledgements come sooner than that, and shrinks when they
 * come later. It is never extrapolated from a short burst, and falls back to its minimum when the link is idle. */
#ifndef CLUSTERD_NODE_REPLICATION_SEND_WINDOW_H
#define CLUSTERD_NODE_REPLICATION_SEND_WINDOW_H

#include "base/time.h"

#include <stdbool.h>
#include <stdint.h>

/* An estimate of the bytes that were added during the last `span` milliseconds. */
struct recent_bytes {
	uint64_t bytes;
	msec at;
};

uint64_t recent_bytes_get(const struct recent_bytes *recent, msec span, msec now);
void recent_bytes_add(struct recent_bytes *recent, uint64_t bytes, msec span, msec now);

struct send_window {
	msec target;     /* how long bytes may wait in the link's queue */
	msec round_trip; /* without that queue; MSEC_NEVER: not measured yet */
	struct recent_bytes acknowledged;
	struct { /* observations that can show that the round trip has become longer */
		msec ends;
		msec shortest;
		bool full, above_minimum;
	} period;
};

void send_window_init(struct send_window *window, msec election_timeout);
uint64_t send_window_size(const struct send_window *window, msec now);
/* `full`: other bytes were waiting for this acknowledgement. */
void send_window_acknowledged(struct send_window *window, uint64_t bytes, msec round_trip, bool full, msec now);

#endif
