/* What the state machine reads and writes when it forks an instance. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_FORKS_H
#define CLUSTERD_CATALOG_FORKS_H

#include "catalog/catalog.h"

int catalog_fork_put(struct catalog *catalog, uint64_t instance, uint64_t origin);
/* The oldest fork of the instance or of one of its ancestors; 0: none. */
int catalog_fork_of_line(struct catalog *catalog, uint64_t instance, uint64_t *ret_fork);
/* The oldest instance that has taken over the work of one that has ended without a result; 0: none. It is unfinished or
 * has completed. It either descends from that one by forks, or is otherwise related to it by forks and was forked or retried
 * after that one had ended. Taking over the work of a parent includes that of its children. */
int catalog_fork_in_force(struct catalog *catalog, uint64_t instance, uint64_t *ret_fork);
/* Appends, each as a uint64_t, the descendants that have a key and have ended without a result. */
int catalog_failed_descendants(struct catalog *catalog, uint64_t instance, struct buffer *out);
/* Appends, each as a uint64_t, the children from `first_ref` on that are neither detached nor completed, and their children
 * of that kind. */
int catalog_incomplete_descendants(struct catalog *catalog, uint64_t instance, uint32_t first_ref, struct buffer *out);
/* Returns 1 if the instance has called an undo or a finally, or if its function has been told of a cancellation. */
int catalog_has_cleaned_up(struct catalog *catalog, uint64_t instance);

/* clang-format off */
#define FORK_EVENT_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, kind, text) \
	NEXT(uint32_t, ref, number) \
	NEXT(struct slice, detail, text) \
	NEXT(msec, time_ms, number) \
	NEXT(uint64_t, seq, number)
struct catalog_fork_event { ROW_MEMBERS(FORK_EVENT_COLUMNS) };
/* clang-format on */

/* Calls `each` in order for the events from `seq` on that open or close the calls from `first_ref` to `last_ref`, and for
 * the events `begin` and `cancel_raised`. */
int catalog_fork_events(struct catalog *catalog, uint64_t instance, uint64_t seq, uint32_t first_ref, uint32_t last_ref,
                        void (*each)(void *context, const struct catalog_fork_event *event), void *context);

#endif
