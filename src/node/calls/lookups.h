/* The leader's look-ups of earlier results (coordinator/state/instances/reuse.h). For the files of this part.
 *
 * A call is looked up when it enters its window (backlog.h), and the dispatcher holds it meanwhile, like a paused one. A
 * call with `job` has no window: the state machine leaves it ready, and begins its job when the leader admits it. A hit
 * waits until its files are on a majority of the voters, and then goes through the sequencer. A call that is still ready
 * when its look-up ends, for whatever reason, runs. A hit with a Path counts only if this node finds that Path unchanged.
 *
 * A hit whose files have been deleted is set aside until the instance has no other look-up. A lookahead
 * (coordinator/state/instances/lookahead.h) then decides about all such hits. One that remains in doubt waits while other steps
 * of the instance run, and is considered again when one of them ends. If none runs, it counts as needed. */
#ifndef CLUSTERD_NODE_CALLS_LOOKUPS_H
#define CLUSTERD_NODE_CALLS_LOOKUPS_H

#include "coordinator/state/instances/reuse.h"
#include "node/node_internal.h"

struct lookups {
	struct lookup_group *groups;  /* by instance */
	TAILQ_HEAD(, lookup) waiting; /* for their search */
	size_t hit_bytes;             /* of the values that are not applied yet */
	uint64_t last_number;
	TAILQ_HEAD(, lookup_group) undecided; /* These wait for a lookahead. */
	struct lookahead *lookahead;          /* This is the latest one, or NULL. */
	uint64_t ahead_of;                    /* While it runs, this is its instance, and no search begins. */
};

void lookups_clear(struct node *node); /* also prepares them */
/* Begins the call's look-up if it needs one. Returns whether the call must wait for it. */
bool lookups_hold(struct node *node, const struct call *call);
void lookups_offer_job(struct node *node, const struct call *call); /* a ready call with `job` */
bool lookups_have(const struct node *node, const struct call *call);
void lookups_call_closed(struct node *node, uint64_t instance);
bool lookups_are_due(const struct node *node);
void lookups_run(struct node *node, long long until_us);

#endif
