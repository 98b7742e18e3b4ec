/* The order in which a workflow function gets signals, timers and its cancellation. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "code_fixture.h"

#include "records/version.h"

static void send(struct machine_fixture *fixture, const char *name, const char *value)
{
	signals(fixture, 1, name, "null", value);
}

static void two_adds_and_a_checkout_arrive(struct machine_fixture *fixture)
{
	function_starts(fixture);
	function_answers(fixture, WAIT(1, "checkout") "," WAIT(2, "add"));
	send(fixture, "add", "1");
	send(fixture, "add", "2");
	send(fixture, "checkout", "3");
}

static void a_signal_does_not_overtake_one_of_another_name(void **state)
{
	two_adds_and_a_checkout_arrive(*state);
	assert_gets(*state, "2=1");
	function_answers(*state, WAIT(3, "add"));
	assert_gets(*state, "3=2");
	function_answers(*state, WAIT(4, "add"));
	assert_gets(*state, "1=3");
}

static void an_older_cluster_applies_signals_as_it_did(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_MESSAGE_ORDER - 1;
	two_adds_and_a_checkout_arrive(fixture);
	function_answers(fixture, WAIT(3, "add"));
	assert_gets(fixture, "1=3 3=2");
}

static void a_race_that_begins_late_gets_the_oldest_signal(void **state)
{
	function_starts(*state);
	send(*state, "add", "1");
	send(*state, "checkout", "2");
	function_answers(*state, WAIT(1, "checkout") "," WAIT(2, "add"));
	assert_gets(*state, "2=1");
	function_answers(*state, CANCEL(1) "," WAIT(3, "checkout") "," WAIT(4, "add"));
	assert_gets(*state, "3=2");
}

static void waits_of_one_name_get_one_signal_each(void **state)
{
	function_starts(*state);
	function_answers(*state, WAIT(1, "add") "," WAIT(2, "add") "," WAIT(3, "add"));
	send(*state, "add", "1");
	send(*state, "add", "2");
	function_answers(*state, CANCEL(2));
	assert_gets(*state, "3=2");
}

static void a_signal_that_no_wait_matches_holds_nothing_back(void **state)
{
	function_starts(*state);
	send(*state, "other", "1");
	function_answers(*state, WAIT(1, "add"));
	send(*state, "add", "2");
	assert_gets(*state, "1=2");
}

static void a_structured_key_is_compared_by_its_value(void **state)
{
	function_starts(*state);
	function_answers(*state, "{'op':'signal','ref':1,'name':'s','key':{'b':[1],'a':2}}");
	signals(*state, 1, "s", "{\"a\": 2, \"b\": [ 1 ]}", "5");
	assert_gets(*state, "1=5");
	signals(*state, 1, "s", "{\"\\u0062\": [2.0], \"a\": \"x\"}", "6");
	assert_tells(*state, "SELECT key FROM signal", "{\"a\":\"x\",\"b\":[2]}");
}

static void a_signal_that_came_in_time_beats_its_timeout(void **state)
{
	function_starts(*state);
	function_answers(*state, WAIT(1, "a") ",{'op':'signal','ref':2,'name':'b','timeout_ms':50}");
	send(*state, "a", "1");
	send(*state, "b", "2");
	passes(*state, 100);
	function_answers(*state, "");
	assert_gets(*state, "2=2");
}

static void a_timer_takes_its_place_among_the_signals(void **state)
{
	function_starts(*state);
	function_answers(*state, WAIT(1, "add") ",{'op':'signal','ref':2,'name':'late','timeout_ms':60},"
	                                        "{'op':'sleep','ref':3,'ms':50}");
	send(*state, "add", "1");
	send(*state, "add", "2");
	passes(*state, 100);
	send(*state, "late", "3");
	send(*state, "add", "4");
	function_answers(*state, WAIT(4, "add"));
	assert_gets(*state, "4=2");
	function_answers(*state, WAIT(5, "add"));
	assert_gets(*state, "3=null 2=timeout");
	function_answers(*state, "");
	assert_gets(*state, "5=4");
}

static void a_cancellation_takes_its_place_among_the_signals(void **state)
{
	function_starts(*state);
	function_answers(*state, WAIT(1, "add"));
	send(*state, "add", "1");
	send(*state, "add", "2");
	cancels(*state, 1);
	send(*state, "add", "3");
	function_answers(*state, WAIT(2, "add"));
	assert_gets(*state, "2=2");
	function_answers(*state, WAIT(3, "add"));
	assert_gets(*state, "cancel");
	function_answers(*state, CANCEL(3) "," WAIT(4, "add"));
	assert_gets(*state, "4=3");
}

static void a_queued_signal_wins_a_race_against_a_quick_run(void **state)
{
	function_starts(*state);
	send(*state, "stop", "1");
	function_answers(*state, "{'op':'run','ref':1,'name':'r','output':0}," WAIT(2, "stop"));
	assert_gets(*state, "2=1 1=0");
}

static void a_function_that_is_always_busy_still_gets_its_signal(void **state)
{
	function_starts(*state);
	function_answers(*state, WAIT(1, "stop") ",{'op':'call','ref':2,'name':'Step'},"
	                                         "{'op':'call','ref':3,'name':'Step'},"
	                                         "{'op':'call','ref':4,'name':'Step'}");
	completes(*state, 1, 2, "0");
	send(*state, "stop", "1");
	completes(*state, 1, 3, "0");
	function_answers(*state, "");
	completes(*state, 1, 4, "0");
	function_answers(*state, "");
	assert_gets(*state, "4=0 1=1");
}

static void a_limit_keeps_the_result_of_a_run_in_the_same_answer(void **state)
{
	struct buffer commands = BUFFER_EMPTY;
	sets(*state, "value_max", "1024");
	function_starts(*state);
	buffer_format(&commands, "{'op':'run','ref':1,'name':'r','output':7},{'op':'publish','name':'p','value':'%*s'}",
	              2000, "");
	function_answers(*state, buffer_string(&commands));
	assert_tells(*state, "SELECT i.state, c.result FROM pi_instance i, pi_call c", "failed|7");
	buffer_finish(&commands);
}

static void the_order_survives_a_retry(void **state)
{
	two_adds_and_a_checkout_arrive(*state);
	function_answers(*state, "{'op':'fail','error':'a bug'}");
	retries(*state, 1);
	assert_gets(*state, "2=1");
	function_answers(*state, WAIT(3, "add"));
	assert_gets(*state, "3=2");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_signal_does_not_overtake_one_of_another_name),
		MACHINE_TEST(an_older_cluster_applies_signals_as_it_did),
		MACHINE_TEST(a_race_that_begins_late_gets_the_oldest_signal),
		MACHINE_TEST(waits_of_one_name_get_one_signal_each),
		MACHINE_TEST(a_signal_that_no_wait_matches_holds_nothing_back),
		MACHINE_TEST(a_structured_key_is_compared_by_its_value),
		MACHINE_TEST(a_signal_that_came_in_time_beats_its_timeout),
		MACHINE_TEST(a_timer_takes_its_place_among_the_signals),
		MACHINE_TEST(a_cancellation_takes_its_place_among_the_signals),
		MACHINE_TEST(a_queued_signal_wins_a_race_against_a_quick_run),
		MACHINE_TEST(a_function_that_is_always_busy_still_gets_its_signal),
		MACHINE_TEST(a_limit_keeps_the_result_of_a_run_in_the_same_answer),
		MACHINE_TEST(the_order_survives_a_retry),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
