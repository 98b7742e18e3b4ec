/* Runs the store's rules for levels (levels.c and roster.c) while replicas stop, are partitioned, rebuilt and added, leave,
 * and are forgotten. Each replica has its own roster. Its data is a set of writes, because simulation.c shows that a round
 * copies all records. A read at `quorum` that succeeds must see every write that was acknowledged at `quorum` or above,
 * unless rebuilds have destroyed its last copy. After the faults, a majority must be able to read again.
 *
 *   store-quorums FIRST_SEED LAST_SEED */
#include "levels.h"

#include "base/random.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NODES 8
#define STEPS 500

static struct node {
	struct roster roster;
	struct bytes settled_for;
	struct level sources;
	uint64_t writes; /* This has a bit for each write. */
	uint64_t side;   /* of a partition */
	bool is_down;
	bool has_left;
	bool was_forgotten; /* This includes the replicas that only a forgotten one knew. */
} nodes[NODES];
static const char *const names[NODES] = {"a", "b", "c", "d", "e", "f", "g", "h"};
static size_t node_count;
static struct random numbers;
static uint64_t acknowledged, pull_rarity;
static uint64_t seen; /* The replicas that have answered the last request have these writes. */
static long reads, refusals, rebuilds, forgotten, kept;

static bool reaches(const struct node *node, const struct node *peer)
{
	return peer == node || (!peer->is_down && !peer->has_left && peer->side == node->side);
}

/* These are the functions that a node provides to the store. */
int clusterd_error_set(struct clusterd_error *error, int code, const char *format, ...)
{
	(void)format;
	return error->code = code;
}

/* Gossip lists the members that the node can reach, and as failed those that it has known. */
struct clusterd_node *clusterd_extension_nodes(const struct clusterd_extension *extension, size_t *ret_count)
{
	const struct node *node = (const void *)extension;
	struct clusterd_node *all = allocate(NODES * sizeof *all);
	*ret_count = 0;
	for (size_t i = 0; i < node_count; i++) {
		bool live = reaches(node, &nodes[i]);
		if (live || roster_find(&node->roster, i + 1) != NULL)
			all[(*ret_count)++] = (struct clusterd_node){
				.id = i + 1, .name = names[i], .datacenter = "", .live = live};
	}
	return all;
}

void clusterd_free(void *memory)
{
	free(memory);
}

int64_t clusterd_extension_now_ms(const struct clusterd_extension *extension)
{
	(void)extension;
	return 0;
}

void clusterd_extension_log(const struct clusterd_extension *extension, enum clusterd_log_level level,
                            const char *format, ...)
{
	(void)extension, (void)level, (void)format;
}

static uint64_t draw(uint64_t bound)
{
	return random_below(&numbers, bound);
}

static void take_roster(struct node *node, const struct node *from)
{
	struct bytes encoded = {0};
	roster_write(&from->roster, &encoded);
	roster_merge(&node->roster, bytes_span(&encoded));
	node->roster.informed = true;
	roster_heard(&node->roster, from->roster.self, true);
	roster_find(&node->roster, from->roster.self)->greeted = true;
	bytes_finish(&encoded);
}

static void greet(struct node *node, struct node *peer)
{
	roster_refresh(&peer->roster);
	take_roster(peer, node);
	take_roster(node, peer);
}

static void hear(struct node *node, struct candidate *candidate)
{
	greet(node, &nodes[candidate->id - 1]);
	bytes_assign(&candidate->settled_for, bytes_span(&nodes[candidate->id - 1].settled_for));
	candidate->state = CANDIDATE_DONE;
}

static void begin(struct node *node, struct level *level)
{
	roster_refresh(&node->roster);
	level_begin(level, &node->roster, bytes_span(&node->settled_for), draw(NODES));
}

/* This is a round, as in settling.c. */
static void pull(struct node *node, struct node *peer)
{
	struct level sources = {.kind = LEVEL_QUORUM};
	begin(node, &sources);
	if (!level_is_outdated(&node->sources, &node->roster))
		level_take_answers(&sources, &node->sources);
	level_finish(&node->sources);
	node->sources = sources;
	if (peer != node)
		hear(node, level_find(&sources, peer->roster.self));
	node->writes |= peer->writes;
	if (level_may_settle(&sources, &node->roster))
		roster_epochs(&node->roster, &node->settled_for);
}

/* Asks the replicas that the level chooses. `write` is 0 for a read. Returns whether the level was reached. */
static bool request(struct node *node, struct level level, uint64_t write)
{
	struct clusterd_error error;
	seen = node->writes |= write;
	begin(node, &level);
	for (bool has_asked = true; has_asked;) {
		has_asked = false;
		if (level_is_outdated(&level, &node->roster))
			begin(node, &level);
		level_choose(&level, false);
		for (struct candidate *other = level.candidates; other < level.candidates + level.count; other++) {
			if (other->state != CANDIDATE_CHOSEN)
				continue;
			nodes[other->id - 1].writes |= write;
			seen |= nodes[other->id - 1].writes;
			hear(node, other);
			has_asked = true;
		}
	}
	bool reached = level_check(&level, &node->roster, &error) == 0;
	level_finish(&level);
	return reached;
}

/* A write whose last copy is on a forgotten replica is lost too. */
static void rebuild(struct node *node)
{
	uint64_t remaining = 0;
	node->writes = node->settled_for.size = 0;
	node->roster.changes++;
	for (size_t i = 0; i < node_count; i++)
		remaining |= nodes[i].was_forgotten || nodes[i].has_left ? 0 : nodes[i].writes;
	acknowledged &= remaining;
	rebuilds++;
}

static void add(struct node *sponsor)
{
	struct node *node = &nodes[node_count++];
	node->side = sponsor->side;
	node->was_forgotten = sponsor->was_forgotten;
	roster_refresh(&node->roster);
	greet(node, sponsor);
}

/* The operator does not forget replicas on both sides of a partition. */
static void forget(struct node *node, size_t index)
{
	struct level answers = {.kind = LEVEL_QUORUM}, level = {.kind = LEVEL_QUORUM};
	struct clusterd_error error;
	struct member *member;
	for (size_t i = 0; i < node_count; i++)
		if (reaches(node, &nodes[i]) && nodes[i].was_forgotten)
			return;
	begin(node, &answers);
	for (size_t i = 0; i < answers.count; i++)
		if (answers.candidates[i].state == CANDIDATE_IDLE)
			hear(node, &answers.candidates[i]);
	begin(node, &level);
	level_take_answers(&level, &answers);
	if (roster_find_absent(&node->roster, (struct span){names[index], 1}, &member, &error) == 0) {
		bool may = level_may_forget(&level, &node->roster, &error) == 0;
		if (may)
			roster_forget(&node->roster, member);
		for (size_t i = 0; may && i < node_count; i++)
			nodes[i].was_forgotten |= i == index || roster_find(&node->roster, i + 1) == NULL;
		forgotten += may;
		kept += !may;
	}
	level_finish(&answers);
	level_finish(&level);
}

/* Every replica hears of it at once, also those that have missed the handover. */
static void leave(struct node *node)
{
	for (struct node *peer = nodes; peer < nodes + node_count; peer++) {
		if (peer != node && reaches(node, peer) && !peer->was_forgotten)
			node->has_left = true;
	}
	for (struct node *peer = nodes; node->has_left && peer < nodes + node_count; peer++) {
		node->has_left = false;
		roster_refresh(&peer->roster);
		if (peer != node && reaches(node, peer)) {
			take_roster(peer, node);
			peer->writes |= node->writes;
		} else if (roster_find(&peer->roster, node->roster.self) != NULL) {
			roster_find(&peer->roster, node->roster.self)->greeted &= !peer->is_down;
		}
		node->has_left = true;
		roster_member_changed(
			&peer->roster,
			&(struct clusterd_member){
				.id = node->roster.self, .name = names[node - nodes], .state = "left", .gone = true},
			NULL);
	}
}

/* Returns what is wrong, or NULL. */
static const char *take_step(uint64_t *next_write)
{
	size_t other = draw(node_count);
	struct node *node = &nodes[draw(node_count)];
	uint64_t choice = draw(200);
	if (node->has_left)
		return NULL;
	if (choice < 20) {
		node->is_down = draw(4) == 0;
	} else if (choice < 35) {
		node->side = draw(3) == 0;
	} else if (choice < 37) {
		rebuild(node);
	} else if (node->is_down) {
		return NULL;
	} else if (choice < 40 && node_count < NODES) {
		add(node);
	} else if (choice == 40 && draw(2) == 0) {
		leave(node);
	} else if (choice < 48) {
		for (size_t i = other, end = draw(2) == 0 ? other + 1 : node_count; i < end; i++)
			forget(node, i);
	} else if (choice < 75) {
		struct level level = {.kind = draw(4) != 0 ? LEVEL_QUORUM : draw(2) == 0 ? LEVEL_EACH : LEVEL_ALL};
		acknowledged |= *next_write != 0 && request(node, level, *next_write) ? *next_write : 0;
		*next_write <<= 1;
	} else if (choice < 110) {
		bool reached = request(node, (struct level){.kind = LEVEL_QUORUM}, 0);
		reads += reached;
		refusals += !reached;
		if (reached && (acknowledged & ~seen) != 0)
			return "a read at quorum has missed a write";
	} else if (reaches(node, &nodes[other]) && draw(pull_rarity) == 0) {
		pull(node, &nodes[other]);
	}
	return NULL;
}

/* When all replicas have met again and pulled, a read succeeds although a minority is down. */
static const char *check_recovery(void)
{
	struct node *running[NODES];
	size_t count = 0;
	for (struct node *node = nodes; node < nodes + node_count; node++) {
		node->side = node->is_down = false;
		if (!node->has_left)
			running[count++] = node;
	}
	for (size_t i = 0; i < 3 * count * count; i++)
		pull(running[i / count % count], running[i % count]);
	for (size_t i = count / 2 + 1; i < count; i++)
		running[i]->is_down = true;
	if (!request(running[0], (struct level){.kind = LEVEL_QUORUM}, 0))
		return "a majority cannot read after the faults";
	return (acknowledged & ~seen) != 0 ? "a read at quorum has missed a write" : NULL;
}

static bool run_seed(uint64_t seed)
{
	const char *finding = NULL;
	uint64_t next_write = 1;
	int step = 0;
	numbers = (struct random){seed};
	acknowledged = 0;
	pull_rarity = draw(2) == 0 ? 1 : 20;
	node_count = 1 + draw(7);
	for (size_t i = 0; i < NODES; i++)
		nodes[i] = (struct node){.roster = {.extension = (void *)&nodes[i], .self = i + 1}};
	for (size_t i = 0; i < 3 * node_count * node_count; i++)
		pull(&nodes[i / node_count % node_count], &nodes[i % node_count]);
	while (finding == NULL && step++ < STEPS)
		finding = take_step(&next_write);
	if (finding != NULL || (finding = check_recovery()) != NULL)
		printf("seed %" PRIu64 ", step %d: %s\n", seed, step, finding);
	for (struct node *node = nodes; node < nodes + NODES; node++) {
		bytes_finish(&node->roster.members);
		bytes_finish(&node->settled_for);
		level_finish(&node->sources);
	}
	return finding == NULL;
}

int main(int argc, char **argv)
{
	if (argc != 3) {
		fprintf(stderr, "usage: store-quorums FIRST_SEED LAST_SEED\n");
		return 2;
	}
	for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[2], NULL, 10); seed++) {
		if (!run_seed(seed))
			return 1;
	}
	printf("%ld reads, %ld refused, %ld rebuilds, %ld replicas forgotten, %ld kept\n", reads, refusals, rebuilds,
	       forgotten, kept);
	return reads > rebuilds && refusals > 0 && rebuilds > 0 && forgotten > 0 && kept > 0 ? 0 : 1;
}
