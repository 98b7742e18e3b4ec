/* The turns of namespaces in the dispatcher. The instances below 100 are those of staging. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "coordinator/dispatcher/dispatch.h"

static struct command_word word;
static struct definition of_staging, of_default, of_worker;

static int setup(void **state)
{
	of_staging = (struct definition){.name = SLICE("staging~Step"), .settings = {.exec = &word, .exec_count = 1}};
	of_default = (struct definition){.name = SLICE("Step"), .settings = {.exec = &word, .exec_count = 1}};
	of_worker = (struct definition){.name = SLICE("Served")};
	*state = dispatch_create();
	return 0;
}

static int teardown(void **state)
{
	dispatch_destroy(*state);
	return 0;
}

static void ready(struct dispatch *dispatch, uint64_t instance, const struct definition *process, int32_t priority)
{
	dispatch_ready(dispatch, 0, (struct call_id){instance, 1, 1}, process,
	               (struct ready_options){.priority = priority});
}

static uint64_t next(struct dispatch *dispatch)
{
	struct assignment assignment;
	return dispatch_next(dispatch, 0, &assignment) ? assignment.call.instance : 0;
}

static void end(struct dispatch *dispatch, uint64_t instance)
{
	assert_non_null(dispatch_close(dispatch, (struct call_id){instance, 1, 1}));
}

static void add_backlogs(struct dispatch *dispatch, uint32_t slots)
{
	dispatch_place_add(dispatch, PLACE_EXEC, slots, nullptr, nullptr, nullptr);
	for (uint64_t i = 1; i <= 3; i++) {
		ready(dispatch, i, &of_staging, (int32_t)i);
		ready(dispatch, 100 + i, &of_default, 0);
	}
}

static void a_priority_orders_calls_only_within_its_namespace(void **state)
{
	static const uint64_t expected[] = {3, 101, 2, 102, 1, 103};
	add_backlogs(*state, 1);
	for (size_t i = 0; i < 6; i++) {
		assert_int_equal(next(*state), expected[i]);
		end(*state, expected[i]);
	}
}

static void long_calls_do_not_take_the_slots_of_short_ones(void **state)
{
	add_backlogs(*state, 2);
	assert_int_equal(next(*state), 3);
	for (uint64_t i = 101; i <= 103; i++) {
		assert_int_equal(next(*state), i);
		end(*state, i);
	}
}

static void the_calls_of_its_workers_cost_a_namespace_no_turn(void **state)
{
	struct place *worker = dispatch_place_add(*state, PLACE_WORKER, 0, nullptr, nullptr, nullptr);
	dispatch_place_offer(*state, worker, &(struct offer){of_worker.name, SLICE("")}, 1, 1);
	add_backlogs(*state, 1);
	assert_int_equal(next(*state), 3);
	ready(*state, 200, &of_worker, 0);
	assert_int_equal(next(*state), 200);
	end(*state, 3);
	assert_int_equal(next(*state), 101);
}

static void a_backlog_that_is_being_read_holds_up_only_its_namespace(void **state)
{
	add_backlogs(*state, 10);
	dispatch_hold_below(*state, SLICE("staging~"), 1000);
	for (uint64_t i = 101; i <= 103; i++)
		assert_int_equal(next(*state), i);
	assert_int_equal(next(*state), 0);
	dispatch_release_priorities(*state);
	assert_int_equal(next(*state), 3);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_priority_orders_calls_only_within_its_namespace),
		TEST(long_calls_do_not_take_the_slots_of_short_ones),
		TEST(the_calls_of_its_workers_cost_a_namespace_no_turn),
		TEST(a_backlog_that_is_being_read_holds_up_only_its_namespace),
	};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
