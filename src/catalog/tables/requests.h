/* The table request. It has a row for each signal that expects a reply, may be redelivered, or has a traceparent.
 * coordinator/state/instances/requests.c describes the life of a row. */
#ifndef CLUSTERD_CATALOG_REQUESTS_H
#define CLUSTERD_CATALOG_REQUESTS_H

#include "base/arena.h"
#include "catalog/catalog.h"

enum request_state { REQUEST_PENDING, REQUEST_REPLIED, REQUEST_REFUSED, REQUEST_UNANSWERED, REQUEST_STATE_COUNT };

extern const char *const request_state_names[REQUEST_STATE_COUNT];

/* clang-format off */
#define REQUEST_UPDATE_COLUMNS(FIRST, NEXT) \
	FIRST(enum request_state, state, request_state) \
	NEXT(bool, received, number) \
	NEXT(msec, finished_ms, optional) /* It is 0 while the row is open. */ \
	NEXT(struct slice, reply, text)   /* This JSON is the value, or else {message, type?, details?}. */
#define REQUEST_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, id, number) /* It is the `seq` that the request had in its first instance. */ \
	NEXT(uint64_t, instance, number) NEXT(uint64_t, seq, number) /* These two identify its signal. */ \
	NEXT(struct slice, name, name) NEXT(struct slice, key, name) \
	NEXT(bool, wants_reply, number) \
	NEXT(msec, created_ms, number) \
	NEXT(uint64_t, asker, optional) /* An operation of this instance waits for the reply. */ \
	NEXT(uint32_t, asker_ref, optional) \
	NEXT(struct slice, traceparent, text) \
	NEXT(struct slice, start, text) /* This JSON says how to start the instance for a redelivery. */ \
	REQUEST_UPDATE_COLUMNS(NEXT, NEXT)
struct catalog_request { ROW_MEMBERS(REQUEST_COLUMNS) };
/* clang-format on */

int catalog_request_put(struct catalog *catalog, const struct catalog_request *row);
/* Writes REQUEST_UPDATE_COLUMNS. A row that is no longer pending loses its `start`. */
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

/* Replaces an event `redelivered` of the row's signal with the event `signal_unhandled`, which gets this detail. */
int catalog_redelivery_failed(struct catalog *catalog, const struct catalog_request *row, struct slice detail);
/* The table unhandled_signal has, for each workflow, the last instance that completed without handling a signal. With
 * `counts`, it also counts the signals, from 1 again if the last was before `since`. catalog_unhandled_put does nothing
 * unless the instance has completed or, with `counts`, was cancelled, or `deleted` is the time of its deletion. */
typedef void catalog_loss_visitor(void *context, struct slice workflow, uint64_t instance, uint64_t count);
int catalog_unhandled_put(struct catalog *catalog, uint64_t instance, bool counts, msec since, msec deleted);
int catalog_unhandled_since(struct catalog *catalog, msec since, catalog_loss_visitor *each, void *context);
/* The table abandoned_child counts in the same way the children that a function's end has cancelled. */
int catalog_abandoned_put(struct catalog *catalog, struct slice workflow, uint64_t instance, msec now, msec since);
int catalog_abandoned_since(struct catalog *catalog, msec since, catalog_loss_visitor *each, void *context);

/* clang-format off */
#define QUEUED_SIGNAL_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, name, name) NEXT(struct slice, key, name) NEXT(struct slice, value, name) \
	NEXT(uint64_t, seq, number) \
	NEXT(bool, is_settled, number) /* Its row of `request` decides what happens at the end of the instance. */
struct queued_signal { ROW_MEMBERS(QUEUED_SIGNAL_COLUMNS) };
/* clang-format on */

/* Calls `each` in the order of arrival, until that returns something other than 0. It may write to the catalog. */
int catalog_queued_signals(struct catalog *catalog, uint64_t instance, bool completes,
                           int (*each)(void *context, const struct queued_signal *signal), void *context);
/* Returns 1 if a signal has reached the instance and is no longer queued, or else 0 or an error. */
int catalog_has_received(struct catalog *catalog, uint64_t instance);
int catalog_first_seq(struct catalog *catalog, uint64_t instance, uint64_t *ret_seq);
/* Reads the wait that has returned this signal unread, if there is one. */
int catalog_signal_returned_by(struct catalog *catalog, uint64_t instance, uint64_t seq, uint64_t *ret_ref);
/* Appends the detail of the event `call`. */
int catalog_call_detail(struct catalog *catalog, uint64_t instance, uint32_t ref, struct buffer *out);

#endif
