/* Carries out what membership/path.h decides: probes, acknowledgements and spare connections.
 *
 * A spare connection has no `peer` on either side, and disturbs nothing. Its sender adopts it when the probe is acknowledged,
 * and its receiver when any other frame arrives. Each then closes the member's other spare connections, so that frames of an
 * older connection cannot follow those of a newer one. */
#include "daemon/transport/peers_internal.h"

#define ANY_RELAY UINT64_MAX
#define OVERDUE_TICKS 3

/* These frames are not the handler's, so they are not counted. */
static void send_own(struct link *link, enum frame_type type, uint32_t stream, struct slice payload)
{
	struct buffer *out = &link->peers->out;
	buffer_clear(out);
	frame_append(out, type, stream, SLICE(""), payload);
	link->written += out->size;
	stream_write(link->stream, out->data, out->size);
}

static void send_probe(struct link *link, size_t size)
{
	static const char padding[PATH_FIRST_PROBE_SIZE];
	send_own(link, FRAME_PROBE, 0, (struct slice){padding, size});
}

/* --- receiving --- */

/* This is the only way to tell a member that cannot be dialed why. */
static void send_acknowledgement(struct link *link, bool progress, uint32_t more_bits)
{
	const struct peer *peer = peer_find(link->peers, link->member);
	send_own(link, FRAME_PROBE_ACK, path_acknowledgement(peer != NULL ? &peer->path : NULL, progress) | more_bits,
	         slice_of(peer != NULL && peer->path.state.silent ? peer->failure : ""));
}

void probes_ask_for_tunnel(struct link *link)
{
	send_acknowledgement(link, false, PATH_ACK_WANTS_TUNNEL);
}

static void acknowledge(struct link *link)
{
	if (!link->probed)
		return;
	/* A node that has stopped reading on purpose is not silent. */
	bool progress = link->unacknowledged || !link->peers->reading;
	link->unacknowledged = false;
	link->acknowledged_at = loop_now(link->peers->loop);
	send_acknowledgement(link, progress, 0);
}

/* After a pause of this node the acknowledgement goes out at once, before any spare connection can get one. */
void probes_bytes_came(struct link *link)
{
	link->unacknowledged = true;
	if (loop_now(link->peers->loop) - link->acknowledged_at > PATH_TICK_MS + PATH_TICK_MS / 2)
		acknowledge(link);
}

static void report(struct peers *peers, struct peer *peer)
{
	if (!path_take_change(&peer->path))
		return;
	if (peer->in != NULL)
		acknowledge(peer->in);
	peers->handler->path(peers->context, peer->id, peer->path.state);
}

/* --- sending --- */

static struct link *find_spare(const struct peers *peers, uint64_t member, bool outgoing, uint64_t relay)
{
	struct link *link;
	TAILQ_FOREACH (link, &peers->links, entry) {
		if (link->purpose.spare && link->member == member && link->outgoing == outgoing && !link->over &&
		    (relay == ANY_RELAY || link->relay == relay))
			return link;
	}
	return NULL;
}

void probes_close_spares(struct peers *peers, uint64_t member, bool outgoing)
{
	for (struct link *link; (link = find_spare(peers, member, outgoing, ANY_RELAY)) != NULL;)
		peer_connection_destroy(link);
}

static void try_spare(struct peers *peers, const struct peer *peer, uint64_t relay)
{
	if (peer->address[0] == '\0' || find_spare(peers, peer->id, true, relay) != NULL)
		return;
	struct link *link = peer_connection_create(peers, peer->address, NULL, loop_now(peers->loop));
	link->exchanges = false;
	link->member = peer->id;
	link->purpose.spare = true;
	link->relay = relay;
}

/* An outbound-only agent may change its address at any time. The silence can last longer than a lock has left, so the agent
 * tries a spare connection earlier. That is safe with a busy server, which acknowledges the old connection first. */
static bool is_overdue(const struct peers *peers, const struct path *path)
{
	return peers->outbound_only && path->member.server && path->connected && path->waiting &&
	       path->ticks > OVERDUE_TICKS;
}

static void take_acknowledgement(struct link *link, uint32_t bits)
{
	struct peers *peers = link->peers;
	struct peer *peer = peer_find(peers, link->member);
	if (link->purpose.spare && !path_prefers(&peer->path, link->relay) && !is_overdue(peers, &peer->path)) {
		peer_connection_destroy(link);
		return;
	}
	if (link->purpose.spare)
		peers_replace_out(peer, link);
	if (link->doomed) /* the handler has given up the member */
		return;
	if (bits & PATH_ACK_WANTS_TUNNEL)
		relay_dial_back(link);
	path_acknowledged(&peer->path, bits);
	report(peers, peer);
}

void probes_begin(struct link *link)
{
	if (!link->exchanges && link->purpose.relay_to == 0)
		send_probe(link, PATH_FIRST_PROBE_SIZE);
}

void probes_link_open(struct link *link)
{
	if (!link->purpose.spare) {
		path_opened(&link->peer->path, link->relay);
		report(link->peers, link->peer);
	} else {
		loop_timer_set(link->timer, loop_now(link->peers->loop) + link->peers->connect_ms);
	}
}

static void keep_diagnosis(struct peer *peer, struct slice text)
{
	size_t size = 0;
	for (;
	     size < text.size && size + 1 < sizeof peer->diagnosis && text.data[size] >= ' ' && text.data[size] <= '~';
	     size++)
		peer->diagnosis[size] = text.data[size];
	peer->diagnosis[size] = '\0';
}

const char *peers_diagnosis(const struct peers *peers, uint64_t member)
{
	const struct peer *peer = peer_find(peers, member);
	return peer != NULL ? peer->diagnosis : "";
}

void probes_link_frame(struct link *link, const struct frame *frame)
{
	if (frame->type == FRAME_PROBE_ACK) {
		if (link->peer != NULL)
			keep_diagnosis(link->peer, frame->payload);
		take_acknowledgement(link, frame->stream);
		return;
	}
	link->probed = true;
	if (link->unacknowledged)
		acknowledge(link);
}

void probes_tick(void *context)
{
	struct peers *peers = context;
	for (struct peer *peer = peers->members; peer != NULL; peer = peer->hh.next) {
		if (peer->in != NULL && (peer->in->unacknowledged || !peers->reading))
			acknowledge(peer->in);
		struct path_actions actions = path_tick(&peers->paths, &peer->path);
		if (actions.probe != 0)
			send_probe(peer->out, actions.probe);
		if (actions.try_direct || (is_overdue(peers, &peer->path) && !peer->path.state.silent))
			try_spare(peers, peer, 0);
		if (actions.try_dial_back && dial_back_is_possible(peer))
			try_spare(peers, peer, PATH_DIAL_BACK);
		if (actions.try_relay != 0)
			try_spare(peers, peer, actions.try_relay);
		report(peers, peer);
	}
	dial_back_expire(peers, peers->members != NULL ? loop_now(peers->loop) : MSEC_NEVER);
	if (peers->members != NULL)
		loop_timer_set(peers->tick, loop_now(peers->loop) + PATH_TICK_MS);
}
