/* Resets the connections of a live leader, which its followers must not mistake for a crash. If new connections are refused as well,
 * they cannot tell the difference and elect another leader early, while clients go on reading from the old one. */
#define SIM_STREAM STREAM_FAULTS
#include "sim/sim.h"

#include "election/raft_internal.h"
#include "node/node_internal.h"

#include <inttypes.h>

#define WATCH_MS 600     /* longer than any election timer that a reset could start */
#define LATENCY_MAX_MS 5 /* on a slower network, reconnecting may take an election timeout */
#define HEARD_MS 120     /* a heartbeat interval and a round trip */

static bool is_well(const struct server *server)
{
	return server_answers(server) && !server->draining && server->slow_until + WATCH_MS < server->sim->now &&
	       server->paused_until + WATCH_MS < server->sim->now && !node_behind(server->node);
}

/* Every voter is well, connected to the leader, and has answered its last heartbeat. */
static bool is_healthy(const struct server *leader)
{
	const struct sim *sim = leader->sim;
	const struct raft *raft = leader->node->raft;
	uint32_t well = 1;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		const struct server *server = sim->servers[i];
		struct raft_progress progress;
		well += is_well(server) && configuration_is_voter(raft_configuration(raft), server->vote.node_id) &&
		        raft_progress(raft, server->vote.node_id, &progress) &&
		        progress.heard_at + HEARD_MS > server_now(leader) &&
		        raft_leader(server->node->raft) == raft->id && net_is_sound(leader, server) &&
		        net_is_sound(server, leader);
	}
	return is_well(leader) && well == configuration_voters(raft_configuration(raft)) &&
	       net_latency(sim) <= LATENCY_MAX_MS;
}

/* Changes when a server goes down or starts, or the voters change. Faults that were armed earlier can cause that at any time. */
static uint64_t circumstances(const struct sim *sim)
{
	uint64_t sum = sim->configuration;
	for (uint32_t i = 0; i < sim->server_count; i++)
		sum = sum * 31 + 2 * sim->servers[i]->life + server_answers(sim->servers[i]);
	return sum;
}

static void check_still_leads(void *subject, uint64_t term, uint64_t before)
{
	struct server *leader = subject;
	if (circumstances(leader->sim) != before)
		return;
	const struct raft *raft = leader->node->raft;
	if (raft->lease_forfeited || !configuration_is_voter(raft_configuration(raft), raft->id))
		return; /* it has handed over */
	leader->sim->counts[COUNT_RESET_SURVIVED]++;
	if (raft_role(raft) != RAFT_LEADER || raft_term(raft) != term)
		server_fail(leader, "was deposed in term %" PRIu64 " only because its connections were reset", term);
	/* A healthy leader is rare among the other faults, and the time since the last heartbeat matters. */
	if (sim_faulty(leader->sim, SIM_NET) && sim_chance(leader->sim, 80))
		resets_break(leader);
}

void resets_break(struct server *leader)
{
	struct sim *sim = leader->sim;
	server_trace(leader, "its connections are reset");
	if (is_healthy(leader)) {
		msec time = WATCH_MS + (msec)sim_below(sim, HEARD_MS);
		sim->undisturbed_until = sim->now + time;
		server_after(leader, time, check_still_leads, raft_term(leader->node->raft), circumstances(sim));
	}
	net_reset(leader, sim_chance(sim, 50) ? 100 : 60);
}

void resets_refuse(struct server *server)
{
	server_trace(server, "its connections are reset, and blocked ones are refused");
	net_refuse_blocked(server->sim);
	net_reset(server, 100);
}

/* Only a transfer lets a leader begin while one of an earlier term still relies on the promises of its voters. */
void resets_check_promises(const struct server *elected)
{
	const struct sim *sim = elected->sim;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		struct server *old = sim->servers[i];
		if (!server_is_up(old) || old->agent)
			continue;
		const struct raft *raft = old->node->raft;
		msec left = raft_sure_until(raft) - server_now(old);
		if (raft_role(raft) == RAFT_LEADER && raft_term(raft) < raft_term(elected->node->raft) &&
		    !raft->lease_forfeited && left > 0)
			server_fail(old, "relies on its voters for another %lld ms, but %s has been elected",
			            (long long)left, elected->name);
	}
}
