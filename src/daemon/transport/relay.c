/* Carries a connection between two members through a server. The member that dials opens an authenticated connection to
 * the server, the tunnel, and names the target's id in its hello. After the handshake the server copies bytes between the
 * tunnel and the address that the target advertises.
 *
 * The member's own connection runs inside the tunnel, with its own TLS, so the server cannot read it and the target sees an
 * ordinary connection. A socket pair joins the two, because a stream has only one layer of TLS. */
#include "daemon/transport/peers_internal.h"

#include "base/log.h"

#include <errno.h>
#include <sys/socket.h>

int relay_dial(struct link *link, int *ret_descriptor, struct error *error)
{
	struct peers *peers = link->peers;
	const struct peer *server = peer_find(peers, link->relay);
	int pair[2];
	if (server == NULL)
		return error_set(error, ERR_NOT_FOUND, "the relay is no longer a member");
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
		return error_set(error, ERR_IO, "cannot create a socket pair: %s", strerror(errno));
	struct link *tunnel = peer_connection_create(peers, server->address, NULL, loop_now(peers->loop));
	tunnel->exchanges = false;
	tunnel->member = server->id;
	tunnel->purpose.relay_to = link->member;
	tunnel->inner = pair[1];
	*ret_descriptor = pair[0];
	return 0;
}

static void become_bridge(struct link *tunnel, struct stream *take_other)
{
	bridges_add(&tunnel->peers->bridges, tunnel->peers->loop, tunnel->stream, take_other);
	tunnel->stream = NULL;
	tunnel->inner = -1;
	peer_connection_destroy(tunnel);
}

void relay_tunnel_open(struct link *tunnel)
{
	become_bridge(tunnel, stream_create(tunnel->peers->loop, tunnel->inner, NULL, NULL));
}

static const char *objection(const struct link *tunnel, const struct peer *target)
{
	const struct peer *source = peer_find(tunnel->peers, tunnel->member);
	if (source == NULL || source->address[0] == '\0')
		return "it does not come from a member";
	if (target == NULL || !path_accepts_relayed(&target->path))
		return "this node has no direct path to the target";
	return tunnel->peers->bridges.count >= PEERS_RELAYED_MAX ? "too many connections are relayed" : NULL;
}

void relay_serve(struct link *tunnel)
{
	struct peers *peers = tunnel->peers;
	const struct peer *target = peer_find(peers, tunnel->purpose.relay_to);
	struct address addresses[ADDRESS_CHOICES];
	struct error error = {.text = "the target's name is not resolved yet"};
	size_t count = 0;
	const char *reason = objection(tunnel, target);
	if (reason == NULL && link_resolve(peers, target->address, addresses, &count, &error) <= 0)
		reason = error.text;
	if (reason != NULL) {
		log_write(LOG_DEBUG, "peers", "not relaying a connection of %s: %s", tunnel->address, reason);
		peer_connection_destroy(tunnel); /* a goodbye would be taken for bytes of the target */
		return;
	}
	struct stream *onward = stream_connect_to(peers->loop, addresses, count, target->address, NULL, NULL);
	stream_set_patience(onward, peers->stall_ms * PATIENCE);
	become_bridge(tunnel, onward);
}
