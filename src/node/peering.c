#include "node/api/api.h"
#include "node/calls/calls.h"
#include "node/cluster/cluster.h"
#include "node/jobs/jobs.h"
#include "node/replication/replication.h"

#include "wire/frame.h"

/* What other nodes say, and to whom it goes. Who they are has been proved; what they say is believed only as far as it can be. */

static void contact_gained(struct node *node, uint64_t member)
{
	sites_peer_up(node, member);
	placing_peer_up(node, member);
}

static void contact_lost(struct node *node, uint64_t member, bool closed)
{
	sites_peer_down(node, member, closed);
	placing_peer_down(node, member);
}

void node_peer_path(struct node *node, uint64_t member, struct path_state state)
{
	if (node->failed)
		return;
	bool had = contact_has(node, member);
	contact_set_path(node, member, state);
	if (had && !contact_has(node, member))
		contact_lost(node, member, false);
	else if (!had && contact_has(node, member))
		contact_gained(node, member);
}

void node_peer_up(struct node *node, uint64_t member)
{
	if (node->failed)
		return;
	contact_set_connected(node, member, true);
	forward_peer_up(node, member);
	tokens_peer_changed(node, member);
	runner_peer_up(node, member);
	if (contact_has(node, member))
		contact_gained(node, member);
	tasks_peer_up(node, member);
	outbound_peer_up(node, member);
}

void node_peer_down(struct node *node, uint64_t member)
{
	if (node->failed)
		return;
	/* A connection that breaks says little. One that cannot be opened again suggests that the process is gone. */
	if (!node->agent && !contact_is_connected(node, member))
		replica_step(node, &(struct raft_event){.kind = RAFT_UNREACHABLE, .peer = member});
	/* Only the end of a direct connection that was answering suggests that the member has closed it. */
	bool closed = contact_has(node, member) && contact_path(node, member).relay == 0;
	contact_set_connected(node, member, false);
	bulk_peer_down(node, member);
	forward_peer_down(node, member);
	tokens_peer_changed(node, member);
	contact_lost(node, member, closed);
	cluster_doubt(node, member);
}

void node_peer_message(struct node *node, uint64_t member, int frame_type, uint32_t stream,
                       const ProtobufCMessage *message, struct slice payload)
{
	if (node->failed)
		return;
	if (old_nodes_refuse_frame(node, member)) {
		node->counts.messages_refused++;
		return;
	}
	switch (frame_type) {
	case FRAME_RAFT:
		/* A founder that took entries before it knows the group would never hear who began it. */
		if (cluster_entered(node))
			replica_message(node, member, (const Clusterd__Wire__RaftMessage *)message, payload);
		else
			node->counts.messages_refused++;
		break;
	case FRAME_FORWARD:
	case FRAME_FORWARDED:
	case FRAME_FORWARD_CANCEL:
		forward_message(node, member, frame_type, stream, message, payload);
		break;
	case FRAME_PIECE:
		bulk_take_piece(node, member, payload, node_peer_message);
		break;
	case FRAME_PIECE_ACK:
		bulk_take_acknowledgement(node, member, payload);
		break;
	case FRAME_PRESENCE:
		presence_heard(node, (const Clusterd__Wire__Presence *)message);
		break;
	case FRAME_TOKENS:
		tokens_message(node, member, (const Clusterd__Wire__Tokens *)message);
		break;
	case FRAME_SURVEY:
	case FRAME_PLACES:
	case FRAME_ASSIGNMENT:
	case FRAME_ABANDON:
	case FRAME_RESULT:
	case FRAME_RESULT_TAKEN:
	case FRAME_HEARTBEAT:
		frames_take(node, member, frame_type, message, payload);
		break;
	case FRAME_FETCH:
		supply_asked(node, member, (const Clusterd__Wire__Fetch *)message);
		break;
	case FRAME_FETCHED:
		supply_got(node, (const Clusterd__Wire__Fetched *)message, payload);
		break;
	case FRAME_TASKS:
		tasks_take(node, member, (const Clusterd__Wire__Tasks *)message);
		break;
	case FRAME_TASK_REPORTS:
		placing_reports(node, member, (const Clusterd__Wire__TaskReports *)message, payload);
		break;
	case FRAME_SET_BACK:
		standing_told(node, member, payload);
		break;
	case FRAME_GOSSIP:
		outbound_take_frame(node, member, stream, payload);
		break;
	case FRAME_FORM:
		forming_message(node, member, (const Clusterd__Wire__Form *)message);
		break;
	default:
		node->counts.messages_refused++;
		break;
	}
}
