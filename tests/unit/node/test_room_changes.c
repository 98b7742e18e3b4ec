/* Tests the room of a service on full nodes when a release shrinks it, `job scale` grows it, or a node is known to fail. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "room_world.h"

/* --- the way back from a smaller release --- */

#define SHAPED(program, shape) WEB(program, shape " register_timeout = 1h" QUICK(", auto_revert: true"))
#define PLAIN(program, shape) WEB(program, shape QUICK(", auto_revert: true"))

/* The new tasks run, and are not proven yet. The old ones have had 60 CPUs of each node. */
static void release_smaller(struct placing_world *world, const char *old, const char *new)
{
	serve_on_two_nodes(world, old);
	register_tasks(world);
	pass(world, 2000);
	fill(world);
	run_job(world, new);
	for (int i = 0; i < 40 && running(world, 2) == 0; i++)
		pass(world, STEP_MS);
	assert_int_equal(array(world)->live, 8);
	elect_again(world);
	assert_int_equal(array(world)->live, 8);
}

static void expect_way_back(struct placing_world *world, const char *old, const char *new)
{
	release_smaller(world, old, new);
	const struct allocation *one = web(world)->allocations;
	while (one->definition->version != 2)
		one = allocation_next(one);
	world->exit_code = 1;
	report(world, one, TASK_ENDED);
	pass(world, 3000);
	assert_true(rooms_are_derived(world->fixture.node, web(world)->id));
	assert_int_equal(running(world, 1), 2);
}

static void a_lower_count_keeps_the_room_to_go_back(void **state)
{
	expect_way_back(*state, PLAIN("old", "count = 2 cpu = 60"), PLAIN("new", "count = 1 cpu = 60"));
}

static void a_group_with_fewer_tasks_keeps_the_room_to_go_back(void **state)
{
	expect_way_back(*state, SHAPED("old", "group = restart count = 2 cpu = 60"),
	                SHAPED("new", "group = restart count = 1 cpu = 60"));
}

static void a_group_with_smaller_tasks_keeps_the_room_to_go_back(void **state)
{
	expect_way_back(*state, SHAPED("old", "group = restart count = 2 cpu = 60"),
	                SHAPED("new", "group = restart count = 2 cpu = 10"));
}

static void a_group_that_is_dissolved_keeps_the_room_to_go_back(void **state)
{
	expect_way_back(*state, SHAPED("old", "group = restart count = 2 cpu = 60"),
	                PLAIN("new", "count = 1 cpu = 10"));
}

static void a_group_that_misses_its_deadline_goes_back(void **state)
{
	struct placing_world *world = *state;
	release_smaller(world, SHAPED("old", "group = restart count = 2 cpu = 60"),
	                SHAPED("new", "group = restart count = 1 cpu = 10"));
	pass(world, 25000);
	assert_int_equal(running(world, 1), 2);
}

static void a_release_that_succeeds_gives_up_that_room(void **state)
{
	struct placing_world *world = *state;
	release_smaller(world, SHAPED("old", "group = restart count = 2 cpu = 60"),
	                SHAPED("new", "group = restart count = 1 cpu = 10"));
	register_tasks(world);
	pass(world, 2000);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_COMPLETED);
	assert_int_equal(array(world)->live, 19);
}

/* --- scaling a group --- */

static void scale_web(struct placing_world *world, uint32_t count)
{
	world->job = web(world)->id;
	assert_int_equal(scale_job(world, count), 0);
}

static void serve_group_on_full_node(struct placing_world *world)
{
	serve(world, GROUP("old", "count = 2 cpu = 20"));
	register_tasks(world);
	pass(world, 20000);
	fill(world);
}

static void a_scaled_group_runs_until_the_larger_one_has_room(void **state)
{
	struct placing_world *world = *state;
	serve_group_on_full_node(world);
	scale_web(world, 3);
	elect_again(world);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(pass(world, 2000).fewest, 2);
		assert_non_null(strstr(why(world), "Batch work in the way: array (job "));
		end_batch_task_on(world, ALICE);
	}
	pass(world, 2000);
	assert_int_equal(running(world, 1), 3);
}

static void a_group_that_is_scaled_back_has_never_stopped(void **state)
{
	struct placing_world *world = *state;
	serve_group_on_full_node(world);
	scale_web(world, 6);
	assert_int_equal(pass(world, 2000).fewest, 2);
	assert_non_null(strstr(why(world), "no node has room"));
	scale_web(world, 2);
	assert_int_equal(pass(world, 2000).fewest, 2);
	assert_int_equal(web(world)->allocations->attempt, 1);
}

/* --- a node that is known to fail --- */

/* An array fills alice, and has found that bob fails. */
static void break_bob(struct placing_world *world)
{
	run_job(world, "job array { count = 1000 cpu = 10 nodes = \"alice\" exec = [\"work\"] }");
	node_comes(world, BOB, "bob", "{}");
	failing_nodes_note_failure(world->fixture.node, BOB, (struct work_id){.job = world->job}, SLICE("work"),
	                           SLICE(""));
	failing_nodes_note_avoided(world->fixture.node, BOB, world->job);
}

static void start_beside_broken_bob(struct placing_world *world, const char *source)
{
	node_comes(world, ALICE, "alice", "{}");
	break_bob(world);
	run_job(world, source);
	pass(world, 2000);
}

static void a_service_holds_a_healthy_node(void **state)
{
	struct placing_world *world = *state;
	start_beside_broken_bob(world, WEB("old", "cpu = 20"));
	assert_int_equal(web(world)->live, 0);
	assert_non_null(strstr(why(world), "node_failing"));
	end_batch_task_on(world, ALICE);
	end_batch_task_on(world, ALICE);
	assert_int_equal(web(world)->allocations->node, ALICE);
}

static void a_service_preempts_on_a_healthy_node(void **state)
{
	struct placing_world *world = *state;
	start_beside_broken_bob(world, WEB("old", "cpu = 20 priority = 90"));
	assert_int_equal(web(world)->allocations->node, ALICE);
}

static void a_service_uses_the_failing_node_once_no_other_could_fit(void **state)
{
	struct placing_world *world = *state;
	start_beside_broken_bob(world, WEB("old", "cpu = 20"));
	assert_int_equal(web(world)->live, 0);
	drain(world, ALICE);
	pass(world, 2000);
	end(world, web(world), 1);
	pass(world, 2000);
	assert_int_equal(web(world)->allocations->node, BOB);
}

static void a_group_uses_the_failing_node_if_it_needs_it(void **state)
{
	struct placing_world *world = *state;
	start_beside_broken_bob(world, GROUP("old", "count = 2 cpu = 60 max_per_node = 1"));
	for (int i = 0; i < 6; i++)
		end_batch_task_on(world, ALICE);
	assert_int_equal(web(world)->live, 2);
}

static void a_replacement_waits_for_a_healthy_node(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 20" QUICK("")));
	break_bob(world);
	run_job(world, WEB("new", "cpu = 30" QUICK("")));
	assert_int_equal(pass(world, 35000).fewest, 1);
	assert_int_equal(running(world, 2), 0);
	end_batch_task_on(world, ALICE);
	pass(world, 3000);
	assert_int_equal(running(world, 2), 1);
	assert_int_equal(web(world)->allocations->node, ALICE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_lower_count_keeps_the_room_to_go_back),
		TEST(a_group_with_fewer_tasks_keeps_the_room_to_go_back),
		TEST(a_group_with_smaller_tasks_keeps_the_room_to_go_back),
		TEST(a_group_that_is_dissolved_keeps_the_room_to_go_back),
		TEST(a_group_that_misses_its_deadline_goes_back),
		TEST(a_release_that_succeeds_gives_up_that_room),
		TEST(a_scaled_group_runs_until_the_larger_one_has_room),
		TEST(a_group_that_is_scaled_back_has_never_stopped),
		TEST(a_service_holds_a_healthy_node),
		TEST(a_service_preempts_on_a_healthy_node),
		TEST(a_service_uses_the_failing_node_once_no_other_could_fit),
		TEST(a_group_uses_the_failing_node_if_it_needs_it),
		TEST(a_replacement_waits_for_a_healthy_node),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
