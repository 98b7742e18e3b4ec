/* What people find in the log of a node about its cluster: who leads, and what keeps this node from its work. */
#ifndef CLUSTERD_DAEMON_TIDINGS_H
#define CLUSTERD_DAEMON_TIDINGS_H

#include "node/node.h"

/* All zero at first. */
struct tidings {
	uint64_t leader, term; /* as they were told */
	bool troubled;         /* when looked last */
	struct error told;     /* the last problem; code 0: none, or it is over */
	msec told_at;
	bool knows_offset;
	msec clock_offset;
};

/* At the end of each turn: a line when another leads, or the cluster's time was corrected. */
void tidings_turn(struct tidings *tidings, const struct node *node);
/* Now and then: a line for a problem that was there the last time, too, one a minute while only its numbers change, and one when all is
 * well again. */
void tidings_look(struct tidings *tidings, const struct node *node, msec now);

#endif
