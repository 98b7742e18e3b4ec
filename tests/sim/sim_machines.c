#define SIM_STREAM STREAM_FAULTS
#include "sim/sim_files.h"
#include "sim/sim_jobs.h"
#include "sim/sim_liveness.h"

#include "node/node_internal.h"
#include "node/cluster/internal.h"

#include <inttypes.h>
#include <stdio.h>

/* Machines come and go: one joins, one leaves for good, one is lost with its disks, or damaged, and another one takes its place. An
 * operator removes from the group who will not come back.
 *
 * What was acknowledged may be lost with more than half of the disks, so one machine is lost at a time: the next when the group
 * has recovered.
 *
 * Some clusters have agents beside the servers, from the beginning or later. Nothing is lost with one: it goes at any time. */

#define MACHINES_MAX 9     /* in a run, beside agents */
#define AGENTS_MAX 2
#define OPERATOR_MS 2000

/* It is in use, and will be. */
bool server_stays(const struct server *server)
{
	return !server->gone;
}

bool server_has_log(const struct server *server)
{
	return server_stays(server) && !server->agent;
}

uint32_t machines_present(const struct sim *sim)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < sim->server_count; i++)
		count += server_has_log(sim->servers[i]);
	return count;
}

struct server *machines_draw(const struct sim *sim, struct random *random)
{
	struct server *server;
	do
		server = sim->servers[random_below(random, sim->server_count)];
	while (!server_stays(server));
	return server;
}

static const struct raft_configuration *configuration_of(const struct server *server)
{
	return raft_configuration(server->node->raft);
}

static bool has_vote(const struct server *server, uint64_t id)
{
	const struct raft_configuration *configuration = configuration_of(server);
	for (uint32_t i = 0; i < configuration->count; i++) {
		if (configuration->members[i].id == id)
			return configuration->members[i].voter;
	}
	return false;
}

/* All voters are there, healthy, and all servers agree who they are. */
static bool is_stable(const struct sim *sim)
{
	const struct server *first = NULL;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		const struct server *server = sim->servers[i];
		if (!server_has_log(server))
			continue;
		if (server->damaged || !server_is_up(server) || !node_ready(server->node))
			return false;
		if (first != NULL && configuration_of(first)->index != configuration_of(server)->index)
			return false;
		first = first != NULL ? first : server;
	}
	for (uint32_t i = 0; i < sim->server_count && first != NULL; i++) {
		if (!server_stays(sim->servers[i]) && has_vote(first, sim->servers[i]->vote.node_id))
			return false;
	}
	return first != NULL && node_applied_index(first->node) >= configuration_of(first)->index;
}

/* No vote could go to a server of a data centre that has two fewer. */
bool machines_spread(const struct sim *sim)
{
	uint32_t votes[2] = {0};    /* of founders, and of who came later */
	uint32_t learners[2] = {0};
	const struct server *first = NULL;
	for (uint32_t i = 0; i < sim->server_count && sim->remote; i++) {
		const struct server *server = sim->servers[i];
		if (!server_has_log(server) || !server_stays(server))
			continue;
		first = first != NULL ? first : server;
		bool later = server->number >= sim->founder_count;
		votes[later] += has_vote(first, server->vote.node_id);
		learners[later] += !has_vote(first, server->vote.node_id);
	}
	return (learners[1] == 0 || votes[0] < votes[1] + 2) && (learners[0] == 0 || votes[1] < votes[0] + 2);
}

void machines_explain(struct sim *sim)
{
	struct buffer *text = &sim->scratch;
	buffer_clear(text);
	for (uint32_t i = 0; i < sim->server_count; i++) {
		const struct server *server = sim->servers[i];
		if (!server_has_log(server) || !server_is_up(server))
			continue;
		if (server->node->leader)
			return;
		buffer_format(text, "; the voters of %s:", server->name);
		for (uint32_t j = 0; j < sim->server_count; j++) {
			const struct server *voter = sim->servers[j];
			if (has_vote(server, voter->vote.node_id))
				buffer_format(text, " %s%s", voter->name, server_stays(voter) ? "" : " (gone)");
		}
	}
	sim_fail(sim, "nobody leads, though nothing fails any more%s", buffer_string(text));
}

/* One voter may be lost for good, now or until what is damaged is noticed: the others are still most of them, and nobody is about to take
 * his vote away. */
static bool bears_a_loss(const struct sim *sim)
{
	uint32_t voters = 0;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		const struct server *server = sim->servers[i];
		if (!server_has_log(server))
			continue;
		if (server->node->cluster->leave.leaving)
			return false;
		voters += has_vote(server, server->vote.node_id);
	}
	return voters > 2 && files_allow_loss(sim);
}

static struct server *add(struct sim *sim)
{
	struct server *server = server_create(sim, sim->server_count);
	sim->servers[sim->server_count++] = server;
	return server;
}

static void join(struct sim *sim)
{
	struct server *server = add(sim);
	sim->counts[COUNT_JOINED]++;
	server_trace(server, "--- a new machine");
	server_start(server);
}

/* For good: nothing of it comes back. */
void machines_lost(struct server *server)
{
	struct sim *sim = server->sim;
	server_trace(server, "--- the machine is lost, with its disks");
	server->gone = true;
	server->damaged = false;
	tasks_gone(server);
	sim->counts[COUNT_LOST_MACHINES]++;
	if (!server->agent)
		join(sim);
}

void machines_wipe_oldest(struct sim *sim)
{
	struct server **server = sim->servers;
	if (sim->server_count >= MACHINES_MAX + sim->counts[COUNT_AGENTS] || !is_stable(sim) || !bears_a_loss(sim))
		return;
	while (!server_has_log(*server))
		server++;
	server_go_down(*server, DOWN_POWER);
	machines_lost(*server);
}

void machines_left(struct server *server)
{
	server_trace(server, "--- it has left for good");
	server->gone = true;
	tasks_keep_only(server, NULL, 0);
	server->sim->counts[COUNT_LEFT]++;
	server_go_down(server, DOWN_STOP);
}

static void ask(struct server *server, const Clusterd__Wire__Request *message)
{
	server->touched = true;
	node_request(server->node, server->sim->next_connection++, 1, message, SLICE(""));
}

static void ask_to_leave(struct server *server)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Leave body = CLUSTERD__WIRE__LEAVE__INIT;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_LEAVE;
	message.leave = &body;
	server_trace(server, "is asked to leave");
	ask(server, &message);
}

/* Sometimes the leader as well: together they must not take the quorum along. */
static void let_some_leave(struct server *server)
{
	struct sim *sim = server->sim;
	bool leader_too = sim_chance(sim, 50);
	for (uint32_t i = 0; i < sim->server_count && leader_too; i++) {
		if (server_has_log(sim->servers[i]) && server_answers(sim->servers[i]) && sim->servers[i]->node->leader)
			ask_to_leave(sim->servers[i]);
	}
	if (!server->node->cluster->leave.leaving)
		ask_to_leave(server);
}

static void ask_for_another_leader(struct server *server)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Transfer body = CLUSTERD__WIRE__TRANSFER__INIT;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_TRANSFER;
	message.transfer = &body;
	server_trace(server, "is asked for another leader");
	server->sim->counts[COUNT_HANDED_OVER]++;
	ask(server, &message);
}

static void ask_to_remove(struct server *server, struct server *gone)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Remove body = CLUSTERD__WIRE__REMOVE__INIT;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_REMOVE;
	message.remove = &body;
	body.member = gone->name;
	server_trace(server, "is asked to remove %s", gone->name);
	ask(server, &message);
}

static void operate(void *subject, uint64_t unused1, uint64_t unused2)
{
	struct sim *sim = subject;
	struct server *server = machines_some(sim);
	(void)unused1;
	(void)unused2;
	sim_after(sim, OPERATOR_MS, operate, 0, 0);
	if (!server_answers(server))
		return;
	for (uint32_t i = 0; i < sim->server_count && server_answers(server); i++) {
		if (!server_stays(sim->servers[i]) && has_vote(server, sim->servers[i]->vote.node_id))
			ask_to_remove(server, sim->servers[i]);
	}
}

/* --- damage -------------------------------------------------------------------------------------------------------- */

static void restart(void *subject, uint64_t unused1, uint64_t unused2)
{
	struct server *server = subject;
	(void)unused1;
	(void)unused2;
	if (server->damaged)
		server_go_down(server, DOWN_POWER);
}

/* A bit of the log or of the vote is not what was written. It is noticed, at the latest when the node starts again; until then nothing
 * else may be lost. */
static void damage(struct server *server)
{
	struct sim *sim = server->sim;
	struct buffer names = BUFFER_EMPTY;
	bool vote = sim_chance(sim, 20);
	struct fs *fs = vote ? server->fs : server->log_fs;
	size_t size = 0;
	const char *name;
	if (fs->operations->list(fs, &names) != 0 || names.size == 0) {
		buffer_finish(&names);
		return;
	}
	/* The newest is the last one. */
	name = names.data;
	for (const char *next = name; next < names.data + names.size; next += strlen(next) + 1) {
		if (sim_chance(sim, 50))
			name = next;
	}
	if (faulty_fs_bytes(fs, name, &size) != NULL && size > 0) {
		uint64_t offset = sim_below(sim, size);
		server_trace(server, "--- a bit of %s flips, at byte %" PRIu64 " of %zu", name, offset, size);
		faulty_fs_flip(fs, name, offset, (unsigned)sim_below(sim, 8));
		server->damaged = true;
		sim->counts[COUNT_FLIPPED]++;
		server_after(server, (msec)sim_below(sim, 8000), restart, 0, 0);
	}
	buffer_finish(&names);
}

/* Only its process ends: after a power failure the witness may be behind, and prove less. */
static void lose_file(struct server *server)
{
	server->damaged = server->loses_file = server->touched = true;
	server_go_down(server, DOWN_KILL);
}

/* --- agents -------------------------------------------------------------------------------------------------------- */

static struct server *add_agent(struct sim *sim)
{
	struct server *server = add(sim);
	server->agent = true;
	server_trace(server, "--- an agent");
	sim->counts[COUNT_AGENTS]++;
	return server;
}

static void agent_joins(void *subject, uint64_t unused1, uint64_t unused2)
{
	(void)unused1;
	(void)unused2;
	server_start(add_agent(subject));
}

/* It does not come back, unless the damage is where it does no harm. */
static void agent_goes(struct server *server, unsigned int kind)
{
	if (kind == SIM_FLIP) {
		damage(server);
	} else if (sim_chance(server->sim, 50)) {
		ask_to_leave(server);
	} else {
		server_go_down(server, DOWN_POWER);
		machines_lost(server);
	}
}

/* --- what happens -------------------------------------------------------------------------------------------------- */

void machines_trouble(struct sim *sim, unsigned int kind)
{
	struct server *server = machines_some(sim);
	uint32_t present = machines_present(sim);
	bool room = sim->server_count < MACHINES_MAX + sim->counts[COUNT_AGENTS];
	if (server->agent) {
		if (kind != SIM_SLOW && server_answers(server) && sim_chance(sim, 10))
			agent_goes(server, kind);
		return;
	}
	if (!is_stable(sim) || !server_answers(server))
		return;
	if (kind == SIM_SLOW) {
		storage_crawl(sim);
		return;
	}
	if (kind == SIM_FLIP) {
		if (room && bears_a_loss(sim))
			(sim_chance(sim, 50) ? damage : lose_file)(server);
		return;
	}
	switch (sim_below(sim, 4)) {
	case 0:
		ask_for_another_leader(server);
		break;
	case 1:
		if (room && present <= sim->founder_count)
			join(sim);
		break;
	case 2:
		if (present > sim->founder_count)
			let_some_leave(server);
		break;
	default:
		if (room && bears_a_loss(sim)) {
			server_go_down(server, DOWN_POWER);
			machines_lost(server);
		}
		break;
	}
}

/* Who is damaged is found out now. Where two have left together others come: some jobs want as many nodes as there were. With two data
 * centres there is one more, which may have to get a vote. */
void machines_calm(struct sim *sim)
{
	while (machines_present(sim) < sim->founder_count + sim->remote)
		join(sim);
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_is_up(sim->servers[i]) && sim->servers[i]->damaged)
			server_go_down(sim->servers[i], DOWN_POWER);
	}
}

void machines_init(struct sim *sim)
{
	if (sim->founder_count == 1 || sim_has_load(sim, LOAD_REPLACING))
		return;
	sim_after(sim, OPERATOR_MS, operate, 0, 0);
	uint64_t agents = sim_chance(sim, 33) ? 1 + sim_below(sim, AGENTS_MAX) : 0;
	if (liveness_has_nat(sim))
		agents = AGENTS_MAX;
	for (; agents > 0; agents--) {
		if (sim_has_load(sim, LOAD_LIVENESS) || sim_chance(sim, 50))
			add_agent(sim); /* it starts with the servers */
		else /* while there are many calls, or later */
			sim_after(sim, (msec)sim_below(sim, (uint64_t[]){4000, 200000}[sim_below(sim, 2)]), agent_joins, 0, 0);
	}
}
