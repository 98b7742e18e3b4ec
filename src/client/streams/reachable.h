/* Searches, without blocking, for the address at which other machines can reach this program. Private to src/client. */
#ifndef CLUSTERD_CLIENT_STREAMS_REACHABLE_H
#define CLUSTERD_CLIENT_STREAMS_REACHABLE_H

#include "client/client.h"

/* The members are the results of clusterd_reachable_find. Only `warning` outlives the callback. */
struct reachable {
	const char *listen;
	const char *advertise;
	const char *warning;
};

struct reachable_search;

/* A dispatch calls it once, with either a result or an error. That ends the search. */
typedef void reachable_found(void *context, const struct reachable *reachable, const struct error *error);

struct reachable_search *reachable_begin(struct clusterd_client *client, int timeout_ms, reachable_found *found,
                                         void *context);
void reachable_cancel(struct reachable_search *search); /* NULL is fine. */

#endif
