#include "node/cluster/internal.h"

/* A node that is about to go, for good or to be started again, hands over first what it leads.
 *
 * Several that leave for good at once must not take the quorum along (INVARIANTS, 37b): who has a vote says by gossip that it is to leave,
 * and goes once the leader has taken its vote, one after another (roster.c). It is still told the log then, and so hears that this is
 * committed.
 *
 * The client closes the node's store for a minute before it asks, and opens it again if the request fails. So the node
 * leaves only while the request is pending. Otherwise it would take the store's later writes with it. */

#define LEAVE_AGAIN_MS 100
#define LEAVE_HEARD_MS 300 /* after this the leader knows who leaves, and gives it no vote */
#define LEAVE_REPEAT_MS 3000 /* a request that is repeated within this time continues the handover */
#define LEAVE_STORE_MS 45000 /* less than FROZEN_MS in extensions/store/handover.c */

static bool can_hand_over(const struct node *node)
{
	return node->leader && cluster_voters(node).count > 1;
}

/* Of several that leave at once none gets the lead from another: it would be handed to and fro. */
static void hand_over(struct node *node)
{
	uint64_t successor = roster_successor(node, false);
	if (raft_transferee(node->raft) == 0 && (successor != 0 || !node->cluster->leave.leaving))
		replica_step(node, &(struct raft_event){.kind = RAFT_TRANSFER, .peer = successor});
}

bool leaving_allowed(const struct node *node, struct error *error)
{
	struct cluster_voters voters = cluster_voters(node);
	uint32_t others = voters.count - voters.self;
	if (!voters.self || cluster_spares_one(node))
		return true;
	if (others == 0)
		error_set(error, ERR_INVALID, "%s is the last voter; the cluster cannot run without it", node->name);
	else /* of one that has left it is soon heard that its vote is gone: then it may be asked again */
		error_set(error, voters.left ? ERR_BUSY : ERR_CONFLICT,
		          "without %s the cluster would have no quorum: %u of the %u other voters are alive, and %u "
		          "are needed; restart the failed voters%s",
		          node->name, voters.live - 1, others, others / 2 + 1,
		          voters.live > voters.count / 2
		                  ? ", or first remove those that will not return (clusterctl member remove NAME)"
		                  : ". If they are permanently lost, see docs/operations/recovery.md");
	return false;
}

void leaving_begin(struct node *node, msec timeout)
{
	struct leave *leave = &node->cluster->leave;
	msec now = node->host->clock.now(node->context);
	if (!leave->requested) {
		leave->requested_at = now;
		leave->expires_at = MSEC_NEVER;
	}
	if (timeout != 0)
		leave->expires_at = msec_earlier(leave->expires_at, now + timeout);
	leave->leaving = leave->requested = true;
	leave->leave_at = now + (cluster_is_seated(node, node->id) ? LEAVE_HEARD_MS : 0);
	cluster_set(node, KEY_LEAVING, "1");
}

void leaving_cancel(struct node *node)
{
	struct leave *leave = &node->cluster->leave;
	struct error error;
	error_set(&error, ERR_TIMEOUT, "%s stays, because it has not handed over its %s in time; repeat the command",
	          node->name, leave->hands_over ? "stored files" : "vote");
	leave->requested = false;
	leave->expires_at = node->host->clock.now(node->context) + LEAVE_REPEAT_MS;
	node_on_leave_refused(node, &error);
}

static bool request_has_expired(const struct node *node, msec now)
{
	const struct leave *leave = &node->cluster->leave;
	bool has_store = copies_own(node).store > REPLICA_UNLOADED;
	return now >= leave->expires_at || (has_store && now >= leave->requested_at + LEAVE_STORE_MS);
}

static void stay(struct node *node, const struct error *error)
{
	node->cluster->leave.leaving = node->cluster->leave.requested = node->cluster->leave.hands_over = false;
	cluster_set(node, KEY_LEAVING, "0");
	node_on_leave_refused(node, error);
}

struct file_handover leaving_hand_over_files(struct node *node, bool begin)
{
	if (node->host->calls.hand_over_files == NULL)
		return (struct file_handover){.done = true};
	return node->host->calls.hand_over_files(node->context, begin);
}

/* This follows the loss of the vote, so no new file counts on this node. It begins again whenever the voters change:
 * one that leaves at the same time may have listed its own files before these arrived. */
static bool files_are_safe(struct node *node)
{
	struct leave *leave = &node->cluster->leave;
	uint64_t index = raft_configuration(node->raft)->index;
	bool begin = !leave->hands_over || leave->handover_index != index;
	if (!node->agent && node_applied_index(node) < index)
		return false;
	leave->hands_over = true;
	leave->handover_index = index;
	const struct file_handover handover = leaving_hand_over_files(node, begin);
	if (handover.failure.code != 0)
		stay(node, &handover.failure);
	return handover.done && handover.failure.code == 0;
}

static void finish(struct node *node)
{
	if (cluster_voters(node).self || raft_configuration(node->raft)->index > raft_commit_index(node->raft))
		return;
	if (!files_are_safe(node))
		return;
	node->cluster->leave.leave_said = true;
	node_on_left(node);
	cluster_say_left(node);
}

void leaving_turn(struct node *node, msec now)
{
	struct leave *leave = &node->cluster->leave;
	struct error error = {0};
	if ((!leave->leaving && !node->draining) || leave->leave_said || now < leave->leave_at)
		return;
	leave->leave_at = now + LEAVE_AGAIN_MS;
	if (leave->requested && request_has_expired(node, now))
		leaving_cancel(node);
	if (leave->leaving && (now >= leave->expires_at || !leaving_allowed(node, &error)))
		stay(node, &error);
	else if (can_hand_over(node))
		hand_over(node);
	else if (leave->requested)
		finish(node);
}

msec leaving_deadline(const struct node *node)
{
	const struct leave *leave = &node->cluster->leave;
	bool goes = (leave->leaving && !leave->leave_said) || (node->draining && can_hand_over(node));
	return goes ? leave->leave_at : MSEC_NEVER;
}

bool leaving_announced(const struct node *node)
{
	return node->cluster->leave.leave_said;
}
