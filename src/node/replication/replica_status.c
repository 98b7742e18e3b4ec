/* The fields of `status` that describe the log and Raft. api/status.c decides their order. */
#include "node/replication/internal.h"

static uint64_t lease_left(const struct node *node)
{
	msec end = raft_lease_end(node->raft);
	msec left = end - node->host->clock.now(node->context);
	return end != MSEC_NEVER && left > 0 ? (uint64_t)left : 0; /* by itself a node needs none */
}

void replica_status_indexes(const struct node *node, struct buffer *out)
{
	status_number(out, "last_index", raft_last_index(node->raft));
	status_number(out, "commit_index", raft_commit_index(node->raft));
	status_number(out, "applied_index", machine_applied_index(node->machine));
	status_number(out, "machine_version", machine_version(node->machine));
}

void replica_status_backlog(const struct node *node, struct buffer *out)
{
	status_number(out, "apply_lag", raft_commit_index(node->raft) - machine_applied_index(node->machine));
	status_number(out, "log_queue", raft_last_index(node->raft) - machine_applied_index(node->machine));
	status_number(out, "catalog_wal_bytes", catalog_wal_size(node->catalog));
	status_number(out, "catalog_commit_waits", catalog_commit_waits(node->catalog));
}

void replica_status_raft(const struct node *node, struct buffer *out)
{
	status_number(out, "elections", raft_counts(node->raft)->elections);
	status_number(out, "pre_votes", raft_counts(node->raft)->pre_votes);
	status_number(out, "times_leader", node->counts.elections);
	status_number(out, "times_cut_off", raft_counts(node->raft)->cut_off);
	status_text(out, "raft_role", raft_role_name(raft_role(node->raft)));
	status_number(out, "quorum", raft_quorum(node->raft));
	status_number(out, "lease_ms", lease_left(node));
	status_number(out, "election_timeout_ms", (uint64_t)node->replica->election_timeout);
	status_number(out, "snapshots_installed", raft_counts(node->raft)->snapshots);
	status_number(out, "raft_messages_refused", raft_counts(node->raft)->refused + node->counts.messages_refused);
	status_number(out, "raft_messages_stale", raft_counts(node->raft)->stale);
	status_number(out, "members_set_back", node->counts.set_back);
}

void replica_status_writes(const struct node *node, struct buffer *out)
{
	status_number(out, "log_entries", node->counts.entries);
	status_number(out, "log_batches", node->counts.batches);
	status_number(out, "log_sync_ms", (uint64_t)replica_sync_ms(node));
}
