/* Applies the events in the stored log entries of state machine 12. Later ones use functions/code_events.h.
 *
 * From its first wait for a name and a key until it completes or is cancelled, an instance is a listener of those events.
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

struct copied_event {
	struct machine *machine;
	const Log__Entry *command;
	struct event_address address;
	const uint64_t *waits; /* This has the instance of each open wait, in ascending order. */
	size_t wait_count, subscriber_count;
};

/* Sends the event to its open waits, and to the other listeners as far as the limits of an event leave room for them. */
int listeners_deliver(const struct copied_event *event, uint32_t *woken, struct error *error);
/* A new fork listens in the place of its origin, and has missed the events that its origin has missed. */
int listeners_take_over(struct machine *machine, uint64_t origin, struct running *fork);
/* A retried or forked instance listens for the events that the waits in its journal name. */
int listeners_resume(struct machine *machine, struct running *running);

#endif
