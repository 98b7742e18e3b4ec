/* try, race, undo, fail, with and @latest in the state machine. Every test also runs with the instance rebuilt from the
 * catalog before each command. */
#include "machine_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define CALLS "SELECT process, state FROM pi_call ORDER BY ref"
#define OUTCOME "SELECT state, coalesce(result, error) FROM pi_instance"

/* Starts a workflow with this body as instance 1. */
static struct machine_fixture *running(void **state, const char *body)
{
	char source[1024];
	snprintf(source, sizeof source,
	         "type N = Number\n"
	         "process A() -> N { retries = 0 }\n"
	         "process B() -> N { retries = 0 }\n"
	         "process Again() -> N { retries = 3 }\n"
	         "process Undo(n: N) -> () { retries = 0 }\n"
	         "workflow Main() -> N { %s }",
	         body);
	struct machine_fixture *fixture = *state;
	registers(fixture, source);
	if (fixture->answer.code != 0)
		fail_msg("%s", buffer_string(&fixture->text));
	starts(fixture, "Main", "{}");
	return fixture;
}

static void breaks(struct machine_fixture *fixture, uint32_t ref, const char *message)
{
	fails(fixture, 1, ref, assigns(fixture, 1, ref), message);
}

/* The only open call is this undo; it returns. */
static void undoes(struct machine_fixture *fixture, uint32_t ref, int n)
{
	char expected[64];
	snprintf(expected, sizeof expected, "%u|Undo|{\"n\":%d}", ref, n);
	assert_tells(fixture, "SELECT ref, process, args FROM pi_call WHERE returned_ms IS NULL", expected);
	completes(fixture, 1, ref, "null");
}

/* --- try --- */

static void try_catches_a_call_after_its_retries(void **state)
{
	struct machine_fixture *fixture = running(
		state, "try Again() with { retries = 1 } else f -> fail f\"{f.process} {f.cause} {f.message}\"");
	breaks(fixture, 1, "first");
	assert_tells(fixture, "SELECT state, version FROM pi_call", "backoff|1");
	passes(fixture, 1000);
	times_out(fixture, 1, 1, assigns(fixture, 1, 1));
	assert_tells(fixture, OUTCOME, "failed|Main failed: Again timeout late");
}

static void a_failed_scope_awaits_what_runs_and_drops_the_rest(void **state)
{
	struct machine_fixture *fixture = running(state, "try A() + Again() + Again() + B() + (1 after sleep(1h)) + "
	                                                 "(signal(\"s\") as N) else f -> len(f.message)");
	uint64_t runs = assigns(fixture, 1, 2);
	breaks(fixture, 3, "waits for its retry");
	breaks(fixture, 1, "first");
	assert_tells(fixture, CALLS, "A|failed,Again|running,Again|cancelled,B|cancelled,sleep|cancelled,s|cancelled");
	assert_tells(fixture, "SELECT count(*) FROM timer", "0");
	fails(fixture, 1, 2, runs, "the second is not retried");
	assert_tells(fixture, OUTCOME, "completed|5");
}

static void try_yields_only_when_no_call_in_it_is_open(void **state)
{
	struct machine_fixture *fixture = running(state, "x = try { _ = A()  1 } else _ -> 2  (B() + x) after x");
	breaks(fixture, 1, "late");
	completes(fixture, 1, 2, "10");
	assert_tells(fixture, OUTCOME, "completed|12");
}

static void a_failure_outside_is_not_caught_and_can_be_retried(void **state)
{
	struct machine_fixture *fixture = running(
		state, "a = A()  (try B() else _ -> 100) + (try Again() with { retries = 0 } + a else _ -> 1000)");
	breaks(fixture, 2, "caught");
	breaks(fixture, 1, "outside");
	assert_tells(fixture, OUTCOME, "failed|A (call 1) failed: outside");
	retries(fixture, 1);
	assert_tells(fixture, CALLS, "A|ready,B|failed,Again|ready");
	completes(fixture, 1, 1, "1");
	breaks(fixture, 3, "still without retries");
	assert_tells(fixture, OUTCOME, "completed|1100");
}

static void fail_without_scopes_awaits_what_runs(void **state)
{
	struct machine_fixture *fixture = running(state, "B() + 1 / A()");
	uint64_t runs = assigns(fixture, 1, 1);
	completes(fixture, 1, 2, "0");
	assert_tells(fixture, "SELECT state FROM pi_instance", "running");
	returns(fixture, 1, 1, runs, "1");
	assert_tells(fixture, OUTCOME, "failed|Main failed: division by zero in `1 / A()`");
	retries(fixture, 1);
	assert_tells(fixture, OUTCOME, "failed|Main failed: division by zero in `1 / A()`");
}

/* --- undo --- */

static void undos_run_newest_first_and_only_for_calls_that_returned(void **state)
{
	struct machine_fixture *fixture = running(state, "try { a = A() undo Undo(a)  b = A() undo Undo(b)\n"
	                                                 "  c = try { d = A() undo Undo(d)  d } else _ -> 0\n"
	                                                 "  e = A() undo Undo(e)  a + b + c + e + B() } else _ -> -1");
	assert_tells(fixture, CALLS, "B|ready,A|ready,A|ready,A|ready,A|ready");
	completes(fixture, 1, 3, "30");
	completes(fixture, 1, 5, "50");
	uint64_t returns_late = assigns(fixture, 1, 2);
	uint64_t fails_late = assigns(fixture, 1, 4);
	breaks(fixture, 1, "no");
	returns(fixture, 1, 2, returns_late, "20");
	fails(fixture, 1, 4, fails_late, "no");
	undoes(fixture, 6, 20);
	undoes(fixture, 7, 50);
	undoes(fixture, 8, 30);
	assert_tells(fixture, OUTCOME, "completed|-1");
}

static void undos_are_discarded_when_the_instance_completes(void **state)
{
	struct machine_fixture *fixture = running(state, "a = A() undo Undo(a)  a");
	completes(fixture, 1, 1, "1");
	assert_tells(fixture, CALLS, "A|done");
	assert_tells(fixture, OUTCOME, "completed|1");
}

static void a_binding_waits_for_what_its_undo_needs(void **state)
{
	struct machine_fixture *fixture = running(state, "b = B()  a = A() + 1 undo Undo(a * b)  Again() after a");
	assert_tells(fixture, CALLS, "B|ready");
	completes(fixture, 1, 1, "10");
	uint64_t runs = assigns(fixture, 1, 2);
	cancels(fixture, 1);
	returns(fixture, 1, 2, runs, "2");
	undoes(fixture, 3, 30);
	assert_tells(fixture, OUTCOME, "cancelled|cancelled");
}

static void the_leader_decides_whether_a_ready_call_with_an_undo_has_started(void **state)
{
	struct machine_fixture *fixture = running(state, "a = A() undo Undo(a)  b = A() undo Undo(b)  a + b + B()");
	breaks(fixture, 1, "no");
	assert_tells(fixture, CALLS, "B|failed,A|ready,A|ready");
	uint64_t dispatched = assigns(fixture, 1, 2);
	assert_false(call_is_unwanted(machine_call(fixture->machine, 1, 2)));
	assert_true(call_is_unwanted(machine_call(fixture->machine, 1, 3)));
	fails_to_start(fixture, 1, 3, attempt_after(0, fixture->term));
	returns(fixture, 1, 2, dispatched, "7");
	undoes(fixture, 4, 7);
	assert_tells(fixture, CALLS, "B|failed,A|done,A|cancelled,Undo|done");
	assert_tells(fixture, OUTCOME, "failed|B (call 1) failed: no");
	retries(fixture, 1);
	assert_int_equal(fixture->answer.code, ERR_CONFLICT);
	assert_tells(fixture, OUTCOME, "failed|B (call 1) failed: no");
}

static void a_saga_that_fails_before_anything_is_to_be_undone_can_be_retried(void **state)
{
	struct machine_fixture *fixture = running(state, "a = A() undo Undo(a)  b = B() after a undo Undo(b)  b");
	breaks(fixture, 1, "no");
	retries(fixture, 1);
	completes(fixture, 1, 1, "1");
	completes(fixture, 1, 2, "2");
	assert_tells(fixture, OUTCOME, "completed|2");
}

static void a_failed_undo_is_not_caught_and_can_be_retried(void **state)
{
	struct machine_fixture *fixture = running(
		state, "a = A() undo Undo(a)\n"
		       "try { b = A() after a undo Undo(b)  c = A() after b undo Undo(c)  B() after c } else _ -> 0");
	completes(fixture, 1, 1, "1");
	completes(fixture, 1, 2, "2");
	completes(fixture, 1, 3, "3");
	breaks(fixture, 4, "sold out");
	breaks(fixture, 5, "offline");
	undoes(fixture, 6, 2);
	undoes(fixture, 7, 1);
	assert_tells(
		fixture, OUTCOME,
		"failed|an undo failed: Undo (call 5) failed: offline; it ran because B (call 4) failed: sold out");
	retries(fixture, 1);
	undoes(fixture, 8, 3);
	assert_tells(fixture, OUTCOME, "failed|B (call 4) failed: sold out");
}

static void cancel_kills_calls_and_runs_undos(void **state)
{
	struct machine_fixture *fixture = running(state, "try { a = A() undo Undo(a)  B() after a } else _ -> 0");
	completes(fixture, 1, 1, "1");
	assigns(fixture, 1, 2);
	cancels(fixture, 1);
	assert_non_null(strstr(buffer_string(&fixture->effects), "abandoned 1/2"));
	cancels(fixture, 1);
	assert_int_equal(fixture->answer.code, 0);
	breaks(fixture, 3, "offline");
	assert_tells(fixture, "SELECT state FROM pi_instance", "failed");
	retries(fixture, 1);
	undoes(fixture, 4, 1);
	assert_tells(fixture, OUTCOME, "cancelled|cancelled");
}

static void a_runaway_runs_the_undos(void **state)
{
	registers(*state, "workflow Spin() -> Number { if true { Spin() } else { 0 } }");
	struct machine_fixture *fixture = running(state, "a = A() undo Undo(a)  try Spin() after a else _ -> 0");
	completes(fixture, 1, 1, "1");
	undoes(fixture, 2, 1);
	assert_tells(fixture, OUTCOME, "failed|Main failed: too many reductions in one step (setting reductions_max)");
}

/* --- race --- */

static void the_first_result_wins_and_the_losers_are_cancelled(void **state)
{
	struct machine_fixture *fixture = running(
		state,
		"race { a = A() -> a  b = B() -> b + 100  c = { x = A() undo Undo(x)  x } -> c  sleep(1h) -> 0 }");
	uint64_t first = assigns(fixture, 1, 1);
	uint64_t second = assigns(fixture, 1, 2);
	uint64_t undoable = assigns(fixture, 1, 4);
	const Log__Returned both[] = {LOG_RETURNED(.ref = 2, .attempt = second, .value = BYTES("2")),
	                              LOG_RETURNED(.ref = 1, .attempt = first, .value = BYTES("1"))};
	results(fixture, 1, both, 2);
	assert_tells(fixture, CALLS, "A|cancelled,B|done,sleep|cancelled,A|running");
	returns(fixture, 1, 4, undoable, "4");
	undoes(fixture, 5, 4);
	assert_tells(fixture, OUTCOME, "completed|102");
}

static void a_race_fails_when_only_sleeps_remain(void **state)
{
	struct machine_fixture *fixture = running(state, "race { a = A() -> a  b = B() -> b  sleep(1h) -> 0 }");
	breaks(fixture, 2, "first");
	assert_tells(fixture, CALLS, "A|ready,B|failed,sleep|running");
	breaks(fixture, 1, "last");
	assert_tells(fixture, OUTCOME, "failed|A (call 1) failed: last");
}

static void the_oldest_signal_wins_and_the_others_stay_queued(void **state)
{
	struct machine_fixture *fixture = running(
		state, "x = (race { a = signal(\"a\") -> a  b = signal(\"b\") -> b }) after A() as N\n"
		       "x * 100 + (signal(\"a\") * 10 + signal(\"b\")) after x");
	signals(fixture, 1, "b", "null", "1");
	signals(fixture, 1, "a", "null", "2");
	signals(fixture, 1, "b", "null", "3");
	completes(fixture, 1, 1, "0");
	assert_tells(fixture, OUTCOME, "completed|123");
}

static void race_each_starts_the_next_element_when_one_fails(void **state)
{
	struct machine_fixture *fixture = running(state, "race each n in range(10000) limit 2 { A() + n }");
	breaks(fixture, 1, "no");
	completes(fixture, 1, 3, "100");
	assert_tells(fixture, CALLS, "A|failed,A|cancelled,A|done");
	assert_tells(fixture, OUTCOME, "completed|102");
}

static void a_scope_does_not_wait_for_a_value_that_it_no_longer_needs(void **state)
{
	struct machine_fixture *fixture = running(
		state, "a = A()  x = try race { n = a -> n  sleep(1s) -> 5 } else _ -> 0  B() after x");
	passes(fixture, 1000);
	assert_tells(fixture, CALLS, "A|ready,sleep|done,B|ready");
}

/* --- versions and limits --- */

static void latest_calls_the_newest_version_with_the_same_signature(void **state)
{
	struct machine_fixture *fixture = running(state, "(A@latest() with { retries = 1 } + A()) after B()");
	registers(fixture, "process A() -> Number { retries = 0  backoff = 1m }");
	registers(fixture, "process A() -> Text");
	completes(fixture, 1, 1, "0");
	assert_tells(fixture, "SELECT version FROM pi_call WHERE process = 'A'", "2,1");
	breaks(fixture, 2, "no");
	passes(fixture, 50000);
	assert_tells(fixture, "SELECT state FROM pi_call WHERE ref = 2", "backoff");
}

static void a_caught_limit_stays_caught_after_a_retry_under_higher_limits(void **state)
{
	sets(*state, "value_max", "1024");
	sets(*state, "reductions_max", "100");
	registers(*state, "workflow Count(n: Number) -> Number { if n > 0 { Count(n - 1) } else { 0 } }");
	struct machine_fixture *fixture = running(state,
	                                          "n = try len(range(1000)) else _ -> A()  Count(n) + B() after n");
	completes(fixture, 1, 1, "100");
	assert_tells(fixture, "SELECT state FROM pi_instance", "failed");
	sets(fixture, "value_max", "100000");
	sets(fixture, "reductions_max", "10000");
	retries_with_more(fixture, 1);
	completes(fixture, 1, 2, "7");
	assert_tells(fixture, OUTCOME, "completed|7");
}

/* Each round opens a call and drops it again, with no event from outside. */
static void dropping_calls_in_a_loop_ends_the_command(void **state)
{
	sets(*state, "value_max", "1024");
	registers(*state, "process Take(a: Json, b: Json) -> Number");
	struct machine_fixture *fixture = running(state, "xs = range(200)  try A() + Take(xs, xs) else _ -> Main()");
	assert_tells(fixture, "SELECT count(*) < 100, sum(state = 'ready') FROM pi_call", "1|1");
}

static void new_syntax_is_refused_until_the_cluster_is_upgraded(void **state)
{
	static const char *const bodies[] = {
		"try A() else _ -> 0",
		"fail \"x\"",
		"a = A() undo A()  a",
		"race { a = A() -> a }",
		"A() with { retries = 1 }",
		"A@latest()",
		"1 + 1",
		"len(f\"\")",
		"if true { 1 } else { 2 }",
		"case 1 { 1 -> 1  _ -> 2 }",
	};
	struct machine_fixture *fixture = *state;
	char source[200];
	fixture->version = 2;
	for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
		snprintf(source, sizeof source, "process A() -> Number  workflow W() -> Number { %s }", bodies[i]);
		registers(fixture, source);
		assert_non_null(strstr(buffer_string(&fixture->text),
		                       "needs state machine version 3, but the cluster runs version 2"));
	}
	registers(fixture, "process P(r: {a: Text}) -> Int { exec = [r.a] }");
	assert_non_null(strstr(buffer_string(&fixture->text), "needs state machine version 3"));
	registers(fixture, "process P() -> Int");
	assert_null(strstr(buffer_string(&fixture->text), "warning"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(try_catches_a_call_after_its_retries),
		MACHINE_TEST(a_failed_scope_awaits_what_runs_and_drops_the_rest),
		MACHINE_TEST(try_yields_only_when_no_call_in_it_is_open),
		MACHINE_TEST(a_failure_outside_is_not_caught_and_can_be_retried),
		MACHINE_TEST(fail_without_scopes_awaits_what_runs),
		MACHINE_TEST(undos_run_newest_first_and_only_for_calls_that_returned),
		MACHINE_TEST(undos_are_discarded_when_the_instance_completes),
		MACHINE_TEST(a_binding_waits_for_what_its_undo_needs),
		MACHINE_TEST(the_leader_decides_whether_a_ready_call_with_an_undo_has_started),
		MACHINE_TEST(a_saga_that_fails_before_anything_is_to_be_undone_can_be_retried),
		MACHINE_TEST(a_failed_undo_is_not_caught_and_can_be_retried),
		MACHINE_TEST(cancel_kills_calls_and_runs_undos),
		MACHINE_TEST(a_runaway_runs_the_undos),
		MACHINE_TEST(the_first_result_wins_and_the_losers_are_cancelled),
		MACHINE_TEST(a_race_fails_when_only_sleeps_remain),
		MACHINE_TEST(the_oldest_signal_wins_and_the_others_stay_queued),
		MACHINE_TEST(race_each_starts_the_next_element_when_one_fails),
		MACHINE_TEST(a_scope_does_not_wait_for_a_value_that_it_no_longer_needs),
		MACHINE_TEST(latest_calls_the_newest_version_with_the_same_signature),
		MACHINE_TEST(a_caught_limit_stays_caught_after_a_retry_under_higher_limits),
		MACHINE_TEST(dropping_calls_in_a_loop_ends_the_command),
		MACHINE_TEST(new_syntax_is_refused_until_the_cluster_is_upgraded),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
