#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "node/node_internal.h"
#include "node/api/internal.h"
#include "node/replication/replication.h"
#include "node_fixture.h"
#include "node_fixture_host.h"
#include "wire/frame.h"
#include "wire/raft.h"

/* A leader, and what it sends to two members that have logs of their own. */

enum { ALICE = 8, BOB = 9 };
#define ANSWERS_MAX 1000
#define COPY_SIZE 100

struct member {
	bool away;
	uint64_t last;     /* entry of its log */
	uint64_t taken;    /* entries that it was sent */
	uint32_t rejected; /* messages that did not follow on its log */
	bool asked;        /* to lead */
};

struct world {
	struct node_fixture fixture; /* the first: it is the host's context */
	struct node_host host;
	struct member alice, bob;
	struct raft_message answers[ANSWERS_MAX];
	size_t answer_count;
	bool copy; /* of the catalog: wanted, or there */
};

/* --- the host ------------------------------------------------------------------------------------------------------ */

static void take_append(struct world *world, struct member *member, const struct raft_message *message)
{
	const struct raft_append_request *request = &message->append_request;
	struct raft_message answer = {.kind = RAFT_APPEND_RESPONSE, .from = message->to, .to = message->from, .term = message->term};
	struct raft_append_response *response = &answer.append_response;
	uint64_t end = request->prev_index + request->count;
	response->round = request->round;
	member->taken += request->count;
	if (request->prev_index > member->last) {
		member->rejected++;
		response->rejected = true;
		response->rejected_prev = request->prev_index;
		response->hint_index = member->last;
		response->hint_term = world->fixture.entries[member->last - 1].term;
	} else {
		member->last = end > member->last ? end : member->last;
		response->accepted = response->match = member->last;
	}
	assert_true(world->answer_count < ANSWERS_MAX);
	world->answers[world->answer_count++] = answer;
}

static void take_heartbeat(struct world *world, const struct member *member, const struct raft_message *message)
{
	struct raft_message answer = {.kind = RAFT_APPEND_RESPONSE, .from = message->to, .to = message->from, .term = message->term};
	answer.append_response.round = message->heartbeat.round;
	answer.append_response.accepted = answer.append_response.match = member->last;
	assert_true(world->answer_count < ANSWERS_MAX);
	world->answers[world->answer_count++] = answer;
}

static void host_peer_send(void *context, uint64_t to, int frame_type, uint32_t stream, const ProtobufCMessage *packed,
                           const struct slice *payload, size_t payload_count)
{
	struct world *world = context;
	struct member *member = to == BOB ? &world->bob : &world->alice;
	struct buffer bytes = BUFFER_EMPTY;
	struct arena arena = {0};
	struct raft_message message;
	const struct slice *bodies;
	struct error error = {0};
	(void)stream;
	if (frame_type != FRAME_RAFT || member->away)
		return;
	for (size_t i = 0; i < payload_count; i++)
		buffer_append_slice(&bytes, payload[i]);
	assert_int_equal(raft_unpack((const Clusterd__Wire__RaftMessage *)packed, NODE_FIXTURE_SELF, to, buffer_slice(&bytes),
	                             &arena, &message, &bodies, &error), 0);
	if (message.kind == RAFT_APPEND_REQUEST)
		take_append(world, member, &message);
	else if (message.kind == RAFT_HEARTBEAT)
		take_heartbeat(world, member, &message);
	member->asked = member->asked || message.kind == RAFT_TIMEOUT_NOW;
	buffer_finish(&bytes);
	arena_finish(&arena);
}

static void host_snapshot_make(void *context)
{
	struct world *world = context;
	assert_false(world->copy);
	world->copy = true;
}

static void host_snapshot_release(void *context)
{
	((struct world *)context)->copy = false;
}

static int host_snapshot_read(void *context, uint64_t offset, size_t size, struct buffer *out)
{
	(void)offset;
	assert_true(((struct world *)context)->copy);
	memset(buffer_reserve(out, size), 0, size);
	out->size += size;
	return 0;
}

/* --- time ---------------------------------------------------------------------------------------------------------- */

static uint64_t last_index(const struct world *world)
{
	return raft_last_index(world->fixture.node->raft);
}

static void others_answer(struct world *world)
{
	for (size_t i = 0; i < world->answer_count; i++) {
		struct arena arena = {0};
		Clusterd__Wire__RaftMessage *packed = raft_pack(&world->answers[i], NULL, &arena);
		node_fixture_hear(&world->fixture, world->answers[i].from, FRAME_RAFT, 0, &packed->base, SLICE(""));
		arena_finish(&arena);
	}
	world->answer_count = 0;
	world->fixture.now += 5;
}

/* A turn, one thing that the disk does, and what the others answer. */
static void go_on(struct world *world)
{
	node_fixture_turn(&world->fixture);
	node_fixture_disk(&world->fixture);
	others_answer(world);
}

static void go_on_without_disk(struct world *world, msec time)
{
	for (msec until = world->fixture.now + time; world->fixture.now < until;) {
		node_fixture_turn(&world->fixture);
		others_answer(world);
	}
}

/* Entries that change nothing, until they are applied. */
static void write_entries(struct world *world, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		node_propose(world->fixture.node, &ENTRY_TIMERS(), true);
	while (node_applied_index(world->fixture.node) < last_index(world))
		go_on(world);
}

static int setup(void **state)
{
	struct world *world = mem_zero(sizeof *world);
	node_fixture_init_group(&world->fixture);
	world->host = node_fixture_host;
	world->host.peers.send = host_peer_send;
	world->host.snapshots.make = host_snapshot_make;
	world->host.snapshots.release = host_snapshot_release;
	world->host.snapshots.read = host_snapshot_read;
	world->fixture.node->host = &world->host;
	world->alice.last = world->bob.last = last_index(world);
	*state = world;
	return 0;
}

static int teardown(void **state)
{
	struct world *world = *state;
	node_fixture_finish(&world->fixture);
	mem_free(world);
	return 0;
}

/* --- tests --------------------------------------------------------------------------------------------------------- */

/* The log lets go of entries that BOB does not have: it is to get a copy. The last of them is returned. */
static uint64_t compact_without_bob(struct world *world)
{
	uint64_t applied;
	world->bob.away = true;
	write_entries(world, 10);
	applied = node_applied_index(world->fixture.node);
	node_compacted(world->fixture.node, applied);
	world->bob.away = false;
	while (!world->copy)
		go_on(world);
	return applied;
}

/* As of the entry that is returned. */
static uint64_t copy_made(struct world *world)
{
	struct node *node = world->fixture.node;
	struct raft_snapshot snapshot = {.index = node_applied_index(node), .term = raft_term(node->raft), .id = 1, .size = COPY_SIZE,
	                                 .configuration = *raft_configuration(node->raft)};
	node_snapshot_made(node, &snapshot);
	return snapshot.index;
}

static void copy_that_the_log_does_not_follow_makes_room_for_the_next_one(void **state)
{
	struct world *world = *state;
	struct node *node = world->fixture.node;
	compact_without_bob(world);
	copy_made(world);
	write_entries(world, 10);
	node_compacted(node, node_applied_index(node));
	world->fixture.now += 100; /* a heartbeat is due at once */
	go_on(world);
	assert_true(world->copy);
}

/* Or the copy would be of no use when it is there. */
static void log_stays_while_a_member_gets_a_copy(void **state)
{
	struct world *world = *state;
	struct node *node = world->fixture.node;
	uint64_t gone = compact_without_bob(world);
	write_entries(world, 10);
	assert_int_equal(node_needed_index(node), gone + 1);
	assert_int_equal(node_given_size(node), 0);
	uint64_t index = copy_made(world);
	write_entries(world, 10);
	assert_int_equal(node_needed_index(node), index + 1);
	assert_int_equal(node_given_size(node), COPY_SIZE);
	/* He is there, and has no room for it. */
	for (msec until = world->fixture.now + 61000; world->fixture.now < until; world->fixture.now += 50)
		go_on(world);
	assert_int_equal(node_given_size(node), 0);
}

/* More is missing than stays in memory, and more comes meanwhile. */
static void member_far_behind_is_sent_each_entry_once(void **state)
{
	struct world *world = *state;
	struct member *bob = &world->bob;
	bob->away = true;
	write_entries(world, 12000);
	bob->away = false;
	while (bob->rejected == 0) /* so Raft learns where it stands */
		go_on(world);
	uint64_t first = bob->last;
	bob->taken = bob->rejected = 0;
	while (bob->last < last_index(world)) {
		if (last_index(world) < 13000)
			node_propose(world->fixture.node, &ENTRY_TIMERS(), true);
		go_on(world);
		assert_int_equal(bob->rejected, 0);
	}
	assert_int_equal(bob->taken, bob->last - first);
}

/* ALICE leads, and has committed more than this node has. */
static void follow(struct world *world, uint64_t term, uint64_t commit)
{
	const struct raft *raft = world->fixture.node->raft;
	struct arena arena = {0};
	struct raft_message message = {.kind = RAFT_APPEND_REQUEST, .from = ALICE, .to = NODE_FIXTURE_SELF, .term = term};
	message.append_request.prev_index = raft_last_index(raft);
	message.append_request.prev_term = raft_last_term(raft);
	message.append_request.commit = commit;
	node_fixture_hear(&world->fixture, ALICE, FRAME_RAFT, 0, &raft_pack(&message, NULL, &arena)->base, SLICE(""));
	node_fixture_settle(&world->fixture);
	arena_finish(&arena);
}

static void follower_is_ready_when_it_has_what_its_leader_had_committed(void **state)
{
	struct world *world = *state;
	struct node *node = world->fixture.node;
	Log__Entry alice = ENTRY_NODE(.id = ALICE, .name = BYTES("alice"), .role = BYTES("server"),
	                              .state = BYTES("alive"), .tags = BYTES("{}"), .generation = 1);
	node_propose(node, &alice, true);
	write_entries(world, 10);
	uint64_t term = raft_term(node->raft);
	follow(world, term + 1, last_index(world) + 10);
	assert_string_equal(status_state(node), "secondary");
	assert_false(node_ready(node));
	follow(world, term + 1, last_index(world));
	assert_false(node_ready(node)); /* it is the same leader, and said more before */
	follow(world, term + 2, last_index(world));
	assert_true(node_ready(node));
}

/* Before Raft looks at it with its next heartbeat, another one may lead. */
static void leader_is_none_from_when_others_may_elect_another(void **state)
{
	struct world *world = *state;
	struct node *node = world->fixture.node;
	write_entries(world, 10);
	assert_string_equal(status_state(node), "primary");
	assert_true(node_ready(node));
	world->fixture.now = raft_heard_until(node->raft);
	assert_int_equal(raft_role(node->raft), RAFT_LEADER);
	assert_string_equal(status_state(node), "inactive");
	assert_false(node_ready(node));
}

static bool has_problem(struct world *world, const char *problem)
{
	struct buffer status = BUFFER_EMPTY;
	status_print(world->fixture.node, &status);
	bool has = strstr(buffer_string(&status), problem) != NULL;
	buffer_finish(&status);
	return has;
}

static void leader_whose_disk_hangs_says_so_and_hands_over(void **state)
{
	struct world *world = *state;
	struct node *node = world->fixture.node;
	write_entries(world, 10);
	go_on_without_disk(world, 10000); /* it has nothing to do */
	assert_true(node_ready(node));
	node_propose(node, &ENTRY_TIMERS(), true);
	go_on_without_disk(world, 4900);
	assert_true(node_ready(node));
	node_fixture_meet(&world->fixture, BOB, "bob", "10.0.0.9:1", NULL, 0);
	assert_true(has_problem(world, "\"problem\":\"\""));
	go_on_without_disk(world, 200);
	assert_string_equal(status_state(node), "primary");
	assert_false(node_ready(node));
	assert_true(has_problem(world, "none was applied for 5 s"));
	assert_true(world->bob.asked);
	while (node_applied_index(node) < last_index(world))
		go_on(world);
	assert_true(node_ready(node));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(copy_that_the_log_does_not_follow_makes_room_for_the_next_one),
		TEST(log_stays_while_a_member_gets_a_copy),
		TEST(member_far_behind_is_sent_each_entry_once),
		TEST(follower_is_ready_when_it_has_what_its_leader_had_committed),
		TEST(leader_is_none_from_when_others_may_elect_another),
		TEST(leader_whose_disk_hangs_says_so_and_hands_over),
	};
	return cmocka_run_group_tests_name("replica", tests, NULL, NULL);
}
