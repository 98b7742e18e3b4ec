/* Replaces every server by one with a new name, as a Kubernetes Deployment does. The next step follows as soon as `status --wait`
 * would succeed on the new server, and nobody removes the old ones. The seed chooses the order of the servers, whether the new server
 * starts before or after the old one stops, and how the old one stops. */
#define SIM_STREAM STREAM_FAULTS
#include "sim/sim_replacing.h"

#include "node/cluster/cluster.h"
#include "sim/sim_load.h"

#define LOOK_MS 10
#define SETTLED_MS 15000 /* The cluster has formed by then. */

static struct server *newest;
static uint32_t started, stopped;
static bool starts_first, has_ended, is_done;

static void stop_an_old_server(struct sim *sim)
{
	struct server *server;
	do
		server = sim->servers[sim_below(sim, sim->founder_count)];
	while (server->gone);
	server_go_down(server, sim_chance(sim, 50) ? DOWN_POWER : DOWN_STOP);
	server->gone = true;
	stopped++;
}

static void check_bears_a_loss(struct sim *sim)
{
	uint32_t running = 0;
	for (uint32_t i = 0; i < sim->server_count; i++)
		running += server_has_log(sim->servers[i]) &&
		           cluster_has_vote(newest->node, sim->servers[i]->vote.node_id);
	if (running <= raft_quorum(newest->node->raft))
		sim_fail(sim, "%s says that it has joined, but only %u of %u voters run", newest->name, running,
		         cluster_voters(newest->node).count);
}

/* No further server comes to take the votes of those that were stopped last. */
static void look_at_result(void *subject, [[maybe_unused]] uint64_t unused1, [[maybe_unused]] uint64_t unused2)
{
	check_bears_a_loss(subject);
	is_done = true;
}

static void look(void *subject, uint64_t unused1, uint64_t unused2)
{
	struct sim *sim = subject;
	(void)unused1;
	(void)unused2;
	if (has_ended)
		return;
	sim_after(sim, LOOK_MS, look, 0, 0);
	if (newest != NULL && (!server_answers(newest) || !node_has_joined(newest->node)))
		return;
	if (newest != NULL)
		check_bears_a_loss(sim);
	if (stopped < sim->founder_count && (newest != NULL || !starts_first))
		stop_an_old_server(sim);
	if (started == sim->founder_count) {
		has_ended = true;
		sim_after(sim, SETTLED_MS * 2, look_at_result, 0, 0);
		return;
	}
	newest = server_create(sim, sim->server_count);
	sim->servers[sim->server_count++] = newest;
	started++;
	server_start(newest);
}

static void replacing_begin(struct sim *sim)
{
	starts_first = sim->options.seed % 2 == 0;
	sim_after(sim, SETTLED_MS, look, 0, 0);
}

bool replacing_done(struct sim *sim)
{
	(void)sim;
	return is_done;
}

const struct sim_load load_of_replacing = {
	.name = "replacing",
	.summary = "alone: each server is replaced by one with a new name",
	.nodes_min = 3,
	.excluded_faults = SIM_ALL,
	.begin = replacing_begin,
};
