/* The leader's decisions in rollouts and drains. The test plays the nodes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "placing_world.h"

#define WEB(program, more) "job web { type = service exec = [\"" program "\"] count = 4 cpu = 10 " more " }"
#define STEP_MS 100

static const struct job *job_of(const struct placing_world *world)
{
	return machine_job(world->fixture.node->machine, world->job);
}

static uint32_t running(const struct placing_world *world, uint32_t version)
{
	uint32_t count = 0;
	for (const struct allocation *one = job_of(world)->allocations; one != NULL; one = allocation_next(one))
		count += one->definition->version == version && one->phase == ALLOCATION_RUNS && !one->stopping;
	return count;
}

/* Nodes start and stop tasks as they are told. Returns the lowest number of running tasks. */
static uint32_t pass(struct placing_world *world, msec time)
{
	uint32_t lowest = UINT32_MAX;
	for (; time > 0; time -= STEP_MS) {
		uint32_t count = running(world, 1) + running(world, 2);
		lowest = count < lowest ? count : lowest;
		for (const struct allocation *one = job_of(world)->allocations; one != NULL; one = allocation_next(one))
			report(world, one, one->stopping ? TASK_ENDED : TASK_RUNNING);
		node_fixture_pass(&world->fixture, STEP_MS);
	}
	return lowest;
}

static void serve(struct placing_world *world, const char *source)
{
	node_comes(world, ALICE, "alice", "{}");
	node_comes(world, BOB, "bob", "{}");
	run_job(world, source);
	pass(world, 11000);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_COMPLETED);
}

static void request(struct placing_world *world, enum rollout_action action)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__RolloutJob body = CLUSTERD__WIRE__ROLLOUT_JOB__INIT;
	body.job = world->job;
	body.action = action;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_ROLLOUT_JOB;
	message.rollout_job = &body;
	ask_as_client(world, &message);
	assert_int_equal(world->fixture.answered.code, 0);
}

static uint32_t tasks_on(const struct placing_world *world, uint64_t node)
{
	uint32_t count = 0;
	for (const struct allocation *one = job_of(world)->allocations; one != NULL; one = allocation_next(one))
		count += one->node == node;
	return count;
}

static void old_task_stops_when_its_replacement_has_been_healthy_long_enough(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", ""));
	run_job(world, WEB("new", ""));
	pass(world, 9500);
	assert_int_equal(running(world, 1), 4);
	assert_int_equal(running(world, 2), 1);
	assert_int_equal(pass(world, 35000), 4);
	assert_int_equal(running(world, 2), 4);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_COMPLETED);
	assert_int_equal(tasks_on(world, ALICE), 2);
}

static void max_parallel_limits_the_replacements(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", ""));
	run_job(world, WEB("new", "update = {max_parallel: 3}"));
	pass(world, 5000);
	assert_int_equal(running(world, 2), 3);
}

static void max_parallel_limits_the_unavailable_tasks_without_spare_capacity(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", "memory = \"500MiB\""));
	run_job(world, WEB("new", "memory = \"500MiB\" update = {max_parallel: 2}"));
	pass(world, 5000);
	assert_int_equal(running(world, 1), 2);
	assert_int_equal(pass(world, 20000), 2);
	assert_int_equal(running(world, 2), 4);
}

static void canaries_wait_for_promotion(struct placing_world *world, uint32_t old_ones)
{
	pass(world, 20000);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_PAUSED);
	assert_int_equal(running(world, 1), old_ones);
	assert_int_equal(running(world, 2), 2);
	request(world, ROLLOUT_PROMOTE);
	pass(world, 5000);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_COMPLETED);
	assert_int_equal(running(world, 2), 4);
}

static void canaries_run_next_to_the_old_tasks(void **state)
{
	serve(*state, WEB("old", ""));
	run_job(*state, WEB("new", "update = {canary: 2, min_healthy: 1s, deadline: 5s}"));
	canaries_wait_for_promotion(*state, 4);
}

static void canaries_replace_old_tasks_without_spare_capacity(void **state)
{
	serve(*state, WEB("old", "memory = \"500MiB\""));
	run_job(*state, WEB("new", "memory = \"500MiB\" update = {canary: 2, min_healthy: 1s, max_parallel: 4}"));
	canaries_wait_for_promotion(*state, 2);
}

static void reverting_canaries_leaves_the_old_tasks_alone(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", ""));
	run_job(world, WEB("new", "update = {canary: 1, min_healthy: 1s}"));
	pass(world, 3000);
	request(world, ROLLOUT_REVERT);
	pass(world, 2000);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_COMPLETED);
	assert_int_equal(job_of(world)->live, 4);
	for (uint64_t id = 1; id <= 4; id++)
		assert_non_null(machine_allocation(world->fixture.node->machine, id));
}

/* A task that is told to stop goes on running. */
static void pass_without_exits(struct placing_world *world, msec time)
{
	for (; time > 0; time -= STEP_MS) {
		for (const struct allocation *one = job_of(world)->allocations; one != NULL; one = allocation_next(one))
			report(world, one, TASK_RUNNING);
		node_fixture_pass(&world->fixture, STEP_MS);
	}
}

/* `until_revert` decides whether the task of version 1 or its replacement is the one that stops. */
static void revert_awaits_the_replacement(struct placing_world *world, msec until_revert, bool old_stops)
{
	serve(world, WEB("old", ""));
	run_job(world, WEB("new", "update = {min_healthy: 1s}"));
	pass_without_exits(world, until_revert);
	assert_int_equal(running(world, 1), old_stops ? 3 : 4);
	assert_int_equal(running(world, 2), 1);
	request(world, ROLLOUT_REVERT);
	pass_without_exits(world, 2000);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_RUNNING);
	pass(world, 12000);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_COMPLETED);
	assert_int_equal(running(world, 1), 4);
	assert_int_equal(job_of(world)->live, 4);
}

static void revert_is_not_complete_while_a_replacement_stops(void **state)
{
	revert_awaits_the_replacement(*state, 500, false);
}

static void revert_is_not_complete_while_a_replacement_takes_over(void **state)
{
	revert_awaits_the_replacement(*state, 2000, true);
}

static void task_that_never_becomes_healthy_fails_the_rollout_at_the_deadline(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("old", ""));
	run_job(world, WEB("new", "health = {exec: [\"check\"]} update = {deadline: 15s}"));
	pass(world, 14000);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_RUNNING);
	pass(world, 4000);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_FAILED);
	assert_int_equal(running(world, 1), 4);
	assert_int_equal(job_of(world)->live, 4);
}

static void first_rollout_recovers_from_a_crash(void **state)
{
	struct placing_world *world = *state;
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, WEB("x", ""));
	report(world, job_of(world)->allocations, TASK_ENDED);
	node_fixture_settle(&world->fixture);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_FAILED);
	pass(world, 14000);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_COMPLETED);
}

static void restart_replaces_each_task_once(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("x", "update = {min_healthy: 1s}"));
	request(world, ROLLOUT_RESTART);
	assert_int_equal(pass(world, 10000), 4);
	assert_int_equal(job_of(world)->rollout.state, ROLLOUT_COMPLETED);
	for (uint64_t id = 5; id <= 8; id++)
		assert_non_null(machine_allocation(world->fixture.node->machine, id));
}

static void drain_bob(struct placing_world *world, enum drain_state state)
{
	Log__Entry command = ENTRY_DRAIN(.node = BOB, .state = state, .within_ms = 3600000);
	node_propose(world->fixture.node, &command, true);
}

static void drain_starts_replacements_first(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("x", ""));
	drain_bob(world, DRAIN_UNDER_WAY);
	assert_int_equal(pass(world, 24000), 4);
	assert_int_equal(tasks_on(world, ALICE), 4);
	assert_int_equal(machine_node(world->fixture.node->machine, BOB)->drain, DRAIN_DONE);
}

static void cancelled_drain_stops_its_replacement(void **state)
{
	struct placing_world *world = *state;
	serve(world, WEB("x", ""));
	drain_bob(world, DRAIN_UNDER_WAY);
	pass(world, 2000);
	assert_int_equal(tasks_on(world, ALICE), 3);
	drain_bob(world, DRAIN_NONE);
	pass(world, 1000);
	assert_int_equal(tasks_on(world, ALICE), 2);
	assert_int_equal(tasks_on(world, BOB), 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup_upgraded, placing_world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(old_task_stops_when_its_replacement_has_been_healthy_long_enough),
		TEST(max_parallel_limits_the_replacements),
		TEST(max_parallel_limits_the_unavailable_tasks_without_spare_capacity),
		TEST(canaries_run_next_to_the_old_tasks),
		TEST(canaries_replace_old_tasks_without_spare_capacity),
		TEST(reverting_canaries_leaves_the_old_tasks_alone),
		TEST(revert_is_not_complete_while_a_replacement_stops),
		TEST(revert_is_not_complete_while_a_replacement_takes_over),
		TEST(task_that_never_becomes_healthy_fails_the_rollout_at_the_deadline),
		TEST(first_rollout_recovers_from_a_crash),
		TEST(restart_replaces_each_task_once),
		TEST(drain_starts_replacements_first),
		TEST(cancelled_drain_stops_its_replacement),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
