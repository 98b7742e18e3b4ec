#include "node/cluster/cluster.h"

/* Health is that the applied index moves: a disk that hangs holds up all writes of a leader, while its loop runs on and the others hear
 * from it as before. */

#define STANDSTILL_MS 5000 /* longer than any sync of a disk that works */

void standstill_look(struct node *node, msec now)
{
	uint64_t applied = machine_applied_index(node->machine);
	uint64_t wanted = node->leader ? raft_last_index(node->raft) : raft_commit_index(node->raft);
	if (applied >= wanted || node->installing)
		node->standstill.since = MSEC_NEVER;
	else if (applied != node->standstill.at || node->standstill.since == MSEC_NEVER)
		node->standstill.since = now;
	node->standstill.at = applied;
}

msec standstill_time(const struct node *node)
{
	msec now = node->host->now(node->context);
	bool lasts = node->standstill.since != MSEC_NEVER && now - node->standstill.since >= STANDSTILL_MS;
	return lasts ? now - node->standstill.since : 0;
}
