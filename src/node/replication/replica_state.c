/* The replica's state as the parts above it see it: leadership, time, the end of the log, and the catalog's open
 * transaction. Nothing here steps Raft. */
#include "node/replication/internal.h"

bool node_leads(const struct node *node)
{
	return node->leader && node->ready && node->host->clock.now(node->context) < raft_heard_until(node->raft);
}

bool node_only_server(const struct node *node)
{
	return node->leader && raft_configuration(node->raft)->count == 1;
}

uint64_t node_applied_index(const struct node *node)
{
	return machine_applied_index(node->machine);
}

msec node_time(const struct node *node)
{
	msec offset = machine_clock_offset(node->machine); /* of timestamps */
	return clock_time(&node->replica->clock, node_wall(node) + offset, node->host->clock.now(node->context)) -
	       offset;
}

void replica_clock_turn(struct node *node, msec now)
{
	clock_turn(&node->replica->clock, node_wall(node) + machine_clock_offset(node->machine), now);
}

void replica_raise_clock(struct node *node, uint64_t stamp)
{
	clock_raise(&node->replica->clock, stamp);
}

uint32_t versions_current(const struct node *node)
{
	uint32_t applied = (uint32_t)machine_version(node->machine);
	return node->replica->machine_raised > applied ? node->replica->machine_raised : applied;
}

void replica_raise_version(struct node *node, uint32_t version)
{
	node->replica->machine_raised = version;
}

const struct tail *replica_tail(const struct node *node)
{
	return &node->replica->tail;
}

void replica_entry_applied(struct node *node, size_t size)
{
	node->replica->unapplied_bytes -= size;
	node->replica->backpressure.just_applied += size;
}

bool replica_disk_busy(const struct node *node)
{
	return node->replica->disk_busy;
}

msec replica_election_timeout(const struct node *node)
{
	return node->replica->election_timeout;
}

msec replica_sync_ms(const struct node *node)
{
	const msec *times = node->replica->sync_times;
	return msec_earlier(times[0], msec_earlier(times[1], times[2]));
}

bool replica_urgent(const struct node *node)
{
	return node->replica->urgent;
}

bool replica_has_unwritten(const struct node *node)
{
	return node->replica->given < raft_last_index(node->raft);
}

bool replica_saving_vote(const struct node *node)
{
	return node->replica->saving_vote;
}

bool replica_caught_up(const struct node *node)
{
	return machine_applied_index(node->machine) > 0 &&
	       machine_applied_index(node->machine) >= node->replica->caught_up_at;
}

uint64_t replica_entries_missing(const struct node *node)
{
	uint64_t target = node->replica->caught_up_at;
	uint64_t applied = machine_applied_index(node->machine);
	return target != UINT64_MAX && target > applied ? target - applied : 0;
}

bool node_settled(const struct node *node)
{
	return !machine_is_open(node->machine) && !catalog_committing(node->catalog);
}

bool replica_await_commit(struct node *node)
{
	struct error error = {0};
	int code = catalog_commit_wait(node->catalog);
	if (code != 0) {
		error_set(&error, code, MACHINE_CANNOT_COMMIT, catalog_error(node->catalog));
		node_fail(node, &error);
	}
	return code == 0;
}

void node_settle(struct node *node)
{
	struct error error = {0};
	if (node->failed || (catalog_keeps_lock(node->catalog) && !replica_await_commit(node)))
		return;
	if (machine_is_open(node->machine)) {
		if (machine_commit(node->machine, &error) != 0) {
			node_fail(node, &error);
			return;
		}
		machine_trim(node->machine);
	}
	catalog_unlock(node->catalog);
}

void node_request_commit(struct node *node)
{
	if (node->host->catalog.commit == NULL)
		node_settle(node);
	else if (!node_settled(node))
		node->commit_wanted = true;
}
