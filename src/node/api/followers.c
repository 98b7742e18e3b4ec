#include "node/cluster/cluster.h"
#include "node/api/request.h"

#include <string.h>

/* Who follows the state of this node, or the members as it sees them, whether there is a leader or not. As with keys, a question is
 * answered once, and the next one has the number of what was told: so nothing piles up for who does not read. */

void followers_answer(struct node *node, uint64_t connection, uint32_t stream, bool members)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Text text = CLUSTERD__WIRE__TEXT__INIT;
	text.seen = node->told.seen;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
	response.text = &text;
	buffer_clear(&node->scratch);
	if (members)
		cluster_print_members(node, &node->scratch);
	else
		status_print(node, &node->scratch);
	node_respond(node, connection, stream, &response, buffer_slice(&node->scratch));
}

void request_follow(const struct request *request, bool members, uint64_t seen)
{
	if (seen != 0 && seen == request->node->told.seen)
		request_wait(request, WAIT_CHANGE, members, 0, 0);
	else
		followers_answer(request->node, request->connection, request->stream, members);
}

void followers_turn(struct node *node)
{
	const char *state = status_state(node);
	uint64_t leader = node_leader(node);
	uint64_t term = node_leader_term(node);
	uint64_t configuration = raft_configuration(node->raft)->index;
	struct waiter waiter;
	if (!node->told.members_changed && strcmp(state, node->told.state) == 0 && leader == node->told.leader &&
	    term == node->told.term && configuration == node->told.configuration)
		return;
	node->told.members_changed = false;
	node->told.state = state;
	node->told.leader = leader;
	node->told.term = term;
	node->told.configuration = configuration;
	node->told.seen++;
	while (waiters_take_any(node->waiters, WAIT_CHANGE, &waiter))
		followers_answer(node, waiter.connection, waiter.stream, waiter.first != 0);
}
