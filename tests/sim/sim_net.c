#include "sim/sim_net.h"

#include "base/memory.h"
#include "sim/sim_bandwidth.h"
#include "wire/frame.h"
#include "wire/message.h"

#include <assert.h>
#include <inttypes.h>

/* What is between the servers: from each to each other a connection, on which what arrives does so in order, exchanges, and datagrams.
 * All of it is packed into frames and unpacked again, as on a wire. A direction from one server to another may be blocked: nothing
 * passes, and a connection that waits for too long breaks, with all that was under way. Who hears of what is as
 * daemon/transport/peers.h has it:
 * a server is told of the connections that it has made. */

#define QUEUE_MAX 2000       /* frames that wait on one connection: more are dropped, as when an outbox is full */
#define FRAMES_AT_ONCE 16
#define OPENING_MS 1000
#define AGAIN_MS 40          /* a blocked direction is tried again */
#define BEHIND_MS 5          /* a server that does not read now is tried again */
#define BACKOFF_MAX_MS 1000
#define LARGE_SIZE 300       /* small, because the frames of this load are */
#define STALL_MS 20000       /* the daemon's limit for unacknowledged data */

static void deliver(void *subject, uint64_t pair, uint64_t epoch);
static void try_to_open(void *subject, uint64_t pair, uint64_t epoch);

static struct link *link_of(const struct sim *sim, const struct server *from, const struct server *to)
{
	return &sim->net->links[from->number][to->number];
}

static uint64_t pair_of(const struct server *from, const struct server *to)
{
	return (uint64_t)from->number << 8 | to->number;
}

static struct server *server_by_address(const struct sim *sim, const char *address)
{
	for (uint32_t i = sim->server_count; i-- > 0;) {
		if (strcmp(sim->servers[i]->address, address) == 0)
			return sim->servers[i];
	}
	return NULL;
}

static bool passes_size(const struct server *from, const struct server *to, size_t size)
{
	const struct sim_net *net = from->sim->net;
	return !net->blocked[from->number][to->number] &&
	       (net->faults[from->number][to->number] != NET_DROPS_LARGE || size < LARGE_SIZE);
}

/* Without acknowledgements TCP soon stops sending. A short partition is modelled as the time before that. */
static bool passes_stream(const struct server *from, const struct server *to, size_t size)
{
	const struct sim_net *net = from->sim->net;
	return passes_size(from, to, size) && net->faults[from->number][to->number] != NET_DROPS_CONNECTIONS &&
	       net->faults[to->number][from->number] != NET_DROPS_ALL && !net->behind_nat[to->number];
}

bool net_carries(const struct server *from, const struct server *to, size_t size)
{
	return passes_stream(from, to, size) && passes_size(to, from, 0);
}

bool net_route_carries(const struct server *from, const struct server *relay, const struct server *to, size_t size)
{
	if (relay == NULL)
		return net_carries(from, to, size);
	if (relay == to)
		return net_carries(to, from, 0) && passes_size(from, to, size);
	bool dials_back = link_of(from->sim, relay, to)->path.state.relay == PATH_DIAL_BACK;
	return server_answers(relay) && net_carries(from, relay, size) && net_route_carries(relay, dials_back ? to : NULL, to, size);
}

static bool per_thousand(struct sim *sim, uint32_t share)
{
	return share > 0 && sim_below(sim, 1000) < share;
}

static msec latency(struct sim *sim)
{
	msec time = (msec)sim_below(sim, sim->net->latency + 1);
	if (per_thousand(sim, sim->net->lateness)) {
		time += 10 + (msec)sim_below(sim, 500);
		sim->counts[COUNT_LATE]++;
	}
	return time;
}

msec net_delay(struct sim *sim)
{
	return latency(sim);
}

/* --- packets ------------------------------------------------------------------------------------------------------- */

static struct packet *packet_create(uint32_t from, uint32_t to)
{
	struct packet *packet = mem_zero(sizeof *packet);
	packet->from = from;
	packet->to = to;
	return packet;
}

static void packet_destroy(struct packets *list, struct packet *packet)
{
	TAILQ_REMOVE(list, packet, link);
	buffer_finish(&packet->bytes);
	mem_free(packet);
}

static void link_clear(struct link *link)
{
	while (!TAILQ_EMPTY(&link->packets))
		packet_destroy(&link->packets, TAILQ_FIRST(&link->packets));
	link->count = 0;
	link->stalled_since = 0;
	link->scheduled = link->forgotten = link->probed = link->unacknowledged = false;
	link->relay = NULL;
}

/* --- opening and breaking ------------------------------------------------------------------------------------------ */

/* Once for a break; before the connection is told to be there again. */
static void tell_down(void *subject, uint64_t member, uint64_t to)
{
	struct server *server = subject;
	struct link *link = link_of(server->sim, server, server->sim->servers[to]);
	if (!link->untold)
		return;
	link->untold = false;
	node_peer_down(server->node, member);
}

static void begin_to_open(struct sim *sim, struct server *from, struct server *to)
{
	struct link *link = link_of(sim, from, to);
	link->state = OPENING;
	link->epoch++;
	link->from_life = from->life;
	link->member = sim->net->known[from->number][to->number];
	link->begun = sim->now > link->retry_at ? sim->now : link->retry_at;
	link->patience = sim_has_load(sim, LOAD_LIVENESS) ? STALL_MS : 300 + (msec)sim_below(sim, 5000);
	msec time = link->begun - sim->now + latency(sim) + latency(sim) + latency(sim);
	sim_after(sim, time, try_to_open, pair_of(from, to), link->epoch);
}

/* It is tried again, unless nobody wants it. */
static void break_link(struct sim *sim, struct server *from, struct server *to)
{
	struct link *link = link_of(sim, from, to);
	bool there = server_is_up(from) && from->life == link->from_life;
	if (link->state == CLOSED)
		return;
	if (link->state == OPEN) {
		sim_trace(sim, "the connection from %s to %s breaks (%zu frames are lost)", from->name, to->name, link->count);
		sim->counts[COUNT_BREAK]++;
	}
	link->backoff = link->state == OPEN || link->backoff == 0 ? 50 : 2 * link->backoff;
	if (link->backoff > BACKOFF_MAX_MS)
		link->backoff = BACKOFF_MAX_MS;
	link->state = CLOSED;
	link->epoch++;
	link->retry_at = sim->now + 1 + link->backoff * 3 / 4 + (msec)sim_below(sim, (uint64_t)link->backoff / 2);
	if (link->retry_at <= from->paused_until)
		link->retry_at = from->paused_until + 1;
	link_clear(link);
	path_closed(&link->path);
	if (!there)
		return;
	link->untold = true;
	server_after(from, 0, tell_down, link->member, to->number);
	if (link->wanted && sim->net->known[from->number][to->number] != 0)
		begin_to_open(sim, from, to);
}

static void break_later(void *subject, uint64_t pair, uint64_t epoch)
{
	struct sim *sim = subject;
	struct server *from = sim->servers[pair >> 8];
	struct server *to = sim->servers[pair & 255];
	if (link_of(sim, from, to)->epoch == epoch)
		break_link(sim, from, to);
}

void net_server_down(struct server *server, bool silently)
{
	struct sim *sim = server->sim;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		struct server *other = sim->servers[i];
		struct link *link = link_of(sim, other, server);
		if (silently && link->state == OPEN)
			sim_after(sim, link->patience, break_later, pair_of(other, server), link->epoch);
		else
			break_link(sim, other, server);
		break_link(sim, server, other);
		link_of(sim, server, other)->wanted = false;
		sim->net->known[server->number][i] = 0;
		paths_set_member(server, other, 0);
		for (uint32_t k = 0; k < sim->server_count; k++) {
			struct link *relayed = &sim->net->links[i][k];
			relayed->forgotten |= relayed->relay == server;
			if (relayed->relay == server && !silently)
				break_link(sim, other, sim->servers[k]);
		}
	}
}

static void schedule_link(struct sim *sim, struct server *from, struct server *to, msec at)
{
	struct link *link = link_of(sim, from, to);
	if (link->scheduled)
		return;
	link->scheduled = true;
	sim_after(sim, at > sim->now ? at - sim->now : 0, deliver, pair_of(from, to), link->epoch);
}

/* Whoever is connected to by a new process gives up its connection to the old one, and tries again at once if it had none. */
static void accept_link(struct sim *sim, struct server *to, struct server *from)
{
	struct link *back = link_of(sim, to, from);
	if (back->state == OPEN && back->to_life != from->life)
		break_link(sim, to, from);
	if (back->state == OPENING && back->begun > sim->now) {
		back->retry_at = sim->now;
		begin_to_open(sim, to, from);
	}
}

static void opened(struct sim *sim, struct server *from, struct server *relay, struct server *to)
{
	struct link *link = link_of(sim, from, to);
	link->state = OPEN;
	link->relay = relay;
	link->to_life = to->life;
	sim_trace(sim, "%s is connected to %s", from->name, to->name);
	from->touched = to->touched = true;
	accept_link(sim, to, from);
	tell_down(from, link->member, to->number); /* it may have stood still since the break */
	if (link->state != OPEN)
		return;
	struct packet *probe = packet_create(from->number, to->number);
	probe->probe_size = paths_first_probe_size();
	TAILQ_INSERT_HEAD(&link->packets, probe, link);
	link->count++;
	schedule_link(sim, from, to, sim->now);
	paths_opened(from, to);
	node_peer_up(from->node, link->member);
}

void net_replace(struct server *from, struct server *relay, struct server *to)
{
	break_link(from->sim, from, to);
	opened(from->sim, from, relay, to);
}

static void try_to_open(void *subject, uint64_t pair, uint64_t epoch)
{
	struct sim *sim = subject;
	struct server *from = sim->servers[pair >> 8];
	struct server *to = sim->servers[pair & 255];
	struct link *link = link_of(sim, from, to);
	if (link->epoch != epoch || link->state != OPENING)
		return;
	if (from->paused_until > sim->now) {
		sim_after(sim, from->paused_until - sim->now, try_to_open, pair, epoch);
		return;
	}
	struct server *relay = paths_route(from, to);
	bool passes = net_route_carries(from, relay, to, 0) && paths_can_open(from, relay, to);
	bool refused = passes ? !server_is_up(to) || to->vote.node_id != link->member : sim->net->refuses;
	if (!server_is_up(from) || refused || sim->now - link->begun > OPENING_MS)
		break_link(sim, from, to);
	else if (!passes || !server_answers(to))
		sim_after(sim, AGAIN_MS, try_to_open, pair, epoch);
	else
		opened(sim, from, relay, to);
}

/* --- sending ------------------------------------------------------------------------------------------------------- */

void net_address(struct server *server, uint64_t member, const char *address)
{
	struct sim *sim = server->sim;
	const struct server *at = address[0] != '\0' ? server_by_address(sim, address) : NULL;
	server_trace(server, "member %" PRIu64 " is at \"%s\"", member, address);
	if (at == server)
		server_fail(server, "takes its own address for that of member %" PRIu64, member);
	for (uint32_t i = 0; i < sim->server_count; i++) {
		uint64_t *known = &sim->net->known[server->number][i];
		uint64_t before = *known;
		if (sim->servers[i] == at)
			*known = member;
		else if (*known == member)
			*known = 0;
		if (*known != before && link_of(sim, server, sim->servers[i])->state != CLOSED)
			break_link(sim, server, sim->servers[i]);
		if (*known != before)
			paths_set_member(server, sim->servers[i], *known);
	}
}

static struct slice join(struct sim_net *net, const struct slice *parts, size_t count)
{
	if (count <= 1)
		return count == 1 ? parts[0] : SLICE("");
	buffer_clear(&net->payload);
	for (size_t i = 0; i < count; i++)
		buffer_append_slice(&net->payload, parts[i]);
	return buffer_slice(&net->payload);
}

struct server *net_member(const struct server *server, uint64_t member)
{
	const struct sim *sim = server->sim;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (member != 0 && sim->net->known[server->number][i] == member)
			return sim->servers[i];
	}
	return NULL;
}

void net_renew(struct server *server, uint64_t member)
{
	struct sim *sim = server->sim;
	struct server *to = net_member(server, member);
	if (to != NULL && link_of(sim, server, to)->state == OPEN && !path_is_relayed(&link_of(sim, server, to)->path))
		break_link(sim, server, to);
}

static void want_link(struct server *server, struct server *to)
{
	struct link *link = link_of(server->sim, server, to);
	link->wanted = true;
	if (link->state != OPEN)
		path_sent(&link->path);
	if (link->state == CLOSED)
		begin_to_open(server->sim, server, to);
}

void net_describe(struct server *server, uint64_t member, struct path_member facts)
{
	struct server *to = net_member(server, member);
	if (to != NULL)
		link_of(server->sim, server, to)->path.member = facts;
	if (to != NULL && facts.connect)
		want_link(server, to);
}

static void enqueue(struct server *server, struct server *to, struct packet *packet)
{
	struct sim *sim = server->sim;
	struct link *link = link_of(sim, server, to);
	packet->due = sim->now + latency(sim) + (link->relay != NULL ? latency(sim) : 0);
	packet->due += bandwidth_delay(sim, packet->from, packet->to, packet->bytes.size + packet->probe_size);
	if (packet->due < link->last_due)
		packet->due = link->last_due;
	link->last_due = packet->due;
	TAILQ_INSERT_TAIL(&link->packets, packet, link);
	link->count++;
	if (link->state == OPEN)
		schedule_link(sim, server, to, packet->due);
}

void net_probe(struct server *from, struct server *to, size_t size)
{
	struct packet *probe = packet_create(from->number, to->number);
	probe->probe_size = size;
	enqueue(from, to, probe);
}

void net_send(struct server *server, uint64_t member, int frame_type, uint32_t stream, const ProtobufCMessage *message,
              const struct slice *payload, size_t payload_count)
{
	struct sim *sim = server->sim;
	struct server *to = net_member(server, member);
	if (to == NULL) {
		sim->counts[COUNT_LOST]++;
		return;
	}
	struct link *link = link_of(sim, server, to);
	want_link(server, to);
	path_sent(&link->path);
	if (link->count >= QUEUE_MAX) {
		sim->counts[COUNT_LOST]++;
		return;
	}
	struct packet *packet = packet_create(server->number, to->number);
	int code = message_frame(&packet->bytes, (enum frame_type)frame_type, stream, message,
	                         join(sim->net, payload, payload_count));
	if (code != 0)
		server_fail(server, "sends a frame that is too large");
	enqueue(server, to, packet);
}

/* --- arriving ------------------------------------------------------------------------------------------------------ */

static const char *raft_kind(const ProtobufCMessage *message)
{
	static const char *const names[] = {": vote request",   ": vote response", ": append request", ": append response", ": heartbeat",
	                                    ": snapshot chunk", ": snapshot response", ": timeout now", ": read request",
	                                    ": read response"};
	uint32_t kind = ((const Clusterd__Wire__RaftMessage *)message)->kind;
	return kind < sizeof names / sizeof names[0] ? names[kind] : "";
}

static void hand_over(struct sim *sim, const struct packet *packet)
{
	struct server *from = sim->servers[packet->from];
	struct server *to = sim->servers[packet->to];
	ProtobufCMessage *message = NULL;
	struct error error = {0};
	struct frame frame;
	size_t size;
	if (frame_parse(buffer_slice(&packet->bytes), &frame, &size, &error) != 1 || size != packet->bytes.size)
		server_fail(from, "sends a frame that cannot be read: %s", error.text);
	const ProtobufCMessageDescriptor *descriptor = message_of_frame(frame.type);
	if (descriptor != NULL && message_unpack(descriptor, frame.message, &sim->net->arena, &message, &error) != 0)
		server_fail(from, "sends a message that cannot be read: %s", error.text);
	server_trace(to, "from %s: %s%s", from->name, frame_type_name(frame.type), frame.type == FRAME_RAFT ? raft_kind(message) : "");
	to->touched = true;
	sim->counts[COUNT_MESSAGES]++;
	node_peer_message(to->node, from->vote.node_id, (int)frame.type, frame.stream, message, frame.payload);
	arena_reset(&sim->net->arena);
}

static bool passes_next(const struct server *from, const struct server *to)
{
	const struct link *link = link_of(from->sim, from, to);
	const struct packet *next = TAILQ_FIRST(&link->packets);
	size_t size = next != NULL ? next->bytes.size + next->probe_size : 0;
	return !link->forgotten && (link->relay != NULL ? net_route_carries(from, link->relay, to, size) : passes_stream(from, to, size));
}

/* Nothing of it passes now. */
static bool stalls(struct sim *sim, struct server *from, struct server *to)
{
	struct link *link = link_of(sim, from, to);
	if (passes_next(from, to)) {
		link->stalled_since = 0;
		return false;
	}
	if (link->stalled_since == 0)
		link->stalled_since = sim->now;
	if (sim->now - link->stalled_since > link->patience)
		break_link(sim, from, to);
	else
		schedule_link(sim, from, to, sim->now + AGAIN_MS);
	return true;
}

static void deliver(void *subject, uint64_t pair, uint64_t epoch)
{
	struct sim *sim = subject;
	struct server *from = sim->servers[pair >> 8];
	struct server *to = sim->servers[pair & 255];
	struct link *link = link_of(sim, from, to);
	if (link->epoch != epoch || link->state != OPEN)
		return;
	link->scheduled = false;
	if (stalls(sim, from, to))
		return;
	if (server_is_up(to) && to->life != link->to_life) {
		break_link(sim, from, to);
		return;
	}
	if (to->paused_until > sim->now || (server_is_up(to) && node_behind(to->node))) {
		schedule_link(sim, from, to, to->paused_until > sim->now ? to->paused_until : sim->now + BEHIND_MS);
		return;
	}
	for (int i = 0; i < FRAMES_AT_ONCE && link->epoch == epoch; i++) {
		struct packet *packet = TAILQ_FIRST(&link->packets);
		if (packet == NULL || packet->due > sim->now || !passes_next(from, to))
			break;
		if (server_is_up(to))
			paths_delivered(from, to, packet->probe_size != 0);
		if (server_is_up(to) && packet->probe_size == 0)
			hand_over(sim, packet);
		packet_destroy(&link->packets, packet);
		link->count--;
	}
	if (!TAILQ_EMPTY(&link->packets))
		schedule_link(sim, from, to, TAILQ_FIRST(&link->packets)->due);
}

/* --- datagrams and exchanges --------------------------------------------------------------------------------------- */

static void arrive(void *subject, uint64_t pointer, uint64_t unused);

static void fly(struct sim *sim, struct packet *packet, msec time)
{
	packet->due = sim->now + time;
	TAILQ_INSERT_TAIL(&sim->net->flying, packet, link);
	sim_after(sim, time, arrive, (uint64_t)(uintptr_t)packet, 0);
}

void net_datagram(struct server *server, const char *address, struct slice bytes)
{
	struct sim *sim = server->sim;
	struct server *to = server_by_address(sim, address);
	if (to == NULL || sim->net->behind_nat[server->number] || sim->net->behind_nat[to->number])
		return;
	if (per_thousand(sim, sim->net->loss)) {
		sim->counts[COUNT_LOST]++;
		return;
	}
	uint32_t copies = per_thousand(sim, sim->net->lateness) ? 2 : 1;
	sim->counts[COUNT_DOUBLED] += copies - 1;
	for (; copies > 0; copies--) {
		struct packet *packet = packet_create(server->number, to->number);
		buffer_append_slice(&packet->bytes, bytes);
		packet->number = ++sim->net->datagrams;
		fly(sim, packet, latency(sim) + bandwidth_delay(sim, packet->from, packet->to, bytes.size));
	}
}

static void send_exchange(struct server *server, struct server *to, struct slice bytes, bool answer)
{
	struct sim *sim = server->sim;
	struct packet *packet = packet_create(server->number, to->number);
	msec *due = &sim->net->exchange_due[server->number][to->number];
	msec time = latency(sim);
	buffer_append_slice(&packet->bytes, bytes);
	packet->exchange = true;
	packet->answer = answer;
	packet->life = server->life;
	if (sim->now + time < *due)
		time = *due - sim->now;
	*due = sim->now + time;
	fly(sim, packet, time);
}

void net_exchange(struct server *server, const char *address, struct slice bytes)
{
	struct server *to = server_by_address(server->sim, address);
	if (to != NULL && to != server)
		send_exchange(server, to, bytes, false);
}

static void tell_exchange_failed(void *subject, uint64_t number, uint64_t unused)
{
	struct server *server = subject;
	(void)unused;
	node_exchange_failed(server->node, server->sim->servers[number]->address);
}

static void take_exchange(struct sim *sim, const struct packet *packet)
{
	struct server *from = sim->servers[packet->from];
	struct server *to = sim->servers[packet->to];
	struct buffer reply = BUFFER_EMPTY;
	node_exchange(to->node, from->address, buffer_slice(&packet->bytes), &reply);
	if (reply.size > 0)
		send_exchange(to, from, buffer_slice(&reply), !packet->answer);
	buffer_finish(&reply);
}

static void arrive(void *subject, uint64_t pointer, uint64_t unused)
{
	struct sim *sim = subject;
	struct packet *packet = (struct packet *)(uintptr_t)pointer;
	struct server *from = sim->servers[packet->from];
	struct server *to = sim->servers[packet->to];
	bool dials = packet->exchange && !packet->answer;
	bool passes = (dials ? passes_stream : passes_size)(from, to, packet->bytes.size) && server_is_up(to);
	(void)unused;
	if (passes && to->paused_until > sim->now) {
		sim_after(sim, to->paused_until - sim->now, arrive, pointer, 0);
		return;
	}
	if (passes) {
		to->touched = true;
		sim->counts[COUNT_DATAGRAMS]++;
		uint64_t *newest = &sim->net->newest[packet->from][packet->to];
		if (packet->exchange)
			take_exchange(sim, packet);
		else if (packet->number < *newest)
			sim->counts[COUNT_REORDERED]++;
		else
			*newest = packet->number;
		if (!packet->exchange)
			node_datagram(to->node, from->address, buffer_slice(&packet->bytes));
	} else if (packet->exchange && !packet->answer && server_is_up(from) && from->life == packet->life) {
		server_after(from, (msec)sim_below(sim, 1000), tell_exchange_failed, to->number, 0);
	}
	packet_destroy(&sim->net->flying, packet);
}

/* --- trouble ------------------------------------------------------------------------------------------------------- */

void net_block(struct sim *sim, uint32_t from, uint32_t to, bool blocked)
{
	sim->net->blocked[from][to] = blocked;
}

void net_set_fault(const struct server *from, const struct server *to, enum net_fault fault)
{
	static const char *const dropped[NET_FAULT_COUNT] = {"no packets", "all packets", "connections", "large packets"};
	sim_trace(from->sim, "%s from %s to %s are dropped", dropped[fault], from->name, to->name);
	from->sim->net->faults[from->number][to->number] = fault;
	net_block(from->sim, from->number, to->number, fault == NET_DROPS_ALL);
}

void net_forget_connections(struct sim *sim)
{
	for (uint32_t from = 0; from < sim->server_count; from++) {
		for (uint32_t to = 0; to < sim->server_count; to++)
			sim->net->links[from][to].forgotten = sim->net->links[from][to].state == OPEN;
	}
}

uint32_t net_latency(const struct sim *sim)
{
	return sim->net->latency;
}

void net_heal(struct sim *sim)
{
	memset(sim->net->blocked, 0, sizeof sim->net->blocked);
	memset(sim->net->faults, 0, sizeof sim->net->faults);
	memset(sim->net->behind_nat, 0, sizeof sim->net->behind_nat);
	sim->net->refuses = false;
}

void net_refuse_blocked(struct sim *sim)
{
	sim->net->refuses = true;
}

bool net_is_sound(const struct server *from, const struct server *to)
{
	const struct sim *sim = from->sim;
	const struct link *link = link_of(sim, from, to);
	return link->state == OPEN && link->relay == NULL && !sim->net->blocked[from->number][to->number] && sim->net->lateness == 0 &&
	       link->last_due <= sim->now + sim->net->latency;
}

void net_reset(struct server *server, uint32_t percent)
{
	struct sim *sim = server->sim;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		struct server *other = sim->servers[i];
		if (link_of(sim, server, other)->state == OPEN && sim_chance(sim, percent))
			break_link(sim, server, other);
		if (link_of(sim, other, server)->state == OPEN && sim_chance(sim, percent))
			break_link(sim, other, server);
	}
}

void net_break_some(struct sim *sim)
{
	for (uint32_t from = 0; from < sim->server_count; from++) {
		for (uint32_t to = 0; to < sim->server_count; to++) {
			if (sim->net->links[from][to].state == OPEN && sim_chance(sim, 40))
				break_link(sim, sim->servers[from], sim->servers[to]);
		}
	}
}

void net_trouble(struct sim *sim, uint32_t loss, uint32_t lateness)
{
	sim->net->loss = loss;
	sim->net->lateness = lateness;
}

void net_init(struct sim *sim)
{
	struct sim_net *net = sim->net = mem_zero(sizeof *sim->net);
	net->latency = (uint32_t[]){0, 1, 2, 5, 20}[sim_below(sim, 5)];
	TAILQ_INIT(&net->flying);
	for (uint32_t i = 0; i < SIM_SERVERS_MAX; i++) {
		for (uint32_t k = 0; k < SIM_SERVERS_MAX; k++)
			TAILQ_INIT(&net->links[i][k].packets);
	}
}

void net_finish(struct sim *sim)
{
	struct sim_net *net = sim->net;
	for (uint32_t i = 0; i < SIM_SERVERS_MAX; i++) {
		for (uint32_t k = 0; k < SIM_SERVERS_MAX; k++)
			link_clear(&net->links[i][k]);
	}
	while (!TAILQ_EMPTY(&net->flying))
		packet_destroy(&net->flying, TAILQ_FIRST(&net->flying));
	arena_finish(&net->arena);
	buffer_finish(&net->payload);
	mem_free(net);
}
