/* Services beside batch work: restarts, updates and canaries on a full node, which has 100 CPUs and 1 GiB. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "room_world.h"

static void expect_restart(struct placing_world *world, const char *source, uint32_t tasks)
{
	serve(world, source);
	fill(world);
	end(world, web(world), 1);
	pass(world, 1000);
	assert_int_equal(array(world)->live, 6);
	elect_again(world);
	assert_int_equal(array(world)->live, 6);
	assert_int_equal(running(world, 1), 0);
	pass(world, 3000);
	assert_int_equal(running(world, 1), tasks);
}

static void a_service_keeps_its_room_in_backoff(void **state)
{
	expect_restart(*state, WEB("old", "cpu = 40 backoff = 3s" QUICK("")), 1);
}

static void a_group_keeps_its_room_in_backoff(void **state)
{
	expect_restart(*state, WEB("old", "count = 2 group = restart cpu = 20 backoff = 3s"), 2);
}

static void a_system_job_keeps_its_room_in_backoff(void **state)
{
	struct placing_world *world = *state;
	serve(world, "job web { type = system nodes = \"alice\" exec = [\"old\"] cpu = 40 backoff = 3s }");
	fill(world);
	end(world, web(world), 1);
	pass(world, 4000);
	assert_int_equal(running(world, 1), 1);
}

static void a_higher_priority_may_take_that_room(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 40 priority = 49" QUICK("")));
	fill(world);
	end(world, web(world), 1);
	assert_int_equal(array(world)->live, 10);
}

static void a_service_that_batch_work_keeps_out_does_not_take_that_room(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 40" QUICK("")));
	fill(world);
	run_job(world, "job other { type = service cpu = 40 exec = [\"other\"] }");
	end(world, web(world), 1);
	pass(world, 2000);
	assert_int_equal(running(world, 1), 1);
}

static void a_restart_does_not_wait_for_the_victims_of_batch_work(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 40" QUICK("")));
	run_job(world, "job low { cpu = 60 priority = 10 exec = [\"work\"] }");
	run_job(world, "job equal { cpu = 60 exec = [\"work\"] }");
	assert_true(array(world)->allocations->stopping);
	end(world, web(world), 1);
	node_fixture_pass(&world->fixture, 2000);
	assert_int_equal(web(world)->live, 1);
	pass(world, 1000);
	assert_int_equal(machine_job(world->fixture.node->machine, world->job)->live, 1);
}

static void ten_minutes_of_crashes_release_the_room(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 40 backoff = 100s backoff_max = 100s" QUICK("")));
	fill(world);
	for (int i = 0; i < 6; i++) {
		end(world, web(world), 1);
		assert_int_equal(array(world)->live, 6);
		pass(world, 101000);
	}
	end(world, web(world), 1);
	assert_int_equal(array(world)->live, 10);
}

static void a_pair_shares_its_cpu(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 40" QUICK("")));
	fill(world);
	run_job(world, WEB("new", "cpu = 30" QUICK("")));
	pass(world, 500);
	elect_again(world);
	end(world, array(world), 0);
	assert_int_equal(array(world)->live, 6);
	assert_int_equal(pass(world, 3000).fewest, 1);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_COMPLETED);
	assert_int_equal(array(world)->live, 7);
}

static void a_drain_waits_for_room_elsewhere(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 40" QUICK("")));
	node_comes(world, BOB, "bob", "{}");
	fill(world);
	drain(world, ALICE);
	assert_int_equal(pass(world, 35000).fewest, 1);
	assert_int_equal(web(world)->live, 1);
	for (int i = 0; i < 16; i++)
		end(world, array(world), 0);
	assert_int_equal(pass(world, 3000).fewest, 1);
	assert_int_equal(web(world)->allocations->node, BOB);
}

static void the_last_task_preempts_only_batch_work(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "memory = 300M priority = 60" QUICK("")));
	run_job(world, "job other { type = service memory = 300M priority = 10 exec = [\"other\"] }");
	run_job(world, "job array { count = 1000 memory = 100M priority = 15 exec = [\"work\"] }");
	run_job(world, WEB("new", "memory = 300M priority = 60" QUICK("")));
	struct seen seen = pass(world, 3000);
	assert_int_equal(seen.fewest, 1);
	assert_int_equal(seen.preemptions, 3);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_COMPLETED);
}

static void the_last_task_stops_first_after_30_seconds(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "memory = 300M" QUICK("")));
	fill(world);
	run_job(world, WEB("new", "memory = 300M" QUICK("")));
	assert_int_equal(pass(world, 29000).fewest, 1);
	assert_non_null(strstr(web(world)->verdict.reason->data, "batch work has the room"));
	assert_int_equal(pass(world, 4000).warnings, 1);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_COMPLETED);
}

static void a_canary_never_stops_the_last_old_task(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "memory = 300M" QUICK("")));
	fill(world);
	run_job(world, WEB("new", "memory = 300M" QUICK(", canary: 1")));
	assert_int_equal(pass(world, 40000).fewest, 1);
	for (int i = 0; i < 3; i++)
		end(world, array(world), 0);
	pass(world, 2000);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_PAUSED);
	assert_int_equal(running(world, 1), 1);
}

static void expect_quick_update(struct placing_world *world, const char *old, const char *new, uint32_t fewest)
{
	serve(world, old);
	fill(world);
	run_job(world, new);
	struct seen seen = pass(world, 6000);
	assert_int_equal(seen.fewest, fewest);
	assert_int_equal(seen.warnings, 0);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_COMPLETED);
}

static void one_of_two_tasks_stops_first_at_once(void **state)
{
	expect_quick_update(*state, WEB("old", "count = 2 memory = 300M" QUICK("")),
	                    WEB("new", "count = 2 memory = 300M" QUICK("")), 1);
}

static void what_stops_first_when_idle_does_so_at_once(void **state)
{
	expect_quick_update(*state, WEB("old", "cpu = 60" QUICK("")), WEB("new", "cpu = 60" QUICK("")), 0);
}

static void a_larger_version_gets_its_room_before_the_stop_and_keeps_it(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 60" QUICK("")));
	fill(world);
	run_job(world, WEB("new", "cpu = 80" QUICK("")));
	for (int i = 0; i < 2; i++) {
		assert_int_equal(pass(world, 1000).fewest, 1);
		end(world, array(world), 0);
	}
	pass(world, 3000);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_COMPLETED);
}

static void a_smaller_version_keeps_the_room_to_go_back(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 60" QUICK("")));
	fill(world);
	run_job(world, WEB("new", "cpu = 10" QUICK(", stop_first: true")));
	pass(world, 750);
	elect_again(world);
	assert_int_equal(running(world, 2), 1);
	end(world, web(world), 1);
	pass(world, 500);
	assert_int_equal(running(world, 1), 1);
}

static void a_crash_does_not_wait_for_a_larger_version(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 60" QUICK("")));
	fill(world);
	run_job(world, WEB("new", "cpu = 70" QUICK("")));
	end(world, web(world), 1);
	pass(world, 2000);
	assert_int_equal(running(world, 1), 1);
	end(world, array(world), 0);
	pass(world, 3000);
	assert_int_equal(running(world, 2), 1);
}

static void a_canary_replaces_that_of_an_earlier_version(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "count = 2 cpu = 1" QUICK("")));
	run_job(world, WEB("new", "count = 3 cpu = 1" QUICK(", canary: 1")));
	pass(world, 3000);
	run_job(world, WEB("newer", "count = 3 cpu = 1" QUICK(", canary: 1")));
	pass(world, 4000);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_PAUSED);
	assert_int_equal(running(world, 1), 2);
	assert_int_equal(web(world)->live, 3);
}

static void a_corrected_canary_gets_the_room_of_the_last(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "memory = 300M" QUICK("")));
	run_job(world, WEB("new", "memory = 300M" QUICK(", canary: 1")));
	pass(world, 2000);
	fill(world);
	run_job(world, WEB("newer", "memory = 300M" QUICK(", canary: 1")));
	pass(world, 3000);
	assert_int_equal(running(world, 1), 1);
	assert_int_equal(running(world, 3), 1);
}

static void only_canaries_get_the_new_version_when_count_rises(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "count = 2 cpu = 1" QUICK("")));
	run_job(world, WEB("new", "count = 6 cpu = 1 ports = [\"http\"]" QUICK(", canary: 2")));
	pass(world, 3000);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_PAUSED);
	assert_int_equal(running(world, 2), 2);
	assert_int_equal(running(world, 1), 4);
}

static void an_old_task_that_crashes_beside_a_starting_canary_stays_old(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "count = 2 cpu = 1" QUICK("")));
	run_job(world, WEB("new", "count = 2 cpu = 1 update = {canary: 1}"));
	pass(world, 500);
	report(world, web(world)->allocations->by_task.next, TASK_ENDED);
	pass(world, 3000);
	assert_int_equal(running(world, 2), 1);
	assert_int_equal(running(world, 1), 2);
}

static void replicas_that_crash_together_each_keep_their_room(void **state)
{
	struct placing_world *world = *state;
	serve_on_two_nodes(world, WEB("old", "count = 2 cpu = 40" QUICK("")));
	fill(world);
	end(world, web(world), 1);
	pass(world, 500);
	end(world, web(world), 1);
	assert_true(rooms_are_derived(world->fixture.node, web(world)->id));
	pass(world, 2000);
	assert_int_equal(running(world, 1), 2);
	assert_int_equal(array(world)->live, 12);
}

static void another_service_does_not_take_the_room_on_an_idle_cluster(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 60" QUICK("")));
	run_job(world, "job other { type = service cpu = 60 exec = [\"other\"] }");
	end(world, web(world), 1);
	pass(world, 2000);
	assert_int_equal(running(world, 1), 1);
}

static void expect_group_update(struct placing_world *world, const char *source, uint32_t tasks)
{
	serve_on_two_nodes(world, GROUP("old", "count = 2 cpu = 60"));
	fill(world);
	run_job(world, source);
	for (int i = 0; i < 4; i++) {
		assert_int_equal(pass(world, 1000).fewest, 2);
		assert_non_null(strstr(why(world), "Batch work in the way: array (job "));
		end_batch_task_on(world, i < 2 ? ALICE : BOB);
	}
	pass(world, 250);
	elect_again(world);
	pass(world, 2000);
	assert_int_equal(running(world, 2), tasks);
}

static void a_group_stops_only_when_all_its_successors_have_room(void **state)
{
	expect_group_update(*state, GROUP("new", "count = 2 cpu = 80"), 2);
}

static void a_group_that_grows_waits_for_that_room_too(void **state)
{
	expect_group_update(*state, GROUP("new", "count = 4 cpu = 40"), 4);
}

static void a_group_that_only_gets_more_tasks_waits_too(void **state)
{
	struct placing_world *world = *state;
	serve(world, GROUP("old", "count = 2 cpu = 20"));
	fill(world);
	run_job(world, GROUP("old", "count = 3 cpu = 20"));
	assert_int_equal(pass(world, 2000).fewest, 2);
	end_batch_task_on(world, ALICE);
	end_batch_task_on(world, ALICE);
	pass(world, 2000);
	assert_int_equal(running(world, 2), 3);
}

static void the_room_of_a_group_survives_its_drain(void **state)
{
	struct placing_world *world = *state;
	serve(world, GROUP("old", "count = 2 cpu = 10"));
	node_comes(world, BOB, "bob", "{}");
	register_tasks(world);
	fill(world);
	drain(world, ALICE);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(pass(world, 12000).fewest, 2);
		end_batch_task_on(world, BOB);
	}
	pass(world, 2000);
	assert_int_equal(running(world, 1), 2);
	assert_int_equal(web(world)->allocations->node, BOB);
}

static void what_a_service_needs_holds_a_node(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", ""));
	fill(world);
	run_job(world, "job migrate { cpu = 30 exec = [\"migrate\"] }\n" WEB("new", "needs = \"migrate\""));
	for (int i = 0; i < 3; i++)
		end_batch_task_on(world, ALICE);
	assert_int_equal(array(world)->live, 7);
	assert_int_equal(((const struct job *)array(world)->hh.next)->live, 1);
}

static const struct allocation *of_version(const struct placing_world *world, uint32_t version)
{
	const struct allocation *one = web(world)->allocations;
	while (one->definition->version != version)
		one = allocation_next(one);
	return one;
}

static void pause_with_canary(struct placing_world *world)
{
	serve_on_two_nodes(world, WEB("old", "memory = 300M" QUICK("")));
	run_job(world, WEB("new", "memory = 300M" QUICK(", canary: 1")));
	pass(world, 3000);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_PAUSED);
}

static void crash_old_task(struct placing_world *world)
{
	world->exit_code = 1;
	report(world, of_version(world, 1), TASK_ENDED);
	node_fixture_settle(&world->fixture);
}

static void an_old_task_that_crashes_beside_its_canary_returns(void **state)
{
	struct placing_world *world = *state;
	pause_with_canary(world);
	fill(world);
	for (int i = 0; i < 2; i++) {
		crash_old_task(world);
		pass(world, 500);
		assert_int_equal(running(world, 1), 0);
		elect_again(world);
		pass(world, 4000);
		assert_int_equal(running(world, 1), 1);
		assert_int_equal(running(world, 2), 1);
	}
	Log__Entry promote = ENTRY_ROLLOUT(.job = web(world)->id, .action = ROLLOUT_PROMOTE);
	node_propose(world->fixture.node, &promote, true);
	pass(world, 3000);
	assert_int_equal(web(world)->rollout.state, ROLLOUT_COMPLETED);
	assert_int_equal(web(world)->live, 1);
}

static void a_drain_moves_the_old_task_beside_a_canary(void **state)
{
	struct placing_world *world = *state;
	pause_with_canary(world);
	uint64_t drained = of_version(world, 1)->node;
	assert_int_not_equal(of_version(world, 2)->node, drained);
	fill(world);
	drain(world, drained);
	for (int i = 0; i < 3; i++) {
		assert_int_equal(pass(world, 2000).fewest, 2);
		end_batch_task_on(world, ALICE + BOB - drained);
	}
	pass(world, 4000);
	assert_int_equal(running(world, 1), 1);
	assert_int_equal(of_version(world, 1)->node, of_version(world, 2)->node);
}

static void a_task_of_a_drained_node_does_not_take_the_room_of_another(void **state)
{
	struct placing_world *world = *state;
	serve_on_two_nodes(world, WEB("old", "count = 2 cpu = 60 backoff = 3s" QUICK("")));
	const struct allocation *first = web(world)->allocations, *second = first->by_task.next;
	uint32_t owner = first->task;
	drain(world, second->node);
	pass(world, 500);
	world->exit_code = 1;
	report(world, first, TASK_ENDED);
	report(world, second, TASK_ENDED);
	pass(world, 4000);
	assert_int_equal(web(world)->live, 1);
	assert_int_equal(web(world)->allocations->task, owner);
}

static void a_task_keeps_its_room_on_a_node_that_reaches_a_new_leader_late(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 60 backoff = 3s" QUICK("")));
	run_job(world, "job other { type = service cpu = 60 exec = [\"other\"] }");
	end(world, web(world), 1);
	node_peer_down(world->fixture.node, ALICE);
	elect_again(world);
	node_peer_up(world->fixture.node, ALICE);
	pass(world, 4000);
	assert_int_equal(running(world, 1), 1);
}

static void a_group_does_not_reserve_again_what_its_stopping_tasks_have(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 40 backoff = 1s" QUICK("")));
	run_job(world, "job grid { type = service count = 1 cpu = 60 group = restart exec = [\"old\"] }");
	pass(world, 500);
	run_job(world, "job grid { type = service count = 2 cpu = 30 group = restart exec = [\"new\"] }");
	node_fixture_pass(&world->fixture, 500);
	assert_true(machine_job(world->fixture.node->machine, world->job)->allocations->stopping);
	end(world, web(world), 1);
	node_fixture_pass(&world->fixture, 2000);
	assert_int_equal(web(world)->live, 1);
}

static void move_volume(struct placing_world *world, enum job_action action)
{
	Log__Entry command = ENTRY_JOB_CONTROL(
			.action = action, .node_name = BYTES("bob"), .position = 1,
			.text = BYTES(
				"[{\"job\":\"web\",\"name\":\"data\",\"task\":0,\"node\":\"alice\",\"stamp\":\"\"}]"));
	node_propose(world->fixture.node, &command, true);
	pass(world, 2000);
}

static void another_service_does_not_take_the_room_that_a_cancelled_move_needs(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "cpu = 60 volumes = {data: \"data\"}" QUICK("")));
	node_comes(world, BOB, "bob", "{}");
	move_volume(world, JOB_ACTION_BEGIN_MOVE);
	assert_int_equal(web(world)->live, 0);
	run_job(world, "job other { type = service cpu = 60 exec = [\"other\"] }");
	move_volume(world, JOB_ACTION_CANCEL_MOVE);
	assert_int_equal(running(world, 1), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_service_keeps_its_room_in_backoff),
		TEST(a_group_keeps_its_room_in_backoff),
		TEST(a_system_job_keeps_its_room_in_backoff),
		TEST(a_higher_priority_may_take_that_room),
		TEST(a_service_that_batch_work_keeps_out_does_not_take_that_room),
		TEST(a_restart_does_not_wait_for_the_victims_of_batch_work),
		TEST(ten_minutes_of_crashes_release_the_room),
		TEST(a_pair_shares_its_cpu),
		TEST(a_drain_waits_for_room_elsewhere),
		TEST(the_last_task_preempts_only_batch_work),
		TEST(the_last_task_stops_first_after_30_seconds),
		TEST(a_canary_never_stops_the_last_old_task),
		TEST(one_of_two_tasks_stops_first_at_once),
		TEST(what_stops_first_when_idle_does_so_at_once),
		TEST(a_larger_version_gets_its_room_before_the_stop_and_keeps_it),
		TEST(a_smaller_version_keeps_the_room_to_go_back),
		TEST(a_crash_does_not_wait_for_a_larger_version),
		TEST(a_canary_replaces_that_of_an_earlier_version),
		TEST(a_corrected_canary_gets_the_room_of_the_last),
		TEST(only_canaries_get_the_new_version_when_count_rises),
		TEST(an_old_task_that_crashes_beside_a_starting_canary_stays_old),
		TEST(replicas_that_crash_together_each_keep_their_room),
		TEST(another_service_does_not_take_the_room_on_an_idle_cluster),
		TEST(a_group_stops_only_when_all_its_successors_have_room),
		TEST(a_group_that_grows_waits_for_that_room_too),
		TEST(a_group_that_only_gets_more_tasks_waits_too),
		TEST(the_room_of_a_group_survives_its_drain),
		TEST(what_a_service_needs_holds_a_node),
		TEST(an_old_task_that_crashes_beside_its_canary_returns),
		TEST(a_drain_moves_the_old_task_beside_a_canary),
		TEST(a_task_of_a_drained_node_does_not_take_the_room_of_another),
		TEST(a_task_keeps_its_room_on_a_node_that_reaches_a_new_leader_late),
		TEST(a_group_does_not_reserve_again_what_its_stopping_tasks_have),
		TEST(another_service_does_not_take_the_room_that_a_cancelled_move_needs),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
