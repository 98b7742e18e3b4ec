/* The next step of a rollout, from the counts of its tasks. tests/unit/node/test_verdicts.c covers the verdicts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "coordinator/verdict.h"
#include "workflow/definitions/definition.h"

#define DEADLINE_MS 10000

static struct job_settings settings = {.update = {.deadline = DEADLINE_MS}};
static const struct definition version = {.job = &settings, .version = 2};
static struct verdict_facts facts;
static struct verdict_watch watch;
static struct buffer reason;

static int begin(void **state)
{
	(void)state;
	facts = (struct verdict_facts){.version = &version,
	                               .kind = ROLLOUT_KIND_UPDATE,
	                               .rollout = ROLLOUT_RUNNING,
	                               .falls_back = true,
	                               .is_complete = true,
	                               .runs = true};
	watch = (struct verdict_watch){0};
	reason = BUFFER_EMPTY;
	return 0;
}

static int end(void **state)
{
	(void)state;
	buffer_finish(&reason);
	return 0;
}

static enum rollout_step judge(msec now, struct rollout_progress progress)
{
	struct verdict_facts counted = facts;
	progress.purpose = 1;
	progress.tasks = 3;
	progress.awaited = "became healthy";
	counted.progress = &progress;
	buffer_clear(&reason);
	return verdict_judge(&counted, &watch, now, &reason);
}
#define JUDGE(now, ...) judge(now, (struct rollout_progress){__VA_ARGS__})

static void it_completes_when_every_task_is_new_and_proven(void **state)
{
	(void)state;
	assert_int_equal(JUDGE(0, .outdated = 1, .fresh = 2, .proven = 2), NEXT_NOTHING);
	assert_int_equal(JUDGE(0, .fresh = 3, .proven = 2), NEXT_NOTHING);
	assert_int_equal(JUDGE(0, .fresh = 3, .proven = 3, .lacks_tasks = true), NEXT_NOTHING);
	assert_int_equal(watch.cause, BECAUSE_RUNNING);
	assert_int_equal(JUDGE(0, .fresh = 3, .proven = 3), NEXT_COMPLETE);
	assert_int_equal(JUDGE(0, .outdated = 1, .stranded = 1, .fresh = 2, .proven = 2), NEXT_COMPLETE);
}

static void proven_canaries_pause_it_and_a_lost_one_resumes_it(void **state)
{
	(void)state;
	assert_int_equal(JUDGE(0, .canaries = 2, .outdated = 3, .fresh = 2, .proven = 1), NEXT_NOTHING);
	assert_int_equal(JUDGE(0, .canaries = 2, .outdated = 3, .fresh = 2, .proven = 2), NEXT_PAUSE);
	facts.rollout = ROLLOUT_PAUSED;
	assert_int_equal(JUDGE(DEADLINE_MS, .canaries = 2, .outdated = 3, .fresh = 2, .proven = 2), NEXT_NOTHING);
	assert_int_equal(watch.cause, BECAUSE_CANARIES);
	assert_int_equal(JUDGE(DEADLINE_MS, .canaries = 2, .outdated = 3, .fresh = 1, .proven = 1), NEXT_RESUME);
}

static void progress_and_excuses_renew_the_deadline(void **state)
{
	(void)state;
	assert_int_equal(JUDGE(0, .fresh = 3), NEXT_NOTHING);
	assert_int_equal(JUDGE(10000, .fresh = 3, .proven = 1), NEXT_NOTHING);
	assert_int_equal(JUDGE(20000, .fresh = 3, .is_excused = true), NEXT_NOTHING);
	assert_int_equal(JUDGE(29999, .fresh = 3, .proven = 1), NEXT_NOTHING);
	assert_int_equal(JUDGE(30000, .fresh = 3, .proven = 1), NEXT_FAIL);
	assert_true(slice_is(buffer_slice(&reason),
	                     "no new task of version 2 became healthy within the deadline of 10000 ms"));
	facts.awaited.undo = true;
	assert_int_equal(JUDGE(30000, .fresh = 3, .proven = 1), NEXT_UNDO);
	facts.has_data = true;
	assert_int_equal(JUDGE(30000, .fresh = 3, .proven = 1), NEXT_FAIL);
}

static void a_failed_update_completes_only_with_data(void **state)
{
	(void)state;
	facts.rollout = ROLLOUT_FAILED;
	assert_int_equal(JUDGE(0, .fresh = 3, .proven = 3), NEXT_NOTHING);
	assert_int_equal(watch.cause, BECAUSE_FELL_BACK);
	facts.has_data = true;
	assert_int_equal(JUDGE(0, .fresh = 3, .proven = 3), NEXT_COMPLETE);
}

static void the_words_of_a_failure_decide_nothing(void **state)
{
	(void)state;
	facts.rollout = ROLLOUT_FAILED;
	facts.failure = SLICE("unhealthy: its healthcheck has not passed within its retries");
	JUDGE(0, .outdated = 3);
	assert_true(buffer_slice(&reason).size > facts.failure.size);
	facts.was_unhealthy = true;
	JUDGE(0, .outdated = 3);
	assert_true(slice_equal(buffer_slice(&reason), facts.failure));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(it_completes_when_every_task_is_new_and_proven, begin, end),
		cmocka_unit_test_setup_teardown(proven_canaries_pause_it_and_a_lost_one_resumes_it, begin, end),
		cmocka_unit_test_setup_teardown(progress_and_excuses_renew_the_deadline, begin, end),
		cmocka_unit_test_setup_teardown(a_failed_update_completes_only_with_data, begin, end),
		cmocka_unit_test_setup_teardown(the_words_of_a_failure_decide_nothing, begin, end),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
