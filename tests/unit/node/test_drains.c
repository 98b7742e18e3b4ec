#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "placing_world.h"
#include "node/jobs/placing_internal.h"
#include "node/replication/replication.h"

/* Services on a node that is drained: they go where there is room for them, and stay until the deadline where there is none. */

enum { CAROL = 10 };

/* Two nodes, and a service of two tasks, one on each, that runs. */
static void serve(struct placing_world *world, const char *source)
{
	const uint64_t members[] = {ALICE, BOB};
	node_comes(world, ALICE, "alice", "{}");
	node_comes(world, BOB, "bob", "{}");
	run_job(world, source);
	for (size_t i = 0; i < 2; i++) {
		const struct node_use *use = machine_node(world->fixture.node->machine, members[i]);
		assert_false(TAILQ_EMPTY(&use->allocations));
		report(world, TAILQ_FIRST(&use->allocations), TASK_RUNNING);
	}
	node_fixture_settle(&world->fixture);
}

static void begin_draining(struct placing_world *world, uint64_t member, msec within)
{
	Log__Entry command = ENTRY_DRAIN(.node = member, .state = DRAIN_UNDER_WAY, .within_ms = within);
	node_propose(world->fixture.node, &command, true);
}

static void drain_bob(struct placing_world *world, msec within)
{
	begin_draining(world, BOB, within);
	node_fixture_pass(&world->fixture, 2000);
}

static uint32_t tasks_on(const struct placing_world *world, uint64_t member)
{
	const struct allocation *allocation;
	uint32_t count = 0;
	TAILQ_FOREACH (allocation, &machine_node(world->fixture.node->machine, member)->allocations, of_node)
		count++;
	return count;
}

/* How many of the job are told to end. */
static uint32_t stopping(const struct placing_world *world)
{
	const struct job *job = machine_job(world->fixture.node->machine, world->job);
	uint32_t count = 0;
	for (const struct allocation *allocation = job->allocations; allocation != NULL; allocation = allocation->by_task.next)
		count += allocation->stopping;
	return count;
}

static void waits_for_room(struct placing_world *world, uint32_t moved)
{
	drain_bob(world, 3600000);
	assert_int_equal(stopping(world), 0);
	node_comes(world, CAROL, "carol", "{}");
	node_fixture_pass(&world->fixture, 2000);
	/* A group stops at once. Any other task stops when its replacement runs. */
	if (moved == 1) {
		assert_int_equal(stopping(world), 0);
		assert_int_equal(tasks_on(world, CAROL), 1);
		report(world, TAILQ_FIRST(&machine_node(world->fixture.node->machine, CAROL)->allocations),
		       TASK_RUNNING);
		node_fixture_pass(&world->fixture, 15000);
	}
	assert_int_equal(stopping(world), moved);
}

static void task_of_a_service_stays_until_another_node_has_room(void **state)
{
	serve(*state, "job s { type = service exec = [\"s\"] count = 2 cpu = 60 }");
	waits_for_room(*state, 1);
}

static void group_stays_until_there_is_room_for_all_of_it(void **state)
{
	serve(*state, "job s { type = service exec = [\"s\"] count = 2 cpu = 60 group = restart register_timeout = 1h }");
	waits_for_room(*state, 2);
}

static void task_stays_where_each_other_node_has_one_of_its_job(void **state)
{
	serve(*state, "job s { type = service exec = [\"s\"] count = 2 cpu = 0.001 placement = random }");
	waits_for_room(*state, 1);
}

static void task_that_is_to_be_on_this_node_stays_until_the_deadline(void **state)
{
	struct placing_world *world = *state;
	serve(world, "job s { type = service exec = [\"s\"] count = 2 cpu = 0.001 placement = pinned nodes = [\"alice\", \"bob\"] }");
	drain_bob(world, 3000);
	assert_int_equal(stopping(world), 0);
	node_fixture_pass(&world->fixture, 2500);
	assert_int_equal(stopping(world), 1);
}

static void one_task_is_moved_when_two_nodes_are_drained_at_once(void **state)
{
	struct placing_world *world = *state;
	serve(world, "job s { type = service exec = [\"s\"] count = 2 cpu = 60 }");
	node_comes(world, CAROL, "carol", "{}");
	begin_draining(world, ALICE, 3600000);
	begin_draining(world, BOB, 3600000);
	node_fixture_pass(&world->fixture, 2000);
	assert_int_equal(tasks_on(world, CAROL), 1);
	assert_int_equal(stopping(world), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup, placing_world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(task_of_a_service_stays_until_another_node_has_room),
		TEST(group_stays_until_there_is_room_for_all_of_it),
		TEST(task_stays_where_each_other_node_has_one_of_its_job),
		TEST(task_that_is_to_be_on_this_node_stays_until_the_deadline),
		TEST(one_task_is_moved_when_two_nodes_are_drained_at_once),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
