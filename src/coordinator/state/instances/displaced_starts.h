/* Keeps the arguments of starts that were debounced or skipped. Private to the state machine. The functions return the
 * catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_DISPLACED_STARTS_H
#define CLUSTERD_COORDINATOR_STATE_DISPLACED_STARTS_H

#include "coordinator/state/instances/starts.h"

/* Remembers the arguments of `origin` if that start is skipped, and otherwise those of the instance, which it replaces. */
int displaced_remember(struct machine *machine, struct running *running, const struct instance_origin *origin,
                       bool is_skipped);
/* Call it when a worker has accepted the arguments of the instance, and when the instance finishes. */
int displaced_forget(struct machine *machine, struct running *running);
/* Call it when a worker has rejected the arguments. If the instance remembers others, it gets the next of those, and
 * `ret_rejected` is a new instance with the rejected ones, which the caller must fail. Otherwise it is NULL. */
int displaced_restore(struct machine *machine, struct running *running, struct running **ret_rejected);

#endif
