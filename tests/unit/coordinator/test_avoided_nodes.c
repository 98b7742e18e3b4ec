/* Which nodes a step avoids, in the dispatcher and in the scheduler. Both have the nodes 1 and 2. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "coordinator/dispatcher/dispatch.h"
#include "scheduler_fixture.h"

static struct command_word word;
static const struct definition process = {.settings = {.exec = &word, .exec_count = 1}};
static struct place_site sites[3];

/* Node 1 is free, and node 2 is busy. */
static const struct example {
	uint64_t rooms[2];
	struct ready_options step;
	uint32_t failures; /* of node 1 */
	bool waits;
} examples[] = {
	{{100, 500}, {.input_bytes = 100}, 0, true},
	{{100, 0}, {.input_bytes = 100}, 0, true},
	{{0, 500}, {.input_bytes = 100}, 0, false},
	{{50, 90}, {.input_bytes = 100}, 0, false},
	{{150, 500}, {.input_bytes = 100}, 0, true},
	{{150, 190}, {.input_bytes = 100}, 0, false},
	{{0, 0}, {.before = &sites[1]}, 2, false},
	{{0, 0}, {.before = &sites[1]}, 3, true},
	{{0, 0}, {0}, 3, false},
	{{0, 50}, {.before = &sites[1], .input_bytes = 100}, 3, false},
	{{0, 0}, {.before = &sites[1], .filled_disk = true}, 1, true},
};

static unsigned rank(void *step, uint64_t node)
{
	return dispatch_site_rank(&sites[node], step, SLICE("Align"));
}

static bool dispatches(struct dispatch *dispatch, uint64_t instance, struct ready_options step)
{
	struct assignment assignment;
	dispatch_ready(dispatch, 0, (struct call_id){instance, 1, 1}, &process, step);
	return dispatch_next(dispatch, 0, &assignment) && assignment.call.instance == instance;
}

static bool schedules(struct fixture *fixture, uint64_t job, const struct job_settings *settings,
                      struct ready_options step)
{
	struct scheduler_placement found;
	scheduler_job_role(fixture->scheduler, job, (struct scheduler_role){.instance = 1, .yields = true});
	add_job(fixture, job, settings);
	scheduler_avoid_nodes(fixture->scheduler, job, rank, &step);
	return scheduler_next(fixture->scheduler, fixture->now, &found) && found.job == job;
}

/* Fills node 2 with a job of this type, and returns the settings of a step. */
static struct job_settings *prepare(struct fixture *fixture, enum job_type type)
{
	struct job_settings *other = settings_make(fixture, type, JOB_PACK, 1);
	struct job_settings *step = settings_make(fixture, JOB_BATCH, JOB_PACK, 1);
	struct scheduler_placement found;
	other->cpu = step->cpu = 4000;
	step->step_of = &process;
	node_add(fixture, 2);
	add_job(fixture, 1, other);
	place(fixture, other, &found);
	node_add(fixture, 1);
	return step;
}

static void steps_with_and_without_resources_wait_alike_and_hold_up_no_other(void **state)
{
	for (const struct example *one = examples; one < examples + sizeof examples / sizeof *examples; one++) {
		struct dispatch *dispatch = dispatch_create();
		sites[1] = (struct place_site){.input_room = one->rooms[0], .failures = one->failures};
		sites[2] = (struct place_site){.input_room = one->rooms[1]};
		dispatch_place_add(dispatch, PLACE_EXEC, 1, NULL, NULL, &sites[2]);
		assert_true(dispatches(dispatch, 1, (struct ready_options){0}));
		dispatch_place_add(dispatch, PLACE_EXEC, 1, NULL, NULL, &sites[1]);
		assert_int_equal(dispatches(dispatch, 2, one->step), !one->waits);
		assert_int_equal(dispatches(dispatch, 3, (struct ready_options){0}), one->waits);
		dispatch_destroy(dispatch);

		scheduler_setup(state);
		const struct job_settings *step = prepare(*state, JOB_BATCH);
		assert_int_equal(schedules(*state, 2, step, one->step), !one->waits);
		assert_int_equal(schedules(*state, 3, step, (struct ready_options){0}), one->waits);
		scheduler_teardown(state);
	}
}

static void a_step_does_not_wait_for_a_node_that_a_service_fills(void **state)
{
	struct fixture *fixture = *state;
	struct ready_options filled = {.before = &sites[1], .filled_disk = true};
	const struct job_settings *step = prepare(fixture, JOB_SERVICE);
	sites[1] = (struct place_site){.failures = 3};
	assert_false(schedules(fixture, 2, step, filled));
	assert_false(scheduler_avoid_nodes(fixture->scheduler, 2, rank, &filled));
	assert_true(schedules(fixture, 3, step, (struct ready_options){.before = &sites[1]}));
}

static void a_step_holds_no_node_that_it_avoids_and_returns_if_the_other_fails(void **state)
{
	struct fixture *fixture = *state;
	struct ready_options retry = {.before = &sites[1]};
	struct scheduler_node down = node_like(2);
	const struct job_settings *step = prepare(fixture, JOB_BATCH);
	sites[1] = (struct place_site){.failures = 3};
	assert_false(schedules(fixture, 2, step, retry));
	for (uint64_t job = 3; job < 7; job++) {
		fixture->now += SCHEDULER_OVERTAKEN_MS;
		assert_true(schedules(fixture, job, step, (struct ready_options){0}));
		scheduler_job_remove(fixture->scheduler, job);
	}
	down.up = false;
	scheduler_node_set(fixture->scheduler, &down);
	assert_true(scheduler_avoid_nodes(fixture->scheduler, 2, rank, &retry));
	assert_false(nothing_next(fixture));
}

static void successes_of_another_process_do_not_hide_a_bad_node(void **state)
{
	struct ready_options retry = {.before = &sites[1]};
	(void)state;
	sites[1] = (struct place_site){0};
	for (int i = 0; i < 3; i++) {
		assert_int_equal(rank(&retry, 1), RANK_GOOD);
		dispatch_site_note_result(&sites[1], SLICE("Align"), true);
		dispatch_site_note_result(&sites[1], SLICE("Other"), false);
	}
	assert_int_equal(rank(&retry, 1), RANK_FAILING);
	dispatch_site_note_result(&sites[1], SLICE("Align"), false);
	assert_int_equal(rank(&retry, 1), RANK_GOOD);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, scheduler_setup, scheduler_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(steps_with_and_without_resources_wait_alike_and_hold_up_no_other),
		cmocka_unit_test(successes_of_another_process_do_not_hide_a_bad_node),
		TEST(a_step_does_not_wait_for_a_node_that_a_service_fills),
		TEST(a_step_holds_no_node_that_it_avoids_and_returns_if_the_other_fails),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
