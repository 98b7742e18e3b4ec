/* Holds on several nodes, and holds that leave room to other work. */
#include "scheduler_order.h"

/* Jobs 1 to 8 fill two nodes. Returns with the large job overtaken on node 1 for 30 s. */
static void overtake_on_two_nodes(struct fixture *fixture, const struct job_settings *large)
{
	const struct job_settings *small = step(fixture, 1);
	fixture->now = 1000;
	for (uint64_t job = 1; job <= 8; job++) {
		if (job % 4 == 1)
			node_add(fixture, job / 4 + 1);
		add(fixture, job, small, 1, 0);
		assert_int_equal(next(fixture), job);
	}
	add(fixture, LARGE, large, 0, 0);
	assert_int_equal(next(fixture), 0);
	add(fixture, 9, small, 1, 0);
	end(fixture, 1);
	assert_int_equal(next(fixture), 9);
	pass(fixture, SCHEDULER_OVERTAKEN_MS);
	add(fixture, 10, small, 1, 0);
}

static void expect_all_nodes_held(struct fixture *fixture, struct job_settings *large)
{
	large->count = 2;
	overtake_on_two_nodes(fixture, large);
	assert_non_null(strstr(explained(fixture, LARGE), "It holds nodes n1, n2, and"));
	for (uint64_t job = 2; job <= 8; job++) {
		end(fixture, job);
		assert_int_equal(next(fixture), 0);
	}
	end(fixture, 9);
	assert_int_equal(next(fixture), LARGE);
	assert_int_equal(next(fixture), LARGE);
}

static void a_group_holds_all_its_nodes(void **state)
{
	struct job_settings *group = batch(*state, 4);
	group->group = true;
	expect_all_nodes_held(*state, group);
}

static void tasks_that_start_together_on_different_nodes_hold_them(void **state)
{
	struct job_settings *apart = batch(*state, 4);
	apart->placement = JOB_RANDOM;
	expect_all_nodes_held(*state, apart);
}

static void a_group_that_lacks_one_node_holds_none(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *group = batch(fixture, 4);
	group->group = true;
	group->count = 3;
	overtake_on_two_nodes(fixture, group);
	assert_int_equal(scheduler_hold_of(fixture->scheduler, LARGE).node, 0);
	end(fixture, 2);
	assert_int_equal(next(fixture), 10);
}

static void a_hold_leaves_room_that_the_next_end_makes_up_for(void **state)
{
	struct fixture *fixture = *state;
	node_add(fixture, 1);
	add(fixture, 1, batch(fixture, 3), 0, 0);
	assert_int_equal(next(fixture), 1);
	add_service(fixture, LARGE);
	add(fixture, 2, batch(fixture, 1), 0, 0);
	assert_int_equal(next(fixture), 2);
	assert_int_equal(holder(fixture), LARGE);
	add(fixture, 3, batch(fixture, 1), 0, 0);
	end(fixture, 1);
	assert_int_equal(next(fixture), LARGE);
}

static void a_wait_for_a_gpu_lets_other_work_hold_the_cores(void **state)
{
	static struct resource_amount gpu = {{"gpu", 3}, 1};
	struct fixture *fixture = *state;
	struct job_settings *training = batch(fixture, 0),
			    *serving = settings_make(fixture, JOB_SERVICE, JOB_SPREAD, 1);
	const struct job_settings *small = step(fixture, 1);
	training->resources = serving->resources = (struct resource_request){&gpu, 1};
	serving->cpu = 1000;
	fixture->now = 1000;
	scheduler_node_set(fixture->scheduler,
	                   &(struct scheduler_node){1, SLICE("n1"), .cpu = 4000, .resources = SLICE("gpu=0"),
	                                            .eligible = true, .up = true});
	add(fixture, 10, training, 0, 0);
	assert_int_equal(next(fixture), 10);
	add(fixture, 11, serving, 0, 0);
	add(fixture, 1, small, 1, 0);
	assert_int_equal(next(fixture), 1);
	add(fixture, LARGE, step(fixture, 4), 2, 0);
	pass(fixture, 1000);
	add(fixture, 2, small, 1, 0);
	assert_int_equal(next(fixture), 2);
	pass(fixture, SCHEDULER_OVERTAKEN_MS);
	assert_int_equal(scheduler_hold_of(fixture->scheduler, 11).node, 1);
	add(fixture, 3, small, 1, 0);
	end(fixture, 1);
	assert_int_equal(next(fixture), 0);
	end(fixture, 2);
	assert_int_equal(next(fixture), LARGE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, scheduler_setup, scheduler_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_group_holds_all_its_nodes),
		TEST(tasks_that_start_together_on_different_nodes_hold_them),
		TEST(a_group_that_lacks_one_node_holds_none),
		TEST(a_hold_leaves_room_that_the_next_end_makes_up_for),
		TEST(a_wait_for_a_gpu_lets_other_work_hold_the_cores),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
