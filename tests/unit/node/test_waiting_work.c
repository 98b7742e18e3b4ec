/* Steps that wait for their job, and plain batch jobs, are counted, explained, reported and paused like other calls. The
 * node has four processors. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/json_reader.h"
#include "call_messages.h"
#include "coordinator/problems/list.h"
#include "executor/tasks/allocations.h"
#include "node/calls/internal.h"
#include "node/jobs/jobs.h"

static const char source[] =
	"job whole { exec = [\"w\"]  cpu = 4  retries = 0 }\n"
	"job plain { exec = [\"p\"]  cpu = 4 }\n"
	"job huge { exec = [\"h\"]  cpu = 8 }\n"
	"process Whole() -> () { job = whole  timeout = 9h }\nworkflow DoWhole() -> () { Whole() }\n"
	"process Huge() -> () { job = huge }\nworkflow DoHuge() -> () { Huge() }\n"
	"process Hasty() -> () { job = whole  start_timeout = 10s }\nworkflow DoHasty() -> () { Hasty() }\n"
	"process Send() -> () { backoff = 1m  backoff_max = 1m }\nworkflow DoSend() -> () { Send() }\n"
	"job small { exec = [\"s\"]  cpu = 1 }\n"
	"process Small() -> () { exec = [\"s\"]  cpu = 1 }\nworkflow DoSmall() -> () { Small() }\n"
	"process Wide() -> () { exec = [\"w\"]  cpu = 4 }\nworkflow DoWide() -> () { Wide() }\n"
	"process Revoke() -> () {}\n"
	"workflow Undoes() -> () { sent = Send() undo Revoke()\n sleep(1h) after sent }\n";

enum { CLIENT = 1, WORKER = 2 };
#define HOUR (3600 * 1000LL)

static struct node_fixture fixture;
static struct buffer text;

static void apply(Log__Entry command)
{
	node_propose(fixture.node, &command, true);
	node_fixture_pass(&fixture, 100);
}

static const char *define(const char *flow)
{
	node_fixture_register(&fixture, CLIENT, node_fixture_open_session(&fixture, CLIENT), 1, flow);
	return buffer_string(&fixture.answered.payload);
}

static int setup(void **state)
{
	(void)state;
	node_fixture_init_tasks(&fixture);
	replica_raise_version(fixture.node, MACHINE_VERSION);
	node_fixture_pass(&fixture, 3000);
	define(source);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	node_fixture_compare(&fixture);
	node_fixture_finish(&fixture);
	buffer_finish(&text);
	return 0;
}

static void restart(void)
{
	node_fixture_pass(&fixture, 100);
	node_fixture_restart(&fixture, true);
	node_fixture_pass(&fixture, 3000);
}

static void start(const char *workflow, int count)
{
	for (int i = 0; i < count; i++)
		apply(ENTRY_START(.process = bytes_of(workflow), .args = BYTES("{}")));
}

static void set_paused(const char *process, bool paused)
{
	apply(ENTRY_PAUSE_PROCESS(.name = bytes_of(process), .paused = paused));
}

static void run_first_task(void)
{
	assert_int_equal(fixture.task_count, 1);
	node_task_report(fixture.node, &TASK_REPORT(.id = fixture.tasks[0].id, .state = TASK_RUNNING), SLICE(""));
	node_fixture_pass(&fixture, 100);
}

static void answer(bool failed)
{
	node_fixture_return(&fixture, 0, failed, false, failed ? SLICE("wrong password") : SLICE("null"), SLICE(""));
	node_fixture_pass(&fixture, 10);
}

static size_t waiting_for(const char *reason)
{
	buffer_clear(&text);
	assert_true(node_calls_find_waiting(
		fixture.node, &(struct waiting_request){.reason = reason, .explain_job = job_explain_wait}, &text));
	return json_count(buffer_slice(&text));
}

static const char *explain(uint64_t instance)
{
	buffer_clear(&text);
	node_calls_explain(fixture.node, machine_find(fixture.node->machine, instance), job_explain_wait, &text);
	return buffer_string(&text);
}

static const struct named_metrics *waits_of(const char *process)
{
	const struct named_metrics *named;
	node_measure_waits(fixture.node);
	HASH_FIND_STR(node_metrics(fixture.node)->by_wait, process, named);
	assert_non_null(named);
	return named;
}

/* The cause of the problem that the leader sees now, or "". */
static const char *cause_of(enum problem_kind kind, const char *subject)
{
	struct problem_list list = {0};
	calls_find_problems(fixture.node, job_awaits_quota, &list);
	assert_int_equal(jobs_find_problems(fixture.node, 0, &list), 0);
	const struct problem *problem = problem_find(&list, kind, slice_of(subject));
	buffer_clear(&text);
	if (problem != NULL)
		buffer_append_slice(&text, problem->cause);
	problem_list_finish(&list);
	return buffer_string(&text);
}

static void expect_in(const char *whole, const char *part)
{
	if (strstr(whole, part) == NULL)
		fail_msg("\"%s\" is not in \"%s\"", part, whole);
}

static void steps_wait_until_their_task_starts(void **state)
{
	(void)state;
	start("DoWhole", 1);
	node_fixture_pass(&fixture, 5000);
	start("DoWhole", 2);
	start("DoHuge", 1);
	start("DoSend", 2);
	assert_int_equal(waits_of("Whole")->waiting, 3);
	assert_true(waits_of("Whole")->longest_wait >= 5000);
	run_first_task();
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), 5);
	assert_int_equal(node_fixture_status(&fixture, "tasks_waiting"), 3);
	assert_int_equal(waits_of("Whole")->waiting, 2);
	assert_in_range(waits_of("Whole")->longest_wait, 500, 1000);
	assert_int_equal(waits_of("Send")->waiting, 2);
	assert_in_range(waits_of("Send")->longest_wait, 200, 400);
	assert_int_equal(waiting_for("job"), 3);
	assert_int_equal(waiting_for("capacity"), 2);
	assert_int_equal(waiting_for("no_node"), 1);
	expect_in(explain(2), "\"cause\":\"capacity\",\"message\":\"job 2 has not started: 1 of 1 nodes: cpu");
	restart();
	assert_int_equal(waits_of("Huge")->waiting, 1);
	assert_true(waits_of("Huge")->longest_wait >= 3000);
	apply(ENTRY_CANCEL(.instance = 4));
	assert_int_equal(waits_of("Huge")->waiting, 0);
	assert_int_equal(waits_of("Huge")->longest_wait, 0);
}

static void a_long_wait_for_room_is_a_problem(void **state)
{
	(void)state;
	start("DoWhole", 3);
	start("DoHuge", 1);
	run_first_task();
	apply(ENTRY_DISPATCH_JOB(.name = BYTES("plain"), .args = BYTES("{}")));
	node_fixture_pass(&fixture, HOUR / 2);
	assert_in_range(node_longest_job_wait(fixture.node), HOUR / 2, HOUR / 2 + 100);
	assert_string_equal(cause_of(PROBLEM_STEP_WAITING, "Whole"), "");
	assert_string_equal(cause_of(PROBLEM_JOB_WAITING, "plain"), "");
	node_fixture_pass(&fixture, HOUR / 2);
	expect_in(cause_of(PROBLEM_STEP_WAITING, "Whole"), "2 calls wait: 1 of 1 nodes: cpu");
	expect_in(cause_of(PROBLEM_JOB_WAITING, "plain"), "1 of 1 nodes: cpu");
	expect_in(cause_of(PROBLEM_JOB_UNPLACEABLE, "huge"), "cpu");
	assert_string_equal(cause_of(PROBLEM_STEP_WAITING, "Huge"), "");
	set_paused("Whole", true);
	set_paused("Huge", true);
	assert_string_equal(cause_of(PROBLEM_STEP_WAITING, "Whole"), "");
	assert_string_equal(cause_of(PROBLEM_JOB_UNPLACEABLE, "huge"), "");
	set_paused("Whole", false);
	assert_string_equal(cause_of(PROBLEM_STEP_WAITING, "Whole"), "");
}

static void a_pause_holds_jobs_and_their_start_timeout(void **state)
{
	(void)state;
	start("DoWhole", 1);
	start("DoHasty", 1);
	set_paused("Hasty", true);
	start("DoHasty", 1);
	apply(ENTRY_CANCEL(.instance = 1));
	node_task_report(fixture.node, &TASK_REPORT(.id = fixture.tasks[0].id, .state = TASK_ENDED, .exit_code = 1),
	                 SLICE(""));
	node_fixture_pass(&fixture, 20000);
	assert_int_equal(fixture.task_count, 0);
	restart();
	assert_int_equal(fixture.task_count, 0);
	assert_int_equal(waiting_for("paused"), 2);
	expect_in(explain(2), "the process Hasty is paused");
	assert_int_equal(waits_of("Hasty")->waiting, 2);
	assert_int_equal(waits_of("Hasty")->longest_wait, 0);
	set_paused("Hasty", false);
	assert_int_equal(fixture.task_count, 1);
	node_fixture_pass(&fixture, 9000);
	assert_int_equal(waits_of("Hasty")->waiting, 2);
	node_fixture_pass(&fixture, 2000);
	assert_int_equal(waits_of("Hasty")->waiting, 0);
}

static void steps_with_resources_are_counted_and_paused_before_and_after_their_admission(void **state)
{
	(void)state;
	define("process Big() -> () { exec = [\"b\"]  cpu = 4  start_timeout = 10s  retries = 0 }\n"
	       "workflow DoBig() -> () { Big() }");
	start("DoBig", 12);
	run_first_task();
	assert_int_equal(node_fixture_status(&fixture, "calls_running"), 1);
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), 11);
	assert_int_equal(waits_of("Big")->waiting, 11);
	assert_int_equal(waiting_for("capacity"), 11);
	expect_in(explain(2), "1 of 1 nodes: cpu");
	set_paused("Big", true);
	assert_int_equal(node_fixture_status(&fixture, "tasks_waiting"), 0);
	node_fixture_pass(&fixture, 20000);
	assert_int_equal(waiting_for("paused"), 11);
	assert_int_equal(waits_of("Big")->longest_wait, 0);
	set_paused("Big", false);
	assert_int_equal(node_fixture_status(&fixture, "tasks_waiting"), DISPATCH_UNPLACED_MAX);
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), 11);
}

static void a_pause_holds_an_undo(void **state)
{
	(void)state;
	node_fixture_offer(&fixture, WORKER, "Send", 1);
	node_fixture_offer(&fixture, WORKER + 1, "Revoke", 1);
	start("Undoes", 1);
	answer(false);
	set_paused("Revoke", true);
	apply(ENTRY_CANCEL(.instance = 1));
	assert_int_equal(fixture.call_count, 0);
	expect_in(explain(1), "the process Revoke is paused");
	set_paused("Revoke", false);
	assert_int_equal(fixture.call_count, 1);
}

static void a_process_whose_attempts_all_fail_is_a_problem(void **state)
{
	(void)state;
	start("DoSend", 10);
	node_fixture_offer(&fixture, WORKER, "Send", 1);
	node_fixture_pass(&fixture, 100);
	for (int round = 0; round < 2; round++) {
		answer(true);
		answer(true);
		assert_string_equal(cause_of(PROBLEM_STEP_FAILING, "Send"), "");
		answer(true);
		assert_string_equal(cause_of(PROBLEM_STEP_FAILING, "Send"),
		                    "its last 3 attempts have all failed: wrong password");
		if (round == 0)
			answer(false);
	}
	set_paused("Send", true);
	assert_string_equal(cause_of(PROBLEM_STEP_FAILING, "Send"), "");
	set_paused("Send", false);
	expect_in(cause_of(PROBLEM_STEP_FAILING, "Send"), "last 3");
	for (uint64_t id = 1; id <= 10; id++)
		apply(ENTRY_CANCEL(.instance = id));
	assert_string_equal(cause_of(PROBLEM_STEP_FAILING, "Send"), "");
}

static void dispatch(const char *job)
{
	apply(ENTRY_DISPATCH_JOB(.name = bytes_of(job), .args = BYTES("{}")));
}

static void a_job_that_smaller_jobs_overtake_is_a_problem(void **state)
{
	(void)state;
	dispatch("small");
	dispatch("plain");
	node_fixture_pass(&fixture, 40000);
	assert_string_equal(cause_of(PROBLEM_JOB_STARVING, "plain"), "");
	dispatch("small");
	node_fixture_pass(&fixture, 31000);
	dispatch("small");
	expect_in(cause_of(PROBLEM_JOB_STARVING, "plain"), "smaller jobs take the room");
}

static void a_hold_is_named_and_is_a_problem_once_it_stalls(void **state)
{
	(void)state;
	start("DoSmall", 1);
	start("DoWide", 1);
	start("DoSmall", 1);
	node_fixture_pass(&fixture, 32000);
	start("DoSmall", 1);
	expect_in(explain(2), "It holds node");
	expect_in(explain(4), "held for the larger job 2");
	assert_string_equal(cause_of(PROBLEM_HOLD_STALLED, "Wide"), "");
	node_fixture_pass(&fixture, HOUR / 6);
	expect_in(cause_of(PROBLEM_HOLD_STALLED, "Wide"), "job 2 holds a node");
	assert_int_equal(fixture.task_count, 3);
}

static void a_call_without_a_job_gets_the_reason_of_the_one_ahead(void **state)
{
	(void)state;
	start("DoWide", 2 + DISPATCH_UNPLACED_MAX);
	expect_in(explain(2 + DISPATCH_UNPLACED_MAX), "waiting for room, behind job 2: 1 of 1 nodes: cpu");
}

#define MAIL(settings) "process Mail(to: Text, from: Text) -> () { " settings " }"

static void only_a_new_limit_by_of_a_rate_warns(void **state)
{
	(void)state;
	assert_null(strstr(define(MAIL("concurrency = 1  limit_by = to")), "afresh"));
	assert_null(strstr(define(MAIL("concurrency = 1  limit_by = from")), "afresh"));
	assert_null(strstr(define(MAIL("rate = \"1/s\"  limit_by = to")), "afresh"));
	assert_null(strstr(define(MAIL("rate = \"2/s\"  limit_by = to")), "afresh"));
	expect_in(define(MAIL("rate = \"2/s\"  limit_by = from")), "Mail has changed, so its rate is counted afresh");
	expect_in(define(MAIL("rate = \"2/s\"")), "afresh");
	assert_null(strstr(define(MAIL("rate = \"2/s\"")), "afresh"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(steps_wait_until_their_task_starts),
		TEST(a_long_wait_for_room_is_a_problem),
		TEST(a_pause_holds_jobs_and_their_start_timeout),
		TEST(steps_with_resources_are_counted_and_paused_before_and_after_their_admission),
		TEST(a_job_that_smaller_jobs_overtake_is_a_problem),
		TEST(a_hold_is_named_and_is_a_problem_once_it_stalls),
		TEST(a_call_without_a_job_gets_the_reason_of_the_one_ahead),
		TEST(a_pause_holds_an_undo),
		TEST(a_process_whose_attempts_all_fail_is_a_problem),
		TEST(only_a_new_limit_by_of_a_rate_warns),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
