#include "base/error.h"
#include "election/raft_internal.h"

/* Whether most of its voters have answered this leader lately. A configuration counts from when it is in the log, and only its own
 * quorum can undo it: one that leaves the votes with the dead is the end of the group. */
static bool quorum_answers(const struct raft *raft, const struct raft_configuration *configuration)
{
	uint32_t count = configuration_is_voter(configuration, raft->id);
	for (size_t i = 0; i < raft->peer_count; i++) {
		const struct progress *peer = &raft->peers[i];
		bool answers = peer->match > 0 && raft->now - peer->heard_at < raft->election_ms;
		count += answers && configuration_is_voter(configuration, peer->id);
	}
	return count >= configuration_quorum(configuration);
}

/* One server at a time, so that the majorities before and after overlap; and only after an entry of the own term is committed,
 * since an uncommitted change of an earlier leader may come to life again otherwise (§4.1, and its correction). */
int change_begin(struct raft *raft, const struct raft_change *change)
{
	struct raft_configuration configuration;
	if (raft->role != RAFT_LEADER)
		return ERR_NOT_LEADER;
	if (!term_is_committed(raft) || latest(raft)->index > raft->commit_index || raft->transferee != 0)
		return ERR_BUSY;
	int result = configuration_change(latest(raft), change, &configuration);
	if (result != 0)
		return result;
	/* A learner that lags would hold up every commit for which its vote is needed (§4.2.1). */
	const struct progress *peer = find_peer(raft, change->member);
	if (change->kind == RAFT_PROMOTE && (peer == NULL || !progress_keeps_up(peer, raft->now, raft->election_ms)))
		return ERR_BUSY;
	if (!quorum_answers(raft, &configuration))
		return ERR_BUSY;
	log_terms_append(&raft->log, raft->term, 1);
	configuration.index = raft->log.last_index;
	configurations_add(&raft->configurations, &configuration);
	replication_members(raft);
	raft->effects.append_configuration = latest(raft);
	return 0;
}
