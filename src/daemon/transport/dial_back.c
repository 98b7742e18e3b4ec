/* A server's way to an agent that it cannot dial. It asks for a tunnel on the agent's own connection, and the agent opens
 * one as it would to a relay, with itself as the target (relay.c). The server joins the tunnel to a stream that waits: one
 * end of its own connection, or another member's tunnel. All tunnels of an agent lead to the same port, so any of them serves
 * any request. */
#include "daemon/transport/peers_internal.h"

#include "base/memory.h"

#define EARLY_BYTES_MAX 16384 /* the sender has no reason to send more than a TLS ClientHello */

struct tunnel_request {
	struct peers *peers;
	uint64_t member;
	struct stream *stream;
	bool relayed; /* for another member */
	msec deadline;
	TAILQ_ENTRY(tunnel_request) entry;
};

static void destroy(struct tunnel_request *request)
{
	TAILQ_REMOVE(&request->peers->requests, request, entry);
	request->peers->relayed_requests -= request->relayed;
	stream_destroy(request->stream);
	mem_free(request);
}

/* The bytes stay in the stream, for the bridge. */
static void readable(void *context, struct stream *stream, struct buffer *input)
{
	(void)stream;
	if (input->size > EARLY_BYTES_MAX)
		destroy(context);
}

static void closed(void *context, struct stream *stream, const char *reason)
{
	(void)stream;
	(void)reason;
	destroy(context);
}

bool dial_back_is_possible(const struct peer *peer)
{
	return peer != NULL && peer->in != NULL;
}

void dial_back_request(struct peers *peers, const struct peer *peer, struct stream *take_stream, bool relayed)
{
	static const struct stream_handler handler = {readable, closed, NULL};
	struct tunnel_request *request = mem_alloc(sizeof *request);
	*request = (struct tunnel_request){.peers = peers,
	                                   .member = peer->id,
	                                   .stream = take_stream,
	                                   .relayed = relayed,
	                                   .deadline = loop_now(peers->loop) + peers->connect_ms};
	TAILQ_INSERT_TAIL(&peers->requests, request, entry);
	peers->relayed_requests += relayed;
	stream_set_handler(take_stream, &handler, request);
	probes_ask_for_tunnel(peer->in);
}

/* When a router forgets its table, the requests on the former connection are lost. */
void dial_back_repeat(struct peers *peers, const struct peer *peer)
{
	const struct tunnel_request *request;
	TAILQ_FOREACH (request, &peers->requests, entry) {
		if (request->member == peer->id && dial_back_is_possible(peer))
			probes_ask_for_tunnel(peer->in);
	}
}

void dial_back_arrived(struct link *tunnel)
{
	struct peers *peers = tunnel->peers;
	const struct peer *peer = peer_find(peers, tunnel->member);
	struct tunnel_request *request = TAILQ_FIRST(&peers->requests);
	while (request != NULL && request->member != tunnel->member)
		request = TAILQ_NEXT(request, entry);
	/* Only the process that was asked may answer, or a copy could pass for the member. */
	if (request != NULL && dial_back_is_possible(peer) &&
	    connection_peer_process(peer->in->connection) == connection_peer_process(tunnel->connection)) {
		bridges_add(request->relayed ? &peers->bridges : &peers->own_tunnels, peers->loop, request->stream,
		            tunnel->stream);
		request->stream = tunnel->stream = NULL;
		destroy(request);
	}
	peer_connection_destroy(tunnel);
}

void dial_back_expire(struct peers *peers, msec now)
{
	struct tunnel_request *next;
	for (struct tunnel_request *request = TAILQ_FIRST(&peers->requests);
	     request != NULL && request->deadline <= now; request = next) {
		next = TAILQ_NEXT(request, entry);
		destroy(request);
	}
}
