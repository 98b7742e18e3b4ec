/* On a nearly full disk, the leader runs only as many steps as it has room to record. A result cannot be refused, and a
 * failed write would stop the node. Each result is assumed to be as large as the largest argument or result since the
 * node began to reject new work. */
#include "node/calls/internal.h"

/* The log and two rows of the catalog hold a result. The rows pass through the WAL beside their arguments, and a reader
 * can keep the WAL from being used again. */
#define RESULT_COPIES 9

void result_room_note(struct node *node, size_t size)
{
	if (node->refusal != NULL && size > node->largest_value)
		node->largest_value = size;
}

bool result_room_is_short(const struct node *node)
{
	if (node->room == NODE_ROOM_AMPLE || node->room == NODE_ROOM_EXHAUSTED)
		return node->room == NODE_ROOM_EXHAUSTED;
	uint64_t pending = (uint64_t)dispatch_running(node->calls->dispatch) + node_calls_unrecorded_results(node);
	return (pending + 1) * node->largest_value * RESULT_COPIES > node->spare_bytes;
}

bool result_room_allows_step(const struct node *node)
{
	/* The free space does not yet show what unapplied entries will take. */
	if (node->room == NODE_ROOM_SCARCE && machine_applied_index(node->machine) < raft_commit_index(node->raft))
		return false;
	return !result_room_is_short(node);
}
