/* A subscriber's second connection to its publisher, made after a network outage. The first one may stay quiet for as
 * long again, because the publisher's TCP backs off, and the publisher may have dropped it. But it may also hold
 * messages that the publisher no longer has, so it cannot simply be closed. Private to src/client. */
#ifndef CLUSTERD_CLIENT_STREAMS_STANDBY_H
#define CLUSTERD_CLIENT_STREAMS_STANDBY_H

#include "client/streams/visit.h"

struct standby {
	void (*on_ready)(void *context);
	void *context;
	uint64_t life; /* of the publisher that it must reach */
	struct visit *visit;
	struct channel *channel;
	struct buffer input; /* all that was read, with the first frame */
	bool ready;          /* `from` is known, and nothing more is read */
	uint64_t from;       /* the first epoch that it delivers; with a state, a lower bound */
	bool with_state;
};

/* Does nothing if it is open. Closes itself if it fails. */
void standby_open(struct standby *standby, struct visitor *visitor, const char *address, struct greeting_config config);
void standby_close(struct standby *standby);
/* Gives the connection to the caller. It must be ready. */
struct channel *standby_take(struct standby *standby, struct buffer *ret_input);

#endif
