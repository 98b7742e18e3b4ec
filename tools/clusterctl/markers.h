/* The option --markers of the commands that follow something. It adds lines of JSON for what their ordinary records
 * cannot say, so that a reader has the true state, or knows that it does not. */
#ifndef CLUSTERCTL_MARKERS_H
#define CLUSTERCTL_MARKERS_H

#include "command.h"

#include "client/clusterd_streams.h"
#include "client/timers.h"

#define MARKERS_HELP "print lines of JSON, with markers that say when the state is stale, and what has ended"

struct markers {
	struct clusterd_client *client;               /* NULL: the option was not given */
	const struct clusterd_subscriber *subscriber; /* if set, its publishers decide what is stale, not the node */
	struct timer timer;
	bool abandoned; /* a publisher is gone without ending its stream */
	bool stale;
};

struct marker_field {
	const char *name;
	uint64_t value;
};

/* If the option was given, switches the output to JSON, and prints `stale` and `live` whenever the client runs. */
void markers_init(struct markers *markers, struct context *context, const struct arguments *arguments);
void markers_finish(struct markers *markers);
/* Does nothing without the option. */
void markers_print(const struct markers *markers, const char *name, const struct marker_field *fields, size_t count);

#endif
