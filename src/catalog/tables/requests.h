/* The table request. It has a row for each signal that expects a reply, may be redelivered, or has a traceparent.
 * coordinator/state/instances/requests.c describes the life of a row. */
#ifndef CLUSTERD_CATALOG_REQUESTS_H
#define CLUSTERD_CATALOG_REQUESTS_H

#include "base/arena.h"
#include "catalog/catalog.h"

enum request_state { REQUEST_PENDING, REQUEST_REPLIED, REQUEST_REFUSED, REQUEST_UNANSWERED, REQUEST_STATE_COUNT };

extern const char *const request_state_names[REQUEST_STATE_COUNT];

/* A text without data is NULL. */
struct catalog_request {
	uint64_t id;            /* the `seq` that it had in its first instance */
	uint64_t instance, seq; /* of its signal */
	struct slice name, key;
	bool wants_reply;
	bool received;
	enum request_state state;
	msec created_ms;
	msec finished_ms; /* 0: the row is open */
	uint64_t asker;   /* the instance whose operation waits for the reply; 0: none */
	uint32_t asker_ref;
	struct slice traceparent;
	struct slice start; /* JSON: how to start the instance for a redelivery */
	struct slice reply; /* JSON: the value, or else {message, type?, details?} */
};

int catalog_request_put(struct catalog *catalog, const struct catalog_request *row);
/* Writes `state`, `received`, `finished_ms` and `reply`. A row that is no longer pending loses its `start`. */
int catalog_request_update(struct catalog *catalog, const struct catalog_request *row);
/* These two copy the texts into the arena. The `id` of the result is 0 if there is no such row. */
int catalog_request_read(struct catalog *catalog, uint64_t id, struct arena *arena, struct catalog_request *ret_row);
int catalog_request_of_signal(struct catalog *catalog, uint64_t instance, uint64_t seq, struct arena *arena,
                              struct catalog_request *ret_row);
/* Appends the ids of an instance's open rows that have or have not been received, each as a uint64_t, oldest first. */
int catalog_requests_open(struct catalog *catalog, uint64_t instance, bool received, struct buffer *out);
int catalog_requests_count_open(struct catalog *catalog, uint64_t instance, uint32_t *ret_count);

/* Takes the row's signal out of its queue, and appends the value. */
int catalog_request_take_signal(struct catalog *catalog, const struct catalog_request *row, struct buffer *out);
/* Appends the detail of an instance's event `start`, which retention keeps as long as the instance. */
int catalog_start_detail(struct catalog *catalog, uint64_t instance, struct buffer *out);

#endif
