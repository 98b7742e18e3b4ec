/* What becomes of the signals that an instance has accepted and no wait has handled. Private to the state machine.
 *
 * Each gets the event `signal_unhandled`, and counts for the problem of that name when a wait drops it, or when its
 * instance completes or is cancelled. A failed instance keeps its queue instead, for a retry or a fork.
 * The functions return the catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_UNHANDLED_H
#define CLUSTERD_COORDINATOR_STATE_UNHANDLED_H

#include "catalog/tables/requests.h"
#include "coordinator/state/machine.h"

/* For an instance that is ending. `why` continues the sentence "the signal was not received, because". */
int signal_unhandled(struct machine *machine, uint64_t instance, struct slice name, const char *why);
/* For a function that goes on. */
int signal_dropped(struct machine *machine, struct running *running, struct slice name, const char *why);
/* The instance has ended, and no event may follow its last one. So this corrects the event `redelivered`. */
int signal_not_redelivered(struct machine *machine, const struct catalog_request *row, struct slice reason);
/* Reports what is left. Call it before the last event, when the rows of `request` have been settled. */
int unhandled_end(struct machine *machine, struct running *running, const char *state);
/* Reports the signals that a failed instance has kept, because it is being cancelled. */
int unhandled_cancel_failed(struct machine *machine, uint64_t id);
/* Call it before an instance is deleted. It counts the signals that a failed one has kept, unless a fork has them. */
int unhandled_delete(struct machine *machine, uint64_t id);
/* Sends a new fork the signals of these waits of its origin, each a uint32_t, and then the queued signals. */
int unhandled_pass_on(struct machine *machine, uint64_t origin, struct slice waits, struct running *fork,
                      struct error *error);

#endif
