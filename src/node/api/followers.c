#include "node/api/request.h"

#include <string.h>

/* Who follows the state of this node, or the members as it sees them, whether there is a leader or not. As with keys, a question is
 * answered once, and the next one has the number of what was told: so nothing piles up for who does not read. */

void followers_answer(struct node *node, uint64_t connection, uint32_t stream, bool members)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Text text = CLUSTERD__WIRE__TEXT__INIT;
	text.seen = node->api->told.seen;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
	response.text = &text;
	buffer_clear(&node->scratch);
	if (members)
		cluster_print_members(node, node_leader(node), &node->scratch);
	else
		status_print(node, &node->scratch);
	node_respond(node, connection, stream, &response, buffer_slice(&node->scratch));
}

void request_follow(const struct request *request, bool members, uint64_t seen)
{
	if (seen != 0 && seen == request->node->api->told.seen)
		request_wait(request, WAIT_CHANGE, members, 0, 0);
	else
		followers_answer(request->node, request->connection, request->stream, members);
}

void followers_turn(struct node *node)
{
	struct api *api = node->api;
	const char *state = status_state(node);
	uint64_t leader = node_leader(node);
	uint64_t term = node_leader_term(node);
	uint64_t configuration = raft_configuration(node->raft)->index;
	struct waiter waiter;
	if (!api->told.members_changed && strcmp(state, api->told.state) == 0 && leader == api->told.leader &&
	    term == api->told.term && configuration == api->told.configuration)
		return;
	api->told.members_changed = false;
	api->told.state = state;
	api->told.leader = leader;
	api->told.term = term;
	api->told.configuration = configuration;
	api->told.seen++;
	while (waiters_take_any(node->waiters, WAIT_CHANGE, &waiter))
		followers_answer(node, waiter.connection, waiter.stream, waiter.first != 0);
}

void followers_members_changed(struct node *node)
{
	node->api->told.members_changed = true;
}
