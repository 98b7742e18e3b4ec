/* A rolling upgrade during the loads and faults. The first machines claim an older version of the state machine. An
 * operator restarts one after another with the present version, and a restart after a fault may bring that too. */
#define SIM_STREAM STREAM_UPGRADE
#include "sim/sim_jobs.h"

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
