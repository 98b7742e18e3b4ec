#include "sim/sim_topics.h"

#include "base/memory.h"
#include "coordinator/state/topics/topics.h"
#include "node/node_internal.h"
#include "sim/sim_bugs.h"

#include <inttypes.h>
#include <uthash.h>

/* Keepers: each answer of a node that has the workers of one has another worker first, and each comes in its turn. How many such answers a
 * node has given is counted where it asks for the turn, so that answers that nobody gets any more count as well. */

struct keeper_turn {
	struct {
		uint64_t server, topic;
	} key;
	uint64_t version; /* of the topic, with the last answer that was looked at; 0: there was none since the node began to count */
	uint64_t first;   /* publication in it */
	uint32_t answers; /* since */
	UT_hash_handle hh;
};

static struct keeper_turn *turns;

static struct keeper_turn *turn_of(const struct server *server, uint64_t topic)
{
	struct keeper_turn wanted = {.key = {server->number, topic}};
	struct keeper_turn *turn;
	HASH_FIND(hh, turns, &wanted.key, sizeof wanted.key, turn);
	if (turn != NULL)
		return turn;
	turn = mem_zero(sizeof *turn);
	turn->key = wanted.key;
	HASH_ADD(hh, turns, key, sizeof turn->key, turn);
	return turn;
}

uint32_t __real_machine_topic_turn(struct machine *machine, const struct topic *topic);
uint32_t __wrap_machine_topic_turn(struct machine *machine, const struct topic *topic);

uint32_t __wrap_machine_topic_turn(struct machine *machine, const struct topic *topic)
{
	uint32_t number = __real_machine_topic_turn(machine, topic);
	for (uint32_t i = 0; i < sim_running->server_count; i++) {
		const struct server *server = sim_running->servers[i];
		if (server->node == NULL || server->node->machine != machine)
			continue;
		struct keeper_turn *turn = turn_of(server, topic->id);
		turn->answers++;
		if (number == 0) /* it counts anew: it has begun anew, or has the topic from a copy */
			turn->version = 0;
	}
	return sim_planted == PLANT_KEEPER_STAYS ? 0 : number;
}

/* Those of a keeper come by their ids, but for where the turn is: once a lower one follows. */
static void check_order(struct sim *sim, const Clusterd__Wire__TopicState *state)
{
	size_t count = state->n_publications;
	uint32_t falls = 0;
	for (size_t i = 0; i < count; i++)
		falls += state->publications[i]->id >= state->publications[(i + 1) % count]->id;
	if (falls != 1)
		sim_fail(sim, "the workers of keeper %s are told out of turn", state->name);
}

void keeper_check_turn(const struct server *server, const Clusterd__Wire__TopicState *state)
{
	struct sim *sim = server->sim;
	size_t count = state->n_publications;
	if (state->kind != CLUSTERD__WIRE__TOPIC_KIND__TOPIC_KEEPER)
		return;
	check_order(sim, state);
	if (server->agent)
		return; /* another one has answered */
	struct keeper_turn *turn = turn_of(server, state->id);
	if (turn->version == state->version && count > 1) {
		/* Who was the first is as far behind the first one now as there were answers. */
		size_t place = (count - turn->answers % count) % count;
		if (state->publications[place]->id != turn->first)
			sim_fail(sim, "keeper %s has worker %" PRIu64 " first, and %u answers before %" PRIu64 " was, of %zu",
			         state->name, state->publications[0]->id, turn->answers, turn->first, count);
		sim->counts[COUNT_TURNED]++;
	}
	turn->version = state->version;
	turn->first = state->publications[0]->id;
	turn->answers = 0;
}

void keepers_finish(void)
{
	struct keeper_turn *turn;
	struct keeper_turn *next;
	HASH_ITER (hh, turns, turn, next) {
		HASH_DELETE(hh, turns, turn);
		mem_free(turn);
	}
}
