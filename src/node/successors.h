/* Removes members that have been replaced, for the option remove-replaced. It needs no replicated state, because gossip carries two facts.
 *
 * A node says that discovery has listed it. Only such a member can be "no longer listed", so one that discovery never knew is kept.
 * A node that has just joined for the first time names one failed member as its predecessor, so that it replaces no more than one.
 * The leader removes a predecessor that has been down for the delay, unless it holds data. Whatever gossip loses, a member stays. */
#ifndef CLUSTERD_NODE_SUCCESSORS_H
#define CLUSTERD_NODE_SUCCESSORS_H

#include "base/time.h"

#include <stddef.h>
#include <stdint.h>

struct node;

struct successors {
	msec delay;
	bool is_new;          /* The node belonged to no cluster when it started. */
	msec joined_at;       /* It is 0 until the node has joined. */
	uint64_t predecessor; /* It is 0 while the node names none. */
};

/* `listed` has all addresses of a complete answer of discovery. Returns the name of the member that this node has removed, which is
 * valid until its next turn, or nullptr. */
const char *successors_review(struct successors *state, struct node *node, const char *const *listed, size_t count);

#endif
