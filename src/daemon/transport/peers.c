#include "daemon/transport/peers_internal.h"

#include "base/memory.h"
#include "os/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define REFUSED_QUIET_MS 10000 /* between two lines of the log about one kind of refusal */
#define APART_MS 60000         /* so long a connection that did not come about may have to do with what is wrong */
#define STEADY_MS 1000         /* a connection that was open for so long has been of use: the next try is soon */

/* --- members ------------------------------------------------------------------------------------------------------- */

struct peer *peer_find(const struct peers *peers, uint64_t id)
{
	struct peer *peer;
	HASH_FIND(hh, peers->members, &id, sizeof id, peer);
	return peer;
}

static struct peer *peer_need(struct peers *peers, uint64_t id)
{
	struct peer *peer = peer_find(peers, id);
	if (peer != NULL)
		return peer;
	peer = mem_zero(sizeof *peer);
	peer->id = id;
	peer->address = mem_string("");
	path_add(&peers->paths, &peer->path, id);
	if (peers->members == NULL)
		loop_timer_set(peers->tick, loop_now(peers->loop) + PATH_TICK_MS);
	HASH_ADD(hh, peers->members, id, sizeof peer->id, peer);
	return peer;
}

static void peer_destroy(struct peers *peers, struct peer *peer)
{
	HASH_DELETE(hh, peers->members, peer);
	path_remove(&peers->paths, &peer->path);
	mem_free(peer->address);
	mem_free(peer);
}

/* Who neither is to be reached nor is connected is forgotten. */
static void peer_trim(struct peers *peers, struct peer *peer)
{
	if (peer->address[0] == '\0' && peer->out == NULL && peer->in == NULL)
		peer_destroy(peers, peer);
}

static void not_up(struct peers *peers, struct peer *peer)
{
	peers->counts.connected -= peer->is_up;
	peer->is_up = false;
	path_closed(&peer->path);
}

/* The owner does not want the link any more; its stream is lost with what is queued. */
static void drop_out(struct peers *peers, struct peer *peer)
{
	struct link *link = peer->out;
	if (link == NULL)
		return;
	peers->counts.frames_dropped += link->pending_count;
	peer->out = NULL;
	link->peer = NULL;
	peer_connection_destroy(link);
	not_up(peers, peer);
}

static void drop_in(struct peers *peers, struct peer *peer)
{
	struct link *link = peer->in;
	if (link == NULL)
		return;
	peer->in = NULL;
	link->peer = NULL;
	peers->incoming_count--;
	peers->counts.incoming--;
	peer_connection_destroy(link);
}

static msec next_try(struct peers *peers, struct peer *peer, bool was_steady)
{
	msec wait = was_steady || peer->backoff == 0 ? PEERS_RETRY_MIN_MS : peer->backoff;
	peer->backoff = backoff_next(wait, PEERS_RETRY_MIN_MS, PEERS_RETRY_MAX_MS);
	/* Nodes that lost one another at the same moment do not come back at the same moment. */
	wait = wait * 3 / 4 + (msec)random_below(&peers->random, (uint64_t)wait / 2 + 1);
	return loop_now(peers->loop) + wait;
}

void peers_address(struct peers *peers, uint64_t member, const char *address)
{
	struct peer *peer = address[0] != '\0' ? peer_need(peers, member) : peer_find(peers, member);
	if (peer == NULL)
		return;
	if (strcmp(peer->address, address) == 0) {
		if (peer->out != NULL)
			link_wake(peer->out); /* it was heard there: no need to wait */
		return;
	}
	bool was_up = peer->is_up;
	mem_free(peer->address);
	peer->address = mem_string(address);
	drop_out(peers, peer);
	probes_close_spares(peers, member, true);
	peer->backoff = 0;
	if (address[0] == '\0') {
		drop_in(peers, peer);
		peer_trim(peers, peer);
	} else if (peer->wanted) {
		peer->out = peer_connection_create(peers, address, peer, loop_now(peers->loop));
		peer->out->tell_down = was_up;
	}
}

static void connect_again(struct peers *peers, struct peer *peer)
{
	drop_out(peers, peer);
	peer->out = peer_connection_create(peers, peer->address, peer, loop_now(peers->loop));
	peer->out->tell_down = true;
}

void peers_renew(struct peers *peers, uint64_t member)
{
	struct peer *peer = peer_find(peers, member);
	if (peer != NULL && peer->is_up && !path_is_relayed(&peer->path))
		connect_again(peers, peer);
}

static struct link *need_out(struct peers *peers, struct peer *peer)
{
	peer->wanted = true;
	if (!peer->is_up)
		path_sent(&peer->path);
	if (peer->out == NULL)
		peer->out = peer_connection_create(peers, peer->address, peer, loop_now(peers->loop));
	return peer->out;
}

void peers_describe(struct peers *peers, uint64_t member, struct path_member facts)
{
	struct peer *peer = peer_find(peers, member);
	if (peer == NULL)
		return;
	peer->path.member = facts;
	if (facts.connect)
		peers_connect(peers, member);
}

void peers_replace_out(struct peer *peer, struct link *spare)
{
	struct peers *peers = spare->peers;
	spare->purpose.spare = false;
	probes_close_spares(peers, peer->id, true);
	drop_out(peers, peer);
	peer->out = spare;
	spare->peer = peer;
	loop_timer_set(spare->timer, MSEC_NEVER);
	peers->handler->down(peers->context, peer->id);
	if (!spare->doomed)
		peers_link_open(spare);
}

uint64_t peers_connect(struct peers *peers, uint64_t member)
{
	struct peer *peer = peer_find(peers, member);
	if (peer == NULL || peer->address[0] == '\0')
		return 0;
	const struct link *link = need_out(peers, peer);
	return link->phase == LINK_OPEN ? connection_peer_generation(link->connection) : 0;
}

void peers_send(struct peers *peers, uint64_t member, int frame_type, uint32_t stream, const ProtobufCMessage *message,
                const struct slice *payload, size_t payload_count)
{
	struct peer *peer = peer_find(peers, member);
	if (peer == NULL || peer->address[0] == '\0') {
		peers->counts.frames_dropped++;
		return;
	}
	struct link *link = need_out(peers, peer);
	bool full = frame_type == FRAME_RAFT && link->phase == LINK_OPEN &&
	            stream_queued(link->stream) > PEERS_QUEUE_MAX;
	if (full || !peer_connection_send(link, (enum frame_type)frame_type, stream, message, payload, payload_count)) {
		peers->counts.frames_dropped++;
		return;
	}
	path_sent(&peer->path);
	if (link->phase == LINK_OPEN && !link->stall_watched) {
		link->stall_watched = true;
		link->taken = link->written - stream_queued(link->stream);
		link->progress_at = loop_now(peers->loop);
		loop_timer_set(link->timer, link->progress_at + peers->stall_ms / 4);
	}
}

/* Every node may have the same list to join by, so finding itself there is no fault. */
void peers_note_apart(struct peers *peers, const char *who, const char *reason)
{
	static const char repeated[] = "cannot connect to "; /* the status problem starts with these words too */
	if (strstr(reason, CONNECTION_TO_ITSELF) != NULL)
		return;
	if (strncmp(reason, repeated, strlen(repeated)) == 0)
		snprintf(peers->apart, sizeof peers->apart, "%s", reason + strlen(repeated));
	else
		snprintf(peers->apart, sizeof peers->apart, "%s: %s", who, reason);
	peers->apart_at = loop_now(peers->loop);
}

/* --- from connections ---------------------------------------------------------------------------------------------- */

void peers_link_open(struct link *link)
{
	struct peers *peers = link->peers;
	if (link->checking) {
		link_end(link, &(struct error){.code = ERR_CLOSED, .text = "the member is identified"});
		return;
	}
	if (link->exchanges) {
		exchanges_link_open(link);
		return;
	}
	if (link->purpose.relay_to != 0) {
		relay_tunnel_open(link);
		return;
	}
	bool spare = link->purpose.spare;
	probes_link_open(link);
	if (spare)
		return;
	const struct peer *relay = peer_find(peers, link->relay);
	link->peer->process = connection_peer_process(link->connection);
	link->peer->is_up = true;
	link->peer->failure[0] = '\0';
	peers->counts.connected++;
	log_write(LOG_INFO, "peers", "connected to %s at %s%s%s", connection_peer(link->connection), link->address,
	          relay != NULL      ? " through the server at "
	          : link->relay != 0 ? ", which has dialed back"
	                             : "",
	          relay != NULL ? relay->address : "");
	peers->handler->up(peers->context, link->peer->id);
}

void peers_link_frame(struct link *link, const struct frame *frame, const ProtobufCMessage *message)
{
	struct peers *peers = link->peers;
	if (link->purpose.spare) {
		link->purpose.spare = false;
		loop_timer_set(link->timer, MSEC_NEVER);
		peers_admit(link);
	}
	if (link->exchanges)
		exchanges_link_frame(link, frame);
	else if (link->peer != NULL)
		peers->handler->message(peers->context, link->peer->id, (int)frame->type, frame->stream, message,
		                        frame->payload);
}

static void out_over(struct link *link, const char *reason)
{
	struct peers *peers = link->peers;
	struct peer *peer = link->peer;
	bool was_open = link->phase == LINK_OPEN;
	bool steady = was_open && loop_now(peers->loop) - link->opened_at >= STEADY_MS;
	uint64_t id = peer->id;
	if (strstr(reason, CONNECTION_TO_ITSELF) != NULL)
		reason = "that address leads to the dialing node's own machine";
	log_write(was_open ? LOG_WARNING : LOG_DEBUG, "peers",
	          was_open ? "lost connection to %s: %s" : "cannot reach %s: %s", link->address, reason);
	if (!was_open)
		snprintf(peer->failure, sizeof peer->failure, "%s", reason);
	if (!was_open && !peer->path.member.never_direct)
		peers_note_apart(peers, link->address, reason);
	not_up(peers, peer);
	link->peer = NULL;
	peer->out = peer_connection_create(peers, peer->address, peer, next_try(peers, peer, steady));
	peers->handler->down(peers->context, id);
}

void peers_link_over(struct link *link, const char *reason)
{
	struct peers *peers = link->peers;
	struct peer *peer = link->peer;
	if (link->checking) {
		copies_link_over(link);
	} else if (link->exchanges) {
		exchanges_link_over(link, reason);
	} else if (link->outgoing && peer != NULL) {
		out_over(link, reason);
	} else if (peer != NULL) {
		peer->in = NULL;
		link->peer = NULL;
		peers->incoming_count--;
		peers->counts.incoming--;
		peer_trim(peers, peer);
	}
}

/* Of an outgoing link: has the other side taken anything? */
void peers_link_due(struct link *link)
{
	struct peers *peers = link->peers;
	struct error stalled = {0};
	if (link->exchanges) {
		exchanges_link_due(link);
		return;
	}
	if (link->purpose.spare) {
		peer_connection_destroy(link);
		return;
	}
	uint64_t taken = link->written - stream_queued(link->stream);
	msec now = loop_now(peers->loop);
	link->stall_watched = false;
	if (taken == link->written)
		return;
	if (taken != link->taken)
		link->progress_at = now;
	link->taken = taken;
	if (now - link->progress_at < peers->stall_ms) {
		link->stall_watched = true;
		loop_timer_set(link->timer, now + peers->stall_ms / 4);
		return;
	}
	peers->counts.stalled++;
	error_set(&stalled, ERR_TIMEOUT, "the peer has read nothing for %lld ms (%zu bytes queued)",
	          (long long)peers->stall_ms, stream_queued(link->stream));
	log_write(LOG_WARNING, "peers", "%s: %s", link->address, stalled.text);
	link_fail(link, stalled.text);
}

/* --- incoming ------------------------------------------------------------------------------------------------------ */

static void refuse(struct link *link, enum connection_refusal refusal, int code, const char *text)
{
	struct error error = {0};
	error_set(&error, code, "%s", text);
	peers_refused(link->peers, refusal, connection_peer(link->connection), text);
	link_end(link, &error);
}

/* The newest connection of a member is the one that counts: an older one is of a former life, or its network has gone. */
static void take_member(struct peers *peers, struct link *link)
{
	uint64_t id = connection_peer_id(link->connection);
	uint64_t generation = connection_peer_generation(link->connection);
	struct peer *peer = peer_find(peers, id);
	if (peer != NULL && generation < peer->generation) {
		refuse(link, REFUSAL_GENERATION, ERR_CONFLICT,
		       "connection rejected: stale generation (the node has restarted since)");
		return;
	}
	bool has_room = peers->incoming_count < peers->connections_max || (peer != NULL && peer->in != NULL);
	if (!has_room) {
		refuse(link, REFUSAL_LIMIT, ERR_BUSY, "too many nodes are connected");
		return;
	}
	peer = peer_need(peers, id);
	probes_close_spares(peers, id, false);
	if (peer->in != NULL) {
		peers->counts.replaced++;
		drop_in(peers, peer);
		/* The agent's connection has ended without a packet that said so, and its tunnel came the same way. */
		if (peer->is_up && peer->path.state.relay == PATH_DIAL_BACK)
			connect_again(peers, peer);
	}
	if (generation > peer->generation)
		peer->backoff = 0; /* failures to reach its previous process must not delay noticing the next crash */
	peer->generation = generation;
	peer->in = link;
	link->peer = peer;
	peers->incoming_count++;
	peers->counts.incoming++;
	if (!peers->reading)
		stream_set_reading(link->stream, false);
	dial_back_repeat(peers, peer);
	struct link *out = peer->out;
	if (out != NULL && out->phase == LINK_OPEN && connection_peer_generation(out->connection) < generation)
		link_fail(out, "the peer restarted"); /* before the system notices that nobody is there any more */
	peer = peer_find(peers, id);                  /* who was told of it may have let go of it all */
	if (peer != NULL && peer->out != NULL)
		link_wake(peer->out); /* it is there again: no need to wait */
}

void peers_take(struct peers *peers, struct stream *take_stream, struct connection *take_connection)
{
	struct link *link = link_take(peers, take_stream, take_connection);
	struct peer *peer = peer_find(peers, connection_peer_id(link->connection));
	if (link->purpose.relay_to == link->member)
		dial_back_arrived(link);
	else if (link->purpose.relay_to != 0)
		relay_serve(link);
	else if (peer != NULL && peer->address[0] != '\0' && peer->process != connection_peer_process(link->connection))
		copies_check(link, peer);
	else
		peers_admit(link);
}

void peers_admit(struct link *link)
{
	struct peers *peers = link->peers;
	struct peer *peer = peer_find(peers, connection_peer_id(link->connection));
	if (peer != NULL)
		peer->process = connection_peer_process(link->connection);
	if (link->purpose.spare) {
		probes_link_open(link);
	} else if (!link->exchanges) {
		take_member(peers, link);
	} else if (peers->exchanges_in >= PEERS_EXCHANGES_MAX) {
		link->exchanges = false; /* nobody's */
		refuse(link, REFUSAL_LIMIT, ERR_BUSY, "too many concurrent gossip exchanges");
	} else {
		exchanges_link_open(link);
	}
}

void peers_refused(struct peers *peers, enum connection_refusal refusal, const char *who, const char *text)
{
	msec now = loop_now(peers->loop);
	bool harmless = refusal == REFUSAL_ITSELF || refusal == REFUSAL_LATE || strstr(text, CONNECTION_TO_ITSELF) != NULL;
	bool secret = refusal == REFUSAL_TOKEN || refusal == REFUSAL_NO_SECRET || refusal == REFUSAL_PROOF;
	secret = secret && peers->secret_file != NULL;
	peers->counts.refused[refusal]++;
	if (refusal == REFUSAL_CLUSTER || refusal == REFUSAL_NO_SECRET || refusal == REFUSAL_PROOF)
		peers_note_apart(peers, who, text);
	bool again = refusal == REFUSAL_OTHER_NODE &&
	             strcmp(text, peers->other_node) == 0; /* until the one that was there is forgotten */
	if (again || now < peers->quiet_until[refusal]) {
		peers->unsaid[refusal]++;
		return;
	}
	peers->quiet_until[refusal] = now + REFUSED_QUIET_MS;
	if (refusal == REFUSAL_OTHER_NODE)
		snprintf(peers->other_node, sizeof peers->other_node, "%s", text);
	log_write(harmless ? LOG_DEBUG : LOG_WARNING, "peers",
	          "connection with %s failed: %s%s%s (%s; %u similar messages suppressed)", who, text,
	          secret ? "; this node's secret is in " : "", secret ? peers->secret_file : "",
	          connection_refusal_name(refusal), peers->unsaid[refusal]);
	peers->unsaid[refusal] = 0;
}

const char *peers_apart(const struct peers *peers)
{
	bool lately = peers->apart_at != 0 && loop_now(peers->loop) - peers->apart_at < APART_MS;
	return lately ? peers->apart : "";
}

void peers_set_reading(struct peers *peers, bool reading)
{
	struct link *link;
	if (peers->reading == reading)
		return;
	peers->reading = reading;
	TAILQ_FOREACH (link, &peers->links, entry) {
		if (!link->outgoing && link->peer != NULL)
			stream_set_reading(link->stream, reading);
	}
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

static void names_changed(void *context)
{
	struct peers *peers = context;
	struct link *link;
	/* Not at once: what comes of it may change the list. */
	TAILQ_FOREACH (link, &peers->links, entry) {
		if (link->phase == LINK_WAITING && !link->look)
			link_wake(link);
	}
}

struct peers *peers_create(struct loop *loop, const struct peers_options *options, struct resolver *resolver,
                           const struct peers_handler *handler, void *context)
{
	struct peers *peers = mem_zero(sizeof *peers);
	peers->loop = loop;
	peers->resolver = resolver;
	peers->handler = handler;
	peers->context = context;
	peers->cluster_id = mem_string(options->cluster_id);
	peers->name = mem_string(options->name);
	peers->address = mem_string(options->address);
	peers->listening = mem_string(options->listening != NULL ? options->listening : options->address);
	peers->secret_file = mem_string(options->secret_file);
	peers->local = options->local;
	peers->outbound_only = options->outbound_only;
	peers->random.state = options->seed;
	peers->connections_max = options->connections_max != 0 ? options->connections_max : PEERS_CONNECTIONS_MAX;
	peers->connect_ms = options->connect_ms != 0 ? options->connect_ms : PEERS_CONNECT_MS;
	peers->answer_ms = options->answer_ms != 0 ? options->answer_ms : PEERS_ANSWER_MS;
	peers->idle_ms = options->idle_ms != 0 ? options->idle_ms : PEERS_EXCHANGE_IDLE_MS;
	peers->stall_ms = options->stall_ms != 0 ? options->stall_ms : PEERS_STALL_MS;
	peers->reading = true;
	peers->self = (struct connection_node){
		.id = options->id,
		.generation = options->generation,
		.process = random_below(&peers->random, UINT64_MAX) + options->generation,
		.address = peers->address,
		.secret = options->secret,
	};
	peers->config = (struct connection_config){
		.side = CONNECTION_CLIENT,
		.version_low = PROTOCOL_VERSION,
		.version_high = PROTOCOL_VERSION,
		.cluster_id = peers->cluster_id,
		.name = peers->name,
		.role = CLUSTERD__WIRE__ROLE__ROLE_PEER,
		.node = &peers->self,
	};
	TAILQ_INIT(&peers->links);
	TAILQ_INIT(&peers->requests);
	paths_init(&peers->paths, options->election_timeout);
	peers->tick = loop_timer_create(loop, probes_tick, peers);
	peers_tls_init(peers);
	resolver_watch(resolver, names_changed, peers);
	return peers;
}

void peers_destroy(struct peers *peers)
{
	struct link *link;
	struct peer *peer;
	struct peer *next;
	if (peers == NULL)
		return;
	resolver_forget(peers->resolver, names_changed, peers);
	while ((link = TAILQ_FIRST(&peers->links)) != NULL)
		peer_connection_destroy(link);
	HASH_ITER (hh, peers->members, peer, next)
		peer_destroy(peers, peer);
	dial_back_expire(peers, MSEC_NEVER);
	bridges_close(&peers->bridges);
	bridges_close(&peers->own_tunnels);
	loop_timer_destroy(peers->tick);
	peers_tls_finish(peers);
	buffer_finish(&peers->out);
	arena_finish(&peers->arena);
	mem_free(peers->cluster_id);
	mem_free(peers->name);
	mem_free(peers->address);
	mem_free(peers->listening);
	mem_free(peers->secret_file);
	mem_free(peers);
}

void peers_set_cluster(struct peers *peers, const char *cluster_id)
{
	mem_free(peers->cluster_id);
	peers->cluster_id = mem_string(cluster_id);
	peers->config.cluster_id = peers->cluster_id;
}

const struct connection_node *peers_self(const struct peers *peers)
{
	return &peers->self;
}

const struct peers_counts *peers_counts(const struct peers *peers)
{
	return &peers->counts;
}
