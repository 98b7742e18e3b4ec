/* Requests and their replies, redelivery, the operations of a function on other instances, and runs that a cancellation
 * does not wait for. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "code_fixture.h"

#include "coordinator/state/instances/requests.h"
#include "records/version.h"

#include <stdio.h>

#define TRACE "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
#define RETURN "{'op':'return'}"
#define FAIL "{'op':'fail','error':'no','settled':0}"
#define ASK(ref, members) "{'op':'ask','ref':" #ref ",'name':'add'," members "}"
#define assert_requests(fixture, expected)                                                                  \
	assert_tells(fixture,                                                                               \
	             "SELECT instance, state, ifnull(iif(state = 'replied', reply, reply ->> 'type'), '-')" \
	             " FROM request ORDER BY id",                                                           \
	             expected)

static void asks(struct machine_fixture *fixture, uint64_t instance, const char *value)
{
	Log__Entry command = LOG_ENTRY(
		BODY_SIGNAL(.instance = instance, .name = BYTES("add"), .key = BYTES("null"), .value = bytes_of(value)),
		.wants_reply = true);
	machine_fixture_apply(fixture, &command);
}

/* Sends a request or a signal to the Child with the key "k". */
static void sends_with_start(struct machine_fixture *fixture, bool wants_reply, const char *value)
{
	Log__Entry command = LOG_ENTRY(BODY_START(.process = BYTES("Child"), .key = BYTES("k"),
	                                          .args = BYTES("{\"a\":1}"), .priority = -3, .reuse_key = true,
	                                          .signal = BYTES("add"), .signal_value = bytes_of(value)),
	                               .wants_reply = wants_reply, .redeliver = true);
	machine_fixture_apply(fixture, &command);
}

/* Answers with a reply to the newest request that the instance has received, and then with `more`. */
static void replies(struct machine_fixture *fixture, uint64_t instance, const char *members, const char *more)
{
	struct buffer commands = BUFFER_EMPTY;
	buffer_format(&commands, "{'op':'reply','request':%s,%s}%s%s",
	              tells(fixture, "SELECT max(id) FROM request WHERE received"), members, more[0] != '\0' ? "," : "",
	              more);
	instance_answers(fixture, instance, buffer_string(&commands));
	buffer_finish(&commands);
}

/* --- replies --- */

static void requests_and_signals_have_one_order(void **state)
{
	function_starts(*state);
	asks(*state, 1, "1");
	signals(*state, 1, "add", "null", "2");
	asks(*state, 1, "3");
	function_answers(*state, WAIT(1, "add"));
	assert_gets(*state, "1=1");
	assert_non_null(strstr(function_journal(*state), "'value':1,'request':2}"));
	replies(*state, 1, "'value':10", WAIT(2, "add"));
	assert_non_null(strstr(function_journal(*state), "'ref':2,'value':2}"));
	function_answers(*state, WAIT(3, "add"));
	assert_gets(*state, "3=3");
	replies(*state, 1, "'error':'no','type':'Stock'", RETURN);
	assert_requests(*state, "1|replied|10,1|refused|Stock");
}

static void only_the_first_reply_of_the_receiver_counts(void **state)
{
	function_starts(*state);
	starts(*state, "Child", "{}");
	function_answers(*state, WAIT(1, "add") "," WAIT(2, "go"));
	asks(*state, 1, "1");
	replies(*state, 2, "'value':'stranger'", "");
	assert_tells(*state, "SELECT instance FROM pi_history WHERE kind = 'reply_warning'", "2");
	replies(*state, 1, "'value':1", "");
	signals(*state, 1, "go", "null", "0");
	replies(*state, 1, "'value':2", RETURN);
	assert_requests(*state, "1|replied|1");
}

static void a_reply_that_is_too_large_is_a_refusal(void **state)
{
	char members[1100];
	snprintf(members, sizeof members, "'value':'%01024d'", 0);
	sets(*state, "value_max", "1024");
	function_starts(*state);
	function_answers(*state, WAIT(1, "add"));
	asks(*state, 1, "1");
	replies(*state, 1, members, "");
	assert_requests(*state, "1|refused|Limit");
}

static void a_failure_settles_requests_for_good(void **state)
{
	function_starts(*state);
	function_answers(*state, WAIT(1, "add"));
	asks(*state, 1, "1");
	asks(*state, 1, "2");
	function_answers(*state, FAIL);
	assert_non_null(strstr(buffer_string(&((struct machine_fixture *)*state)->effects), "replied 1, replied 1"));
	assert_tells(*state, "SELECT kind FROM pi_history ORDER BY seq DESC LIMIT 1", "failed");
	retries(*state, 1);
	replies(*state, 1, "'value':1", WAIT(2, "add"));
	assert_gets(*state, "");
	assert_requests(*state, "1|unanswered|NoReply,1|unanswered|NotReceived");
	assert_tells(*state, "SELECT count(*) FROM pi_history WHERE kind = 'reply_warning'", "1");
}

static void a_restart_keeps_only_what_was_not_received(void **state)
{
	function_starts(*state);
	function_answers(*state, WAIT(1, "add"));
	asks(*state, 1, "1");
	asks(*state, 1, "2");
	function_answers(*state, WAIT(2, "add"));
	function_answers(*state, CANCEL(2) ",{'op':'restart'}");
	assert_requests(*state, "1|unanswered|NoReply,1|pending|-");
	function_answers(*state, WAIT(4, "add"));
	replies(*state, 1, "'value':2", "");
	assert_requests(*state, "1|unanswered|NoReply,1|replied|2");
}

static void a_flow_replies_when_a_wait_takes_the_request(void **state)
{
	registers(*state, "workflow Two() -> Number { a = signal(\"add\") as Number\n"
	                  "  do { sleep(1s)\n a + (signal(\"add\") as Number) } }");
	starts(*state, "Two", "{}");
	asks(*state, 1, "1");
	asks(*state, 1, "2");
	asks(*state, 1, "3");
	assert_requests(*state, "1|replied|null,1|pending|-,1|pending|-");
	passes(*state, 1000);
	assert_requests(*state, "1|replied|null,1|replied|null,1|unanswered|NotReceived");
}

static void requests_go_with_their_history(void **state)
{
	sets(*state, "retention", "1s");
	function_starts(*state);
	function_answers(*state, WAIT(1, "add"));
	asks(*state, 1, "1");
	asks(*state, 1, "2");
	replies(*state, 1, "'value':1", "{'op':'restart'}");
	idles(*state, 2000);
	expires(*state);
	assert_requests(*state, "1|pending|-");
	function_answers(*state, RETURN);
	idles(*state, 2000);
	expires(*state);
	assert_tells(*state, "SELECT count(*) FROM request", "0");
}

static void an_instance_has_room_for_a_limited_number(void **state)
{
	struct machine_fixture *fixture = *state;
	Log__Entry traced = LOG_ENTRY(
		BODY_SIGNAL(.instance = 1, .name = BYTES("add"), .key = BYTES("null"), .value = BYTES("0")),
		.traceparent = BYTES(TRACE));
	function_starts(fixture);
	machine_fixture_begin(fixture);
	for (int i = 0; i < OPEN_REQUESTS_MAX; i++)
		asks(fixture, 1, "1");
	machine_fixture_commit(fixture);
	machine_fixture_reload(fixture);
	uint64_t seq = last_seq(fixture);
	fixture->session = opens_session(fixture);
	fixture->sequence = 1;
	asks(fixture, 1, "1");
	assert_int_equal(fixture->answer.code, ERR_LIMIT);
	assert_int_equal(last_seq(fixture), seq);
	fixture->session = 0;
	machine_fixture_apply(fixture, &traced);
	assert_int_equal(last_seq(fixture), seq + 1);
	function_answers(fixture, WAIT(1, "add"));
	replies(fixture, 1, "'value':1", "");
	asks(fixture, 1, "1");
	assert_tells(fixture, "SELECT count(*) FROM request", "10001");
}

/* --- redelivery --- */

static void what_was_not_received_goes_to_a_new_instance_once(void **state)
{
	function_starts(*state);
	sends_with_start(*state, true, "1");
	sends_with_start(*state, false, "2");
	sends_with_start(*state, true, "3");
	instance_answers(*state, 2, WAIT(1, "add"));
	instance_answers(*state, 2, CANCEL(1) "," RETURN);
	assert_tells(*state, "SELECT key, args, priority FROM pi_instance WHERE id = 3", "k|{\"a\":1}|-3");
	assert_tells(*state, "SELECT instance, value FROM signal ORDER BY seq", "3|1,3|2,3|3");
	instance_answers(*state, 3, WAIT(1, "add"));
	replies(*state, 3, "'value':1", RETURN);
	assert_requests(*state, "3|replied|1,3|pending|-,3|unanswered|NotReceived");
	assert_tells(*state, "SELECT instance, value FROM signal", "3|2");
	assert_tells(*state, "SELECT max(id) FROM pi_instance", "3");
}

#define assert_unhandled(fixture, events, completed)                                                                \
	assert_tells(fixture, "SELECT instance, detail ->> 'name' FROM pi_history WHERE kind = 'signal_unhandled'", \
	             events);                                                                                       \
	assert_tells(fixture, "SELECT process, instance FROM unhandled_signal", completed)

static void a_signal_that_is_left_over_twice_is_reported(void **state)
{
	function_starts(*state);
	sends_with_start(*state, false, "1");
	instance_answers(*state, 2, RETURN);
	assert_unhandled(*state, "", "");
	instance_answers(*state, 3, FAIL);
	assert_unhandled(*state, "3|add", "");
	sends_with_start(*state, false, "2");
	instance_answers(*state, 4, RETURN);
	signals(*state, 5, "plain", "null", "0");
	instance_answers(*state, 5, RETURN);
	assert_unhandled(*state, "3|add,5|add,5|plain", "Child|5");
	assert_tells(*state, "SELECT max(id) FROM pi_instance", "5");
}

static void a_redelivery_that_fails_is_reported(void **state)
{
	function_starts(*state);
	sends_with_start(*state, false, "1");
	char large[1100];
	snprintf(large, sizeof large, "\"%01024d\"", 0);
	sends_with_start(*state, false, large);
	sets(*state, "value_max", "1024");
	instance_answers(*state, 2, RETURN);
	assert_unhandled(*state, "2|add", "Child|2");
	assert_tells(*state, "SELECT kind FROM pi_history WHERE instance = 2 ORDER BY seq DESC LIMIT 3",
	             "result,signal_unhandled,redelivered");
}

static void a_dropped_signal_is_reported_at_once(void **state)
{
	function_starts(*state);
	function_answers(*state, "{'op':'signal','ref':1,'name':'add','dropped':true}");
	assert_unhandled(*state, "1|add", "Main|1");
	machine_fixture_reload(*state);
	signals(*state, 1, "add", "null", "0");
	function_answers(*state, RETURN);
	assert_unhandled(*state, "1|add", "Main|1");
}

static void a_signal_that_was_received_is_not_redelivered(void **state)
{
	function_starts(*state);
	sends_with_start(*state, false, "1");
	instance_answers(*state, 2, WAIT(1, "add"));
	instance_answers(*state, 2, RETURN);
	assert_tells(*state, "SELECT max(id) FROM pi_instance", "2");
}

static void a_failed_instance_remembers_the_key_that_a_redelivery_took(void **state)
{
	function_starts(*state);
	sends_with_start(*state, true, "1");
	instance_answers(*state, 2, FAIL);
	instance_answers(*state, 3, RETURN);
	retries(*state, 2);
	assert_tells(*state, "SELECT id FROM pi_instance WHERE key = 'k'", "2");
}

/* --- functions among themselves --- */

static void a_function_asks_by_key_and_with_a_start(void **state)
{
	function_starts(*state);
	function_answers(*state, ASK(1, "'instance_key':'k'") "," ASK(2, "'instance_key':'k','workflow':'Child'"));
	assert_gets(*state, "1=not_found");
	function_answers(*state, ASK(3, "'instance_key':'k'") "," ASK(4, "'instance':2,'timeout_ms':10") "," ASK(
					 5, "'instance':2"));
	instance_answers(*state, 2, WAIT(1, "add"));
	replies(*state, 2, "'value':'yes'", WAIT(2, "add"));
	assert_gets(*state, "2='yes'");
	replies(*state, 2, "'error':'sold out','type':'Stock','details':[1]", "");
	passes(*state, 10);
	cancels(*state, 2);
	instance_answers(*state, 2, "{'op':'cancelled'}");
	function_answers(*state, "");
	assert_gets(*state, "3=refused 4=timeout 5=unanswered");
	assert_non_null(strstr(function_journal(*state), "'message':'sold out','type':'Stock','details':[1]}"));
	assert_tells(*state, "SELECT count(*) FROM timer", "0");
}

static void a_retry_does_not_ask_twice(void **state)
{
	function_starts(*state);
	function_answers(*state, ASK(1, "'instance_key':'k','workflow':'Child'") "," WAIT(2, "go"));
	signals(*state, 1, "go", "null", "0");
	function_answers(*state, FAIL);
	instance_answers(*state, 2, WAIT(1, "add"));
	replies(*state, 2, "'value':5", "");
	retries(*state, 1);
	function_answers(*state, "");
	assert_gets(*state, "1=5");
	assert_requests(*state, "2|replied|5");
}

static void a_function_awaits_an_instance_without_owning_it(void **state)
{
	function_starts(*state);
	starts_with_key(*state, "Child", "{}", "k");
	function_answers(*state,
	                 "{'op':'await','ref':1,'instance':2}," CANCEL(
				 1) ",{'op':'await','ref':2,'instance':1},"
	                            "{'op':'await','ref':3,'instance':9},{'op':'await','ref':4,'instance_key':'k'}");
	assert_gets(*state, "2=error 3=not_found");
	instance_answers(*state, 2, "{'op':'return','value':7}");
	function_answers(*state, "{'op':'await','ref':5,'instance':2}");
	assert_gets(*state, "4=7");
	function_answers(*state, "");
	assert_gets(*state, "5=7");
}

static void an_older_cluster_knows_none_of_this(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_REQUESTS - 1;
	function_starts(fixture);
	function_answers(fixture, ASK(1, "'instance':1"));
	assert_tells(fixture, "SELECT detail ->> 'message' FROM pi_history WHERE kind = 'blocked'",
	             "a worker's answer is invalid: command 1: unknown op \"ask\"");
}

/* --- runs --- */

static void a_cancellation_waits_only_for_runs_that_must_finish(void **state)
{
	function_starts(*state);
	function_answers(*state,
	                 "{'op':'run','ref':1,'name':'model','interruptible':true},"
	                 "{'op':'run','ref':2,'name':'throttled','rate':'1/h'},{'op':'run','ref':3,'name':'pay'}");
	assigns(*state, 1, 1);
	cancels(*state, 1);
	assert_gets(*state, "");
	completes(*state, 1, 3, "1");
	assert_gets(*state, "3=1 cancel['model']");
}

static void bad_limits_fail_the_run(void **state)
{
	char commands[1400];
	snprintf(commands, sizeof commands,
	         "{'op':'run','ref':1,'name':'a','rate':'fast'},{'op':'run','ref':2,'name':'a','limit_by':1},"
	         "{'op':'run','ref':3,'name':'a','concurrency':1,'limit_by':'%01024d'}",
	         0);
	function_starts(*state);
	function_answers(*state, commands);
	assert_gets(*state, "1=error 2=error 3=limit");
	function_answers(*state, "{'op':'run','ref':4,'name':'a','concurrency':1,'output':1}");
	assert_tells(*state, "SELECT detail ->> 'reason' FROM pi_history WHERE kind = 'blocked'", "invalid");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(requests_and_signals_have_one_order),
		MACHINE_TEST(only_the_first_reply_of_the_receiver_counts),
		MACHINE_TEST(a_reply_that_is_too_large_is_a_refusal),
		MACHINE_TEST(a_failure_settles_requests_for_good),
		MACHINE_TEST(a_restart_keeps_only_what_was_not_received),
		MACHINE_TEST(a_flow_replies_when_a_wait_takes_the_request),
		MACHINE_TEST(requests_go_with_their_history),
		cmocka_unit_test_setup_teardown(an_instance_has_room_for_a_limited_number, machine_setup,
	                                        machine_teardown),
		MACHINE_TEST(what_was_not_received_goes_to_a_new_instance_once),
		MACHINE_TEST(a_signal_that_is_left_over_twice_is_reported),
		MACHINE_TEST(a_redelivery_that_fails_is_reported),
		MACHINE_TEST(a_dropped_signal_is_reported_at_once),
		MACHINE_TEST(a_signal_that_was_received_is_not_redelivered),
		MACHINE_TEST(a_failed_instance_remembers_the_key_that_a_redelivery_took),
		MACHINE_TEST(a_function_asks_by_key_and_with_a_start),
		MACHINE_TEST(a_retry_does_not_ask_twice),
		MACHINE_TEST(a_function_awaits_an_instance_without_owning_it),
		MACHINE_TEST(an_older_cluster_knows_none_of_this),
		MACHINE_TEST(a_cancellation_waits_only_for_runs_that_must_finish),
		MACHINE_TEST(bad_limits_fail_the_run),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
