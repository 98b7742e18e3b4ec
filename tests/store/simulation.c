/* Runs the store's replicas and their protocol, with real SQLite databases in memory, over a virtual network that loses,
 * delays, reorders and repeats messages. Nodes are partitioned, restart, stay away for long, and have clocks that are
 * skewed and jump. Tombstones are purged as early as the code allows.
 *
 * After every step, no node may show a value older than a record that it had before. After the faults end, all nodes
 * must have exactly the last write of each key, and no tombstones.
 *
 *   store-sim FIRST_SEED LAST_SEED */
#include "sync.h"

#include "base/random.h"
#include "membership/clock.h"

#include <inttypes.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODES 5
#define LATE_NODE (NODES - 1) /* starts with an empty file while the others are running, and takes no writes */
#define KEYS 16
#define MESSAGES 32
#define STEPS 2500
#define SKEW_MS 40000 /* in both directions, so that some timestamps are refused for a while */

struct node {
	char path[64];
	sqlite3 *keeper; /* keeps the database in memory across restarts */
	struct replica *replica;
	struct clock clock;
	int64_t skew_ms;
	uint64_t side; /* of a partition */
	struct round round;
	uint64_t call; /* the request that the round is waiting for */
	struct record newest[KEYS];
};

struct message {
	enum { UNUSED, PUSH, REQUEST, REPLY } kind;
	struct node *from;
	struct node *to;
	uint64_t call;
	struct bytes data;
};

static struct world {
	uint64_t seed;
	struct random random;
	int64_t time_ms;
	uint64_t calls;
	int64_t max_retention_ms;
	struct node nodes[NODES];
	struct message messages[MESSAGES];
	struct record winners[KEYS];
} world;

static struct {
	long writes, restarts, partitions, refusals, purges, discards;
} totals;

/* The two functions that the node provides to this code. */

int clusterd_error_set(struct clusterd_error *error, int code, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(error->text, sizeof error->text, format, arguments);
	va_end(arguments);
	return error->code = code;
}

int clusterd_clock_compare(uint64_t left, uint64_t left_node, uint64_t right, uint64_t right_node)
{
	return left != right ? (left > right) - (left < right) : (left_node > right_node) - (left_node < right_node);
}

static void require(bool condition, const char *finding)
{
	if (!condition) {
		printf("seed %" PRIu64 ": %s\n", world.seed, finding);
		exit(1);
	}
}

static uint64_t draw(uint64_t bound)
{
	return random_below(&world.random, bound);
}

static uint64_t node_now(void *context)
{
	struct node *node = context;
	return clock_next(&node->clock, world.time_ms + node->skew_ms);
}

static int node_observe(void *context, uint64_t timestamp)
{
	struct node *node = context;
	return clock_observe(&node->clock, timestamp, world.time_ms + node->skew_ms);
}

static void start_node(struct node *node)
{
	clock_init(&node->clock, 0, CLUSTERD_CLOCK_DRIFT_MS);
	node->replica = replica_create(&(struct replica_config){.path = node->path,
	                                                        .new_id = random_next(&world.random),
	                                                        .retention_ms = 1,
	                                                        .max_retention_ms = world.max_retention_ms,
	                                                        .now = node_now,
	                                                        .observe = node_observe,
	                                                        .context = node});
}

static void stop_node(struct node *node)
{
	if (node->replica != NULL)
		replica_destroy(node->replica);
	node->replica = NULL;
	node->call = 0;
	round_finish(&node->round);
}

/* Two keyspaces with the same keys. */
static struct span name_of(size_t key)
{
	static char names[KEYS][3];
	names[key][0] = (char)('a' + key % 2);
	names[key][2] = (char)('a' + key / 2);
	return (struct span){names[key], sizeof names[key]};
}

static void commit(struct node *node)
{
	struct clusterd_error error;
	require(replica_end(node->replica, &error) == 0, error.text);
}

static bool succeeded(int code, const struct clusterd_error *error)
{
	totals.refusals += code == CLUSTERD_ERR_LIMIT;
	require(code == 0 || code == CLUSTERD_ERR_LIMIT, error->text);
	return code == 0;
}

/* A key that has no record reads as deleted at time 0. */
static void read_keys(struct node *node, struct record ret_records[KEYS])
{
	replica_begin(node->replica);
	for (size_t key = 0; key < KEYS; key++) {
		struct record *record = &ret_records[key];
		if (!replica_find(node->replica, name_of(key), true, record))
			*record = (struct record){.deleted = true};
		require(record->deleted || span_compare(record->value, name_of(key)) == 0, "a value was damaged");
	}
	commit(node);
}

/* With max_retention, a tombstone does not wait for absent nodes, so their last writes may outlive it. */
static void check_node(struct node *node)
{
	struct record records[KEYS];
	read_keys(node, records);
	for (size_t key = 0; key < KEYS; key++) {
		const struct record *record = &records[key];
		struct record *newest = &node->newest[key];
		int order = record_compare(record, newest);
		require(record->deleted || order >= 0 || (newest->deleted && world.max_retention_ms != 0),
		        newest->deleted ? "a deleted key returned" : "an older value replaced a newer one");
		totals.discards += order > 0 && record->timestamp == newest->timestamp &&
		                   record->origin == newest->origin;
		if (order > 0 || (record->deleted && !newest->deleted))
			*newest = order > 0 ? *record
			                    : (struct record){.timestamp = newest->timestamp,
			                                      .origin = newest->origin,
			                                      .deleted = true};
	}
}

/* A message takes a random slot, and the one that was there is lost. */
static void send_message(struct message message, const struct bytes *data)
{
	struct message *slot = &world.messages[draw(MESSAGES)];
	message.data = slot->data;
	*slot = message;
	bytes_assign(&slot->data, bytes_span(data));
}

static void write_keys(struct node *node, size_t count, bool deleted, struct bytes *push)
{
	replica_begin(node->replica);
	for (size_t i = 0; i < count; i++) {
		size_t key = draw(KEYS);
		struct record record = {.name = name_of(key), .deleted = deleted};
		if (!deleted)
			record.value = record.name;
		replica_write(node->replica, &record);
		require(record_compare(&record, &node->newest[key]) > 0,
		        "a write lost against an earlier one of its node");
		sync_add_push(push, &record);
		if (record_compare(&record, &world.winners[key]) > 0)
			world.winners[key] = record;
		totals.writes++;
	}
	commit(node);
	check_node(node);
}

static void purge(struct node *node)
{
	replica_begin(node->replica);
	int64_t before = replica_stats(node->replica).tombstones;
	replica_purge(node->replica);
	commit(node);
	totals.purges += before - replica_stats(node->replica).tombstones;
}

static void continue_round(struct node *node, struct node *peer, struct span reply)
{
	struct clusterd_error error;
	struct bytes request = {0};
	node->call = 0;
	if (succeeded(round_step(&node->round, node->replica, reply, &request, &error), &error) &&
	    node->round.phase != ROUND_COMPLETE) {
		node->call = ++world.calls;
		send_message((struct message){.kind = REQUEST, .from = node, .to = peer, .call = node->call}, &request);
	}
	bytes_finish(&request);
}

static void deliver(struct message *slot)
{
	struct message message = *slot;
	struct node *node = message.to;
	bool reachable = node->replica != NULL && node->side == message.from->side;
	/* A push may stay in the network for a long time, and arrive more than once. */
	if (message.kind != PUSH || draw(3) == 0)
		slot->kind = UNUSED;
	if (!reachable || draw(50) == 0)
		return;
	struct clusterd_error error;
	struct bytes reply = {0};
	if (message.kind == REPLY) {
		if (message.call == node->call)
			continue_round(node, message.from, bytes_span(&message.data));
	} else if (succeeded(sync_serve(node->replica, bytes_span(&message.data), &reply, &error), &error) &&
	           message.kind == REQUEST) {
		send_message((struct message){.kind = REPLY, .from = node, .to = message.from, .call = message.call},
		             &reply);
	}
	bytes_finish(&reply);
	if (message.kind != REQUEST)
		check_node(node);
}

static void inject_fault(struct node *node, int step)
{
	switch (draw(6)) {
	case 0:
		stop_node(node);
		break;
	case 1:
		node->side = draw(3);
		totals.partitions++;
		break;
	case 2:
		node->skew_ms = (int64_t)draw(2 * SKEW_MS) - SKEW_MS;
		break;
	case 3:
		world.time_ms += draw(4) == 0 ? INT64_C(86400000) * 90 : 0;
		node->side = 0;
		break;
	default:
		node->side = 0;
		if (node != &world.nodes[LATE_NODE] || step > STEPS / 2) {
			stop_node(node);
			start_node(node);
			totals.restarts++;
		}
	}
}

static void take_step(int step)
{
	struct node *node = &world.nodes[draw(NODES)];
	struct node *peer = &world.nodes[draw(NODES)];
	uint64_t choice = draw(100);
	world.time_ms += (int64_t)draw(100);
	if (choice < 3) {
		inject_fault(node, step);
	} else if (choice < 70) {
		for (size_t i = 0, first = draw(MESSAGES); i < MESSAGES / 4; i++)
			if (world.messages[(first + i) % MESSAGES].kind != UNUSED)
				deliver(&world.messages[(first + i) % MESSAGES]);
	} else if (node->replica == NULL) {
		return;
	} else if (choice < 75 && node != &world.nodes[LATE_NODE]) {
		struct bytes push = {0};
		write_keys(node, 1 + draw(3), draw(2) == 0, &push);
		for (uint64_t copies = draw(3); copies > 0; copies--)
			send_message((struct message){.kind = PUSH, .from = node, .to = &world.nodes[draw(NODES)]},
			             &push);
		bytes_finish(&push);
	} else if (choice < 85) {
		purge(node);
	} else if (peer != node && (node->call == 0 || draw(4) == 0)) {
		round_finish(&node->round);
		continue_round(node, peer, (struct span){"", 0});
	}
}

/* Runs a round without faults, and returns the number of requests. */
static int pull(struct node *node, struct node *peer)
{
	struct clusterd_error error;
	struct bytes request = {0};
	struct bytes reply = {0};
	int requests = 0;
	round_finish(&node->round);
	for (;; requests++) {
		require(round_step(&node->round, node->replica, bytes_span(&reply), &request, &error) == 0, error.text);
		check_node(node);
		if (node->round.phase == ROUND_COMPLETE)
			break;
		reply.size = 0;
		require(sync_serve(peer->replica, bytes_span(&request), &reply, &error) == 0, error.text);
	}
	bytes_finish(&request);
	bytes_finish(&reply);
	return requests;
}

static void synchronize(size_t count, int passes)
{
	for (int pass = 0; pass < passes; pass++) {
		for (size_t i = 0; i < count; i++) {
			pull(&world.nodes[i], &world.nodes[(i + 1) % count]);
			purge(&world.nodes[i]);
		}
	}
}

static void check_convergence(void)
{
	struct record first[KEYS];
	struct record records[KEYS];
	read_keys(&world.nodes[0], first);
	for (size_t i = 0; i < NODES; i++) {
		read_keys(&world.nodes[i], records);
		for (size_t key = 0; key < KEYS; key++) {
			const struct record *winner = &world.winners[key];
			require(record_compare(&records[key], &first[key]) == 0, "the replicas did not converge");
			require(winner->deleted || record_compare(&records[key], winner) == 0,
			        "the replicas did not converge on the last write");
			require(!winner->deleted || records[key].deleted || world.max_retention_ms != 0,
			        "a deleted key returned");
		}
		require(replica_stats(world.nodes[i].replica).tombstones == 0, "a tombstone was never purged");
	}
}

/* Equal replicas exchange one message, and one write costs one record. */
static void check_transfer(struct node *node, struct node *peer)
{
	require(pull(node, peer) == 1, "equal replicas exchanged more than their digest");
	struct bytes push = {0};
	int64_t merged = replica_stats(node->replica).merged;
	write_keys(peer, 1, false, &push);
	bytes_finish(&push);
	require(pull(node, peer) <= 5, "more than the difference was transferred");
	require(replica_stats(node->replica).merged == merged + 1, "one write did not converge as one record");
}

/* The first `wrong` nodes write with clocks that are a year ahead. After the correction, nothing may be lost. */
static void check_rewind(size_t wrong)
{
	struct bytes push = {0};
	struct record before[KEYS];
	struct record after[KEYS];
	for (size_t i = 0; i < NODES; i++)
		world.nodes[i].skew_ms = i < wrong ? INT64_C(86400000) * 365 : 0;
	world.time_ms += 3 * SKEW_MS;
	write_keys(&world.nodes[0], 3, false, &push);
	write_keys(&world.nodes[0], 2, true, &push);
	bytes_finish(&push);
	synchronize(wrong, NODES);
	read_keys(&world.nodes[0], before);
	for (size_t i = 0; i < NODES; i++) {
		struct node *node = &world.nodes[i];
		node->skew_ms = 0;
		stop_node(node);
		start_node(node);
		replica_begin(node->replica);
		require((replica_rewind(node->replica) >= 0) == (i < wrong), "the wrong replicas were rewound");
		commit(node);
		read_keys(node, node->newest);
	}
	world.time_ms += 1000;
	synchronize(NODES, 2 * NODES);
	for (size_t i = 0; i < NODES; i++) {
		read_keys(&world.nodes[i], after);
		for (size_t key = 0; key < KEYS; key++)
			require(after[key].deleted == before[key].deleted, "a write from a wrong clock was lost");
	}
}

/* One offer gives the peer every record. */
static void check_offer(struct node *node, struct node *peer)
{
	struct clusterd_error error;
	struct offer offer = {0};
	struct bytes request = {0};
	struct bytes reply = {0};
	write_keys(node, KEYS, false, &request);
	for (;;) {
		require(offer_step(&offer, node->replica, bytes_span(&reply), &request, &error) == 0, error.text);
		if (request.size == 0)
			break;
		reply.size = 0;
		require(sync_serve(peer->replica, bytes_span(&request), &reply, &error) == 0, error.text);
	}
	require(pull(peer, node) == 1, "an offer left out a record");
	offer_finish(&offer);
	bytes_finish(&request);
	bytes_finish(&reply);
}

static void run_seed(uint64_t seed)
{
	world = (struct world){.seed = seed, .random = {seed}, .time_ms = INT64_C(1700000000000)};
	world.max_retention_ms = seed % 5 == 0 ? 5000 : 0;
	for (size_t key = 0; key < KEYS; key++)
		world.winners[key].deleted = true;
	for (size_t i = 0; i < NODES; i++) {
		struct node *node = &world.nodes[i];
		snprintf(node->path, sizeof node->path, "file:/node%zu?vfs=memdb", i);
		require(sqlite3_open(node->path, &node->keeper) == SQLITE_OK, "cannot create a database");
		memcpy(node->newest, world.winners, sizeof node->newest);
		if (i != LATE_NODE)
			start_node(node);
	}
	synchronize(LATE_NODE, LATE_NODE);
	for (int step = 0; step < STEPS; step++)
		take_step(step);

	world.time_ms += 3 * SKEW_MS;
	for (size_t i = 0; i < NODES; i++)
		if (world.nodes[i].replica == NULL)
			start_node(&world.nodes[i]);
	synchronize(NODES, 4 * NODES);
	check_convergence();
	world.nodes[1].skew_ms = world.nodes[0].skew_ms = SKEW_MS;
	check_transfer(&world.nodes[0], &world.nodes[1]);
	check_offer(&world.nodes[0], &world.nodes[1]);
	world.time_ms += 3 * SKEW_MS;
	synchronize(NODES, NODES);
	check_rewind(seed % 2 == 0 ? 1 : NODES);

	for (size_t i = 0; i < NODES; i++) {
		stop_node(&world.nodes[i]);
		sqlite3_close(world.nodes[i].keeper);
	}
	for (size_t i = 0; i < MESSAGES; i++)
		bytes_finish(&world.messages[i].data);
}

int main(int argc, char **argv)
{
	if (argc != 3) {
		fprintf(stderr, "usage: store-sim FIRST_SEED LAST_SEED\n");
		return 2;
	}
	sqlite3_config(SQLITE_CONFIG_URI, 1);
	uint64_t first = strtoull(argv[1], NULL, 10);
	uint64_t last = strtoull(argv[2], NULL, 10);
	for (uint64_t seed = first; seed <= last; seed++)
		run_seed(seed);
	printf("%ld writes, %ld restarts, %ld partitions, %ld timestamps refused, %ld tombstones purged, %ld stale "
	       "values "
	       "discarded without their tombstone\n",
	       totals.writes, totals.restarts, totals.partitions, totals.refusals, totals.purges, totals.discards);
	require(last - first < 20 || (totals.refusals > 0 && totals.purges > 0 && totals.discards > 0),
	        "the seeds did not reach the cases that they exist for");
	return 0;
}
