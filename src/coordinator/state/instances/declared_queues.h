/* The queues of workflows that declare flow control. Private to the state machine. The functions return the catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_DECLARED_QUEUES_H
#define CLUSTERD_COORDINATOR_STATE_DECLARED_QUEUES_H

#include "coordinator/state/internal.h"
#include "workflow/code/start_rules.h"

/* Whether the runs of a debounce are serial and supersede each other. They do not in the entries of release 0.11. */
static inline bool debounces_are_serial(const struct machine *machine)
{
	return machine->version >= FEATURE_SERIAL_RUNS;
}

static inline bool flow_is_serial(const struct machine *machine, const struct start_rules *rules)
{
	return rules->debounce != 0 && debounces_are_serial(machine);
}

/* Returns how many instances of one value may run at a time, or 0 if there is no limit. */
uint32_t flow_concurrency(const struct machine *machine, const struct start_rules *rules);
/* Returns the rules for the new instances of a workflow, or NULL if its newest version declares no flow control. */
const struct start_rules *flow_rules(const struct definition *workflow);
/* Appends the name of the queue for these arguments, as in `Sync[acme]`. */
void declared_queue_name(const struct start_rules *rules, struct slice workflow, struct slice args, struct buffer *out);
/* Returns NULL for an ordinary queue. */
const struct start_rules *declared_queue_rules(const struct machine *machine, struct slice queue);

/* Records a delayed instance, so that a later start finds it. */
int declared_queue_announce(struct machine *machine, const struct running *running);
/* Finds the instances that are older than `id`, from the end of the queue to its front. `position` is 0 at first. */
int declared_queue_older(struct machine *machine, struct slice queue, uint64_t id, uint64_t *position,
                         uint64_t *ret_older);
int declared_queue_join(struct machine *machine, const struct start_rules *rules, const struct running *running);
/* Advances the queue when the timer of a queued instance fires. */
int declared_queue_wake(struct machine *machine, const struct start_rules *rules, const struct running *running);
int declared_queue_has_turn(struct machine *machine, uint64_t id, bool *ret_has_turn);
/* Gives turns as far as the limits allow. `ret_first` may be NULL, and is otherwise the first instance to get one, or 0. */
int declared_queue_advance(struct machine *machine, const struct start_rules *rules, struct slice queue,
                           uint64_t *ret_first);

#endif
