#include "sim/sim.h"

#include "base/memory.h"
#include "node/node_internal.h"
#include "wire/commands/command.h"

#include <inttypes.h>

#define AHEAD_MAX_MS 60000 /* clocks jump by seconds, again and again, and gain or lose */

/* What must hold of all servers together (Raft dissertation, figure 3.2). The nodes are looked into; nothing of them is changed. */

/* The last entry that was committed in a term before this one. */
static uint64_t committed_before(const struct sim *sim, uint64_t term)
{
	uint64_t index = log_last(&sim->committed);
	while (index > sim->committed.base && sim->committed_in[index - sim->committed.base - 1] >= term)
		index--;
	return index;
}

/* One leader in a term, and it has all that was committed in earlier ones. */
static void check_leader(struct server *server)
{
	struct sim *sim = server->sim;
	uint64_t term = raft_term(server->node->raft);
	uint64_t committed = committed_before(sim, term);
	uint64_t place = term - sim->first_term;
	server->led_term = term;
	sim->counts[COUNT_LEADERS]++;
	server_trace(server, "leads in term %" PRIu64, term);
	if (place >= sim->leader_capacity) {
		size_t old = sim->leader_capacity;
		mem_grow(sim->leaders, sim->leader_capacity, place + 1);
		memset(sim->leaders + old, 0, (sim->leader_capacity - old) * sizeof *sim->leaders);
	}
	if (sim->leaders[place] != 0)
		server_fail(server, "leads in term %" PRIu64 ", in which n%" PRIu64 " led", term, sim->leaders[place]);
	sim->leaders[place] = server->number + 1;
	resets_check_promises(server);
	if (committed == sim->committed.base || committed <= server->log.base)
		return;
	const struct sim_entry *entry = log_at(&server->log, committed);
	if (entry == NULL)
		server_fail(server, "leads in term %" PRIu64 " without entry %" PRIu64 ", which was committed", term, committed);
	if (entry->term != log_at(&sim->committed, committed)->term)
		server_fail(server, "leads in term %" PRIu64 " with another entry %" PRIu64 " than the one that was committed", term,
		            committed);
}

static bool has_durably(const struct server *server, uint64_t index, uint64_t term)
{
	const struct sim_entry *entry = log_at(&server->durable, index);
	return index <= server->durable.base || (entry != NULL && entry->term == term);
}

static const struct server *server_of(const struct sim *sim, uint64_t id)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (sim->servers[i]->vote.node_id == id)
			return sim->servers[i];
	}
	return NULL;
}

/* The newest change of the group that was begun anywhere. */
static uint64_t newest_configuration(const struct server *server)
{
	uint64_t index = raft_configuration(server->node->raft)->index;
	if (index > server->sim->configuration)
		server->sim->configuration = index;
	return server->sim->configuration;
}

/* What is applied anywhere for the first time is on the disks of most voters. When a change of the group has been begun since, which this
 * server may not know of yet, the voters that counted may have been one more or one less. */
static void check_durable(struct server *server, uint64_t index, uint64_t term)
{
	const struct raft_configuration *configuration = raft_configuration(server->node->raft);
	uint32_t voters = 0;
	uint32_t have = 0;
	for (uint32_t i = 0; i < configuration->count; i++) {
		const struct server *member = server_of(server->sim, configuration->members[i].id);
		if (!configuration->members[i].voter)
			continue;
		voters++;
		have += member != NULL && has_durably(member, index, term);
	}
	bool changed = newest_configuration(server) > index;
	if (changed ? 2 * have < voters : 2 * have <= voters)
		server_fail(server, "entry %" PRIu64 " was applied, but only %u of %u voters have it on their disks", index, have,
		            voters);
}

/* What sleeps wakes by stamps: none is far ahead of most servers' clocks, though that of one may be. */
static void check_stamp(struct server *server, uint64_t index, struct slice body)
{
	struct command_head head;
	msec wall = server_wall(server) - server->wall_ahead;
	/* Timestamps stay ahead after all clocks have been corrected; sim_clock.c checks the time then. */
	if (!server->sim->clocks_jumped && command_peek(body, &head) == 0 && stamp_ms(head.stamp) > wall + AHEAD_MAX_MS)
		server_fail(server, "entry %" PRIu64 " is stamped %lld ms ahead of most clocks", index,
		            (long long)(stamp_ms(head.stamp) - wall));
}

/* All servers apply the same. */
static void check_applied(struct server *server)
{
	struct sim *sim = server->sim;
	uint64_t applied = node_applied_index(server->node);
	uint64_t checked = server->checked > sim->committed.base ? server->checked : sim->committed.base;
	for (uint64_t index = checked + 1; index <= applied; index++) {
		const struct sim_entry *entry = log_at(&server->log, index);
		const struct sim_entry *committed = log_at(&sim->committed, index);
		if (entry == NULL && index <= server->log.base)
			continue; /* of a copy that was installed */
		if (entry == NULL)
			server_fail(server, "entry %" PRIu64 " was applied, and is not in the log", index);
		if (committed == NULL) {
			check_durable(server, index, entry->term);
			check_stamp(server, index, text_slice(entry->body));
			mem_grow(sim->committed_in, sim->committed_in_capacity, sim->committed.count + 1);
			sim->committed_in[sim->committed.count] = raft_term(server->node->raft);
			log_append(&sim->committed, entry->term, entry->body);
		} else if (committed->term != entry->term || committed->body != entry->body) {
			server_fail(server, "applied an entry %" PRIu64 " of term %" PRIu64 ", another server one of term %" PRIu64, index,
			            entry->term, committed->term);
		}
	}
	server->checked = applied;
	upgrade_check(server);
	/* A server that only claims to be too old can apply entries until the others have recognized it. */
	if (machine_version(server->node->machine) > server->machine_version && server->machine_version >= MACHINE_VERSION_OLDEST)
		server_fail(server, "the state machine has version %" PRIu64 ", which its program does not know",
		            machine_version(server->node->machine));
}

void checks_applied(struct server *server)
{
	if (server->checked != node_applied_index(server->node))
		check_applied(server);
}

/* A leader changes the group when the last change is committed. */
static void check_configuration(struct server *server)
{
	const struct raft *raft = server->node->raft;
	uint64_t index = raft_configuration(raft)->index;
	bool begun = raft_role(raft) == RAFT_LEADER && server->led_term == raft_term(raft) && index > server->configuration;
	if (begun && server->configuration > raft_commit_index(raft))
		server_fail(server, "changes the group with entry %" PRIu64 ", when entry %" PRIu64 " with the last change is not "
		            "committed", index, server->configuration);
	server->configuration = index;
	newest_configuration(server);
}

void checks_turn(struct server *server)
{
	checks_applied(server);
	check_configuration(server);
	if (raft_role(server->node->raft) == RAFT_LEADER && server->led_term != raft_term(server->node->raft))
		check_leader(server);
}

/* What a server finds on its disks when it starts: its catalog has applied nothing but what is committed. */
void checks_restarted(struct server *server)
{
	struct sim *sim = server->sim;
	uint64_t applied = 0;
	bool alone = sim->server_count == 1;
	if (catalog_meta_number(server->catalog, "applied_index", &applied) != 0)
		server_fail(server, "the catalog cannot be read: %s", catalog_error(server->catalog));
	if (applied > log_last(&sim->committed))
		server_fail(server, "the catalog has entry %" PRIu64 " applied, but no server applied it", applied);
	server->checked = applied;
	server->led_term = 0;
	server->configuration = 0;
	if (!sim->expired && (alone || sim_chance(sim, 5)))
		audit_catalog(server);
	if (alone || sim_chance(sim, 25))
		reference_compare(server, alone || sim_chance(sim, 8), "after the restart");
}
