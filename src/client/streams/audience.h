/* The subscribers that were waiting when a publisher was listed (interest.h). The publisher keeps its backlog from the
 * first message on, until the leader has named them and all have connected. It sends meanwhile, and waits for them only
 * when its queue is full or it flushes. That wait is limited, because a subscriber may be unable to connect. */
#ifndef CLUSTERD_CLIENT_STREAMS_AUDIENCE_H
#define CLUSTERD_CLIENT_STREAMS_AUDIENCE_H

#include "client/streams/backlog.h"

#define AUDIENCE_WAIT_MS 5000

struct audience {
	struct backlog *backlog;      /* It is NULL once nobody is expected. */
	struct backlog_cursor cursor; /* It stays at the first message. */
	bool named;
	uint64_t *subscribers; /* Once `named`, these are still missing. Before that, these have already connected. */
	size_t count;
	size_t capacity;
};

/* The backlog must be empty. A zeroed audience expects nobody. */
void audience_init(struct audience *audience, struct backlog *backlog);
/* Stops expecting anybody. */
void audience_finish(struct audience *audience);
/* Takes the leader's list. Only the first call counts. */
void audience_name(struct audience *audience, const uint64_t *subscribers, size_t count);
/* Whether this subscriber is expected. One that connects before the leader's list arrives may be on it. */
bool audience_expects(const struct audience *audience, uint64_t subscriber);
/* Call this after the subscriber has joined the backlog. */
void audience_arrived(struct audience *audience, uint64_t subscriber);

#endif
