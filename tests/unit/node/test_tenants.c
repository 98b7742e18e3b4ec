#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "placing_world.h"
#include "node/jobs/placing_internal.h"

/* What a leader tells nodes that run tasks; the fixture sees that whatever is sent can be read. */

static size_t orders_told(struct placing_world *world, uint64_t member)
{
	const Clusterd__Wire__Tasks *message;
	size_t count = 0;
	while ((message = told(world, member)) != NULL)
		count += message->n_orders;
	return count;
}

/* Each is told where all the others are. */
static void groups_with_many_tasks_on_one_node_are_ordered(void **state)
{
	struct placing_world *world = *state;
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, "job g { exec = [\"g\"] cpu = 0.001 count = 174 group = restart }");
	assert_int_equal(orders_told(world, ALICE), 174);
}

static struct buffer job_with_long_arguments(const char *name, size_t argument_size, uint32_t arguments, uint32_t count)
{
	struct buffer source = BUFFER_EMPTY;
	buffer_format(&source, "job %s { cpu = 0.001 count = %u exec = [\"x\"", name, count);
	for (uint32_t i = 0; i < arguments; i++) {
		buffer_append_string(&source, ", \"");
		memset(buffer_reserve(&source, argument_size), 'x', argument_size);
		source.size += argument_size;
		buffer_append_char(&source, '"');
	}
	buffer_append_string(&source, "] }");
	return source;
}

static void tasks_with_long_arguments_are_ordered(void **state)
{
	struct placing_world *world = *state;
	struct buffer source = job_with_long_arguments("long", 100000, 1, 42);
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, buffer_string(&source));
	assert_int_equal(orders_told(world, ALICE), 42);
	buffer_finish(&source);
}

static void group_that_is_too_large_to_be_ordered_is_refused(void **state)
{
	struct placing_world *world = *state;
	node_comes(world, ALICE, "alice", "{}");
	assert_int_equal(try_job(world, "job g { exec = [\"g\"] cpu = 0.001 count = 9000 group = restart }"), ERR_LIMIT);
	run_job(world, "job g { exec = [\"g\"] cpu = 0.001 count = 2 group = restart }");
	assert_int_equal(scale_job(world, 9000), ERR_LIMIT);
	assert_int_equal(orders_told(world, ALICE), 2);
}

/* How much its arguments are is known only when they are put into its command. */
static void task_that_is_too_large_to_be_ordered_fails(void **state)
{
	struct placing_world *world = *state;
	struct buffer source = BUFFER_EMPTY;
	buffer_append_string(&source, "job long { cpu = 0.001 retries = 0 parameters = {a: \"");
	memset(buffer_reserve(&source, 60000), 'x', 60000);
	source.size += 60000;
	buffer_append_string(&source, "\"} exec = [\"x\"");
	for (int i = 0; i < 60; i++)
		buffer_append_string(&source, ", a");
	buffer_append_string(&source, "] }");
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, buffer_string(&source));
	assert_int_equal(orders_told(world, ALICE), 0);
	assert_null(machine_job(world->fixture.node->machine, world->job));
	buffer_finish(&source);
}

/* A node ends what is not among those that it is told. */
static void node_with_many_tasks_is_told_all_of_them_in_parts(void **state)
{
	struct placing_world *world = *state;
	const Clusterd__Wire__Tasks *message;
	uint64_t after = 0;
	size_t known = 0;
	bool ended = false;
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, "job many { exec = [\"x\"] cpu = 0.001 count = 11000 }");
	assert_int_equal(orders_told(world, ALICE), 11000);
	node_peer_down(world->fixture.node, ALICE);
	node_peer_up(world->fixture.node, ALICE);
	node_fixture_settle(&world->fixture);
	while ((message = told(world, ALICE)) != NULL) {
		if (message->n_known == 0)
			continue;
		assert_false(message->whole || ended);
		assert_int_equal(message->known_after, after);
		known += message->n_known;
		after = message->known[message->n_known - 1];
		ended = message->known_end;
	}
	assert_true(ended);
	assert_int_equal(known, 11000);
}

/* Nobody has answered it yet. */
static void new_leader_knows_the_tags_of_nodes(void **state)
{
	struct placing_world *world = *state;
	node_comes(world, ALICE, "alice", "{\"old\":\"\"}");
	node_comes(world, BOB, "bob", "{}");
	node_fixture_follow(&world->fixture, BOB, world->fixture.term + 3);
	node_fixture_lead(&world->fixture);
	while (told(world, ALICE) != NULL || told(world, BOB) != NULL)
		;
	run_job(world, "job new { exec = [\"x\"] cpu = 0.001 count = 4 placement = spread on = [\"!old\"] }");
	assert_int_equal(orders_told(world, ALICE), 0);
	run_job(world, "job old { exec = [\"x\"] cpu = 0.001 placement = random on = [\"old\"] }");
	assert_int_equal(orders_told(world, ALICE), 1);
}

/* The state machine does not reach so far ahead, and would refuse it again and again: the fixture would say so. */
static void task_that_has_room_runs_while_many_before_it_wait_for_others_to_end(void **state)
{
	struct placing_world *world = *state;
	const struct node *node = world->fixture.node;
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, "job low { exec = [\"x\"] cpu = 0.25 count = 400 priority = 10 }");
	uint64_t low = world->job;
	run_job(world, "job high { exec = [\"x\"] cpu = 0.25 count = 402 priority = 90 }");
	node_comes(world, BOB, "bob", "{}");
	node_fixture_pass(&world->fixture, 500);
	assert_int_equal(machine_job(node->machine, world->job)->live, 2);
	for (const struct allocation *one = machine_job(node->machine, low)->allocations; one != NULL; one = one->by_task.next)
		report(world, one, TASK_ENDED);
	node_fixture_pass(&world->fixture, 500);
	assert_int_equal(machine_job(node->machine, world->job)->live, 402);
}

static void tasks_behind_many_that_take_their_time_to_end_are_not_asked_for_without_end(void **state)
{
	struct placing_world *world = *state;
	const struct node *node = world->fixture.node;
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, "job s { type = service exec = [\"x\"] cpu = 0.1 count = 400 }");
	assert_int_equal(scale_job(world, 0), 0);
	assert_int_equal(scale_job(world, 800), 0);
	node_fixture_pass(&world->fixture, 500);
	for (const struct allocation *one = machine_job(node->machine, world->job)->allocations; one != NULL; one = one->by_task.next)
		report(world, one, TASK_ENDED);
	node_fixture_pass(&world->fixture, 500);
	assert_int_equal(machine_job(node->machine, world->job)->live, 800);
}

/* Completing an order may read the workflow call from the catalog, and the node stops if that fails. */
static bool next_order_fails;
__typeof__(task_order_complete) __real_task_order_complete, __wrap_task_order_complete;

void __wrap_task_order_complete(struct node *node, const struct allocation *allocation, Clusterd__Wire__TaskOrder *order,
                                struct arena *arena)
{
	struct error error = {0};
	if (!next_order_fails) {
		__real_task_order_complete(node, allocation, order, arena);
		return;
	}
	next_order_fails = false;
	error_set(&error, ERR_IO, "cannot read the catalog");
	node_fail(node, &error);
}

static void incomplete_order_is_not_sent_after_the_catalog_fails(void **state)
{
	struct placing_world *world = *state;
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, "job one { exec = [\"x\"] cpu = 0.001 }");
	assert_int_equal(orders_told(world, ALICE), 1);
	world->fixture.may_fail = next_order_fails = true;
	node_peer_down(world->fixture.node, ALICE);
	node_peer_up(world->fixture.node, ALICE);
	node_fixture_settle(&world->fixture);
	assert_true(world->fixture.failed);
	assert_int_equal(orders_told(world, ALICE), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup, placing_world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(groups_with_many_tasks_on_one_node_are_ordered),
		TEST(tasks_with_long_arguments_are_ordered),
		TEST(group_that_is_too_large_to_be_ordered_is_refused),
		TEST(task_that_is_too_large_to_be_ordered_fails),
		TEST(new_leader_knows_the_tags_of_nodes),
		TEST(node_with_many_tasks_is_told_all_of_them_in_parts),
		TEST(task_that_has_room_runs_while_many_before_it_wait_for_others_to_end),
		TEST(tasks_behind_many_that_take_their_time_to_end_are_not_asked_for_without_end),
		TEST(incomplete_order_is_not_sent_after_the_catalog_fails),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
