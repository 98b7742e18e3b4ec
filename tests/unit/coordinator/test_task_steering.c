/* The indexes of an array, actions on its tasks, and retries with new settings, in the state machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "job_fixture.h"

#include <string.h>

#define ARRAY(settings) "job j { exec = [\"true\"] retries = 0 " settings " }"
#define INCOMPLETE "SELECT job, first_task, last_task, error IS NOT NULL FROM incomplete_task"

static int steers(struct machine_fixture *fixture, enum job_action action, uint64_t job, uint32_t task)
{
	Log__Entry command = ENTRY_JOB_CONTROL(.action = action, .job = job, .task = task);
	asks(fixture, &command);
	return fixture->answer.code;
}

static int reruns(struct machine_fixture *fixture, uint64_t job, const char *settings, bool is_confined)
{
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_RETRY, .job = job, .text = bytes_of(settings),
	                                       .task = is_confined);
	asks(fixture, &command);
	return fixture->answer.code;
}

static uint64_t runs_placed(struct machine_fixture *fixture, const char *source, uint32_t tasks)
{
	has_nodes(fixture);
	uint64_t job = runs(fixture, source);
	for (uint32_t task = 0; task < tasks; task++)
		places(fixture, job, task, NODE_A);
	return job;
}

static void submits(struct machine_fixture *fixture, const char *settings)
{
	Log__Entry command = ENTRY_DISPATCH_JOB();
	command.dispatch_job->personal = &LOG_PERSONAL_JOB(.owner = BYTES("ann"), .label = BYTES("my label"),
	                                                   .settings = bytes_of(settings), .confined = true,
	                                                   .input_name = BYTES("input"), .envelope = BYTES("sealed"));
	asks(fixture, &command);
}

static void tasks_are_known_by_their_indexes(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY("indexes = \"30-50:10, 7,7,100-103\" max_failures = 9"), 3);
	assert_tells(fixture, "SELECT task FROM allocation", "7,30,40");
	exits(fixture, 2, 1);
	exits(fixture, 1, 0);
	stops(fixture, job);
	exits(fixture, 3, -1);
	assert_tells(fixture, INCOMPLETE, "1|30|30|1,1|40|40|0,1|50|103|0");
	assert_int_equal(reruns(fixture, job, "", false), 0);
	for (uint32_t task = 0; task < 8; task++)
		places(fixture, 2, task, NODE_A);
	assert_tells(fixture, "SELECT task FROM allocation WHERE job = 2", "30,40,50,100,101,102,103");
}

static void wrong_indexes_are_refused(void **state)
{
	static const char *const wrong[] = {
		ARRAY("indexes = \"\""),
		ARRAY("indexes = \"5-1\""),
		ARRAY("indexes = \"1-5:0\""),
		ARRAY("indexes = \"1,\""),
		ARRAY("indexes = \"0-999999999\""),
		ARRAY("indexes = \"4294967297\""),
		ARRAY("indexes = \"1\" count = 1"),
		ARRAY("max_running = 1 placement = random"),
		ARRAY("after = {soon: 1}"),
	};
	struct machine_fixture *fixture = *state;
	for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
		assert_int_equal(runs(fixture, wrong[i]), 0);
}

static void a_requeued_task_uses_no_retry(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY("count = 2"), 2);
	begins(fixture, 1);
	begins(fixture, 2);
	assert_int_equal(steers(fixture, JOB_ACTION_REQUEUE, job, 0), 0);
	exits(fixture, 1, 0); /* It has saved its state. */
	exits(fixture, 2, 143);
	assert_tells(fixture, "SELECT running, completed, failed FROM job", "0|0|0");
	assert_int_equal(steers(fixture, JOB_ACTION_REQUEUE_TASK, job, 1), ERR_CONFLICT);
	places(fixture, job, 0, NODE_A);
	places(fixture, job, 1, NODE_A);
	exits(fixture, 3, 0);
	exits(fixture, 4, 0);
	assert_tells(fixture, "SELECT id, state FROM job", "1|completed");
}

static void a_stopped_task_leaves_the_others_running(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY("indexes = \"1-4\""), 2);
	assert_int_equal(steers(fixture, JOB_ACTION_STOP_TASK, job, 0), ERR_NOT_FOUND);
	assert_int_equal(steers(fixture, JOB_ACTION_STOP_TASK, job, 1), 0);
	assert_int_equal(steers(fixture, JOB_ACTION_REQUEUE_TASK, job, 1), 0); /* It does not undo the stop. */
	assert_int_equal(steers(fixture, JOB_ACTION_STOP_TASK, job, 4), 0);
	exits(fixture, 1, 143);
	for (uint32_t task = 0; task < 4; task++)
		places(fixture, job, task, NODE_A);
	assert_tells(fixture, "SELECT task FROM allocation", "1,2,3");
	exits(fixture, 2, 0);
	exits(fixture, 3, 0);
	assert_tells(fixture, "SELECT state, completed FROM job", "stopped|2");
	assert_int_equal(reruns(fixture, job, "", false), 0);
	for (uint32_t task = 0; task < 4; task++)
		places(fixture, 2, task, NODE_A);
	assert_tells(fixture, "SELECT task FROM allocation WHERE job = 2", "1,4");
}

static void a_job_that_begins_paused_is_retried_without_the_pause(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY("paused = true"), 0);
	assert_tells(fixture, "SELECT job, paused FROM schedule", "1|1");
	stops(fixture, job);
	assert_int_equal(reruns(fixture, job, "", false), 0);
	assert_tells(fixture, "SELECT count(*) FROM schedule", "0");
}

static void only_a_submitted_job_takes_new_settings(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = runs_placed(fixture, ARRAY(""), 1);
	exits(fixture, 1, 1);
	assert_int_equal(reruns(fixture, job, "timeout = 1h", false), ERR_INVALID);
	assert_non_null(strstr(buffer_string(&fixture->text), "--latest"));
}

static void the_retry_of_a_personal_job_stays_confined(void **state)
{
	static const char *const wrong[] = {"user = \"root\"", "priority = 60", "count = 3",
	                                    "cpu = 1 } job x { cpu = 1", "colour = 1"};
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	submits(fixture, "count = 2 max_failures = 2 timeout = 1s");
	places(fixture, 1, 0, NODE_A);
	places(fixture, 1, 1, NODE_A);
	exits(fixture, 1, 0);
	exits(fixture, 2, 1);
	for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
		assert_int_not_equal(reruns(fixture, 1, wrong[i], false), 0);
	assert_int_equal(reruns(fixture, 1, "timeout = 1m", false), 0);
	assert_tells(fixture, "SELECT job_owner, job_label, completed FROM job WHERE id = 2", "ann|my label|1");
	assert_tells(fixture, "SELECT timeout_ms, confined FROM personal_settings ORDER BY version", "1000|1,60000|1");
}

static void a_personal_job_leaves_nothing_when_it_expires(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	sets(fixture, "retention", "1d");
	submits(fixture, "");
	stops(fixture, 1);
	idles(fixture, 20 * 3600 * 1000);
	assert_int_equal(reruns(fixture, 1, "", true), 0);
	stops(fixture, 2);
	for (int day = 0; day < 2; day++) {
		idles(fixture, 20 * 3600 * 1000);
		expires(fixture);
		assert_tells(fixture,
		             "SELECT count(*) FROM job UNION ALL SELECT count(*) FROM personal_input"
		             " UNION ALL SELECT count(*) FROM personal_settings",
		             day == 0 ? "1,1,1" : "0,0,0");
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(tasks_are_known_by_their_indexes),
		MACHINE_TEST(wrong_indexes_are_refused),
		MACHINE_TEST(a_requeued_task_uses_no_retry),
		MACHINE_TEST(a_stopped_task_leaves_the_others_running),
		MACHINE_TEST(a_job_that_begins_paused_is_retried_without_the_pause),
		MACHINE_TEST(only_a_submitted_job_takes_new_settings),
		MACHINE_TEST(the_retry_of_a_personal_job_stays_confined),
		MACHINE_TEST(a_personal_job_leaves_nothing_when_it_expires),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
