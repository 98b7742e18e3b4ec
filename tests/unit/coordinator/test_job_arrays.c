/* `max_failures` and `job retry` in the state machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "job_fixture.h"

#include <string.h>

#define ARRAY(settings) "job j { exec = [\"true\"] retries = 0 " settings " }"
#define INCOMPLETE "SELECT job, first_task, last_task, error IS NOT NULL FROM incomplete_task"
#define DAY (24 * 3600 * 1000)

static void asks_to_retry(struct machine_fixture *fixture, uint64_t job, const char *name)
{
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_RETRY, .job = job, .job_name = bytes_of(name));
	asks(fixture, &command);
}

static void assert_not_retried(struct machine_fixture *fixture, uint64_t job, const char *reason)
{
	asks_to_retry(fixture, job, "");
	if (fixture->answer.code == 0 || strstr(buffer_string(&fixture->text), reason) == NULL)
		fail_msg("%s", buffer_string(&fixture->text));
}

static uint64_t runs_placed(struct machine_fixture *fixture, const char *source, uint32_t tasks)
{
	has_nodes(fixture);
	uint64_t job = runs(fixture, source);
	for (uint32_t task = 0; task < tasks; task++)
		places(fixture, job, task, NODE_A);
	return job;
}

static void job_goes_on_and_its_retry_has_only_the_failed_tasks(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY("count = 5 max_failures = 2 on_lost = fail parameters = {n: 3}"), 4);
	exits(fixture, 2, 7);
	is_lost(fixture, 4);
	exits(fixture, 1, 0);
	exits(fixture, 3, 0);
	assert_tells(fixture, "SELECT state FROM job", "pending");
	places(fixture, job, 1, NODE_A); /* it was given up */
	places(fixture, job, 4, NODE_A);
	exits(fixture, 5, 0);
	assert_tells(fixture, "SELECT state, completed, error FROM job",
	             "failed|3|2 of 5 tasks failed: 1, 3; task 1 has failed 1 time, most recently on a: exit code 7");
	asks_to_retry(fixture, 0, "j");
	assert_tells(fixture, "SELECT retried_by, count, args FROM job", "2|5|{\"n\":3},-|5|{\"n\":3}");
	for (uint32_t task = 0; task < 5; task++)
		places(fixture, 2, task, NODE_A);
	assert_tells(fixture, "SELECT task, attempt FROM allocation WHERE job = 2", "1|1,3|1");
	exits(fixture, 6, 0);
	exits(fixture, 7, 1);
	assert_tells(fixture, "SELECT state, substr(error, 1, 23) FROM job WHERE id = 2",
	             "failed|1 of 5 tasks failed: 3;");
	asks_to_retry(fixture, 2, "");
	places(fixture, 3, 3, NODE_A);
	exits(fixture, 8, 0);
	assert_tells(fixture, "SELECT state, completed FROM job WHERE id = 3", "completed|5");
	assert_not_retried(fixture, 1, "already been retried as job 2");
	assert_not_retried(fixture, 3, "all its tasks have completed");
}

static void one_failure_too_many_stops_the_job(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY("count = 1000000 max_failures = 1"), 5);
	exits(fixture, 1, 1);
	is_lost(fixture, 2);
	assert_tells(fixture, "SELECT state FROM job", "pending");
	exits(fixture, 3, 1);
	assert_tells(fixture, "SELECT state, substr(error, 1, 55) FROM job",
	             "stopping|2 of 1000000 tasks failed, and max_failures is 1: 0, 2;");
	assert_not_retried(fixture, job, "still active");
	exits(fixture, 4, 0); /* it completes before it is told to stop */
	exits(fixture, 5, -1);
	assert_tells(fixture, INCOMPLETE, "1|0|0|1,1|1|1|0,1|2|2|1,1|4|4|0,1|5|999999|0");
	asks_to_retry(fixture, job, "");
	assert_tells(fixture, "SELECT task FROM job_task", "0,1,2,4");
	assert_tells(fixture, "SELECT next_task, completed FROM job WHERE id = 2", "5|1");
}

static void by_default_the_first_failure_stops_the_job(void **state)
{
	struct machine_fixture *fixture = *state;
	runs_placed(fixture, ARRAY("count = 3"), 2);
	exits(fixture, 1, 0);
	exits(fixture, 2, 1);
	assert_tells(fixture, "SELECT state, error FROM job",
	             "failed|task 1 has failed 1 time, most recently on a: exit code 1");
	assert_tells(fixture, INCOMPLETE, "1|1|1|1,1|2|2|0");
}

static void tasks_are_known_for_as_long_as_their_job(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY("count = 2 max_failures = 2"), 2);
	sets(fixture, "retention", "1d");
	exits(fixture, 1, 1);
	idles(fixture, 2 * DAY);
	exits(fixture, 2, 0);
	expires(fixture);
	assert_tells(fixture, "SELECT task FROM allocation", "0,1");
	asks_to_retry(fixture, job, "");
	assert_tells(fixture, "SELECT job, task FROM job_task", "2|0");
	idles(fixture, 2 * DAY);
	expires(fixture);
	assert_tells(fixture, "SELECT id, (SELECT count(*) FROM incomplete_task) FROM job", "2|0");
}

static void a_service_loses_its_old_allocations(void **state)
{
	struct machine_fixture *fixture = *state;
	runs_placed(fixture, "job j { type = service exec = [\"true\"] count = 2 }", 2);
	sets(fixture, "retention", "1d");
	exits(fixture, 1, 1);
	idles(fixture, 2 * DAY);
	exits(fixture, 2, 1);
	expires(fixture);
	assert_tells(fixture, "SELECT task FROM allocation", "1");
}

static void run_of_a_schedule_is_retried_as_another_run(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY("type = periodic schedule = \"@daily\" count = 2"), 0);
	Log__Entry command = ENTRY_DISPATCH_JOB(.name = BYTES("j"), .args = BYTES("{}"));
	asks(fixture, &command);
	stops(fixture, 2);
	asks_to_retry(fixture, 2, "");
	assert_tells(fixture, "SELECT parent, type, state FROM job WHERE id = 3", "1|batch|pending");
	assert_not_retried(fixture, job, "not a batch job");
	stops(fixture, job);
	assert_not_retried(fixture, 3, "its schedule has been stopped");
}

static void other_jobs_are_refused(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_ARRAYS - 1;
	assert_int_equal(runs_placed(fixture, ARRAY("max_failures = 1"), 0), 0);
	uint64_t old = runs_placed(fixture, ARRAY("count = 3"), 1);
	stops(fixture, old);
	fixture->version = 0;
	exits(fixture, 1, -1);
	assert_not_retried(fixture, old, "before the upgrade");
	assert_not_retried(fixture, 99, "there is no job 99");
	assert_int_equal(runs(fixture, ARRAY("group = stop max_failures = 1")), 0);
	assert_int_equal(runs(fixture, ARRAY("type = service max_failures = 1")), 0);
	stops(fixture, runs(fixture, ARRAY("group = stop count = 2")));
	assert_not_retried(fixture, 2, "group");
	registers(fixture,
	          "job step { exec = [\"true\"] } process P() -> Number { job = step } workflow W() -> Number { P() }");
	asks_to_retry(fixture, 0, "step");
	assert_int_equal(fixture->answer.code, ERR_NOT_FOUND);
	starts(fixture, "W", "{}");
	stops(fixture, 3);
	assert_not_retried(fixture, 3, "workflow retry 1");
	assert_tells(fixture, "SELECT count(*) FROM incomplete_task", "0");
}

static int controls(struct machine_fixture *fixture, enum job_action action, uint64_t job, uint32_t priority)
{
	Log__Entry command = ENTRY_JOB_CONTROL(.action = action, .job = job, .task = priority);
	asks(fixture, &command);
	return fixture->answer.code;
}

static void latest_needs_the_same_count_and_parameters(void **state)
{
	static const char *const refused[][2] = {
		{ARRAY("count = 3 parameters = {n: 3}"), "another `count`"},
		{ARRAY("count = 2"), "other parameters"},
		{ARRAY("count = 2 parameters = {m: 3}"), "other parameters"},
		{ARRAY("count = 2 parameters = {n: \"3\"}"), "other parameters"},
		{ARRAY("count = 2 type = service"), "another type"},
	};
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY("count = 2 parameters = {n: 3}"), 2);
	exits(fixture, 1, 0);
	exits(fixture, 2, 1);
	for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
		registers(fixture, refused[i][0]);
		assert_int_equal(controls(fixture, JOB_ACTION_RETRY_LATEST, job, 0), ERR_CONFLICT);
		assert_non_null(strstr(buffer_string(&fixture->text), refused[i][1]));
	}
	registers(fixture, ARRAY("count = 2 parameters = {n: 4} timeout = 1h"));
	assert_int_equal(controls(fixture, JOB_ACTION_RETRY, job, 0), 0);
	assert_non_null(strstr(buffer_string(&fixture->text), "job retry 2 --latest"));
	stops(fixture, 2);
	assert_int_equal(controls(fixture, JOB_ACTION_RETRY_LATEST, 2, 0), 0);
	assert_null(strstr(buffer_string(&fixture->text), "warning"));
	assert_tells(fixture, "SELECT version, completed, args FROM job WHERE id > 1", "1|1|{\"n\":3},7|1|{\"n\":3}");
}

static void only_active_batch_jobs_are_steered(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY("count = 2"), 1);
	assert_int_equal(controls(fixture, JOB_ACTION_SET_PRIORITY, job, 0), ERR_INVALID);
	assert_int_equal(controls(fixture, JOB_ACTION_SET_PRIORITY, job, 101), ERR_INVALID);
	assert_int_equal(controls(fixture, JOB_ACTION_SET_PRIORITY, job, 70), 0);
	assert_int_equal(controls(fixture, JOB_ACTION_PAUSE, job, 0), 0);
	assert_tells(fixture, "SELECT priority, paused FROM job, schedule", "70|1");
	stops(fixture, job);
	assert_int_equal(controls(fixture, JOB_ACTION_RESUME, job, 0), ERR_CONFLICT);
	exits(fixture, 1, 0);
	assert_tells(fixture, "SELECT count(*) FROM schedule", "0");
	runs(fixture, "job web { type = service exec = [\"true\"] }");
	registers(fixture,
	          "job step { exec = [\"true\"] } process P() -> Number { job = step } workflow W() -> Number { P() }");
	starts(fixture, "W", "{}");
	for (job = 2; job <= 3; job++) {
		assert_int_equal(controls(fixture, JOB_ACTION_SET_PRIORITY, job, 70), ERR_INVALID);
		assert_int_equal(controls(fixture, JOB_ACTION_PAUSE, job, 0), ERR_INVALID);
	}
}

static void an_older_cluster_neither_pauses_nor_warns(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_STEERING - 1;
	uint64_t job = runs_placed(fixture, ARRAY(""), 1);
	assert_int_equal(controls(fixture, JOB_ACTION_PAUSE, job, 0), ERR_INVALID);
	exits(fixture, 1, 1);
	registers(fixture, ARRAY("timeout = 1h"));
	assert_int_equal(controls(fixture, JOB_ACTION_RETRY, job, 0), 0);
	assert_null(strstr(buffer_string(&fixture->text), "warning"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(job_goes_on_and_its_retry_has_only_the_failed_tasks),
		MACHINE_TEST(one_failure_too_many_stops_the_job),
		MACHINE_TEST(by_default_the_first_failure_stops_the_job),
		MACHINE_TEST(tasks_are_known_for_as_long_as_their_job),
		MACHINE_TEST(a_service_loses_its_old_allocations),
		MACHINE_TEST(run_of_a_schedule_is_retried_as_another_run),
		MACHINE_TEST(other_jobs_are_refused),
		MACHINE_TEST(latest_needs_the_same_count_and_parameters),
		MACHINE_TEST(only_active_batch_jobs_are_steered),
		MACHINE_TEST(an_older_cluster_neither_pauses_nor_warns),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
