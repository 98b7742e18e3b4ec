/* Decides whose turn it is in a queue. Private to the state machine. The functions return the catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_QUEUES_H
#define CLUSTERD_COORDINATOR_STATE_QUEUES_H

#include "coordinator/state/internal.h"

/* For an instance that is in the queue. */
int queue_has_turn(struct machine *machine, struct slice queue, uint64_t id, bool *ret_has_turn);
/* Takes an instance out of its queue. `ret_next` is the instance that gets its turn by that, or 0. */
int queue_take_out(struct machine *machine, struct slice queue, uint64_t id, uint64_t *ret_next);
/* Applies the limits of a new version of a workflow to the instances that wait in its queues. */
int queues_follow_declaration(struct machine *machine, const struct definition *workflow);
int apply_queue_limit(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

#endif
