/* Keeps the copy of a running member out. When an unknown process connects under a member's id, its connection is not
 * read until this node has dialed the member's known address. It is refused only if another process of that member
 * responds there, which cannot happen after a restart or a change of address. A starting node sends no datagram before
 * it has had a connection, so neither gossip nor Raft hears of a copy.
 *
 * A member that cannot be dialed is checked through a tunnel, which only the process that is already connected can open. */
#include "daemon/transport/peers_internal.h"

#define CHECK_MS 2000 /* a member whose former address is silent rejoins this much later */

void copies_check(struct link *link, struct peer *peer)
{
	msec now = loop_now(link->peers->loop);
	struct link *check = peer_connection_create(link->peers, peer->address, NULL, now);
	check->relay = path_is_relayed(&peer->path) ? peer->path.state.relay
	                                            : path_route(&link->peers->paths, &peer->path);
	check->member = check->relay != 0 ? peer->id : 0;
	check->hopeless = check->relay == 0 && peer->path.member.never_direct;
	check->deadline = now + (check->relay != 0 ? 2 * CHECK_MS : CHECK_MS); /* a tunnel has a handshake too */
	check->checking = link->checking = true;
	check->partner = link;
	link->partner = check;
	stream_set_reading(link->stream, false);
}

struct link *copies_detach(struct link *link)
{
	struct link *partner = link->partner;
	if (partner != NULL)
		partner->partner = link->partner = NULL;
	return partner;
}

void copies_link_over(struct link *check)
{
	struct peers *peers = check->peers;
	struct link *link = copies_detach(check);
	struct error error = {0};
	if (link == NULL || !check->outgoing)
		return;
	uint64_t id = connection_peer_id(link->connection);
	stream_set_reading(link->stream, true);
	if (check->phase != LINK_OPEN || connection_peer_id(check->connection) != id ||
	    connection_peer_process(check->connection) == connection_peer_process(link->connection)) {
		link->checking = false;
		peers_admit(link);
		return;
	}
	error_set(&error, ERR_EXISTS,
	          "a node with the same id is already running at %s, so a data directory was copied; give the copy an "
	          "empty data directory and another name",
	          check->address);
	bool is_older = connection_peer_generation(link->connection) < connection_peer_generation(check->connection);
	peers_refused(peers, is_older ? REFUSAL_GENERATION : REFUSAL_SAME_ID, stream_peer(link->stream), error.text);
	peers->handler->copy_found(peers->context, id, stream_peer(link->stream));
	link_end(link, &error);
}
