/* Stops a server whose committed log conflicts with the leader's. That happens when the other servers were rolled back to
 * an earlier state, so this one may have the only copy of acknowledged changes.
 *
 * Raft finds the conflict in the entries that it is sent. A snapshot has none, and would overwrite the catalog. So its first
 * chunk lists the terms of the entries that it covers, from the last one backwards. */
#include "node/replication/internal.h"

#include <inttypes.h>

void log_forks_stop(struct node *node)
{
	struct error error = {0};
	node_settle(node);
	error_set(&error, ERR_EXISTS,
	          "the log that this server has committed, up to entry %" PRIu64 ", conflicts with the leader's, as "
	          "when servers are restored from disk images of different times. Its data is kept: save that with "
	          "`clusterd --salvage FILE`, and then join with an empty data directory. See "
	          "docs/reference/recovery.md",
	          raft_commit_index(node->raft));
	node_on_log_conflict(node, &error);
}

void log_forks_describe_snapshot(struct node *node, Clusterd__Wire__RaftMessage *chunk)
{
	size_t count;
	const struct machine_term_run *runs = machine_term_runs(node->machine, &count);
	uint64_t end = chunk->snapshot->index + 1;
	chunk->runs = arena_alloc(&node->encoding, (count + 1) * sizeof(Clusterd__Wire__TermRun *));
	while (count > 0 && runs[count - 1].first >= end)
		count--;
	for (uint64_t size = 0; count > 0 && size <= UINT32_MAX; end = runs[--count].first) {
		Clusterd__Wire__TermRun *run = chunk->runs[chunk->n_runs++] = arena_alloc(&node->encoding, sizeof *run);
		size = end - runs[count - 1].first;
		clusterd__wire__term_run__init(run);
		run->count = size < UINT32_MAX ? (uint32_t)size : UINT32_MAX;
		run->term = runs[count - 1].term;
	}
}

bool log_forks_snapshot_conflicts(const struct node *node, const Clusterd__Wire__RaftMessage *chunk)
{
	uint64_t commit = raft_commit_index(node->raft);
	uint64_t term = 0;
	if (commit > chunk->snapshot->index || !raft_term_at(node->raft, commit, &term) || term == 0)
		return false;
	uint64_t distance = chunk->snapshot->index - commit;
	for (size_t i = 0; i < chunk->n_runs; distance -= chunk->runs[i++]->count) {
		if (distance < chunk->runs[i]->count)
			return chunk->runs[i]->term != term;
	}
	return false;
}
