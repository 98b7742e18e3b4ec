/* From its first wait for a name and a key until it completes or is cancelled, an instance is a listener of those events.
 * It keeps the ones that no wait takes in its queue of signals. A failed instance stays a listener until it is forked or
 * deleted. Private to the state machine. The functions return the catalog's code.
 *
 * Most listeners never wait again, so keeping an event must neither refuse it nor cause a report. A listener that cannot
 * keep an event is marked instead, and keeps no further ones. The first wait that finds its queue empty then fails. */
#ifndef CLUSTERD_COORDINATOR_STATE_LISTENERS_H
#define CLUSTERD_COORDINATOR_STATE_LISTENERS_H

#include "catalog/tables/event_waits.h"
#include "coordinator/state/internal.h"

/* A wait for an event has been opened and looked up in the queue. This may fail the wait. */
int listener_wait(struct machine *machine, struct call *wait);
/* Returns 1 if the instance can keep an event of this size. Otherwise it marks the listener, and returns 0. */
int listener_has_room(struct machine *machine, uint64_t instance, struct event_address event, size_t size);
/* Keeps an event for a listener that has finished, if it has failed and has room. */
int listener_keep_for_retry(struct machine *machine, uint64_t instance, struct event_address event, struct slice value,
                            struct slice types);
/* A new fork listens in the place of its origin, and has missed the events that its origin has missed. */
int listeners_take_over(struct machine *machine, uint64_t origin, struct running *fork);
/* A retried or forked instance listens for the events that the waits in its journal name. */
int listeners_resume(struct machine *machine, struct running *running);

#endif
