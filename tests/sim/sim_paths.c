/* Runs membership/path.c for each simulated node, as daemon/transport/probes.c does, and injects bugs into it. A probe
 * queues behind the frames of its connection. A spare connection is only a delay, after which it works or does not. */
#include "sim/sim_bugs.h"
#include "sim/sim_net.h"

#define SPARE_TRIPS 8 /* one way, for TCP, TLS, the hello and the probe */
#define CONNECT_MS 5000

static struct link *link_between(const struct server *from, const struct server *to)
{
	return &from->sim->net->links[from->number][to->number];
}

static msec trip(struct sim *sim, const struct server *relay)
{
	return net_delay(sim) + (relay != NULL ? net_delay(sim) : 0);
}

static uint64_t relay_id(const struct server *relay, const struct server *to)
{
	if (relay == to)
		return PATH_DIAL_BACK;
	return relay != NULL ? relay->vote.node_id : 0;
}

struct server *paths_route(struct server *from, struct server *to)
{
	uint64_t route = path_route(&from->sim->net->paths[from->number], &link_between(from, to)->path);
	return route == PATH_DIAL_BACK ? to : net_member(from, route);
}

/* The request for a tunnel travels on the agent's own connection. */
static bool can_ask(const struct server *server, const struct server *agent)
{
	const struct link *link = link_between(agent, server);
	return link->state == OPEN && !link->forgotten && net_route_carries(agent, link->relay, server, 0);
}

bool paths_can_open(const struct server *from, const struct server *relay, const struct server *to)
{
	if (relay == NULL)
		return !link_between(from, to)->path.member.never_direct;
	if (relay == to)
		return can_ask(from, to);
	const struct path *onward = &link_between(relay, to)->path;
	return path_accepts_relayed(onward) && (!path_needs_dial_back(onward) || can_ask(relay, to));
}

static void acknowledge(struct server *from, struct server *to);

static void report(struct server *from, struct server *to)
{
	struct path *path = &link_between(from, to)->path;
	if (!path_take_change(path))
		return;
	server_trace(from, "its path to %s is %s%s%s", to->name, path->state.silent ? "silent" : "answered",
	             path->state.relay != 0 ? ", relayed" : "", path->state.silent_back ? ", silent back" : "");
	acknowledge(to, from);
	from->touched = true;
	node_peer_path(from->node, path->id, path->state);
}

/* --- acknowledgements --- */

static void take_acknowledgement(struct server *from, struct server *to, uint32_t bits)
{
	struct link *link = link_between(from, to);
	if (sim_planted == PLANT_DIAL_BACK_UNTOLD)
		bits &= ~(uint32_t)PATH_ACK_DIALED_BACK;
	if ((bits & (PATH_ACK_PROGRESS | PATH_ACK_SILENT_BACK)) == PATH_ACK_PROGRESS)
		link->answered_at = from->sim->now;
	path_acknowledged(&link->path,
	                  sim_planted == PLANT_ONE_WAY_IGNORED ? bits & ~(uint32_t)PATH_ACK_SILENT_BACK : bits);
	report(from, to);
}

static void acknowledgement_arrives(void *subject, uint64_t pair, uint64_t epoch_and_bits)
{
	struct sim *sim = subject;
	struct server *from = sim->servers[pair >> 8];
	struct server *to = sim->servers[pair & 255];
	const struct link *link = link_between(from, to);
	if (link->epoch != epoch_and_bits >> 8 || !server_is_up(from))
		return;
	if (server_answers(from) && !link->forgotten && net_route_carries(from, link->relay, to, 0))
		take_acknowledgement(from, to, epoch_and_bits & 255);
	else if (link->acknowledgement_due <= sim->now) /* TCP repeats it; only the last one matters */
		link_between(from, to)->unacknowledged = true;
}

/* By `to`, for the connection of `from`. */
static void acknowledge(struct server *from, struct server *to)
{
	struct sim *sim = from->sim;
	struct link *link = link_between(from, to);
	if (link->state != OPEN || !link->probed || link->to_life != to->life)
		return;
	msec due = sim->now + trip(sim, link->relay);
	link->acknowledgement_due = due > link->acknowledgement_due ? due : link->acknowledgement_due + 1;
	uint32_t bits = path_acknowledgement(&link_between(to, from)->path,
	                                     link->unacknowledged || node_behind(to->node));
	link->unacknowledged = false;
	sim_after(sim, link->acknowledgement_due - sim->now, acknowledgement_arrives, from->number << 8 | to->number,
	          (uint64_t)link->epoch << 8 | bits);
}

void paths_delivered(struct server *from, struct server *to, bool is_probe)
{
	struct link *link = link_between(from, to);
	link->unacknowledged = link->probed = true;
	if (is_probe)
		acknowledge(from, to);
}

void paths_opened(struct server *from, struct server *to)
{
	struct link *link = link_between(from, to);
	path_opened(&link->path, relay_id(link->relay, to));
	report(from, to);
}

size_t paths_first_probe_size(void)
{
	return sim_planted == PLANT_PROBE_SMALL ? 1 : PATH_FIRST_PROBE_SIZE;
}

/* --- spare connections --- */

/* `through` is the sender itself for a direct one. */
static void spare_ends(void *subject, uint64_t target, uint64_t through)
{
	struct server *from = subject;
	struct sim *sim = from->sim;
	struct server *to = sim->servers[target];
	struct server *relay = through != from->number ? sim->servers[through] : NULL;
	struct link *link = link_between(from, to);
	bool refused = relay != NULL && (relay == to || net_carries(from, relay, 0)) &&
	               !paths_can_open(from, relay, to);
	if (link->spare_until[through] <= sim->now)
		return; /* it was closed */
	if (!refused && (!server_answers(to) || !net_route_carries(from, relay, to, paths_first_probe_size())))
		return; /* it times out */
	link->spare_until[through] = 0;
	if (refused || link->path.id != to->vote.node_id || !path_prefers(&link->path, relay_id(relay, to)))
		return;
	memset(link->spare_until, 0, sizeof link->spare_until);
	net_replace(from, relay, to);
	if (link->state == OPEN && server_is_up(from))
		take_acknowledgement(from, to, path_acknowledgement(&link_between(to, from)->path, true));
}

static void try_spare(struct server *from, const struct server *relay, const struct server *to)
{
	struct sim *sim = from->sim;
	uint32_t through = (relay != NULL ? relay : from)->number;
	msec *until = &link_between(from, to)->spare_until[through];
	msec time = 0;
	if (*until > sim->now)
		return;
	*until = sim->now + CONNECT_MS;
	for (int i = 0; i < SPARE_TRIPS; i++)
		time += trip(sim, relay);
	server_after(from, time, spare_ends, to->number, through);
}

/* --- ticks --- */

static struct path_actions decide(const struct paths *paths, struct path *path)
{
	if (sim_planted == PLANT_SOCKET_BELIEVED && path->connected)
		path_acknowledged(path, PATH_ACK_PROGRESS);
	struct path_actions actions = path_tick(paths, path);
	if (sim_planted == (path->state.silent ? PLANT_NO_REDIAL : PLANT_RELAY_KEPT))
		actions.try_direct = false;
	if (sim_planted == PLANT_NO_RELAY)
		actions.try_relay = 0;
	if (sim_planted == PLANT_NO_DIAL_BACK)
		actions.try_dial_back = false;
	return actions;
}

static void tick(void *subject, uint64_t number, uint64_t life)
{
	struct sim *sim = subject;
	struct server *server = sim->servers[number];
	if (server->life != life || !server_is_up(server))
		return;
	sim_after(sim, PATH_TICK_MS, tick, number, life);
	for (uint32_t i = 0; i < sim->server_count && server_answers(server); i++) {
		struct server *other = sim->servers[i];
		struct path *path = &link_between(server, other)->path;
		if (link_between(other, server)->unacknowledged || node_behind(server->node))
			acknowledge(other, server);
		if (path->id == 0)
			continue;
		struct path_actions actions = decide(&sim->net->paths[number], path);
		if (actions.probe != 0)
			net_probe(server, other, actions.probe);
		if (actions.try_direct)
			try_spare(server, NULL, other);
		if (actions.try_dial_back)
			try_spare(server, other, other);
		if (actions.try_relay != 0)
			try_spare(server, net_member(server, actions.try_relay), other);
		report(server, other);
	}
}

void paths_start(struct server *server)
{
	struct sim *sim = server->sim;
	paths_init(&sim->net->paths[server->number], server->election_timeout);
	sim_after(sim, 1 + (msec)sim_below(sim, PATH_TICK_MS), tick, server->number, server->life);
}

void paths_set_member(struct server *from, const struct server *to, uint64_t member)
{
	struct paths *paths = &from->sim->net->paths[from->number];
	struct link *link = link_between(from, to);
	if (link->path.id != 0)
		path_remove(paths, &link->path);
	link->path = (struct path){0};
	memset(link->spare_until, 0, sizeof link->spare_until);
	if (member != 0)
		path_add(paths, &link->path, member);
}
