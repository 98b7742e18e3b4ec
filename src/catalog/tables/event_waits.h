/* Finds the receivers of an event.
 *
 * The open waits are rows of pi_call. The table event_listener has each name and key for which an unfinished or failed
 * instance has waited (see event_log.h). The functions for listeners here serve the log entries of state machine 12. For
 * those, `wait_seq` is the position in the history of the latest such wait, or 0 after the instance has missed an event.
 * The table event_subscriber has the program that last declared each workflow with events, and
 * program_run has the order of the runs of each program. */
#ifndef CLUSTERD_CATALOG_EVENT_WAITS_H
#define CLUSTERD_CATALOG_EVENT_WAITS_H

#include "catalog/catalog.h"

/* An event as its waits name it: the prefix of the namespace, the name of the signal, and the result of signal_key. */
struct event_address {
	struct slice prefix, signal, key;
};

/* Stores the instance of each open wait, in ascending order. Returns their number, which is at most `max`, or an ERR_. */
int catalog_event_waits(struct catalog *catalog, struct event_address event, uint32_t max, uint64_t *ret_instances);

int catalog_listener_put(struct catalog *catalog, uint64_t instance, struct event_address event, uint64_t wait_seq);
/* Returns 1 if the instance has missed an event, or else 0 or an ERR_. */
int catalog_listener_missed(struct catalog *catalog, uint64_t instance, struct event_address event);
/* Stores the listeners without an open wait that have missed nothing, and returns their number or an ERR_. If there are
 * more than `max`, those whose last wait is oldest are recorded as having missed the event. The array needs max + 1 items. */
int catalog_listeners_choose(struct catalog *catalog, struct event_address event, uint32_t max,
                             uint64_t *ret_instances);
/* Makes an instance listen for the events of its waits from `first_ref` on, except for those with `denied_key`. */
int catalog_listeners_restore(struct catalog *catalog, uint64_t instance, uint32_t first_ref, struct slice prefix,
                              uint64_t wait_seq, struct slice denied_key);
/* The instance `to` must not be a listener yet. */
int catalog_listeners_move(struct catalog *catalog, uint64_t from, uint64_t to);
/* This also deletes the events in the instance's queue of signals. */
int catalog_listeners_delete(struct catalog *catalog, uint64_t instance);

/* Makes `run` the latest one of the program, and forgets all but the last `kept` runs. */
int catalog_run_put(struct catalog *catalog, struct slice program, struct slice run, uint32_t kept);
/* Returns 1 if a later run has succeeded this one, or else 0 or an ERR_. */
int catalog_run_is_outdated(struct catalog *catalog, struct slice program, struct slice run);

int catalog_subscriber_put(struct catalog *catalog, struct slice workflow, struct slice program, struct slice run);
/* Marks the workflows of a program as dropped, except for those of this run. An empty `run` excepts none. */
int catalog_subscribers_drop(struct catalog *catalog, struct slice program, struct slice run);
/* Returns 1 if the workflow is marked as dropped, or else 0 or an ERR_. */
int catalog_subscriber_dropped(struct catalog *catalog, struct slice workflow);

#endif
