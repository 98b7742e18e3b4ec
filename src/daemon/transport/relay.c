/* Carries a connection between two members through a server. The member that dials opens an authenticated connection to
 * the server, the tunnel, and names the target's id in its hello. After the handshake the server copies bytes between the
 * tunnel and the address that the target advertises, or a tunnel that the target opens (dial_back.c).
 *
 * The member's own connection runs inside the tunnel, with its own TLS, so the server cannot read it and the target sees an
 * ordinary connection. A socket pair joins the two, because a stream has only one layer of TLS. */
#include "daemon/transport/peers_internal.h"

#include "os/log.h"

#include <errno.h>
#include <sys/socket.h>

static struct link *open_tunnel(struct peers *peers, const struct peer *server, uint64_t target)
{
	struct link *tunnel = peer_connection_create(peers, server->address, NULL, loop_now(peers->loop));
	tunnel->exchanges = false;
	tunnel->member = server->id;
	tunnel->purpose.relay_to = target;
	return tunnel;
}

int relay_dial(struct link *link, int *ret_descriptor, struct error *error)
{
	struct peers *peers = link->peers;
	bool dials_back = link->relay == PATH_DIAL_BACK;
	const struct peer *other_end = peer_find(peers, dials_back ? link->member : link->relay);
	int pair[2];
	if (dials_back && !dial_back_is_possible(other_end))
		return error_set(error, ERR_CLOSED,
		                 "the agent has no connection on which it could be asked to dial back");
	if (other_end == NULL)
		return error_set(error, ERR_NOT_FOUND, "the relay is no longer a member");
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
		return error_set(error, ERR_IO, "cannot create a socket pair: %s", strerror(errno));
	if (dials_back)
		dial_back_request(peers, other_end, stream_create(peers->loop, pair[1], NULL, NULL), false);
	else
		open_tunnel(peers, other_end, link->member)->inner = pair[1];
	*ret_descriptor = pair[0];
	return 0;
}

void relay_dial_back(const struct link *link)
{
	struct peers *peers = link->peers;
	const struct link *other;
	uint32_t count = peers->bridges.count;
	TAILQ_FOREACH (other, &peers->links, entry)
		count += other->purpose.relay_to != 0;
	if (count < peers->connections_max)
		open_tunnel(peers, link->peer, peers->self.id);
}

static void become_bridge(struct link *tunnel, struct stream *take_other)
{
	bridges_add(&tunnel->peers->bridges, tunnel->peers->loop, tunnel->stream, take_other);
	tunnel->stream = NULL;
	tunnel->inner = -1;
	peer_connection_destroy(tunnel);
}

static void decline(struct link *tunnel, const char *reason)
{
	log_write(LOG_DEBUG, "peers", "not relaying a connection of %s: %s", tunnel->address, reason);
	peer_connection_destroy(tunnel); /* a goodbye would be taken for bytes of the target */
}

static void connect_onward(struct link *tunnel, const char *address)
{
	struct peers *peers = tunnel->peers;
	struct address addresses[ADDRESS_CHOICES];
	struct error error = {.text = "the target's name is not resolved yet"};
	size_t count = 0;
	if (link_resolve(peers, address, addresses, &count, &error) <= 0) {
		decline(tunnel, error.text);
		return;
	}
	struct stream *onward = stream_connect_to(peers->loop, addresses, count, address, NULL, NULL);
	stream_set_patience(onward, peers->stall_ms * PATIENCE);
	become_bridge(tunnel, onward);
}

/* What comes through a tunnel to this node enters at its own port, and is authenticated and limited like anything else. */
void relay_tunnel_open(struct link *tunnel)
{
	if (tunnel->purpose.relay_to == tunnel->peers->self.id)
		connect_onward(tunnel, tunnel->peers->listening);
	else
		become_bridge(tunnel, stream_create(tunnel->peers->loop, tunnel->inner, NULL, NULL));
}

static const char *objection(const struct link *tunnel, const struct peer *target)
{
	const struct peer *source = peer_find(tunnel->peers, tunnel->member);
	if (source == NULL || source->address[0] == '\0')
		return "it does not come from a member";
	if (target == NULL || !path_accepts_relayed(&target->path))
		return "this node has no direct path to the target";
	if (path_needs_dial_back(&target->path) && !dial_back_is_possible(target))
		return "the target is not connected";
	uint32_t count = tunnel->peers->bridges.count + tunnel->peers->relayed_requests;
	return count >= PEERS_RELAYED_MAX ? "too many connections are relayed" : NULL;
}

void relay_serve(struct link *tunnel)
{
	const struct peer *target = peer_find(tunnel->peers, tunnel->purpose.relay_to);
	const char *reason = objection(tunnel, target);
	if (reason != NULL) {
		decline(tunnel, reason);
	} else if (path_needs_dial_back(&target->path)) {
		dial_back_request(tunnel->peers, target, tunnel->stream, true);
		tunnel->stream = NULL;
		peer_connection_destroy(tunnel);
	} else {
		connect_onward(tunnel, target->address);
	}
}
