/* A rolling upgrade during the loads and faults. The first machines claim an older version of the state machine. An
 * operator restarts one after another with the present version, and a restart after a fault may bring that too.
 * In some runs one founder claims an unsupported version, and the others must work without it until then. */
#define SIM_STREAM STREAM_UPGRADE
#include "sim/sim_jobs.h"

#include "node/cluster/cluster.h"

#include <inttypes.h>

#define DRAIN_MS 3000

static bool is_old(const struct server *server)
{
	return server_stays(server) && server->machine_version < MACHINE_VERSION;
}

static void restart_next(void *subject, uint64_t pause_max, uint64_t unused)
{
	struct sim *sim = subject;
	uint64_t first = sim_below(sim, sim->server_count);
	for (uint32_t i = 0; i < sim->server_count; i++) {
		struct server *server = sim->servers[(first + i) % sim->server_count];
		if (!is_old(server))
			continue;
		if (server_answers(server) && !server->cut_in_catalog && !sim->crawling &&
		    sim->now > sim->undisturbed_until) {
			server->has_new_program = true;
			server_drain(server, DRAIN_MS);
		}
		sim_after(sim, 1 + (msec)sim_below(sim, sim->calm ? DRAIN_MS : pause_max), restart_next, pause_max,
		          unused);
		return;
	}
}

void upgrade_choose_too_old(struct server *server)
{
	const struct sim *sim = server->sim;
	if (server->machine_version < MACHINE_VERSION && sim->options.seed % 3 == 0 && sim->founder_count >= 3 &&
	    !sim->forms && server->number == sim->founder_count - 1)
		server->machine_version = MACHINE_VERSION_OLDEST - 1;
}

void upgrade_check(struct server *server)
{
	const struct node *node = server->node;
	struct gossip_member member;
	if (node->leader && node->ready && machine_version(node->machine) < MACHINE_VERSION_OLDEST)
		server_fail(server, "serves writes with version %" PRIu64, machine_version(node->machine));
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (!member.self && versions_of_member(&member) < MACHINE_VERSION_OLDEST)
			server_fail(server, "has admitted %s, whose release is too old", member.name);
	}
}

void upgrade_init(struct sim *sim)
{
	uint64_t pause_max = (uint64_t[]){5000, 15000, 40000}[sim_below(sim, 3)];
	sim_after(sim, (msec)sim_below(sim, pause_max), restart_next, pause_max, 0);
}

void upgrade_before_start(struct server *server)
{
	if (!is_old(server) || server->life == 1 || !(server->has_new_program || sim_chance(server->sim, 25)))
		return;
	server_trace(server, "--- it is upgraded");
	server->sim->counts[COUNT_UPGRADES]++;
	server->machine_version = MACHINE_VERSION;
}

bool upgrade_is_done(const struct sim *sim)
{
	const struct machine *machine = newest_machine(sim);
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (is_old(sim->servers[i]))
			return false;
	}
	return machine != NULL && machine_version(machine) == MACHINE_VERSION;
}
