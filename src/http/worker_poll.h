/* The body of a worker's poll, parsed. Everything points into the exchange's arena. */
#ifndef CLUSTERD_HTTP_WORKER_POLL_H
#define CLUSTERD_HTTP_WORKER_POLL_H

#include "http/workers.h"

struct result {
	struct call_name name;
	Clusterd__Wire__Result message;
	struct slice payload;
	struct slice traceback;
	bool unstarted; /* The worker gives the call back. */
};

struct log_text {
	struct call_name name;
	uint32_t ref;
	struct slice text;
};

struct poll {
	struct log_text **logs;
	struct call_name **held;
	struct call_name **stopping;
	struct call_name **heartbeats;
	struct result **results;
	size_t log_count, held_count, stopping_count, heartbeat_count, result_count;
};

/* Returns false if it has responded with an error. Nothing of such a poll takes effect. */
bool poll_read(struct exchange *exchange, struct poll *poll);

#endif
