#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "placing_world.h"
#include "node/jobs/placing_internal.h"
#include "node/replication/replication.h"

/* A new version of a job takes the place of the old one, task by task, whatever else nodes go through. */

enum { CAROL = 10 };

static const struct job *job_of(const struct placing_world *world)
{
	return machine_job(world->fixture.node->machine, world->job);
}

/* Nodes do what they are told until nothing has happened for longer than min_healthy. No two tasks of the job stop
 * concurrently, unless it is a group. */
static void nodes_obey(struct placing_world *world)
{
	for (uint32_t idle = 0; idle < 120; idle++) {
		uint32_t gone = 0, done = 0;
		for (const struct allocation *one = job_of(world)->allocations; one != NULL; one = allocation_next(one)) {
			gone += one->stopping;
			done += one->stopping || one->phase == ALLOCATION_PLACED;
			report(world, one, one->stopping ? TASK_ENDED : TASK_RUNNING);
		}
		assert_true(gone <= 1 || job_of(world)->definition->job->group);
		idle = done > 0 ? 0 : idle;
		node_fixture_pass(&world->fixture, 100);
	}
}

static void three_nodes_run(struct placing_world *world, const char *source)
{
	node_comes(world, ALICE, "alice", "{}");
	node_comes(world, BOB, "bob", "{}");
	node_comes(world, CAROL, "carol", "{}");
	run_job(world, source);
	nodes_obey(world);
}

static uint32_t count_of_version(const struct placing_world *world, uint64_t version)
{
	uint32_t count = 0;
	for (const struct allocation *one = job_of(world)->allocations; one != NULL; one = one->by_task.next)
		count += one->definition->version == version && one->phase == ALLOCATION_RUNS && !one->stopping;
	return count;
}

static void checks_say(struct placing_world *world, uint64_t version, bool healthy)
{
	for (const struct allocation *one = job_of(world)->allocations; one != NULL; one = allocation_next(one)) {
		if (one->definition->version == version)
			report_checked(world, one, TASK_RUNNING, &healthy);
	}
	nodes_obey(world);
}

/* There is no capacity for a replacement next to an old task. */
static void task_that_is_well_goes_after_those_that_are_not(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = service exec = [\"good\"] count = 3 cpu = 60 ports = {web: 0} health = {tcp: \"web\"} }");
	checks_say(world, 1, true);
	run_job(world, "job s { type = service exec = [\"bad\"] count = 3 cpu = 60 ports = {web: 0} health = {tcp: \"web\"} }");
	nodes_obey(world);
	checks_say(world, 2, false);
	assert_int_equal(count_of_version(world, 1), 2);
	run_job(world, "job s { type = service exec = [\"better\"] count = 3 cpu = 60 ports = {web: 0} health = {tcp: \"web\"} }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 1), 2);
	assert_int_equal(count_of_version(world, 3), 1);
	checks_say(world, 3, true);
	assert_int_equal(count_of_version(world, 1), 1);
	assert_int_equal(count_of_version(world, 3), 2);
}

static void task_is_not_moved_while_another_one_is_replaced(void **state)
{
	struct placing_world *world = *state;
	Log__Entry drain = ENTRY_DRAIN(.state = DRAIN_UNDER_WAY, .within_ms = 3600000);
	three_nodes_run(world, "job s { type = service exec = [\"old\"] count = 2 cpu = 10 }");
	const struct allocation *first = job_of(world)->allocations;
	drain.drain->node = ((const struct allocation *)first->by_task.next)->node;
	node_propose(world->fixture.node, &drain, true);
	run_job(world, "job s { type = service exec = [\"new\"] count = 2 cpu = 10 }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 2), 2);
	assert_true(TAILQ_EMPTY(&machine_node(world->fixture.node->machine, drain.drain->node)->allocations));
}

static void system_job_is_replaced_while_a_node_that_had_it_is_gone(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = system exec = [\"old\"] cpu = 0.001 }");
	assert_int_equal(count_of_version(world, 1), 3);
	node_dies(world, BOB, "bob");
	node_fixture_pass(&world->fixture, 20000); /* lost_after */
	run_job(world, "job s { type = system exec = [\"new\"] cpu = 0.001 }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 2), 2);
	node_comes(world, BOB, "bob", "{}");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 2), 3);
}

/* Others have taken the room of the first one that has ended: no more nodes are to be without it. */
static void system_job_that_has_lost_its_room_is_replaced_nowhere_else(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = system exec = [\"old\"] cpu = 10 }");
	uint64_t job = world->job;
	run_job(world, "job full { exec = [\"x\"] cpu = 90 count = 3 }");
	run_job(world, "job waits { exec = [\"x\"] cpu = 10 count = 10 priority = 55 }");
	world->job = job;
	run_job(world, "job s { type = system exec = [\"new\"] cpu = 10 }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 1), 2);
	assert_int_equal(count_of_version(world, 2), 0);
}

static void service_keeps_its_room_though_batch_jobs_wait_for_some(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = service exec = [\"old\"] count = 3 cpu = 20 }");
	uint64_t job = world->job;
	run_job(world, "job full { exec = [\"x\"] cpu = 80 count = 3 }");
	run_job(world, "job waits { exec = [\"x\"] cpu = 10 count = 10 }");
	world->job = job;
	run_job(world, "job s { type = service exec = [\"new\"] count = 3 cpu = 20 }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 2), 3);
}

static void service_is_replaced_while_a_task_has_no_place(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = service exec = [\"old\"] count = 3 cpu = 10 ports = {http: 80} }");
	node_dies(world, BOB, "bob");
	node_fixture_pass(&world->fixture, 20000); /* lost_after */
	nodes_obey(world);
	run_job(world, "job s { type = service exec = [\"new\"] count = 3 cpu = 10 ports = {http: 80} }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 2), 2);
	node_comes(world, BOB, "bob", "{}");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 2), 3);
}

static void more_and_smaller_tasks_have_the_room_of_the_old_version(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = service exec = [\"old\"] count = 3 cpu = 80 }");
	run_job(world, "job s { type = service exec = [\"new\"] count = 6 cpu = 40 }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 2), 6);
}

/* Others have taken the room of the first one that has ended: the rest is not to lose theirs. */
static void service_that_has_lost_its_room_is_replaced_nowhere_else(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = service exec = [\"old\"] count = 3 memory = \"100MiB\" }");
	uint64_t job = world->job;
	run_job(world, "job full { exec = [\"x\"] memory = \"900MiB\" count = 3 }");
	run_job(world, "job waits { exec = [\"x\"] memory = \"100MiB\" count = 10 priority = 55 }");
	world->job = job;
	run_job(world, "job s { type = service exec = [\"new\"] count = 3 memory = \"100MiB\" }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 1), 2);
}

static void new_version_does_not_wait_for_what_the_old_one_has_failed_at(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = service exec = [\"old\"] cpu = 10 backoff = 1h backoff_max = 1h }");
	report(world, job_of(world)->allocations, TASK_ENDED);
	nodes_obey(world);
	assert_null(job_of(world)->allocations);
	run_job(world, "job s { type = service exec = [\"new\"] cpu = 10 backoff = 1h backoff_max = 1h }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 2), 1);
}

static void assert_planned(struct placing_world *world, const char *source, const char *expected)
{
	assert_int_equal(ask_for_job(world, source, true), 0);
	if (strstr(buffer_string(&world->fixture.answered.payload), expected) == NULL)
		fail_msg("%s", buffer_string(&world->fixture.answered.payload));
}

static void plan_of_an_update_is_what_will_be(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = service exec = [\"old\"] count = 3 cpu = 10 ports = {http: 80} }");
	assert_planned(world, "job s { type = service exec = [\"new\"] count = 3 cpu = 10 ports = {http: 80} }",
	               "\"tasks\":3,\"unplaced\":0");
	scale_job(world, 2);
	nodes_obey(world);
	assert_planned(world, "job s { type = service exec = [\"new\"] count = 9 cpu = 10 ports = {http: 80} }",
	               "\"tasks\":2,\"unplaced\":0");
}

static void job_that_cannot_run_is_no_new_version(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = service exec = [\"old\"] cpu = 10 }");
	assert_int_equal(try_job(world, "job s { exec = [\"another\"] }"), ERR_CONFLICT);
	assert_int_equal(registry_find(machine_registry(world->fixture.node->machine), SLICE("s"), 0)->version, 1);
}

static void tag_carol(struct placing_world *world)
{
	note_node(world, CAROL, "carol", "{\"gpu\":\"\"}");
	nodes_obey(world);
}

static void service_runs_on_until_its_new_version_has_a_place(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = service exec = [\"old\"] count = 3 cpu = 10 }");
	run_job(world, "job s { type = service exec = [\"new\"] count = 3 cpu = 10 on = [\"gpu\"] }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 1), 3);
	tag_carol(world);
	assert_int_equal(count_of_version(world, 2), 3);
}

static void group_runs_on_until_its_new_version_has_a_place(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = service exec = [\"old\"] count = 3 cpu = 60 }");
	run_job(world, "job s { type = service exec = [\"new\"] count = 3 cpu = 110 group = restart register_timeout = 1h }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 1), 3);
}

static void system_job_runs_on_until_its_new_version_has_a_place(void **state)
{
	struct placing_world *world = *state;
	three_nodes_run(world, "job s { type = system exec = [\"old\"] cpu = 10 }");
	run_job(world, "job s { type = system exec = [\"new\"] cpu = 10 on = [\"gpu\"] }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 1), 3);
	tag_carol(world);
	assert_int_equal(count_of_version(world, 1), 0);
	assert_int_equal(count_of_version(world, 2), 1);
}

static void replaces_all(struct placing_world *world, const char *settings)
{
	char source[200];
	snprintf(source, sizeof source, "job s { exec = [\"old\"] cpu = 60 ports = {http: 80} %s }", settings);
	three_nodes_run(world, source);
	snprintf(source, sizeof source, "job s { exec = [\"new\"] cpu = 90 ports = {http: 80} %s }", settings);
	run_job(world, source);
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 2), 3);
}

static void service_has_the_room_of_its_old_version(void **state)
{
	replaces_all(*state, "type = service count = 3");
}

static void group_has_the_room_of_its_old_version(void **state)
{
	replaces_all(*state, "type = service count = 3 group = restart register_timeout = 1h");
}

static void service_on_different_nodes_has_the_room_of_its_old_version(void **state)
{
	replaces_all(*state, "type = service count = 3 placement = random");
}

static void pinned_service_has_the_room_of_its_old_version(void **state)
{
	replaces_all(*state, "type = service count = 3 placement = pinned nodes = [\"carol\", \"bob\", \"alice\"]");
}

static void system_job_has_the_room_of_its_old_version(void **state)
{
	replaces_all(*state, "type = system");
}

static void system_job_is_replaced_beside_a_node_that_gets_nothing(void **state)
{
	struct placing_world *world = *state;
	Log__Entry command = ENTRY_DRAIN(.node = ALICE, .state = DRAIN_UNDER_WAY, .within_ms = 3600000);
	three_nodes_run(world, "job s { type = system exec = [\"old\"] cpu = 10 }");
	uint64_t job = world->job;
	run_job(world, "job batch { exec = [\"x\"] cpu = 90 count = 3 }"); /* alice is drained once it has ended */
	world->job = job;
	node_propose(world->fixture.node, &command, true);
	run_job(world, "job s { type = system exec = [\"new\"] cpu = 10 }");
	nodes_obey(world);
	assert_int_equal(count_of_version(world, 1), 1);
	assert_int_equal(count_of_version(world, 2), 2);
}

#define TEST(name)                                                                          \
	cmocka_unit_test_setup_teardown(name, placing_world_setup, placing_world_teardown), \
	{#name " (with rollouts)", name, placing_world_setup_upgraded, placing_world_teardown, NULL}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(task_that_is_well_goes_after_those_that_are_not),
		TEST(task_is_not_moved_while_another_one_is_replaced),
		TEST(system_job_is_replaced_while_a_node_that_had_it_is_gone),
		TEST(system_job_that_has_lost_its_room_is_replaced_nowhere_else),
		TEST(service_keeps_its_room_though_batch_jobs_wait_for_some),
		TEST(service_is_replaced_while_a_task_has_no_place),
		TEST(more_and_smaller_tasks_have_the_room_of_the_old_version),
		TEST(service_that_has_lost_its_room_is_replaced_nowhere_else),
		TEST(new_version_does_not_wait_for_what_the_old_one_has_failed_at),
		TEST(plan_of_an_update_is_what_will_be),
		TEST(job_that_cannot_run_is_no_new_version),
		TEST(service_runs_on_until_its_new_version_has_a_place),
		TEST(group_runs_on_until_its_new_version_has_a_place),
		TEST(system_job_runs_on_until_its_new_version_has_a_place),
		TEST(service_has_the_room_of_its_old_version),
		TEST(group_has_the_room_of_its_old_version),
		TEST(service_on_different_nodes_has_the_room_of_its_old_version),
		TEST(pinned_service_has_the_room_of_its_old_version),
		TEST(system_job_has_the_room_of_its_old_version),
		TEST(system_job_is_replaced_beside_a_node_that_gets_nothing),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
