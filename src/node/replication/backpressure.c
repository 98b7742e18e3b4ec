/* Keeps the leader's log from running ahead of what a majority takes. A fence is granted only after a commit, and that commit
 * waits for every entry before it. So bulk data enters the log only while less is unapplied than was recently applied. */
#include "node/replication/internal.h"

#define COMMIT_MS 500 /* what a commit may take, apart from syncs */
#define SYNCS 4
#define ALWAYS_BYTES (256u << 10)

static msec span_of(const struct node *node)
{
	return COMMIT_MS + SYNCS * replica_sync_ms(node);
}

void backpressure_proposed(struct node *node, const Log__Entry *command, size_t size)
{
	struct backpressure *state = &node->replica->backpressure;
	if (command_kind(command) != COMMAND_RESULTS)
		return;
	state->result_bytes += size;
	state->last_result = raft_last_index(node->raft) + 1;
}

void backpressure_applied(struct node *node)
{
	struct backpressure *state = &node->replica->backpressure;
	if (state->last_result <= machine_applied_index(node->machine))
		state->result_bytes = 0;
	if (state->just_applied < ALWAYS_BYTES / 8) /* not worth reading the clock */
		return;
	msec now = node->host->clock.now(node->context);
	msec span = span_of(node);
	/* A large entry may have been on its way for longer than the span. */
	msec took = now - state->applied.at > span ? now - state->applied.at : span;
	recent_bytes_add(&state->applied, state->just_applied * (uint64_t)span / (uint64_t)took, span, now);
	state->just_applied = 0;
}

bool backpressure_admits_bulk(const struct node *node)
{
	const struct replica *replica = node->replica;
	return replica->unapplied_bytes < ALWAYS_BYTES || raft_quorum(node->raft) == 1 ||
	       replica->unapplied_bytes < recent_bytes_get(&replica->backpressure.applied, span_of(node),
	                                                   node->host->clock.now(node->context));
}

/* Results have a share of their own, or waiting writes would take all the room. */
bool backpressure_admits_results(const struct node *node)
{
	return node->replica->backpressure.result_bytes < ALWAYS_BYTES || backpressure_admits_bulk(node);
}
