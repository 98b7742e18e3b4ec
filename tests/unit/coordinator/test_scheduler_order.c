/* The order of steps in the scheduler, and the hold for a large request. A node has 4 CPUs and 1 GiB. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler_order.h"

/* Runs the jobs one after another. The list ends with 0. */
static void assert_order(struct fixture *fixture, const uint64_t *jobs)
{
	for (; *jobs != 0; jobs++) {
		assert_int_equal(next(fixture), *jobs);
		assert_int_equal(next(fixture), 0);
		end(fixture, *jobs);
	}
	assert_int_equal(next(fixture), 0);
}

static void instances_take_turns_after_their_priorities(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *whole = step(fixture, 4);
	node_add(fixture, 1);
	for (uint64_t job = 1; job <= 5; job++)
		add(fixture, job, whole, job <= 3 ? 1 : 2, 0);
	add(fixture, 6, whole, 3, 1000);
	assert_order(fixture, (const uint64_t[]){6, 1, 4, 2, 5, 3, 0});
}

static void definitions_take_turns(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *one = step(fixture, 4), *other = step(fixture, 3);
	node_add(fixture, 1);
	for (uint64_t job = 1; job <= 5; job++)
		add(fixture, job, job <= 3 ? one : other, job <= 3 ? 1 : 2, 0);
	assert_order(fixture, (const uint64_t[]){1, 4, 2, 5, 3, 0});
}

static void an_instance_does_not_outrank_a_job(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *important = batch(fixture, 4);
	important->priority++;
	node_add(fixture, 1);
	add(fixture, 1, batch(fixture, 4), 0, 0);
	add(fixture, 2, step(fixture, 4), 1, 1000);
	add(fixture, 3, batch(fixture, 4), 0, 0);
	add(fixture, 4, important, 0, 0);
	assert_order(fixture, (const uint64_t[]){4, 1, 2, 3, 0});
}

/* Jobs 2 to 5 fill the node. LARGE has been overtaken for 30 s. */
static void overtake(struct fixture *fixture, const struct job_settings *small, const struct job_settings *large)
{
	uint64_t instance = small->step_of != NULL;
	fixture->now = 1000;
	node_add(fixture, 1);
	for (uint64_t job = 1; job <= 4; job++) {
		add(fixture, job, small, instance, 0);
		assert_int_equal(next(fixture), job);
	}
	add(fixture, LARGE, large, large->step_of != NULL ? 2 : 0, 0);
	assert_int_equal(next(fixture), 0);
	add(fixture, 5, small, instance, 0);
	end(fixture, 1);
	assert_int_equal(next(fixture), 5);
	fixture->now += SCHEDULER_OVERTAKEN_MS - 1;
	assert_int_equal(next(fixture), 0);
	assert_int_equal(holder(fixture), 0);
	fixture->now++;
	assert_int_equal(next(fixture), 0);
}

static void a_large_request_holds_a_node(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *small = step(fixture, 1);
	overtake(fixture, small, batch(fixture, 3));
	assert_int_equal(holder(fixture), LARGE);
	assert_non_null(strstr(explained(fixture, LARGE), "cpu: 3 requested, none free\n"));
	add(fixture, 6, small, 1, 0);
	add(fixture, 7, small, 1, 0);
	for (uint64_t job = 2; job <= 3; job++) {
		end(fixture, job);
		assert_int_equal(next(fixture), 0);
	}
	assert_non_null(strstr(explained(fixture, LARGE), "It holds node n1"));
	assert_non_null(strstr(explained(fixture, 7), "held for the larger job 1000"));
	end(fixture, 4);
	assert_int_equal(next(fixture), LARGE);
	end(fixture, 5);
	assert_int_equal(next(fixture), 6);
	assert_int_equal(holder(fixture), 0);
}

static void what_the_request_does_not_need_is_used(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *large = batch(fixture, 4), *fits = step(fixture, 0), *too_much = step(fixture, 0);
	large->memory = 512 * MIB;
	fits->memory = 512 * MIB;
	too_much->memory = 513 * MIB;
	overtake(fixture, step(fixture, 1), large);
	add(fixture, 6, too_much, 1, 0);
	add(fixture, 7, fits, 1, 0);
	assert_int_equal(next(fixture), 7);
	end(fixture, 7);
	assert_int_equal(next(fixture), 0);
}

static void work_that_ends_in_time_may_start(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *small = step(fixture, 1), *quick = step(fixture, 1), *slow = step(fixture, 1);
	small->timeout = 100000;
	quick->timeout = small->timeout - SCHEDULER_OVERTAKEN_MS - 1;
	slow->timeout = quick->timeout + 1;
	overtake(fixture, small, batch(fixture, 4));
	add(fixture, 6, slow, 1, 0);
	add(fixture, 7, quick, 1, 0);
	end(fixture, 2);
	end(fixture, 3);
	assert_int_equal(next(fixture), 7);
	assert_int_equal(next(fixture), 0);
}

static void some_work_is_never_restrained(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *service = settings_make(fixture, JOB_SERVICE, JOB_SPREAD, 1), *higher = step(fixture, 1);
	service->cpu = 1000;
	higher->priority++;
	scheduler_restrain_jobs(fixture->scheduler, true);
	overtake(fixture, step(fixture, 1), batch(fixture, 3));
	end(fixture, 2);
	add(fixture, 6, batch(fixture, 1), 0, 0);
	assert_int_equal(next(fixture), 0);
	add(fixture, 7, service, 0, 0);
	assert_int_equal(next(fixture), 7);
	end(fixture, 3);
	add(fixture, 8, higher, 1, 0);
	assert_int_equal(next(fixture), 8);
	assert_non_null(strstr(explained(fixture, LARGE), "Work of a higher priority can take the node first"));
	end(fixture, 4);
	assert_int_equal(next(fixture), 0);
	scheduler_job_role(fixture->scheduler, 6, (struct scheduler_role){.yields = false}); /* another job needs it */
	assert_int_equal(next(fixture), 6);
}

static void jobs_are_restrained_only_on_request(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *small = batch(fixture, 1);
	overtake(fixture, small, batch(fixture, 4));
	assert_int_equal(holder(fixture), 0);
	assert_true(scheduler_is_starving(fixture->scheduler, LARGE));
	assert_non_null(strstr(explained(fixture, LARGE), "hold_jobs"));
	scheduler_restrain_jobs(fixture->scheduler, true);
	add(fixture, 6, small, 0, 0);
	add(fixture, 7, small, 0, 0);
	end(fixture, 2);
	assert_int_equal(next(fixture), 6);
	fixture->now += SCHEDULER_OVERTAKEN_MS;
	end(fixture, 3);
	assert_int_equal(next(fixture), 0);
	assert_false(scheduler_is_starving(fixture->scheduler, LARGE));
	scheduler_restrain_jobs(fixture->scheduler, false);
	assert_int_equal(next(fixture), 7);
}

static void a_request_that_cannot_fit_holds_nothing(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *worker = settings_make(fixture, JOB_SERVICE, JOB_SPREAD, 1);
	const struct job_settings *small = step(fixture, 1);
	worker->cpu = 1000;
	worker->worker.enabled = true;
	overtake(fixture, small, batch(fixture, 4));
	add(fixture, 6, small, 1, 0);
	add(fixture, 7, worker, 0, 0);
	end(fixture, 2);
	assert_int_equal(next(fixture), 7);
	end(fixture, 3);
	assert_int_equal(next(fixture), 6);
	assert_int_equal(holder(fixture), 0);
}

static void a_hold_without_progress_lets_work_start(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *small = step(fixture, 1);
	overtake(fixture, small, batch(fixture, 4));
	for (uint64_t job = 6; job <= 8; job++)
		add(fixture, job, small, 1, 0);
	end(fixture, 2);
	assert_int_equal(next(fixture), 0);
	fixture->now += SCHEDULER_STALL_MS - 1000;
	assert_int_equal(next(fixture), 0);
	fixture->now = scheduler_deadline(fixture->scheduler);
	assert_int_equal(next(fixture), 6);
	assert_true(scheduler_hold_of(fixture->scheduler, LARGE).stalled);
	end(fixture, 6); /* which was not awaited */
	assert_int_equal(next(fixture), 7);
	end(fixture, 3);
	assert_int_equal(next(fixture), 0);
	assert_false(scheduler_hold_of(fixture->scheduler, LARGE).stalled);
}

static void a_higher_priority_takes_the_hold_and_a_stop_ends_it(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *higher = batch(fixture, 4), *spare = step(fixture, 0);
	higher->priority++;
	higher->memory = 1024 * MIB;
	spare->memory = MIB;
	overtake(fixture, step(fixture, 1), batch(fixture, 4));
	add(fixture, LARGE + 1, higher, 0, 0);
	add(fixture, 6, spare, 1, 0);
	assert_int_equal(next(fixture), 6);
	fixture->now += SCHEDULER_OVERTAKEN_MS;
	add(fixture, 7, settings_of[2], 1, 0);
	end(fixture, 2);
	assert_int_equal(next(fixture), 0);
	assert_int_equal(holder(fixture), LARGE + 1);
	assert_non_null(strstr(explained(fixture, LARGE), "node n1 only after job 1001, which has a higher priority"));
	assert_non_null(strstr(explained(fixture, 7), "held for job 1001, which has a higher priority"));
	scheduler_job_remove(fixture->scheduler, LARGE + 1);
	scheduler_job_remove(fixture->scheduler, LARGE);
	assert_int_equal(scheduler_deadline(fixture->scheduler), 0);
	assert_int_equal(next(fixture), 7);
}

static void a_hold_does_not_pass_a_higher_step_behind_a_job(void **state)
{
	struct fixture *fixture = *state;
	overtake(fixture, step(fixture, 1), step(fixture, 4));
	assert_int_equal(holder(fixture), LARGE);
	add(fixture, 6, batch(fixture, 4), 0, 0);
	add(fixture, 7, step(fixture, 4), 3, 1);
	for (uint64_t job = 2; job <= 5; job++)
		end(fixture, job);
	assert_order(fixture, (const uint64_t[]){6, 7, LARGE, 0});
}

static void pause_while_preempting(struct fixture *fixture, bool victim_ends_first)
{
	struct job_settings *low = batch(fixture, 4);
	struct scheduler_placement found;
	low->priority -= 10;
	node_add(fixture, 1);
	add(fixture, 1, low, 0, 0);
	assert_int_equal(next(fixture), 1);
	add(fixture, 2, step(fixture, 4), 1, 0);
	assert_true(scheduler_next(fixture->scheduler, fixture->now, &found));
	assert_int_equal(found.victim_count, 1);
	if (victim_ends_first)
		end(fixture, 1);
	scheduler_job_hold(fixture->scheduler, 2, true);
	if (!victim_ends_first)
		end(fixture, 1);
	assert_int_equal(next(fixture), 0);
	scheduler_job_hold(fixture->scheduler, 2, false);
	assert_order(fixture, (const uint64_t[]){2, 0});
}

static void a_paused_step_does_not_take_the_place_of_its_victim(void **state)
{
	pause_while_preempting(*state, false);
	pause_while_preempting(*state, true);
}

static void steps_share_a_node_with_an_array(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *array = batch(fixture, 1);
	const struct job_settings *small = step(fixture, 1);
	uint32_t tasks = 0;
	array->count = 10;
	node_add(fixture, 1);
	add(fixture, 1, array, 0, 0);
	for (uint64_t job = 2; job <= 8; job++)
		add(fixture, job, small, 1, 0);
	for (uint64_t job; (job = next(fixture)) != 0;)
		tasks += job == 1;
	assert_int_equal(tasks, 2);
}

/* Node 2 joins. Job 6, whose priority is higher, takes 3 of its CPUs, and job 7 overtakes the requests on the last. */
static void overtake_on_second_node(struct fixture *fixture, msec timeout)
{
	struct job_settings *first = step(fixture, 3), *second = step(fixture, 1);
	first->timeout = second->timeout = timeout;
	node_add(fixture, 2);
	add(fixture, 6, first, 3, 1);
	assert_int_equal(next(fixture), 6);
	assert_int_equal(next(fixture), 0);
	add(fixture, 7, second, 1, 0);
	assert_int_equal(next(fixture), 7);
	pass(fixture, SCHEDULER_OVERTAKEN_MS);
}

static void add_second_request(struct fixture *fixture)
{
	struct job_settings *other = step(fixture, 4);
	other->memory = 1024 * MIB;
	add(fixture, LARGE + 1, other, 2, 0);
	assert_int_equal(next(fixture), 0);
}

static void a_second_request_holds_another_node(void **state)
{
	struct fixture *fixture = *state;
	overtake(fixture, step(fixture, 1), step(fixture, 4));
	add_second_request(fixture);
	overtake_on_second_node(fixture, 0);
	assert_int_equal(holder(fixture), LARGE);
	assert_int_equal(scheduler_hold_of(fixture->scheduler, LARGE + 1).node, 2);
}

static void take_only_memory(struct fixture *fixture, uint64_t job)
{
	struct job_settings *spare = step(fixture, 0);
	spare->memory = MIB;
	add(fixture, job, spare, 1, 0);
	assert_int_equal(next(fixture), job);
	pass(fixture, SCHEDULER_OVERTAKEN_MS);
}

static void a_lapsed_hold_excludes_no_one(void **state)
{
	struct fixture *fixture = *state;
	overtake(fixture, step(fixture, 1), step(fixture, 4));
	add_second_request(fixture);
	take_only_memory(fixture, 6);
	assert_int_equal(holder(fixture), LARGE);
	assert_non_null(strstr(explained(fixture, LARGE + 1), "only after job 1000"));
	pass(fixture, SCHEDULER_STALL_MS);
	assert_int_equal(holder(fixture), LARGE + 1);
}

static void other_resources_do_not_overtake(void **state)
{
	struct fixture *fixture = *state;
	node_add(fixture, 1);
	add(fixture, 1, step(fixture, 1), 1, 0);
	assert_int_equal(next(fixture), 1);
	add(fixture, LARGE, step(fixture, 4), 2, 0);
	pass(fixture, 1000);
	take_only_memory(fixture, 2);
	assert_int_equal(holder(fixture), 0);
}

static void each_lapse_doubles_the_patience(void **state)
{
	struct fixture *fixture = *state;
	overtake(fixture, step(fixture, 1), step(fixture, 4));
	for (uint32_t lapses = 0; lapses < 3; lapses++) {
		pass(fixture, ((msec)SCHEDULER_STALL_MS << lapses) - 1000);
		assert_false(scheduler_hold_of(fixture->scheduler, LARGE).stalled);
		pass(fixture, 1000);
		assert_true(scheduler_hold_of(fixture->scheduler, LARGE).stalled);
		end(fixture, 2 + lapses);
		pass(fixture, 0);
	}
}

static void a_hold_moves_for_an_earlier_forecast(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *small = step(fixture, 1);
	small->timeout = 1000000;
	overtake(fixture, small, step(fixture, 4));
	overtake_on_second_node(fixture, 100000);
	assert_int_equal(scheduler_hold_of(fixture->scheduler, LARGE).node, 2);
}

static void a_hold_moves_after_a_lapse(void **state)
{
	struct fixture *fixture = *state;
	overtake(fixture, step(fixture, 1), step(fixture, 4));
	overtake_on_second_node(fixture, 0);
	assert_int_equal(holder(fixture), LARGE);
	pass(fixture, SCHEDULER_STALL_MS);
	assert_int_equal(scheduler_hold_of(fixture->scheduler, LARGE).node, 2);
}

static void a_service_holds_at_once_against_jobs(void **state)
{
	struct fixture *fixture = *state;
	node_add(fixture, 1);
	add(fixture, 1, batch(fixture, 2), 0, 0);
	assert_int_equal(next(fixture), 1);
	add_service(fixture, LARGE);
	add(fixture, 2, batch(fixture, 2), 0, 0);
	assert_int_equal(next(fixture), 0);
	assert_non_null(strstr(explained(fixture, 2), "kept for the next task of job 1000"));
	scheduler_job_hold(fixture->scheduler, LARGE, true); /* It waits for a secret. */
	assert_int_equal(next(fixture), 2);
}

static void a_reservation_lasts_until_the_turn_of_its_task(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *service = settings_make(fixture, JOB_SERVICE, JOB_SPREAD, 1);
	service->cpu = 4000;
	node_add(fixture, 1);
	add(fixture, 1, service, 0, 0);
	add(fixture, 2, batch(fixture, 1), 0, 0);
	scheduler_set_room(fixture->scheduler, 1, 0, &(struct scheduler_claim){.settings = service, .node = 1}, 1);
	scheduler_task_waits(fixture->scheduler, 1, 0, fixture->now + 1000);
	pass(fixture, 999);
	fixture->now++;
	assert_int_equal(next(fixture), 1);
}

static void a_task_that_starts_elsewhere_frees_its_reservation(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *service = settings_make(fixture, JOB_SERVICE, JOB_SPREAD, 1);
	service->cpu = 3000;
	node_add(fixture, 1);
	add(fixture, 2, batch(fixture, 1), 0, 0);
	assert_int_equal(next(fixture), 2);
	scheduler_set_room(fixture->scheduler, 1, 0,
	                   &(struct scheduler_claim){.settings = service, .node = 1, .awaits_event = true}, 1);
	node_add(fixture, 2);
	struct job_settings *tied = batch(fixture, 3);
	struct slice first = SLICE("n1");
	tied->nodes = &first;
	tied->node_count = 1;
	add(fixture, 3, tied, 0, 0);
	assert_int_equal(next(fixture), 0);
	add(fixture, 1, service, 0, 0);
	assert_int_equal(next(fixture), 1);
	assert_int_equal(next(fixture), 3);
}

static void crash(struct fixture *fixture, uint64_t job, msec backoff)
{
	scheduler_released(fixture->scheduler, allocation_of[job]);
	scheduler_task_waits(fixture->scheduler, job, 0, fixture->now + backoff);
	scheduler_set_room(fixture->scheduler, job, 0,
	                   &(struct scheduler_claim){.settings = settings_of[job], .node = 1}, 1);
	scheduler_restore_room(fixture->scheduler);
}

/* Services 1 and 2 fill the node and crash. In between, job 3 of a higher priority takes the room of service 1. */
static void crash_around_urgent_job(struct fixture *fixture)
{
	struct job_settings *service = settings_make(fixture, JOB_SERVICE, JOB_SPREAD, 1), *urgent = batch(fixture, 2);
	service->cpu = 2000;
	urgent->priority++;
	node_add(fixture, 1);
	for (uint64_t job = 1; job <= 2; job++) {
		add(fixture, job, service, 0, 0);
		assert_int_equal(next(fixture), job);
	}
	crash(fixture, 1, 1000);
	add(fixture, 3, urgent, 0, 0);
	assert_int_equal(next(fixture), 3);
	crash(fixture, 2, 2000);
}

static void a_task_whose_room_was_taken_does_not_take_that_of_another(void **state)
{
	struct fixture *fixture = *state;
	crash_around_urgent_job(fixture);
	pass(fixture, 1000);
	fixture->now += 1000;
	assert_int_equal(next(fixture), 2);
}

static void room_that_was_taken_returns_to_its_task(void **state)
{
	struct fixture *fixture = *state;
	crash_around_urgent_job(fixture);
	end(fixture, 3);
	scheduler_restore_room(fixture->scheduler);
	add(fixture, 4, settings_of[1], 0, 0);
	pass(fixture, 999);
	fixture->now++;
	assert_int_equal(next(fixture), 1);
}

/* The holder could spare the core for one task, but the end of that task would not be enough for it. */
static void a_group_waits_if_a_hold_allows_only_its_first_task(void **state)
{
	struct fixture *fixture = *state;
	struct job_settings *group = settings_make(fixture, JOB_BATCH, JOB_PACK, 2);
	group->cpu = 500;
	group->group = true;
	node_add(fixture, 1);
	add(fixture, 1, batch(fixture, 3), 0, 0);
	assert_int_equal(next(fixture), 1);
	add_service(fixture, LARGE);
	add(fixture, 2, group, 0, 0);
	assert_int_equal(next(fixture), 0);
	end(fixture, 1);
	assert_int_equal(next(fixture), LARGE);
	assert_int_equal(next(fixture), 2);
	assert_int_equal(next(fixture), 2);
}

static void a_service_takes_over_a_hold(void **state)
{
	struct fixture *fixture = *state;
	overtake(fixture, step(fixture, 1), step(fixture, 4));
	add_service(fixture, LARGE + 1);
	assert_int_equal(holder(fixture), LARGE + 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, scheduler_setup, scheduler_teardown)

static void a_paused_job_holds_no_node(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *small = step(fixture, 1);
	overtake(fixture, small, batch(fixture, 4));
	end(fixture, 2);
	add(fixture, 20, small, 1, 0);
	assert_int_equal(next(fixture), 0);
	assert_int_equal(holder(fixture), LARGE);
	scheduler_job_hold(fixture->scheduler, LARGE, true);
	assert_int_equal(holder(fixture), 0);
	assert_int_equal(next(fixture), 20);
}

static void a_new_priority_changes_the_order(void **state)
{
	struct fixture *fixture = *state;
	const struct job_settings *whole = batch(fixture, 4);
	node_add(fixture, 1);
	for (uint64_t job = 1; job <= 3; job++)
		add(fixture, job, whole, 0, 0);
	scheduler_job_priority(fixture->scheduler, 1, whole->priority - 1);
	scheduler_job_priority(fixture->scheduler, 3, whole->priority + 1);
	assert_order(fixture, (const uint64_t[]){3, 2, 1, 0});
}

static void a_new_priority_applies_to_running_tasks(void **state)
{
	struct fixture *fixture = *state;
	struct scheduler_placement found;
	struct job_settings *array = batch(fixture, 4);
	array->count = 2;
	node_add(fixture, 1);
	add(fixture, 1, array, 0, 0);
	assert_int_equal(next(fixture), 1);
	add(fixture, 2, batch(fixture, 4), 0, 0);
	scheduler_job_priority(fixture->scheduler, 1, 100);
	assert_int_equal(next(fixture), 0);
	scheduler_job_priority(fixture->scheduler, 1, 1);
	assert_true(scheduler_next(fixture->scheduler, fixture->now, &found));
	assert_int_equal(found.job, 2);
	assert_int_equal(found.victim_count, 1);
	scheduler_job_hold(fixture->scheduler, 2, true);
	end(fixture, 1);
	assert_int_equal(next(fixture), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(instances_take_turns_after_their_priorities),
		TEST(definitions_take_turns),
		TEST(an_instance_does_not_outrank_a_job),
		TEST(steps_share_a_node_with_an_array),
		TEST(a_large_request_holds_a_node),
		TEST(a_second_request_holds_another_node),
		TEST(a_lapsed_hold_excludes_no_one),
		TEST(each_lapse_doubles_the_patience),
		TEST(a_hold_moves_for_an_earlier_forecast),
		TEST(a_hold_moves_after_a_lapse),
		TEST(other_resources_do_not_overtake),
		TEST(a_service_holds_at_once_against_jobs),
		TEST(a_reservation_lasts_until_the_turn_of_its_task),
		TEST(a_task_that_starts_elsewhere_frees_its_reservation),
		TEST(a_task_whose_room_was_taken_does_not_take_that_of_another),
		TEST(room_that_was_taken_returns_to_its_task),
		TEST(a_group_waits_if_a_hold_allows_only_its_first_task),
		TEST(a_service_takes_over_a_hold),
		TEST(what_the_request_does_not_need_is_used),
		TEST(work_that_ends_in_time_may_start),
		TEST(some_work_is_never_restrained),
		TEST(jobs_are_restrained_only_on_request),
		TEST(a_request_that_cannot_fit_holds_nothing),
		TEST(a_hold_without_progress_lets_work_start),
		TEST(a_higher_priority_takes_the_hold_and_a_stop_ends_it),
		TEST(a_hold_does_not_pass_a_higher_step_behind_a_job),
		TEST(a_paused_step_does_not_take_the_place_of_its_victim),
		TEST(a_paused_job_holds_no_node),
		TEST(a_new_priority_changes_the_order),
		TEST(a_new_priority_applies_to_running_tasks),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
