/* Keeps the leader informed that a subscriber wants a topic, so that each new publisher of the topic saves its first
 * messages for that subscriber (audience.h). If the leader does not know, the subscriber learns what it has missed. */
#ifndef CLUSTERD_CLIENT_STREAMS_INTEREST_H
#define CLUSTERD_CLIENT_STREAMS_INTEREST_H

#include "client/client.h"

struct interest {
	struct clusterd_client *client; /* It is NULL unless the interest is declared. */
	const char *topic;
	uint64_t subscriber;
	struct clusterd_request *request;
	struct timer retry;
	msec pause;
};

/* `topic` must outlive the interest. */
void interest_init(struct interest *interest, struct clusterd_client *client, const char *topic, uint64_t subscriber);
/* Does nothing if the interest is zeroed or already finished. */
void interest_finish(struct interest *interest);

#endif
