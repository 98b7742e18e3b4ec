/* How many tasks a build gets. Each task has 10 slots. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "coordinator/scaling.h"

#define IDLE_MS 1000
#define BACKOFF_MAX_MS 60000

static struct scaling scaling;
static struct scaling_policy policy;

static int begin(void **state)
{
	(void)state;
	scaling = (struct scaling){0};
	policy = (struct scaling_policy){.min = 0, .max = 8, .idle = IDLE_MS, .backoff_max = BACKOFF_MAX_MS};
	return 0;
}

static struct scaling_load load_of(uint32_t tasks, uint32_t ready, uint64_t running, uint64_t waiting)
{
	return (struct scaling_load){tasks, ready, 0, 10 * (uint64_t)ready, running, waiting, false};
}

static uint32_t decide(struct scaling_load load, msec now)
{
	return scaling_decide(&scaling, &policy, &load, now);
}

static void one_task_starts_first_and_then_all_that_the_backlog_needs(void **state)
{
	(void)state;
	assert_int_equal(decide(load_of(0, 0, 0, 0), 0), 0);
	assert_int_equal(decide(load_of(0, 0, 0, 10000), 1), 1);
	assert_int_equal(decide(load_of(1, 0, 0, 10000), 2), 1);
	assert_int_equal(decide(load_of(1, 1, 10, 21), 3), 4);
	assert_int_equal(decide(load_of(4, 1, 10, 21), 4), 4);
	assert_int_equal(decide(load_of(4, 4, 40, 10000), 5), 8);
}

static void it_shrinks_after_idle_to_the_most_that_it_has_needed(void **state)
{
	(void)state;
	assert_int_equal(decide(load_of(8, 8, 0, 0), 0), 8);
	assert_int_equal(decide(load_of(8, 8, 25, 0), 500), 8);
	assert_int_equal(decide(load_of(8, 8, 0, 0), IDLE_MS - 1), 8);
	assert_int_equal(decide(load_of(8, 8, 0, 0), IDLE_MS), 3);
	assert_int_equal(decide(load_of(3, 3, 0, 0), IDLE_MS + 1), 3);
	assert_int_equal(decide(load_of(3, 3, 0, 0), 2 * IDLE_MS + 1), 0);
}

static void bursts_that_come_within_idle_do_not_make_it_flap(void **state)
{
	(void)state;
	for (msec now = 0; now < 20 * IDLE_MS; now += 100)
		assert_int_equal(decide(load_of(4, 4, now % 900 == 0 ? 40 : 0, 0), now), 4);
}

static void the_bounds_apply_at_once(void **state)
{
	(void)state;
	policy.min = 2;
	assert_int_equal(decide(load_of(0, 0, 0, 0), 0), 2);
	assert_int_equal(decide(load_of(2, 2, 0, 0), 10 * IDLE_MS), 2);
	assert_int_equal(decide(load_of(12, 12, 120, 5), 10 * IDLE_MS), 8);
}

static void a_crashing_build_does_not_grow_and_keeps_its_backoff(void **state)
{
	(void)state;
	struct scaling_load busy = load_of(2, 1, 10, 500);
	struct scaling_load idle = load_of(1, 0, 0, 0);
	busy.crashing = idle.crashing = true;
	assert_int_equal(decide(busy, 0), 2);
	assert_int_equal(decide(idle, 0), 1);
	assert_int_equal(decide(idle, BACKOFF_MAX_MS - 1), 1);
	assert_int_equal(decide(idle, BACKOFF_MAX_MS), 0);
}

static void a_retiring_task_gets_one_successor_within_the_maximum(void **state)
{
	(void)state;
	struct scaling_load load = {.tasks = 1, .ready = 1, .retiring = 1};
	assert_int_equal(decide(load, 0), 2);
	load.tasks = 2;
	load.waiting = 5;
	assert_int_equal(decide(load, 1), 2);
	assert_false(scaling_has_successors(&policy, &load));
	load.ready = 2;
	load.slots = 10;
	assert_int_equal(decide(load, 10 * IDLE_MS), 2);
	assert_true(scaling_has_successors(&policy, &load));
	policy.min = 2;
	assert_int_equal(decide(load, 10 * IDLE_MS), 3);
	policy.max = 2;
	assert_int_equal(decide(load, 10 * IDLE_MS), 2);
	assert_false(scaling_has_successors(&policy, &load));
}

static void the_kind_of_slot_that_needs_the_most_tasks_decides(void **state)
{
	(void)state;
	struct scaling_load load = load_of(1, 1, 3, 5);
	scaling_add_kind(&load, (struct slot_kind){.slots = 2, .running = 2, .waiting = 5});
	scaling_add_kind(&load, (struct slot_kind){.slots = 8, .running = 1});
	scaling_add_kind(&load, (struct slot_kind){.slots = 0, .waiting = 1});
	assert_int_equal(decide(load, 0), 4);
	load = load_of(4, 4, 5, 0);
	scaling_add_kind(&load, (struct slot_kind){.slots = 8, .running = 5});
	assert_int_equal(decide(load, 0), 4);
	assert_int_equal(decide(load, IDLE_MS), 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(one_task_starts_first_and_then_all_that_the_backlog_needs, begin),
		cmocka_unit_test_setup(it_shrinks_after_idle_to_the_most_that_it_has_needed, begin),
		cmocka_unit_test_setup(bursts_that_come_within_idle_do_not_make_it_flap, begin),
		cmocka_unit_test_setup(the_bounds_apply_at_once, begin),
		cmocka_unit_test_setup(a_crashing_build_does_not_grow_and_keeps_its_backoff, begin),
		cmocka_unit_test_setup(a_retiring_task_gets_one_successor_within_the_maximum, begin),
		cmocka_unit_test_setup(the_kind_of_slot_that_needs_the_most_tasks_decides, begin),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
