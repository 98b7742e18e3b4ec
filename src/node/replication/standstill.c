#include "node/replication/internal.h"

/* Health is that the applied index moves: a disk that hangs holds up all writes of a leader, while its loop runs on and the others hear
 * from it as before. */

#define STANDSTILL_MS 5000 /* beyond the two syncs that an entry may have to wait for */

void standstill_look(struct node *node, msec now)
{
	struct replica *replica = node->replica;
	uint64_t applied = machine_applied_index(node->machine);
	uint64_t wanted = node->leader ? raft_last_index(node->raft) : raft_commit_index(node->raft);
	if (applied >= wanted || node->installing)
		replica->standstill.since = MSEC_NEVER;
	else if (applied != replica->standstill.at || replica->standstill.since == MSEC_NEVER)
		replica->standstill.since = now;
	replica->standstill.at = applied;
}

msec standstill_time(const struct node *node)
{
	const struct replica *replica = node->replica;
	msec now = node->host->clock.now(node->context);
	msec limit = STANDSTILL_MS + 2 * replica_sync_ms(node);
	bool lasts = replica->standstill.since != MSEC_NEVER && now - replica->standstill.since >= limit;
	return lasts ? now - replica->standstill.since : 0;
}
