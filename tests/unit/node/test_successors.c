/* The leader removes members that have been replaced, and no others. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "placing_world.h"

#include "membership/gossip.h"
#include "node/cluster/cluster.h"
#include "node/cluster/internal.h"
#include "node/successors.h"
#include "records/node_faults.h"

enum { OLD = 20, DELAY_MS = 120000 };

/* An agent gossips one pair beside "listed". It never answers, so it soon fails. */
static void meet_agent(struct placing_world *world, uint64_t id, bool was_listed, const char *key, const char *value)
{
	const struct gossip_pair pairs[] = {{.key = SLICE(GOSSIP_KEY_ROLE), .value = SLICE("agent")},
	                                    {.key = slice_of(key), .value = slice_of(value)},
	                                    {.key = SLICE("listed"), .value = SLICE("1")}};
	char name[16];
	char address[32];
	snprintf(name, sizeof name, "agent%d", (int)id);
	snprintf(address, sizeof address, "127.0.0.1:%d", (int)id);
	node_fixture_meet(&world->fixture, id, name, address, pairs, was_listed ? 3 : 2);
	node_fixture_settle(&world->fixture);
}

static void await_failure(struct placing_world *world, uint64_t id)
{
	struct gossip_member member;
	while (gossip_find(world->fixture.node->gossip, id, &member) && gossip_is_live(&member))
		node_fixture_pass(&world->fixture, 100);
}

/* Discovery lists these two addresses. */
static bool removes(struct placing_world *world, struct successors *state, const char *one, const char *other)
{
	const char *removed = successors_review(state, world->fixture.node, (const char *[]){one, other}, 2);
	node_fixture_settle(&world->fixture);
	return removed != nullptr;
}

static void replaced_member_is_removed_when_it_is_down_and_unlisted(void **state)
{
	struct placing_world *world = *state;
	struct successors successors = {.delay = DELAY_MS};
	const char *own = world->fixture.node->address;
	meet_agent(world, OLD, true, "unused", "1");
	meet_agent(world, OLD + 1, false, "replaces", "20");
	assert_false(removes(world, &successors, own, ""));
	await_failure(world, OLD);
	assert_false(removes(world, &successors, own, ""));
	node_fixture_pass(&world->fixture, DELAY_MS);
	assert_false(removes(world, &successors, own, "127.0.0.1:20"));
	assert_false(removes(world, &successors, "127.0.0.1:21", ""));
	assert_non_null(machine_node(world->fixture.node->machine, OLD));
	assert_true(removes(world, &successors, own, ""));
	assert_null(machine_node(world->fixture.node->machine, OLD));
	assert_false(removes(world, &successors, own, ""));
}

/* The first has no successor, the second was never listed, and the third has a replica of the store. */
static void other_failed_members_stay(void **state)
{
	struct placing_world *world = *state;
	meet_agent(world, OLD, true, "unused", "1");
	meet_agent(world, OLD + 1, false, "replaces", "22");
	meet_agent(world, OLD + 2, true, KEY_HAS_STORE, "1");
	meet_agent(world, OLD + 3, false, "replaces", "21");
	for (uint64_t id = OLD; id <= OLD + 2; id++)
		await_failure(world, id);
	node_fixture_pass(&world->fixture, 2000);
	assert_false(removes(world, &(struct successors){.delay = 1000}, world->fixture.node->address, ""));
}

static void only_a_node_that_has_just_joined_names_a_predecessor(void **state)
{
	struct placing_world *world = *state;
	struct node *node = world->fixture.node;
	const struct gossip_pair pairs[] = {{.key = SLICE(GOSSIP_KEY_ROLE), .value = SLICE("server")},
	                                    {.key = SLICE("listed"), .value = SLICE("1")}};
	struct successors founder = {.delay = DELAY_MS, .is_new = true};
	struct successors restarted = {.delay = DELAY_MS};
	struct successors earlier = {.delay = 1000, .is_new = true, .joined_at = world->fixture.now};
	struct successors joined = founder;
	node_fixture_meet(&world->fixture, BOB, "bob", "127.0.0.1:9", pairs, 2);
	await_failure(world, BOB);
	meet_agent(world, OLD, true, "unused", "1");
	await_failure(world, OLD);
	contact_set_connected(node, BOB, false);
	removes(world, &founder, node->address, "");
	node->identity.founder_count = 0;
	removes(world, &restarted, node->address, "");
	removes(world, &earlier, node->address, "");
	assert_true(founder.predecessor == 0 && restarted.predecessor == 0 && earlier.predecessor == 0);
	removes(world, &joined, node->address, "");
	assert_int_equal(joined.predecessor, BOB);
	node_fixture_pass(&world->fixture, DELAY_MS);
	assert_true(removes(world, &joined, node->address, ""));
	assert_false(cluster_is_seated(node, BOB));
}

static bool is_reported(struct node *node, enum gossip_state state, const char *address)
{
	const struct gossip_member replaced = {.id = OLD, .name = "old", .address = address, .state = state};
	refusals_dismiss(node, &replaced, node->id);
	return node->cluster->refusal_ends != 0;
}

static void a_replaced_machine_that_has_stopped_is_no_problem(void **state)
{
	struct node *node = ((struct placing_world *)*state)->fixture.node;
	assert_false(is_reported(node, GOSSIP_SUSPECT, "127.0.0.1:20"));
	assert_false(is_reported(node, GOSSIP_ALIVE, node->address));
	assert_true(is_reported(node, GOSSIP_ALIVE, "127.0.0.1:20"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup, placing_world_teardown)

int main()
{
	const struct CMUnitTest tests[] = {
		TEST(replaced_member_is_removed_when_it_is_down_and_unlisted),
		TEST(other_failed_members_stay),
		TEST(only_a_node_that_has_just_joined_names_a_predecessor),
		TEST(a_replaced_machine_that_has_stopped_is_no_problem),
	};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
