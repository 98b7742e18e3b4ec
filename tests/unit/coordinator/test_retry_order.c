/* How retries, keys, queues, delays and schedules act on each other, and on instances that are cleaning up. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "coordinator/state/functions/code.h"
#include "job_fixture.h"
#include "workflow/code/declaration.h"

#include <stdio.h>

#define FLOWS                                                                           \
	"process Step() -> () { retries = 0 }\n"                                        \
	"process Release() -> () { retries = 0 }\n"                                     \
	"workflow Plain() -> () { Step() }\n"                                           \
	"workflow Both() -> () * () { (Step(), Step()) }\n"                             \
	"workflow Guarded() -> () { Step() finally Release() }\n"                       \
	"workflow Cart() -> Text { signal(\"add\") as Text finally Release() }\n"       \
	"workflow Asks() -> () { Step() finally (signal(\"confirm\") as ()) }\n"        \
	"workflow Caught() -> () { try (Step() finally Release()) else _ -> Step() }\n" \
	"workflow Twice() -> Text { first = Cart()  (signal(\"add\") as Text) after first }\n"

#define INSTANCES "SELECT key, state, phase FROM pi_instance ORDER BY id"
#define assert_said(fixture, part) assert_non_null(strstr(buffer_string(&(fixture)->text), part))

struct reuse {
	const char *signal; /* sent with the value "lamp" */
	const char *queue;
	msec delay;
};

static uint64_t reuses_with(struct machine_fixture *fixture, const char *workflow, struct reuse options)
{
	Log__Entry command = ENTRY_START();
	command.start->process = bytes_of(workflow);
	command.start->key = BYTES("k");
	command.start->args = BYTES("{}");
	command.start->reuse_key = true;
	command.start->delay_ms = options.delay;
	command.start->queue = bytes_of(options.queue != NULL ? options.queue : "");
	command.start->signal = bytes_of(options.signal != NULL ? options.signal : "");
	command.start->signal_value = to_bytes(options.signal != NULL ? SLICE("\"lamp\"") : SLICE(""));
	asks(fixture, &command);
	assert_int_equal(fixture->answer.code, 0);
	return fixture->answer.number;
}

static uint64_t reuses(struct machine_fixture *fixture, const char *workflow)
{
	return reuses_with(fixture, workflow, (struct reuse){0});
}

static void controls(struct machine_fixture *fixture, uint64_t instance, enum control_action action)
{
	asks(fixture, &ENTRY_CONTROL(.instance = instance, .action = action));
	assert_int_equal(fixture->answer.code, 0);
}

static void breaks(struct machine_fixture *fixture, uint64_t instance, uint32_t ref)
{
	fails_for_good(fixture, instance, ref, assigns(fixture, instance, ref), "broken");
}

/* Instance 1 has the key, and its call 2 is its clean-up. */
static void cancels_cart(struct machine_fixture *fixture, const char *queue)
{
	registers(fixture, FLOWS);
	cancels(fixture, reuses_with(fixture, "Cart", (struct reuse){.queue = queue}));
}

/* --- starts --- */

static void start_waits_for_the_cleanup(void **state)
{
	struct machine_fixture *fixture = *state;
	cancels_cart(fixture, NULL);
	assert_int_equal(reuses_with(fixture, "Cart", (struct reuse){.signal = "add"}), 2);
	assert_int_equal(reuses(fixture, "Cart"), 2);
	passes(fixture, 1);
	assert_tells(fixture, INSTANCES, "-|running|cancelling,k|running|queued");
	completes(fixture, 1, 2, "null");
	passes(fixture, 1);
	completes(fixture, 2, 2, "null");
	assert_tells(fixture, "SELECT state, result FROM pi_instance", "cancelled|-,completed|\"lamp\"");
}

static void plain_repeat_still_finds_the_first_instance(void **state)
{
	struct machine_fixture *fixture = *state;
	cancels_cart(fixture, NULL);
	assert_int_equal(starts_with_key(fixture, "Cart", "{}", "k"), 1);
}

static void start_waits_for_the_cleanup_after_a_failure(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS);
	breaks(fixture, reuses(fixture, "Guarded"), 1);
	assert_int_equal(reuses(fixture, "Guarded"), 2);
	completes(fixture, 1, 2, "null");
	retries(fixture, 1);
	assert_said(fixture, "while workflow 2 runs with its key \"k\"");
	passes(fixture, 1);
	assert_tells(fixture, INSTANCES, "-|failed|-,k|running|-");
}

static void start_waits_for_the_steps_of_a_failing_instance(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS);
	uint64_t attempt = assigns(fixture, reuses(fixture, "Both"), 2);
	breaks(fixture, 1, 1);
	assert_int_equal(reuses(fixture, "Both"), 2);
	assert_tells(fixture, INSTANCES, "-|running|-,k|running|queued");
	returns(fixture, 1, 2, attempt, "null");
	passes(fixture, 1);
	assert_tells(fixture, INSTANCES, "-|failed|-,k|running|-");
}

static void start_waits_for_the_last_finally(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS);
	assert_int_equal(reuses_with(fixture, "Cart", (struct reuse){.signal = "add"}), 1);
	assert_int_equal(reuses_with(fixture, "Cart", (struct reuse){.signal = "add"}), 2);
	assert_tells(fixture, INSTANCES, "-|running|-,k|running|queued");
}

static void finally_that_more_work_follows_is_not_the_end(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS);
	reuses_with(fixture, "Twice", (struct reuse){.signal = "add"});
	assert_int_equal(reuses_with(fixture, "Twice", (struct reuse){.signal = "add"}), 1);
	completes(fixture, 1, 2, "null");
	assert_tells(fixture, INSTANCES, "k|completed|-");
	breaks(fixture, reuses(fixture, "Caught"), 1);
	assert_int_equal(reuses(fixture, "Caught"), 2);
}

static void key_goes_back_if_the_waiting_instance_is_cancelled(void **state)
{
	struct machine_fixture *fixture = *state;
	cancels_cart(fixture, NULL);
	cancels(fixture, reuses(fixture, "Cart"));
	controls(fixture, 2, CONTROL_DELETE);
	assert_int_equal(reuses(fixture, "Cart"), 3);
	passes(fixture, 1);
	assert_tells(fixture, INSTANCES, "-|running|cancelling,k|running|queued");
	controls(fixture, 1, CONTROL_TERMINATE);
	passes(fixture, 1);
	assert_tells(fixture, INSTANCES, "-|cancelled|-,k|running|-");
}

static void delay_and_cleanup_must_both_be_over(void **state)
{
	struct machine_fixture *fixture = *state;
	cancels_cart(fixture, NULL);
	reuses_with(fixture, "Cart", (struct reuse){.delay = 100});
	passes(fixture, 100);
	assert_tells(fixture, INSTANCES, "-|running|cancelling,k|running|queued");
	completes(fixture, 1, 2, "null");
	passes(fixture, 1);
	cancels(fixture, 2);
	reuses_with(fixture, "Cart", (struct reuse){.delay = 100});
	completes(fixture, 2, 2, "null");
	passes(fixture, 99);
	assert_tells(fixture, "SELECT phase FROM pi_instance WHERE id = 3", "delayed");
	passes(fixture, 1);
	assert_string_equal(history_after(fixture, 3, 0), "start,delayed,begin,call 1");
}

static uint64_t queues(struct machine_fixture *fixture)
{
	asks(fixture, &ENTRY_START(.process = BYTES("Plain"), .args = BYTES("{}"), .queue = BYTES("q")));
	return fixture->answer.number;
}

static void waiting_instance_keeps_its_place_in_a_queue(void **state)
{
	struct machine_fixture *fixture = *state;
	cancels_cart(fixture, NULL);
	uint64_t ahead = queues(fixture);
	reuses_with(fixture, "Cart", (struct reuse){.queue = "q"});
	queues(fixture);
	completes(fixture, ahead, 1, "null");
	passes(fixture, 1);
	assert_tells(fixture, "SELECT phase FROM pi_instance", "cancelling,-,queued,queued");
	completes(fixture, 1, 2, "null");
	passes(fixture, 1);
	assert_tells(fixture, "SELECT phase FROM pi_instance", "-,-,-,queued");
}

static void instance_behind_its_predecessor_in_a_queue_begins_once(void **state)
{
	struct machine_fixture *fixture = *state;
	cancels_cart(fixture, "q");
	controls(fixture, reuses_with(fixture, "Cart", (struct reuse){.queue = "q"}), CONTROL_PAUSE);
	completes(fixture, 1, 2, "null");
	passes(fixture, 1);
	assert_string_equal(history_after(fixture, 2, 0), "start,queued,paused,begin,call 1");
	assert_tells(fixture, INSTANCES, "-|cancelled|-,k|paused|-");
}

/* --- signals --- */

static void signal_to_a_cleanup_warns(void **state)
{
	struct machine_fixture *fixture = *state;
	cancels_cart(fixture, NULL);
	signals(fixture, 1, "add", "null", "\"lamp\"");
	assert_int_equal(fixture->answer.code, 0);
	assert_said(fixture, "may never be received");
}

static void cleanup_gets_the_signal_that_it_waits_for(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS);
	cancels(fixture, reuses(fixture, "Asks"));
	signals(fixture, 1, "confirm", "null", "null");
	assert_int_equal(fixture->text.size, 0);
	assert_tells(fixture, INSTANCES, "k|cancelled|-");
}

/* --- retries and keys --- */

static void retry_takes_its_key_back(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS);
	breaks(fixture, reuses(fixture, "Plain"), 1);
	reuses(fixture, "Plain");
	retries(fixture, 1);
	assert_int_equal(fixture->answer.code, ERR_CONFLICT);
	breaks(fixture, 2, 1);
	retries(fixture, 1);
	assert_tells(fixture, INSTANCES, "k|running|-,-|failed|-");
	assert_int_equal(reuses(fixture, "Plain"), 1);
	retries(fixture, 2);
	assert_said(fixture, "while workflow 1 runs with its key");
	completes(fixture, 1, 1, "null");
	controls(fixture, 1, CONTROL_DELETE);
	retries(fixture, 2);
	assert_tells(fixture, INSTANCES, "k|running|-");
}

static void version_4_keeps_its_rules(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_ORDERED_RETRIES - 1;
	cancels_cart(fixture, NULL);
	assert_int_equal(reuses(fixture, "Cart"), 1);
	signals(fixture, 1, "add", "null", "\"lamp\"");
	assert_int_equal(fixture->text.size, 0);
	breaks(fixture, 1, 2);
	reuses(fixture, "Cart");
	retries(fixture, 1);
	assert_tells(fixture, INSTANCES, "-|running|-,k|running|-");
	assert_tells(fixture, "SELECT count(*) FROM pi_history WHERE kind = 'key_released'", "0");
}

/* --- functions --- */

static void declares_function(struct machine_fixture *fixture)
{
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES(DECLARATION_PATH),
	                                       .text = BYTES("{\"workflows\":[{\"name\":\"Function\"}]}"));
	asks(fixture, &ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = 1));
	assert_int_equal(fixture->answer.code, 0);
}

/* Answers the open activation of an instance. */
static void function_answers(struct machine_fixture *fixture, uint64_t instance, const char *commands)
{
	struct running *running;
	struct error error;
	char answer[256];
	assert_int_equal(machine_load(fixture->machine, instance, &running, &error), 0);
	const struct call *call = running->calls;
	while (call != NULL && !(ref_is_activation(call->ref) && call->state < CALL_DONE))
		call = call->next;
	snprintf(answer, sizeof answer, "{\"token\":\"t\",\"commands\":[%s]}", commands);
	if (call != NULL)
		returns(fixture, instance, call->ref, call->attempt + 1, answer);
	assert_non_null(call);
}

static void start_waits_for_a_cancelled_function(void **state)
{
	struct machine_fixture *fixture = *state;
	declares_function(fixture);
	function_answers(fixture, reuses(fixture, "Function"), "{\"op\":\"signal\",\"ref\":1,\"name\":\"add\"}");
	asks(fixture, &ENTRY_CANCEL(.instance = 1, .warning = BYTES("no \"worker\"")));
	assert_said(fixture, "{\"warning\":\"no \\\"worker\\\"\"}");
	assert_int_equal(reuses_with(fixture, "Function", (struct reuse){.signal = "add"}), 2);
	function_answers(fixture, 1, "{\"op\":\"cancel\",\"ref\":1},{\"op\":\"sleep\",\"ref\":2,\"ms\":10}");
	signals(fixture, 1, "add", "null", "1");
	assert_said(fixture, "may never be received");
	passes(fixture, 10);
	assert_tells(fixture, INSTANCES, "-|running|cancelling,k|running|queued");
	function_answers(fixture, 1, "{\"op\":\"cancelled\"}");
	passes(fixture, 1);
	function_answers(fixture, 2, "{\"op\":\"signal\",\"ref\":1,\"name\":\"add\"}");
	assert_tells(fixture, "SELECT result FROM pi_call WHERE instance = 2", "\"lamp\"");
}

#define FAIL "{\"op\":\"fail\",\"error\":\"broken\",\"settled\":0}"

static void new_child_waits_for_the_cleanup_of_the_old_one(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS);
	declares_function(fixture);
	function_answers(fixture, starts(fixture, "Function", "{}"),
	                 "{\"op\":\"start\",\"ref\":1,\"name\":\"Cart\",\"key\":\"k\"}," FAIL);
	retries(fixture, 1);
	assert_tells(fixture, INSTANCES, "-|running|-,-|running|cancelling,k|running|queued");
	completes(fixture, 2, 2, "null");
	passes(fixture, 1);
	assert_tells(fixture, INSTANCES, "-|running|-,-|cancelled|-,k|running|-");
}

static void child_that_cannot_start_again_takes_no_key(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS);
	declares_function(fixture);
	function_answers(fixture, starts(fixture, "Function", "{}"),
	                 "{\"op\":\"start\",\"ref\":1,\"name\":\"Cart\",\"key\":\"k\"}," FAIL);
	registers(fixture, "process Cart() -> Text");
	retries(fixture, 1);
	starts(fixture, "Plain", "{}");
	assert_tells(fixture, INSTANCES, "-|running|-,k|running|cancelling,-|running|-");
}

static void function_is_warned_of_its_signal_to_a_cleanup(void **state)
{
	struct machine_fixture *fixture = *state;
	cancels_cart(fixture, NULL);
	declares_function(fixture);
	function_answers(fixture, starts(fixture, "Function", "{}"),
	                 "{\"op\":\"send\",\"ref\":1,\"instance\":1,\"name\":\"add\",\"value\":\"lamp\"}");
	assert_string_equal(history_after(fixture, 2, 0), "start,call 1,signal_warning,return 1");
}

/* --- schedules --- */

#define NIGHTLY(workflow, overlap) \
	FLOWS "job nightly { type = periodic schedule = \"0 2 * * *\" workflow = " workflow " overlap = " overlap " }"
#define ACTIVE_RUNS                                                                                       \
	"SELECT instance, j.state, phase FROM job AS j JOIN pi_instance AS i ON i.id = instance WHERE j." \
	"finished_ms IS NULL ORDER BY j.id"

static void is_due(struct machine_fixture *fixture, msec due)
{
	Log__Entry command = ENTRY_JOB_DUE();
	command.job_due->job = command.job_due->version = 1;
	command.job_due->due = due;
	command.job_due->next = due + 1;
	machine_fixture_apply(fixture, &command);
}

static void schedule_does(struct machine_fixture *fixture, enum job_action action)
{
	asks(fixture, &ENTRY_JOB_CONTROL(.action = action, .job = 1));
}

/* The times and instances 1, 2 and 3. */
static void retries_three_failed_runs(struct machine_fixture *fixture, const char *source)
{
	assert_int_equal(runs(fixture, source), 1);
	is_due(fixture, 0);
	for (uint64_t run = 1; run <= 3; run++) {
		is_due(fixture, (msec)run);
		breaks(fixture, run, 1);
	}
	for (uint64_t run = 1; run <= 3; run++)
		retries(fixture, run);
}

static void failed_runs_resume_in_turn(void **state)
{
	struct machine_fixture *fixture = *state;
	retries_three_failed_runs(fixture, NIGHTLY("Plain", "skip"));
	passes(fixture, 1);
	assert_tells(fixture, ACTIVE_RUNS, "1|running|-,2|pending|queued,3|pending|queued");
	breaks(fixture, 1, 1);
	retries(fixture, 1);
	passes(fixture, 1);
	assert_tells(fixture, ACTIVE_RUNS, "2|running|-,3|pending|queued,1|pending|queued");
	cancels(fixture, 3);
	assert_tells(fixture, ACTIVE_RUNS, "2|running|-,1|pending|queued");
	completes(fixture, 2, 1, "null");
	passes(fixture, 1);
	completes(fixture, 1, 1, "null");
	assert_tells(fixture, "SELECT state FROM pi_instance", "completed,completed,cancelled");
	assert_string_equal(history_after(fixture, 2, 0),
	                    "start,call 1,call_failed 1,failed,retried,queued,begin,return 1,result");
}

static void failed_runs_that_may_overlap_resume_together(void **state)
{
	struct machine_fixture *fixture = *state;
	retries_three_failed_runs(fixture, NIGHTLY("Plain", "allow"));
	assert_tells(fixture, ACTIVE_RUNS, "1|running|-,2|running|-,3|running|-");
}

static void regular_time_replaces_no_waiting_retry(void **state)
{
	struct machine_fixture *fixture = *state;
	retries_three_failed_runs(fixture, NIGHTLY("Plain", "replace"));
	is_due(fixture, 4);
	schedule_does(fixture, JOB_ACTION_DEQUEUE);
	passes(fixture, 1);
	assert_tells(fixture, ACTIVE_RUNS, "2|pending|queued,3|pending|queued,4|running|-");
	is_due(fixture, 5);
	schedule_does(fixture, JOB_ACTION_PAUSE); /* which drops the time that is queued */
	passes(fixture, 1);
	assert_tells(fixture, ACTIVE_RUNS, "2|running|-,3|pending|queued");
}

static void waiting_retry_is_not_starved_once_runs_may_overlap(void **state)
{
	struct machine_fixture *fixture = *state;
	retries_three_failed_runs(fixture, NIGHTLY("Plain", "skip"));
	runs(fixture, NIGHTLY("Plain", "allow"));
	schedule_does(fixture, JOB_ACTION_RUN_NOW);
	completes(fixture, 1, 1, "null");
	passes(fixture, 1);
	assert_tells(fixture, ACTIVE_RUNS, "2|running|-,3|pending|queued,4|running|-");
}

static void stopping_a_schedule_cancels_its_waiting_retries(void **state)
{
	struct machine_fixture *fixture = *state;
	retries_three_failed_runs(fixture, NIGHTLY("Plain", "skip"));
	stops(fixture, 1);
	assert_tells(fixture, "SELECT DISTINCT state FROM pi_instance", "cancelled");
	assert_tells(fixture, "SELECT count(*) FROM job WHERE finished_ms IS NULL", "0");
}

static void run_that_has_just_failed_is_a_run_again(void **state)
{
	struct machine_fixture *fixture = *state;
	runs(fixture, NIGHTLY("Plain", "skip"));
	is_due(fixture, 0);
	is_due(fixture, 1);
	uint64_t attempt = assigns(fixture, 1, 1);
	machine_fixture_begin(fixture);
	fails_for_good(fixture, 1, 1, attempt, "broken");
	retries(fixture, 1);
	machine_fixture_commit(fixture);
	assert_tells(fixture, ACTIVE_RUNS, "1|running|-");
}

static void failed_runs_of_a_function_resume_in_turn(void **state)
{
	struct machine_fixture *fixture = *state;
	declares_function(fixture);
	assert_int_equal(runs(fixture, NIGHTLY("Function", "skip")), 1);
	is_due(fixture, 0);
	for (uint64_t run = 1; run <= 2; run++) {
		is_due(fixture, (msec)run);
		function_answers(fixture, run, FAIL);
	}
	retries(fixture, 1);
	retries(fixture, 2);
	assert_tells(fixture, ACTIVE_RUNS, "1|running|-,2|pending|queued");
	function_answers(fixture, 1, "{\"op\":\"return\",\"value\":1}");
	passes(fixture, 1);
	function_answers(fixture, 2, "{\"op\":\"return\",\"value\":2}");
	assert_string_equal(history_after(fixture, 2, 0), "start,failed,retried,queued,begin,result");
}

static void version_4_refuses_an_overlapping_retry(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_ORDERED_RETRIES - 1;
	retries_three_failed_runs(fixture, NIGHTLY("Plain", "skip"));
	assert_said(fixture, "its runs may not overlap");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(start_waits_for_the_cleanup),
		MACHINE_TEST(plain_repeat_still_finds_the_first_instance),
		MACHINE_TEST(start_waits_for_the_cleanup_after_a_failure),
		MACHINE_TEST(start_waits_for_the_steps_of_a_failing_instance),
		MACHINE_TEST(start_waits_for_the_last_finally),
		MACHINE_TEST(finally_that_more_work_follows_is_not_the_end),
		MACHINE_TEST(key_goes_back_if_the_waiting_instance_is_cancelled),
		MACHINE_TEST(delay_and_cleanup_must_both_be_over),
		MACHINE_TEST(waiting_instance_keeps_its_place_in_a_queue),
		MACHINE_TEST(instance_behind_its_predecessor_in_a_queue_begins_once),
		MACHINE_TEST(signal_to_a_cleanup_warns),
		MACHINE_TEST(cleanup_gets_the_signal_that_it_waits_for),
		MACHINE_TEST(retry_takes_its_key_back),
		MACHINE_TEST(version_4_keeps_its_rules),
		MACHINE_TEST(start_waits_for_a_cancelled_function),
		MACHINE_TEST(new_child_waits_for_the_cleanup_of_the_old_one),
		MACHINE_TEST(child_that_cannot_start_again_takes_no_key),
		MACHINE_TEST(function_is_warned_of_its_signal_to_a_cleanup),
		MACHINE_TEST(failed_runs_resume_in_turn),
		MACHINE_TEST(failed_runs_that_may_overlap_resume_together),
		MACHINE_TEST(regular_time_replaces_no_waiting_retry),
		MACHINE_TEST(waiting_retry_is_not_starved_once_runs_may_overlap),
		MACHINE_TEST(stopping_a_schedule_cancels_its_waiting_retries),
		MACHINE_TEST(run_that_has_just_failed_is_a_run_again),
		MACHINE_TEST(failed_runs_of_a_function_resume_in_turn),
		MACHINE_TEST(version_4_refuses_an_overlapping_retry),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
