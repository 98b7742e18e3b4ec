/* Brings the cluster's time back to the clocks after they were ahead (coordinator/state/cluster/clock.h). The leader does so by
 * itself if that only undoes a recorded jump. Otherwise it cannot tell whether its clock was wrong before or is wrong
 * now, as after a boot without a real-time clock, so time goes on from where it was until an operator decides. */
#include "node/cluster/internal.h"

#define WRONG_MS 10000 /* a smaller difference is absorbed by letting time run slower */
#define SLACK_MS 60000 /* the clock may have been slightly ahead before its jump */

static msec time_ahead(const struct node *node)
{
	return node_time(node) - node_wall(node);
}

bool correction_pending(const struct node *node)
{
	return node->cluster->correction_term == raft_term(node->raft) &&
	       node->cluster->correction_index > machine_applied_index(node->machine);
}

int correction_prepare(struct node *node, Log__CorrectClock *ret_command, struct error *error)
{
	if (!clocks_agree(node, WRONG_MS))
		return error_set(error, ERR_CONFLICT,
		                 "the clock of the leader, %s, disagrees with the majority of servers; synchronize the "
		                 "clocks first",
		                 node->name);
	*ret_command = LOG_CORRECT_CLOCK(.time_ms = node_wall(node));
	node->cluster->correction_term = raft_term(node->raft);
	node->cluster->correction_index = raft_last_index(node->raft) + 1;
	return 0;
}

static bool undoes_jump(const struct node *node)
{
	msec ahead = time_ahead(node);
	msec jumped = machine_jumped_since(node->machine, node_wall(node));
	return ahead > WRONG_MS && jumped > 0 && ahead <= jumped + SLACK_MS;
}

void correction_turn(struct node *node)
{
	Log__Entry command = ENTRY_CORRECT_CLOCK();
	struct error error;
	if (correction_pending(node))
		return;
	/* An idle cluster commits an entry now and then, so that its idle time is not taken for a jump. */
	bool idle = node_time(node) - machine_time(node->machine) > machine_jump_threshold(node->machine) / 2 &&
	            raft_last_index(node->raft) == machine_applied_index(node->machine);
	if (undoes_jump(node) && correction_prepare(node, command.correct_clock, &error) == 0)
		node_propose(node, &command, true);
	else if (idle)
		node_propose(node, &ENTRY_NOOP(), true);
}

void correction_tell(const struct node *node, struct error *problem)
{
	if (!node->agent && time_ahead(node) > WRONG_MS)
		error_set(problem, ERR_CONFLICT,
		          "the cluster's time is %lld s ahead of this node's clock, which delays schedules and the "
		          "expiry "
		          "of tokens; set the clock if it is wrong, and otherwise run: clusterctl time correct",
		          (long long)time_ahead(node) / 1000);
}
