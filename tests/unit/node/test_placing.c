#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "node_fixture.h"

#include "base/memory.h"
#include "executor/tasks/allocations.h"
#include "node/node_internal.h"

/* What a leader proposes for the tasks of jobs, on a node that is alone and runs them. */

enum { CLIENT = 1 };

struct world {
	struct node_fixture fixture;
	uint64_t session;
	uint64_t sequence;
	uint64_t job;
};

static void begin_asking(struct world *world, Clusterd__Wire__Request *request)
{
	request->session = world->session;
	request->sequence = world->sequence++;
	node_fixture_ask(&world->fixture, CLIENT, request, SLICE(""));
}

static void ask(struct world *world, Clusterd__Wire__Request *request)
{
	struct node_fixture *fixture = &world->fixture;
	uint32_t before = fixture->answered.count;
	begin_asking(world, request);
	node_fixture_settle(fixture);
	assert_int_equal(fixture->answered.count, before + 1);
	assert_int_equal(fixture->answered.code, 0);
}

/* Stops when so many more entries are in the log; 0: when there is nothing left to do. */
static void run_job_until(struct world *world, const char *source, size_t entries)
{
	struct node_fixture *fixture = &world->fixture;
	struct source_request asked;
	size_t end = fixture->entry_count + entries;
	source_request_init(&asked, source);
	asked.body.run_jobs = 1;
	if (entries == 0) {
		ask(world, &asked.request);
	} else {
		begin_asking(world, &asked.request);
		for (node_fixture_turn(fixture); fixture->entry_count < end; node_fixture_turn(fixture))
			assert_true(node_fixture_disk(fixture));
	}
	world->job = node_fixture_answered_job(fixture);
	assert_int_not_equal(world->job, 0);
}

static void run_job(struct world *world, const char *source)
{
	run_job_until(world, source, 0);
}

static void scale(struct world *world, uint32_t count)
{
	struct scale_request asked;
	scale_request_init(&asked, world->job, count);
	ask(world, &asked.request);
}

/* The newest allocation of the task; NULL: there is none. */
static const struct given_task *given(const struct world *world, uint32_t task)
{
	const struct given_task *found = NULL;
	for (size_t i = 0; i < world->fixture.task_count; i++) {
		const struct given_task *other = &world->fixture.tasks[i];
		if (other->task == task && (found == NULL || other->id > found->id))
			found = other;
	}
	return found;
}

static void report(struct world *world, uint32_t task, enum task_state state)
{
	const struct given_task *of = given(world, task);
	assert_non_null(of);
	Clusterd__Wire__TaskReport report = TASK_REPORT(.id = of->id, .state = state);
	if (state == TASK_ENDED) {
		report.exit_code = -1;
		report.exit_signal = 15;
	}
	node_task_report(world->fixture.node, &report, SLICE(""));
	node_fixture_pass(&world->fixture, 1000);
}

/* A service of two tasks that run; then it is to have one only, and the other one takes its time to end. */
static int setup(void **state)
{
	struct world *world = mem_zero(sizeof *world);
	node_fixture_init_tasks(&world->fixture);
	node_fixture_pass(&world->fixture, 3000); /* its own capacity is written down */
	world->sequence = 1;
	world->session = node_fixture_open_session(&world->fixture, CLIENT);
	run_job(world, "job s { type = service exec = [\"s\"] count = 2 backoff = 10ms }");
	report(world, 0, TASK_RUNNING);
	report(world, 1, TASK_RUNNING);
	scale(world, 1);
	assert_true(given(world, 1)->stopping);
	assert_false(given(world, 0)->stopping);
	*state = world;
	return 0;
}

static int teardown(void **state)
{
	struct world *world = *state;
	node_fixture_finish(&world->fixture);
	mem_free(world);
	return 0;
}

/* It is not asked for again and again meanwhile: the fixture would say that the node writes without end. */
static void task_is_placed_again_when_it_has_ended_and_its_job_has_grown_meanwhile(void **state)
{
	struct world *world = *state;
	uint64_t old = given(world, 1)->id;
	scale(world, 2);
	node_fixture_pass(&world->fixture, 50); /* The leader records its verdict. */
	size_t entries = world->fixture.entry_count;
	node_fixture_pass(&world->fixture, 50);
	assert_int_equal(world->fixture.entry_count, entries);
	assert_int_equal(given(world, 1)->id, old);
	report(world, 1, TASK_ENDED);
	assert_non_null(given(world, 1));
	assert_int_not_equal(given(world, 1)->id, old);
}

static void others_do_not_wait_for_a_task_that_takes_its_time_to_end(void **state)
{
	struct world *world = *state;
	uint64_t old = given(world, 1)->id;
	scale(world, 4);
	assert_non_null(given(world, 2));
	assert_non_null(given(world, 3));
	assert_int_equal(given(world, 1)->id, old);
	report(world, 1, TASK_ENDED);
	assert_int_not_equal(given(world, 1)->id, old);
}

static void new_leader_does_not_place_what_has_not_ended(void **state)
{
	struct world *world = *state;
	uint64_t old = given(world, 1)->id;
	scale(world, 2);
	node_fixture_restart(&world->fixture, true);
	node_fixture_pass(&world->fixture, 3000);
	assert_int_equal(given(world, 1)->id, old);
	report(world, 1, TASK_ENDED);
	assert_int_not_equal(given(world, 1)->id, old);
}

static void new_leader_names_all_tasks_however_many_they_are(void **state)
{
	struct world *world = *state;
	run_job(world, "job many { type = service exec = [\"m\"] count = 8500 }");
	node_fixture_restart(&world->fixture, true);
	node_fixture_pass(&world->fixture, 3000);
	assert_int_equal(world->fixture.tasks_kept, world->fixture.task_count);
	assert_true(world->fixture.task_count > 8500);
}

static void each_task_of_a_group_is_ordered_once(void **state)
{
	struct world *world = *state;
	run_job(world, "job g { type = service exec = [\"g\"] count = 5 group = restart register_timeout = 1h }");
	for (uint32_t task = 0; task < 5; task++)
		assert_int_equal(given(world, task)->orders, 1);
}

static void group_that_is_to_have_more_tasks_begins_anew(void **state)
{
	struct world *world = *state;
	run_job(world, "job g { type = service exec = [\"g\"] count = 2 group = restart register_timeout = 1h }");
	report(world, 0, TASK_RUNNING);
	report(world, 1, TASK_RUNNING);
	run_job(world, "job g { type = service exec = [\"g\"] count = 3 group = restart register_timeout = 1h }");
	assert_true(given(world, 0)->stopping);
	report(world, 0, TASK_ENDED);
	assert_true(given(world, 1)->stopping);
	report(world, 1, TASK_ENDED);
	assert_non_null(given(world, 0));
	assert_non_null(given(world, 1));
	assert_non_null(given(world, 2));
}

/* It was placed when it was to have one, and has not begun when it is to have three. */
static void group_that_grows_before_it_has_begun_is_placed_anew(void **state)
{
	struct world *world = *state;
	run_job_until(world, "job g { type = service exec = [\"g\"] count = 1 group = restart register_timeout = 1h }", 2);
	uint64_t last = world->fixture.tasks[world->fixture.task_count - 1].id;
	node_hold(world->fixture.node, true); /* both are applied at once */
	run_job_until(world, "job g { type = service exec = [\"g\"] count = 3 group = restart register_timeout = 1h }", 1);
	node_fixture_settle(&world->fixture);
	node_hold(world->fixture.node, false);
	node_fixture_pass(&world->fixture, 1000);
	for (uint32_t task = 0; task < 3; task++)
		assert_true(given(world, task)->id > last);
}

static void service_that_becomes_a_group_begins_anew(void **state)
{
	struct world *world = *state;
	run_job(world, "job g { type = service exec = [\"g\"] count = 2 }");
	uint64_t before[2] = {given(world, 0)->id, given(world, 1)->id};
	report(world, 0, TASK_RUNNING);
	report(world, 1, TASK_RUNNING);
	run_job(world, "job g { type = service exec = [\"g\"] count = 2 group = restart register_timeout = 1h }");
	assert_true(given(world, 0)->stopping);
	report(world, 0, TASK_ENDED);
	assert_true(given(world, 1)->stopping);
	report(world, 1, TASK_ENDED);
	for (uint32_t task = 0; task < 2; task++)
		assert_int_not_equal(given(world, task)->id, before[task]);
}

/* One of its tasks waits to be begun again: it does so with all of the group. */
static void service_of_which_one_waits_becomes_a_group(void **state)
{
	struct world *world = *state;
	run_job(world, "job g { type = service exec = [\"g\"] count = 2 backoff = 1h backoff_max = 1h }");
	report(world, 0, TASK_RUNNING);
	report(world, 1, TASK_ENDED);
	run_job(world, "job g { type = service exec = [\"g\"] count = 2 group = restart register_timeout = 1h }");
	assert_true(given(world, 0)->stopping);
}

/* That it is begun again was decided before, and written down behind. */
static void task_of_a_service_is_not_begun_again_alone_when_it_is_a_group(void **state)
{
	struct world *world = *state;
	run_job(world, "job g { type = service exec = [\"g\"] count = 2 backoff = 2s }");
	report(world, 0, TASK_RUNNING);
	report(world, 1, TASK_RUNNING);
	uint64_t before[2] = {given(world, 0)->id, given(world, 1)->id};
	report(world, 1, TASK_ENDED);
	node_hold(world->fixture.node, true);
	run_job_until(world, "job g { type = service exec = [\"g\"] count = 2 group = restart register_timeout = 1h }", 1);
	node_fixture_pass(&world->fixture, 2000);
	node_hold(world->fixture.node, false);
	node_fixture_pass(&world->fixture, 1000);
	assert_int_equal(given(world, 0)->id, before[0]);
	assert_true(given(world, 0)->stopping);
	assert_true(given(world, 1)->id < before[1]); /* of another job */
	report(world, 0, TASK_ENDED);
	assert_true(given(world, 0)->id > before[0] && given(world, 1)->id > before[1]);
}

static void group_of_which_one_has_completed_runs_on_under_a_new_leader(void **state)
{
	struct world *world = *state;
	run_job(world, "job g { exec = [\"g\"] count = 2 group = restart register_timeout = 1h }");
	Clusterd__Wire__TaskReport completed = TASK_REPORT(.id = given(world, 1)->id, .state = TASK_ENDED);
	uint64_t other = given(world, 0)->id;
	report(world, 0, TASK_RUNNING);
	report(world, 1, TASK_RUNNING);
	node_task_report(world->fixture.node, &completed, SLICE(""));
	node_fixture_pass(&world->fixture, 1000);
	node_fixture_restart(&world->fixture, true);
	node_fixture_pass(&world->fixture, 3000);
	assert_int_equal(given(world, 0)->id, other);
	assert_false(given(world, 0)->stopping);
}

/* The last leader had no time to stop the others. */
static void new_leader_begins_a_service_anew_that_has_become_a_group(void **state)
{
	struct world *world = *state;
	run_job(world, "job g { type = service exec = [\"g\"] count = 2 backoff = 1h backoff_max = 1h }");
	report(world, 0, TASK_RUNNING);
	report(world, 1, TASK_ENDED);
	run_job_until(world, "job g { type = service exec = [\"g\"] count = 2 group = restart register_timeout = 1h }", 1);
	assert_false(given(world, 0)->stopping);
	node_fixture_restart(&world->fixture, true);
	node_fixture_pass(&world->fixture, 3000);
	assert_true(given(world, 0)->stopping);
}

/* That its only task is begun again was decided before, and written down behind: it would wait for the others, and they for it. */
static void task_of_a_service_waits_for_the_others_when_it_is_a_group(void **state)
{
	struct world *world = *state;
	run_job(world, "job g { type = service exec = [\"g\"] backoff = 2s }");
	report(world, 0, TASK_RUNNING);
	report(world, 0, TASK_ENDED);
	uint64_t before = given(world, 0)->id;
	node_hold(world->fixture.node, true);
	run_job_until(world, "job g { type = service exec = [\"g\"] count = 3 group = restart register_timeout = 1h }", 1);
	node_fixture_pass(&world->fixture, 2000);
	node_hold(world->fixture.node, false);
	node_fixture_pass(&world->fixture, 5000);
	for (uint32_t task = 0; task < 3; task++)
		assert_true(given(world, task) != NULL && given(world, task)->id > before);
}

/* It takes longer to begin than a group has time to. */
static void service_that_was_a_group_need_not_register(void **state)
{
	struct world *world = *state;
	run_job(world, "job g { type = service exec = [\"g\"] group = restart register_timeout = 10s }");
	run_job(world, "job g { type = service exec = [\"g\"] }");
	node_fixture_pass(&world->fixture, 60000);
	assert_false(given(world, 0)->stopping);
}

static void group_that_becomes_a_service_is_replaced_one_by_one(void **state)
{
	struct world *world = *state;
	run_job(world, "job g { type = service exec = [\"g\"] count = 2 group = restart register_timeout = 1h }");
	report(world, 0, TASK_RUNNING);
	report(world, 1, TASK_RUNNING);
	run_job(world, "job g { type = service exec = [\"g\"] count = 2 }");
	for (uint32_t task = 0; task < 2; task++) {
		uint64_t before = given(world, task)->id;
		assert_true(given(world, task)->stopping);
		assert_false(given(world, 1 - task)->stopping);
		report(world, task, TASK_ENDED);
		assert_int_not_equal(given(world, task)->id, before);
		report(world, task, TASK_RUNNING);
		assert_false(given(world, 1 - task)->stopping);
		node_fixture_pass(&world->fixture, 10200); /* min_healthy */
	}
	assert_false(given(world, 0)->stopping || given(world, 1)->stopping);
}

/* It was told to end, for a drain say, and exits with 0 in the middle of its work. */
static void batch_task_that_ends_politely_is_begun_again(void **state)
{
	struct world *world = *state;
	uint64_t before = given(world, 0)->id;
	run_job(world, "job b { type = batch exec = [\"b\"] backoff = 10ms }");
	Clusterd__Wire__TaskReport over = TASK_REPORT(.id = given(world, 0)->id, .state = TASK_ENDED, .told = true);
	assert_true(over.id > before);
	report(world, 0, TASK_RUNNING);
	node_task_report(world->fixture.node, &over, SLICE(""));
	node_fixture_pass(&world->fixture, 1000);
	assert_true(given(world, 0)->id > over.id);
	over = TASK_REPORT(.id = given(world, 0)->id, .state = TASK_ENDED);
	node_task_report(world->fixture.node, &over, SLICE(""));
	node_fixture_pass(&world->fixture, 1000);
	assert_true(given(world, 0)->id < over.id);
}

/* Its clock was set back behind the time that the job was just run for. */
static void periodic_job_that_is_changed_is_not_run_for_the_same_time_again(void **state)
{
	struct world *world = *state;
	uint64_t before = given(world, 0)->id;
	run_job(world, "job p { type = periodic exec = [\"p\"] schedule = \"* * * * *\" overlap = allow }");
	for (int tenths = 0; tenths < 610 && given(world, 0)->id == before; tenths++)
		node_fixture_pass(&world->fixture, 100);
	uint64_t run = given(world, 0)->id;
	assert_true(run > before);
	world->fixture.wall_offset -= 1000;
	run_job(world, "job p { type = periodic exec = [\"p\", \"2\"] schedule = \"* * * * *\" overlap = allow }");
	node_fixture_pass(&world->fixture, 30000);
	assert_int_equal(given(world, 0)->id, run);
	node_fixture_pass(&world->fixture, 32000);
	assert_true(given(world, 0)->id > run);
}

/* Stamps stay ahead for long. */
static void periodic_job_runs_each_minute_after_the_clock_was_an_hour_ahead(void **state)
{
	struct world *world = *state;
	run_job(world, "job p { type = periodic exec = [\"p\"] schedule = \"* * * * *\" overlap = allow }");
	world->fixture.wall_offset -= 3600000;
	uint64_t run = given(world, 0)->id;
	node_fixture_pass(&world->fixture, 3661000); /* the first time that it knows of */
	for (int minute = 0; minute < 5; minute++) {
		uint64_t before = run;
		node_fixture_pass(&world->fixture, 60000);
		run = given(world, 0)->id;
		assert_true(run > before);
	}
}

/* A leader that makes room for thousands at once is not heard meanwhile, and leads no more. */
static void room_is_made_for_some_tasks_in_each_turn(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	uint32_t stopping = 0;
	run_job(world, "job low { exec = [\"x\"] cpu = 0.04 count = 100 priority = 10 }");
	run_job_until(world, "job high { exec = [\"x\"] cpu = 0.04 count = 100 priority = 90 }", 1);
	while (node_fixture_disk(fixture) || node_applies(fixture->node) || node_deadline(fixture->node) <= fixture->now) {
		size_t entries = fixture->entry_count;
		if (node_applies(fixture->node))
			node_apply(fixture->node);
		node_turn(fixture->node);
		assert_true(fixture->entry_count < entries + 40);
	}
	for (size_t i = 0; i < fixture->task_count; i++)
		stopping += fixture->tasks[i].stopping;
	assert_int_equal(stopping, 101); /* with the one of setup */
}

static void node_with_a_full_disk_is_given_nothing(void **state)
{
	struct world *world = *state;
	node_refuse(world->fixture.node, "the disk is nearly full");
	report(world, 0, TASK_ENDED); /* it is to begin again */
	assert_null(given(world, 0));
	node_refuse(world->fixture.node, "");
	node_fixture_pass(&world->fixture, 1000);
	assert_non_null(given(world, 0));
}

static void end_of_a_batch_task_shares_a_sync_with_the_next_placement(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	report(world, 1, TASK_ENDED);
	run_job(world, "job array { exec = [\"a\"] count = 4 cpu = 3 }");
	Clusterd__Wire__TaskReport first = TASK_REPORT(.id = given(world, 0)->id, .state = TASK_RUNNING);
	uint64_t before = fixture->node->counts.batches;
	node_task_report(fixture->node, &first, SLICE(""));
	node_fixture_settle(fixture);
	assert_null(given(world, 1));
	first.state = TASK_ENDED;
	node_task_report(fixture->node, &first, SLICE(""));
	node_fixture_settle(fixture);
	assert_non_null(given(world, 1));
	assert_null(given(world, 2));
	assert_int_equal(fixture->node->counts.batches - before, 1);

	/* The start of a task that runs for longer gets a sync of its own. */
	Clusterd__Wire__TaskReport second = TASK_REPORT(.id = given(world, 1)->id, .state = TASK_RUNNING);
	node_task_report(fixture->node, &second, SLICE(""));
	node_fixture_settle(fixture);
	assert_true(node_deadline(fixture->node) <= fixture->now + 5);
	node_fixture_pass(fixture, 5);
	assert_int_equal(fixture->synced_count, fixture->entry_count);
	assert_true(node_deadline(fixture->node) > fixture->now);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(task_is_placed_again_when_it_has_ended_and_its_job_has_grown_meanwhile, setup, teardown),
		cmocka_unit_test_setup_teardown(others_do_not_wait_for_a_task_that_takes_its_time_to_end, setup, teardown),
		cmocka_unit_test_setup_teardown(new_leader_does_not_place_what_has_not_ended, setup, teardown),
		cmocka_unit_test_setup_teardown(new_leader_names_all_tasks_however_many_they_are, setup, teardown),
		cmocka_unit_test_setup_teardown(each_task_of_a_group_is_ordered_once, setup, teardown),
		cmocka_unit_test_setup_teardown(group_that_is_to_have_more_tasks_begins_anew, setup, teardown),
		cmocka_unit_test_setup_teardown(group_that_grows_before_it_has_begun_is_placed_anew, setup, teardown),
		cmocka_unit_test_setup_teardown(service_that_becomes_a_group_begins_anew, setup, teardown),
		cmocka_unit_test_setup_teardown(service_of_which_one_waits_becomes_a_group, setup, teardown),
		cmocka_unit_test_setup_teardown(task_of_a_service_is_not_begun_again_alone_when_it_is_a_group, setup, teardown),
		cmocka_unit_test_setup_teardown(group_of_which_one_has_completed_runs_on_under_a_new_leader, setup, teardown),
		cmocka_unit_test_setup_teardown(new_leader_begins_a_service_anew_that_has_become_a_group, setup, teardown),
		cmocka_unit_test_setup_teardown(task_of_a_service_waits_for_the_others_when_it_is_a_group, setup, teardown),
		cmocka_unit_test_setup_teardown(service_that_was_a_group_need_not_register, setup, teardown),
		cmocka_unit_test_setup_teardown(group_that_becomes_a_service_is_replaced_one_by_one, setup, teardown),
		cmocka_unit_test_setup_teardown(batch_task_that_ends_politely_is_begun_again, setup, teardown),
		cmocka_unit_test_setup_teardown(periodic_job_that_is_changed_is_not_run_for_the_same_time_again, setup, teardown),
		cmocka_unit_test_setup_teardown(room_is_made_for_some_tasks_in_each_turn, setup, teardown),
		cmocka_unit_test_setup_teardown(periodic_job_runs_each_minute_after_the_clock_was_an_hour_ahead, setup, teardown),
		cmocka_unit_test_setup_teardown(node_with_a_full_disk_is_given_nothing, setup, teardown),
		cmocka_unit_test_setup_teardown(end_of_a_batch_task_shares_a_sync_with_the_next_placement, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
