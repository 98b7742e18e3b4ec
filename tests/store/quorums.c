/* Runs the store's rules for levels (levels.c and roster.c) while replicas stop, are rebuilt and are added. The data of a
 * replica is a set of writes, because simulation.c shows that a round copies all records. A read at `quorum` that
 * succeeds must see every write that was acknowledged at `quorum` and that any replica still has.
 *
 *   store-quorums FIRST_SEED LAST_SEED */
#include "levels.h"

#include "base/random.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NODES 7
#define STEPS 400

static struct node {
	struct roster roster;
	uint64_t writes; /* This has a bit for each write. */
	bool is_down;
	bool is_settled;
} nodes[NODES];
static size_t node_count;
static struct random numbers;
static uint64_t acknowledged;
static long reads, refusals, rebuilds;

/* These are the functions that a node provides to the store. */
int clusterd_error_set(struct clusterd_error *error, int code, const char *format, ...)
{
	(void)format;
	return error->code = code;
}

struct clusterd_node *clusterd_extension_nodes(const struct clusterd_extension *extension, size_t *ret_count)
{
	static const char *const names[NODES] = {"a", "b", "c", "d", "e", "f", "g"};
	struct clusterd_node *all = allocate(NODES * sizeof *all);
	(void)extension;
	for (size_t i = 0; i < node_count; i++)
		all[i] = (struct clusterd_node){
			.id = i + 1, .name = names[i], .datacenter = "", .live = !nodes[i].is_down};
	*ret_count = node_count;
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

static void learn_replicas(struct node *node)
{
	roster_refresh(&node->roster);
	for (size_t i = 0; i < node_count; i++)
		roster_heard(&node->roster, i + 1, true);
}

static void begin_empty(size_t index)
{
	bytes_finish(&nodes[index].roster.members);
	nodes[index] = (struct node){.roster.self = index + 1};
}

static void pull(struct node *node, size_t from)
{
	struct member *member = roster_find(&node->roster, from + 1);
	node->writes |= nodes[from].writes;
	member->sourced = true;
	member->sourced_settled |= nodes[from].is_settled;
}

/* Asks the replicas that the level chooses. `write` is 0 for a read. Returns whether the level was reached. */
static bool request(struct node *node, uint64_t write)
{
	struct level level = {.kind = LEVEL_QUORUM};
	struct clusterd_error error;
	node->writes |= write;
	level_begin(&level, &node->roster, draw(NODES));
	level.self_unsettled = write == 0 && !node->is_settled;
	for (bool has_asked = true; has_asked;) {
		has_asked = false;
		level_choose(&level, false);
		for (struct candidate *other = level.candidates; other < level.candidates + level.count; other++) {
			struct node *peer = &nodes[other->id - 1];
			if (other->state != CANDIDATE_CHOSEN)
				continue;
			peer->writes |= write;
			node->writes |= write == 0 ? peer->writes : 0;
			other->state = write != 0 || peer->is_settled ? CANDIDATE_DONE : CANDIDATE_UNSETTLED;
			has_asked = true;
		}
	}
	bool reached = level_check(&level, &node->roster, &error) == 0;
	level_finish(&level);
	return reached;
}

static bool read_is_stale(struct node *node)
{
	uint64_t kept = 0;
	for (size_t i = 0; i < node_count; i++)
		kept |= nodes[i].writes;
	acknowledged &= kept;
	bool reached = request(node, 0);
	reads += reached;
	refusals += !reached;
	return reached && (acknowledged & ~node->writes) != 0;
}

static bool run_seed(uint64_t seed)
{
	uint64_t next_write = 1;
	numbers = (struct random){seed};
	acknowledged = 0;
	node_count = 1 + draw(5);
	for (size_t i = 0; i < NODES; i++)
		begin_empty(i);
	for (int step = 0; step < STEPS; step++) {
		size_t index = draw(node_count), other = draw(node_count);
		struct node *node = &nodes[index];
		uint64_t choice = draw(100);
		learn_replicas(node);
		node->is_settled |= level_may_settle(&node->roster);
		if (choice < 20) {
			node->is_down = draw(3) == 0;
		} else if (choice < 23) {
			begin_empty(index);
			rebuilds++;
		} else if (choice < 24 && node_count < NODES) {
			node_count++;
		} else if (node->is_down) {
			continue;
		} else if (choice < 40) {
			acknowledged |= next_write != 0 && request(node, next_write) ? next_write : 0;
			next_write <<= 1;
		} else if (choice < 55 && read_is_stale(node)) {
			printf("seed %" PRIu64 ", step %d: a read at quorum has missed a write\n", seed, step);
			return false;
		} else if (choice >= 55 && other != index && !nodes[other].is_down) {
			pull(node, other);
		}
	}
	return true;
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
	printf("%ld reads, %ld refused, %ld rebuilds\n", reads, refusals, rebuilds);
	return reads > rebuilds && refusals > 0 && rebuilds > 0 ? 0 : 1;
}
