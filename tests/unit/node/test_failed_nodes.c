/* A task that has failed on a node prefers another one. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "placing_world.h"

enum { CAROL = 10 };

/* For a service, every exit is a failure. */
#define SERVICE(settings) \
	"job s { type = service exec = [\"s\"] cpu = 1 backoff = 10ms backoff_max = 10ms " settings " }"

static int setup(void **state)
{
	placing_world_setup_upgraded(state);
	node_comes(*state, ALICE, "alice", "{}");
	node_comes(*state, BOB, "bob", "{}");
	node_comes(*state, CAROL, "carol", "{}");
	return 0;
}

static const struct allocation *task(const struct placing_world *world, uint32_t number)
{
	const struct job *job = machine_job(world->fixture.node->machine, world->job);
	const struct allocation *found;
	HASH_FIND(by_task, job->allocations, &number, sizeof number, found);
	assert_non_null(found);
	return found;
}

/* Returns the node that it was on. */
static uint64_t end(struct placing_world *world, const struct allocation *allocation)
{
	uint64_t node = allocation->node;
	report(world, allocation, TASK_ENDED);
	node_fixture_pass(&world->fixture, 500);
	return node;
}

static void assert_tries_nodes_in_turn(struct placing_world *world, const char *source)
{
	uint64_t nodes[12];
	run_job(world, source);
	for (size_t i = 0; i < 12; i++)
		nodes[i] = end(world, task(world, 0));
	for (size_t i = 2; i < 12; i++) {
		assert_int_not_equal(nodes[i], nodes[i - 1]);
		assert_int_not_equal(nodes[i], nodes[i - 2]);
	}
}

static void single_task_tries_nodes_in_turn(void **state)
{
	assert_tries_nodes_in_turn(*state, SERVICE(""));
}

static void replica_joins_another_only_after_two_failures(void **state)
{
	struct placing_world *world = *state;
	run_job(world, SERVICE("count = 3"));
	uint64_t own = end(world, task(world, 0));
	assert_int_equal(end(world, task(world, 0)), own);
	assert_int_not_equal(task(world, 0)->node, own);
}

static void packed_task_tries_nodes_in_turn(void **state)
{
	assert_tries_nodes_in_turn(*state, SERVICE("count = 3 placement = pack"));
}

static void random_task_tries_nodes_in_turn(void **state)
{
	assert_tries_nodes_in_turn(*state, SERVICE("placement = random"));
}

static void new_leader_knows_the_failures(void **state)
{
	struct placing_world *world = *state;
	run_job(world, SERVICE("count = 3"));
	uint64_t first = end(world, task(world, 0));
	placing_lead(world->fixture.node);
	end(world, task(world, 0));
	assert_int_not_equal(task(world, 0)->node, first);
}

static void whole_group_avoids_the_node(void **state)
{
	struct placing_world *world = *state;
	run_job(world, SERVICE("count = 3 group = restart"));
	uint64_t broken = end(world, task(world, 1));
	end(world, task(world, 0));
	end(world, task(world, 2));
	for (uint32_t i = 0; i < 3; i++)
		assert_int_not_equal(task(world, i)->node, broken);
}

static void third_replacement_in_a_drain_avoids_the_node(void **state)
{
	struct placing_world *world = *state;
	run_job(world, SERVICE("count = 2"));
	for (uint32_t i = 0; i < 2; i++)
		report(world, task(world, i), TASK_RUNNING);
	node_fixture_pass(&world->fixture, 11000);
	const struct allocation *old = task(world, 0);
	Log__Entry drain = ENTRY_DRAIN(.node = old->node, .state = DRAIN_UNDER_WAY, .within_ms = 3600000);
	node_propose(world->fixture.node, &drain, true);
	node_fixture_pass(&world->fixture, 2000);
	assert_non_null(old->replacement);
	uint64_t broken = end(world, old->replacement);
	node_fixture_pass(&world->fixture, 2000);
	assert_int_equal(end(world, old->replacement), broken); /* It is the only node without a task. */
	node_fixture_pass(&world->fixture, 2000);
	assert_non_null(old->replacement);
	assert_int_not_equal(old->replacement->node, broken);
}

static void assert_returns(struct placing_world *world, const char *source)
{
	run_job(world, source);
	uint64_t node = end(world, task(world, 0));
	assert_int_equal(task(world, 0)->attempt, 2);
	assert_int_equal(task(world, 0)->node, node);
}

static void task_returns_if_no_other_node_has_room(void **state)
{
	assert_returns(*state, SERVICE("count = 3 max_per_node = 1"));
}

static void task_that_stops_first_returns(void **state)
{
	assert_returns(*state, SERVICE("count = 3 update = {stop_first: true}"));
}

static void task_with_a_writable_path_returns(void **state)
{
	assert_returns(*state, SERVICE("count = 3 writable = \"/srv\" update = {stop_first: false}"));
}

/* Declaring a mount needs an image, which the fixture cannot look up. */
static void task_with_a_host_mount_returns(void **state)
{
	struct placing_world *world = *state;
	static struct container_mount mount;
	mount = (struct container_mount){MOUNT_FROM_HOST, SLICE("/data"), .source = SLICE("/srv")};
	run_job(world, SERVICE("count = 3"));
	struct job_settings *settings = task(world, 0)->definition->job;
	settings->isolation.container = (struct container_settings){.mounts = &mount, .mount_count = 1};
	uint64_t node = end(world, task(world, 0));
	assert_int_equal(task(world, 0)->node, node);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, placing_world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(single_task_tries_nodes_in_turn),
		TEST(replica_joins_another_only_after_two_failures),
		TEST(packed_task_tries_nodes_in_turn),
		TEST(random_task_tries_nodes_in_turn),
		TEST(new_leader_knows_the_failures),
		TEST(whole_group_avoids_the_node),
		TEST(third_replacement_in_a_drain_avoids_the_node),
		TEST(task_returns_if_no_other_node_has_room),
		TEST(task_that_stops_first_returns),
		TEST(task_with_a_writable_path_returns),
		TEST(task_with_a_host_mount_returns),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
