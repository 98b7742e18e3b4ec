/* What an instance has accepted is handled, refused or reported: signals, starts with a key, and retries. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "code_fixture.h"
#include "job_fixture.h"
#include "records/version.h"

#define RETURN "{'op':'return'}"
#define FAIL "{'op':'fail','error':'no'}"
#define UNREAD(ref) "{'op':'unread','ref':" #ref "}"
#define RUN(ref, more) "{'op':'run','ref':" #ref ",'name':'r" #ref "'," more "}"
#define FAILED_RUN(ref) RUN(ref, "'error':'no','retry':false")
#define STATES "SELECT id, state FROM pi_instance ORDER BY id"
#define UNHANDLED                                                                                                 \
	"SELECT instance, detail ->> 'name', detail ->> 'value' FROM pi_history WHERE kind = 'signal_unhandled' " \
	"ORDER BY seq"
#define COUNTED "SELECT process, signals FROM unhandled_signal"
#define assert_said(fixture, part) assert_non_null(strstr(buffer_string(&(fixture)->text), part))

static void adds(struct machine_fixture *fixture, const char *name, const char *value)
{
	asks(fixture, &ENTRY_START(.process = BYTES("Child"), .args = BYTES("{}"), .key = BYTES("k"), .reuse_key = true,
	                           .signal = bytes_of(name), .signal_value = bytes_of(value)));
	assert_int_equal(fixture->answer.code, 0);
}

static void a_signal_with_a_start_moves_on_until_it_is_received(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	adds(fixture, "add", "1");
	adds(fixture, "add", "2");
	adds(fixture, "add", "3");
	for (uint64_t id = 2; id <= 4; id++) {
		instance_answers(fixture, id, WAIT(1, "add"));
		instance_answers(fixture, id, RETURN);
	}
	assert_tells(fixture, "SELECT instance, result FROM pi_call ORDER BY 1", "2|1,3|2,4|3");
	assert_tells(fixture, STATES, "1|running,2|completed,3|completed,4|completed");
	assert_tells(fixture, UNHANDLED, "");
}

static void a_signal_that_has_started_an_instance_in_vain_is_reported(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	adds(fixture, "add", "1");
	adds(fixture, "misspelt", "2");
	instance_answers(fixture, 2, WAIT(1, "add"));
	instance_answers(fixture, 2, RETURN);
	instance_answers(fixture, 3, RETURN);
	assert_tells(fixture, STATES, "1|running,2|completed,3|completed");
	assert_tells(fixture, UNHANDLED, "3|misspelt|-");
	assert_tells(fixture, "SELECT instance, value FROM signal", "3|2");
	assert_tells(fixture, COUNTED, "Child|1");
}

static void a_failure_keeps_its_signals_and_a_fork_takes_them(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	adds(fixture, "add", "1");
	adds(fixture, "add", "2");
	instance_answers(fixture, 2, FAIL);
	assert_tells(fixture, STATES, "1|running,2|failed");
	asks(fixture, &ENTRY_FORK(.instance = 2));
	instance_answers(fixture, 3, WAIT(1, "add"));
	instance_answers(fixture, 3, RETURN);
	assert_tells(fixture, "SELECT instance, result FROM pi_call", "3|1");
	assert_tells(fixture, UNHANDLED, "3|add|2");
}

static void completion_reports_and_counts_each_signal(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	signals(fixture, 1, "b", "null", "1");
	signals(fixture, 1, "a", "null", "2");
	function_answers(fixture, "{'op':'signal','ref':1,'name':'c','dropped':true}," RETURN);
	assert_tells(fixture, UNHANDLED, "1|c|-,1|b|1,1|a|2");
	assert_tells(fixture, COUNTED, "Main|3");
}

static void a_cancellation_reports_each_signal(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	adds(fixture, "add", "1");
	adds(fixture, "add", "2");
	asks(fixture, &ENTRY_CONTROL(.instance = 2, .action = CONTROL_TERMINATE));
	assert_tells(fixture, UNHANDLED, "2|add|1,2|add|2");
	assert_tells(fixture, COUNTED, "Child|2");
}

static void a_retry_that_repeats_the_work_of_a_child_needs_force(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, "{'op':'start','ref':1,'name':'Child'}");
	instance_answers(fixture, 2, "{'op':'start','ref':1,'name':'Child'}," RUN(2, "'error':'no','retry':false"));
	instance_answers(fixture, 3, RUN(1, "'error':'a timeout, which may have taken effect'"));
	instance_answers(fixture, 2, "{'op':'fail','error':'no','failures':[2]}");
	function_answers(fixture, "{'op':'fail','error':'no','failures':[1]}");
	asks(fixture, &ENTRY_RETRY(.instance = 1));
	assert_said(fixture, "has cancelled workflow 3 midway");
	asks(fixture, &ENTRY_RETRY(.instance = 1, .force = true));
	assert_tells(fixture, "SELECT state FROM pi_instance WHERE id <> 3", "running,running,running");
}

static void an_older_cluster_neither_moves_nor_reports_a_signal(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_SETTLED_ENDS - 1;
	function_starts(fixture);
	adds(fixture, "add", "1");
	adds(fixture, "add", "2");
	instance_answers(fixture, 2, RETURN);
	assert_tells(fixture, STATES, "1|running,2|completed");
	assert_tells(fixture, UNHANDLED, "");
}

static void an_open_wait_refuses_a_value_of_another_type(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture,
	                 "{'op':'signal','ref':1,'name':'paid','accepts':{'record':[{'name':'n','type':'number'}]}}");
	asks(fixture, &ENTRY_SIGNAL(.instance = 1, .name = BYTES("paid"), .key = BYTES("null"),
	                            .value = BYTES("{\"n\":\"5\"}")));
	assert_int_equal(fixture->answer.code, ERR_TYPE);
	assert_said(fixture, "at /n");
	signals(fixture, 1, "paid", "null", "{\"n\":5,\"more\":1}");
	assert_gets(fixture, "1={'n':5,'more':1}");
}

static void an_unread_signal_returns_to_the_front_once(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	signals(fixture, 1, "a", "null", "1");
	signals(fixture, 1, "a", "null", "2");
	function_answers(fixture, WAIT(1, "a"));
	assert_gets(fixture, "1=1");
	function_answers(fixture, UNREAD(1) "," UNREAD(1) "," WAIT(2, "a"));
	assert_gets(fixture, "2=1");
	function_answers(fixture, UNREAD(2) "," WAIT(3, "a"));
	assert_gets(fixture, "3=2");
	assert_non_null(strstr(function_journal(fixture), "'type':'result','ref':1"));
	assert_tells(fixture, UNHANDLED, "1|a|-");
}

static void a_refused_send_is_unhandled_and_a_detached_start_is_done(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, "{'op':'send','ref':1,'name':'a','instance':99},"
	                          "{'op':'start','ref':2,'name':'Child','detached':true},"
	                          "{'op':'start','ref':3,'name':'Child'}");
	function_answers(fixture, CANCEL(1) "," RETURN);
	assert_tells(fixture, "SELECT state FROM pi_call ORDER BY ref", "failed,done,cancelled");
	assert_tells(fixture, COUNTED, "Main|1");
}

static void a_child_with_a_used_key_and_other_arguments_is_refused(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	registers(fixture, "workflow Charge(n: Number) -> Number { n }");
	function_answers(fixture, "{'op':'start','ref':1,'name':'Charge','key':'k','args':{'n':500}},"
	                          "{'op':'start','ref':2,'name':'Charge','key':'k','args':{'n':900}},"
	                          "{'op':'start','ref':3,'name':'Charge','key':'k','args':{'n':500}}");
	assert_tells(fixture, "SELECT state, iif(state = 'done', result, NULL) FROM pi_call ORDER BY ref",
	             "done|500,failed|-,done|500");
}

static void a_fork_of_a_handled_failure_needs_force(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, RUN(1, "'output':1") "," FAILED_RUN(2) "," RUN(3, "'output':3") "," RETURN);
	asks(fixture, &ENTRY_FORK(.instance = 1, .from_ref = 2));
	assert_said(fixture, "use --force");
	asks(fixture, &ENTRY_FORK(.instance = 1, .from_ref = 3));
	assert_int_equal(fixture->answer.code, 0);
}

static void a_fork_of_an_unfinished_function_needs_force(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, RUN(1, "'output':1") "," WAIT(2, "go"));
	for (uint32_t from = 0; from <= 2; from += 2) {
		asks(fixture, &ENTRY_FORK(.instance = 1, .from_ref = from));
		assert_said(fixture, "cancel it first, or use --force");
	}
	asks(fixture, &ENTRY_FORK(.instance = 1, .force = true));
	assert_tells(fixture, STATES, "1|running,2|running");
}

static void a_fork_that_repeats_a_step_needs_force_or_an_operation(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, RUN(1, "'output':1") "," FAILED_RUN(2) "," FAIL);
	asks(fixture, &ENTRY_FORK(.instance = 1));
	assert_said(fixture, "which have succeeded: r1 (1); use `retry` or `fork --from`");
	asks(fixture, &ENTRY_FORK(.instance = 1, .from_ref = 1));
	assert_tells(fixture, STATES, "1|failed,2|running");
}

/* The function 1 fails because its child 2 has failed after a successful step. */
static void fails_with_its_child(struct machine_fixture *fixture)
{
	function_starts(fixture);
	function_answers(fixture, "{'op':'start','ref':1,'name':'Child'}");
	signals(fixture, 1, "late", "null", "7");
	instance_answers(fixture, 2, RUN(1, "'output':1") "," FAILED_RUN(2) "," FAIL);
	function_answers(fixture, "{'op':'fail','error':'no','failures':[1]}");
}

static void a_fork_that_repeats_the_step_of_a_child_needs_force(void **state)
{
	struct machine_fixture *fixture = *state;
	fails_with_its_child(fixture);
	asks(fixture, &ENTRY_FORK(.instance = 1));
	assert_said(fixture, "which have succeeded: r1 (1) of workflow 2;");
}

static void a_cancellation_ends_a_failed_instance_and_its_children_for_good(void **state)
{
	struct machine_fixture *fixture = *state;
	fails_with_its_child(fixture);
	asks(fixture, &ENTRY_CANCEL(.instance = 2));
	assert_said(fixture, "workflow 1 would start it again");
	asks(fixture, &ENTRY_CANCEL(.instance = 1));
	assert_int_equal(fixture->answer.code, 0);
	assert_tells(fixture, "SELECT state, held_by FROM pi_instance", "cancelled|-,cancelled|-");
	assert_tells(fixture, UNHANDLED, "1|late|7");
	assert_tells(fixture, COUNTED, "Main|1");
	machine_fixture_reload(fixture);
	asks(fixture, &ENTRY_RETRY(.instance = 1, .force = true));
	assert_said(fixture, "is cancelled");
}

static void the_cancellation_of_an_origin_names_its_fork(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, FAIL);
	asks(fixture, &ENTRY_FORK(.instance = 1));
	asks(fixture, &ENTRY_CANCEL(.instance = 1));
	assert_said(fixture, "workflow 2 has taken over its work");
	assert_tells(fixture, STATES, "1|failed,2|running");
}

static void an_older_cluster_forks_any_function_and_cancels_no_failed_one(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_ROUNDS - 1;
	function_starts(fixture);
	function_answers(fixture, RUN(1, "'output':1"));
	asks(fixture, &ENTRY_FORK(.instance = 1));
	function_answers(fixture, FAIL);
	asks(fixture, &ENTRY_FORK(.instance = 1));
	asks(fixture, &ENTRY_CANCEL(.instance = 1));
	assert_said(fixture, "workflow 1 is failed");
	assert_tells(fixture, STATES, "1|failed,2|running,3|running");
}

static void a_retry_repeats_the_failure_that_ended_the_function(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, FAILED_RUN(1) "," FAILED_RUN(2) "," RUN(3, "'output':3"));
	function_answers(fixture, "{'op':'fail','error':'no','settled':999,'failures':[2]}");
	retries(fixture, 1);
	assert_tells(fixture, "SELECT state FROM pi_call ORDER BY ref", "failed,ready,done");
}

static void a_forced_retry_takes_the_handlers_out_of_the_journal(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, FAILED_RUN(1) "," RUN(2, "'output':2") "," FAILED_RUN(3) "," RUN(4, "'output':4"));
	function_answers(fixture, "{'op':'fail','error':'no','compensated':true,'failures':[1],'handlers':[2,3]}");
	asks(fixture, &ENTRY_RETRY(.instance = 1));
	assert_said(fixture, "retry --force");
	asks(fixture, &ENTRY_RETRY(.instance = 1, .force = true));
	assert_tells(fixture, "SELECT state FROM pi_call ORDER BY ref", "ready,done,failed,done");
	const char *journal = function_journal(fixture);
	assert_non_null(strstr(journal, "'ref':2,'op':'changed'"));
	assert_non_null(strstr(journal, "'ref':4,'value':4"));
	assert_null(strstr(journal, "'ref':2,'value'"));
	assert_null(strstr(journal, "failure"));
}

static void a_retry_replaces_a_keyed_child_that_has_compensated(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, "{'op':'start','ref':1,'name':'Child','key':'k'}");
	instance_answers(fixture, 2, "{'op':'fail','error':'no','compensated':true}");
	function_answers(fixture, "{'op':'fail','error':'no','failures':[1]}");
	retries(fixture, 1);
	assert_tells(fixture, "SELECT id, state, key FROM pi_instance ORDER BY id",
	             "1|running|-,2|failed|-,3|running|k");
}

static void a_retry_that_would_await_a_failed_instance_again_is_refused(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	adds(fixture, "add", "1");
	instance_answers(fixture, 2, FAIL);
	function_answers(fixture, "{'op':'start','ref':1,'name':'Child','key':'k'}");
	function_answers(fixture, "{'op':'fail','error':'no','failures':[1]}");
	asks(fixture, &ENTRY_RETRY(.instance = 1));
	assert_said(fixture, "awaits workflow 2, which it has not started");
	retries(fixture, 2);
	retries(fixture, 1);
}

static void deleting_a_failed_instance_reports_its_signals_unless_a_fork_has_them(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	signals(fixture, 1, "a", "null", "1");
	signals(fixture, 1, "b", "null", "2");
	function_answers(fixture, WAIT(1, "a"));
	function_answers(fixture, "{'op':'fail','error':'no','unread':[1]}");
	asks(fixture, &ENTRY_FORK(.instance = 1));
	asks(fixture, &ENTRY_CONTROL(.instance = 1, .action = CONTROL_DELETE));
	assert_tells(fixture, STATES, "2|running");
	instance_answers(fixture, 2, WAIT(1, "a"));
	instance_answers(fixture, 2, "{'op':'fail','error':'no','unread':[1]}");
	assert_tells(fixture, COUNTED, "");
	asks(fixture, &ENTRY_CONTROL(.instance = 2, .action = CONTROL_DELETE));
	assert_tells(fixture, COUNTED, "Main|2");
}

static void a_stored_limit_by_without_a_limit_still_loads(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_SETTLED_ENDS - 1;
	registers(fixture, "process Mail(to: Text) -> () { limit_by = to }");
	fixture->version = FEATURE_SETTLED_ENDS;
	function_starts(fixture);
	machine_fixture_reload(fixture);
	assert_non_null(registry_find(machine_registry(fixture->machine), SLICE("Mail"), 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_signal_with_a_start_moves_on_until_it_is_received),
		MACHINE_TEST(a_signal_that_has_started_an_instance_in_vain_is_reported),
		MACHINE_TEST(a_failure_keeps_its_signals_and_a_fork_takes_them),
		MACHINE_TEST(completion_reports_and_counts_each_signal),
		MACHINE_TEST(a_cancellation_reports_each_signal),
		MACHINE_TEST(a_retry_that_repeats_the_work_of_a_child_needs_force),
		MACHINE_TEST(an_older_cluster_neither_moves_nor_reports_a_signal),
		MACHINE_TEST(an_open_wait_refuses_a_value_of_another_type),
		MACHINE_TEST(an_unread_signal_returns_to_the_front_once),
		MACHINE_TEST(a_refused_send_is_unhandled_and_a_detached_start_is_done),
		MACHINE_TEST(a_child_with_a_used_key_and_other_arguments_is_refused),
		MACHINE_TEST(a_fork_of_a_handled_failure_needs_force),
		MACHINE_TEST(a_fork_of_an_unfinished_function_needs_force),
		MACHINE_TEST(a_fork_that_repeats_a_step_needs_force_or_an_operation),
		MACHINE_TEST(a_fork_that_repeats_the_step_of_a_child_needs_force),
		MACHINE_TEST(a_cancellation_ends_a_failed_instance_and_its_children_for_good),
		MACHINE_TEST(the_cancellation_of_an_origin_names_its_fork),
		MACHINE_TEST(an_older_cluster_forks_any_function_and_cancels_no_failed_one),
		MACHINE_TEST(a_retry_repeats_the_failure_that_ended_the_function),
		MACHINE_TEST(a_forced_retry_takes_the_handlers_out_of_the_journal),
		MACHINE_TEST(a_retry_replaces_a_keyed_child_that_has_compensated),
		MACHINE_TEST(a_retry_that_would_await_a_failed_instance_again_is_refused),
		MACHINE_TEST(deleting_a_failed_instance_reports_its_signals_unless_a_fork_has_them),
		MACHINE_TEST(a_stored_limit_by_without_a_limit_still_loads),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
