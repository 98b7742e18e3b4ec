/* The deadline of a whole instance. Private to the state machine. The functions without a `struct error` return the
 * catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_DEADLINES_H
#define CLUSTERD_COORDINATOR_STATE_DEADLINES_H

#include "catalog/tables/instance_options.h"
#include "coordinator/state/internal.h"

#define DEADLINE_ERROR "deadline exceeded"

/* Counts from now, or from the end of the instance's delay. A duration of 0 does nothing. */
int deadline_set(struct machine *machine, const struct running *running, msec duration);
/* Gives a retried instance its whole duration again. */
int deadline_restart(struct machine *machine, const struct running *running);
/* Handles the timer DEADLINE_TIMER. */
int deadline_fire(struct machine *machine, struct running *running, struct error *error);
/* Removes the timer of an instance that finishes, and tells whether the deadline has cancelled it. */
int deadline_finish(struct machine *machine, const struct running *running, bool *ret_exceeded);

#endif
