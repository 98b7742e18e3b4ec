/* Applies the flow control that a workflow declares to a start. Private to the state machine. */
#ifndef CLUSTERD_COORDINATOR_STATE_FLOW_CONTROL_H
#define CLUSTERD_COORDINATOR_STATE_FLOW_CONTROL_H

#include "coordinator/state/instances/starts.h"

/* The instance that takes the place of a new one. */
struct stand_in {
	uint64_t id;  /* If this is 0, the caller must insert a new instance next. */
	bool skipped; /* The start was skipped, and not debounced. */
};

/* Fails if the options of a start conflict with the declaration. */
int flow_check(const struct machine *machine, const struct instance_origin *origin, struct error *why);
/* Sets `why` if `parent`, or an instance that awaits it, holds a place that the child may need. `holder` is the instance
 * that has the child's key, or 0. Returns the catalog's code. */
int flow_check_ancestors(struct machine *machine, const struct instance_origin *origin, uint64_t parent,
                         uint64_t holder, struct error *why);
/* Whether a start must take the key from `holder`, because the start is debounced and `holder` has begun. */
bool flow_follows(const struct instance_origin *origin, const struct running *holder);
/* Gives `holder` the arguments of a debounced start, unless that start belongs to another queue. */
int flow_debounce(struct machine *machine, struct running *holder, const struct instance_origin *origin);
/* Takes the key from `previous` for the instance of `origin`, which the caller must insert next. */
int flow_take_key(struct machine *machine, const struct instance_origin *origin, uint64_t previous);
/* These return the catalog's code. The first changes nothing. The second debounces the instance that the first finds, or
 * else delays `origin`. */
int flow_find(struct machine *machine, const struct instance_origin *origin, struct stand_in *ret_stand_in);
int flow_admit(struct machine *machine, struct instance_origin *origin, struct stand_in *ret_stand_in);
/* Call it when a new instance would join its queue. If it replaces older ones, this sets `ret_replaces` and takes over. */
int flow_replace(struct machine *machine, struct running *running, bool *ret_replaces);
/* Call this when a worker has accepted the arguments of a replacement. It cancels the older instances, and queues the new one. */
int flow_accepted(struct machine *machine, struct running *running);
/* Call this when an instance finishes. It forgets the displaced starts, and records which instances were replaced. */
int flow_finished(struct machine *machine, struct running *running);
/* Returns the queue that a retry must join if the instance predates the flow control, and otherwise NULL. It may set a refusal. */
struct text *flow_queue_of_retry(const struct machine *machine, const struct instance_origin *old,
                                 struct answer *ret_answer);
/* Sets a refusal if a retry or a fork of the instance `id` could overwrite the work of a later start. */
int flow_check_rerun(struct machine *machine, const struct instance_origin *old, uint64_t id,
                     struct answer *ret_answer);
/* Starts an instance for an event or a failure. The id in `ret_stand_in` is 0 if the instance is a new one. */
int flow_start(struct machine *machine, struct instance_origin *origin, struct stand_in *ret_stand_in);

#endif
