/* Instances that were started with `keep_going`. Every test also runs with the instance rebuilt from the catalog before each
 * command, as after a restart. */
#include "machine_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define OPEN "SELECT process || coalesce(args ->> 'n', '') FROM pi_call WHERE returned_ms IS NULL ORDER BY 1"
#define OUTCOME "SELECT state, coalesce(result, error) FROM pi_instance ORDER BY id DESC LIMIT 1"
#define STATE "SELECT state FROM pi_instance"

static struct machine_fixture *running(void **state, const char *body)
{
	char source[1024];
	snprintf(source, sizeof source,
	         "type N = Number\n"
	         "process A(n: N) -> N { retries = 0 }\n"
	         "process B(n: N) -> N { retries = 0 }\n"
	         "process Undo(n: N) -> () { retries = 0 }\n"
	         "workflow Both(n: N) -> N { B(A(n)) }\n"
	         "workflow Main() -> N { %s }",
	         body);
	struct machine_fixture *fixture = *state;
	registers(fixture, source);
	if (fixture->answer.code != 0)
		fail_msg("%s", buffer_string(&fixture->text));
	Log__Entry start = ENTRY_START(.process = BYTES("Main"), .args = BYTES("{}"),
	                               .reuse = BYTES("{\"keep_going\":true}"));
	machine_fixture_apply(fixture, &start);
	return fixture;
}

/* An open call is named by its process and its argument, such as "A1". */
static uint32_t ref_of(struct machine_fixture *fixture, const char *call)
{
	char sql[160];
	snprintf(sql, sizeof sql,
	         "SELECT ref FROM pi_call WHERE returned_ms IS NULL AND process || (args ->> 'n') = '%s'", call);
	uint32_t ref = (uint32_t)strtoul(tells(fixture, sql), NULL, 10);
	if (ref == 0)
		fail_msg("%s is not among the open calls %s", call, tells(fixture, OPEN));
	return ref;
}

static void breaks(struct machine_fixture *fixture, const char *call)
{
	uint32_t ref = ref_of(fixture, call);
	fails(fixture, 1, ref, assigns(fixture, 1, ref), "no");
}

/* The call returns its argument. */
static void works(struct machine_fixture *fixture, const char *call)
{
	completes(fixture, 1, ref_of(fixture, call), call[0] == 'U' ? "null" : call + 1);
}

static void independent_steps_finish_and_the_error_names_each_failure(void **state)
{
	struct machine_fixture *fixture = running(state, "Both(1) + Both(2) + Both(3) + (A(4) after sleep(1s))");
	breaks(fixture, "A1");
	works(fixture, "A2");
	breaks(fixture, "B2");
	works(fixture, "A3");
	works(fixture, "B3");
	passes(fixture, 1000);
	assert_tells(fixture, STATE, "running");
	works(fixture, "A4");
	assert_tells(fixture, OUTCOME, "failed|A (call 2) failed: no\nB (call 5) failed: no");
	retries(fixture, 1);
	assert_tells(fixture, OPEN, "A1,B2");
	works(fixture, "A1");
	works(fixture, "B2");
	works(fixture, "B1");
	assert_tells(fixture, OUTCOME, "completed|10");
}

static void an_older_cluster_fails_at_once(void **state)
{
	((struct machine_fixture *)*state)->version = FEATURE_KEEP_GOING - 1;
	struct machine_fixture *fixture = running(state, "A(1) + A(2)");
	breaks(fixture, "A1");
	assert_tells(fixture, STATE, "failed");
}

static void an_unused_failure_fails_the_instance(void **state)
{
	struct machine_fixture *fixture = running(state, "_ = A(1)  A(2)");
	breaks(fixture, "A1");
	works(fixture, "A2");
	assert_tells(fixture, OUTCOME, "failed|A (call 1) failed: no");
}

static void a_failed_expression_is_held_too(void **state)
{
	struct machine_fixture *fixture = running(state, "sum(each n in [0, 1] limit 1 { A([7][1 - n]) })");
	works(fixture, "A7");
	assert_non_null(strstr(tells(fixture, OUTCOME), "failed|Main failed: index 1 is out of range"));
	retries(fixture, 1);
	assert_non_null(strstr(tells(fixture, OUTCOME), "failed|Main failed: index 1 is out of range"));
}

static void a_failed_item_frees_its_place_when_its_other_steps_end(void **state)
{
	struct machine_fixture *fixture = running(state, "sum(each n in range(3) limit 1 { A(n) + B(n) })");
	breaks(fixture, "A0");
	assert_tells(fixture, OPEN, "B0");
	works(fixture, "B0");
	assert_tells(fixture, OPEN, "A1,B1");
}

/* Each body needs `x`, which two items never get. Also the retry keeps to both limits. */
static void check_dependent_items(void **state, const char *body)
{
	char source[256];
	snprintf(source, sizeof source, "xs = each n in range(4) limit 1 { A(n) }  sum(each x in xs limit 1 { %s })",
	         body);
	struct machine_fixture *fixture = running(state, source);
	const char *steps = "SELECT process || (args ->> 'n') FROM pi_call WHERE state = 'ready' ORDER BY 1";
	breaks(fixture, "A0");
	breaks(fixture, "A1");
	works(fixture, "A2");
	works(fixture, "A3");
	assert_tells(fixture, steps, "B2");
	works(fixture, "B2");
	works(fixture, "B3");
	assert_tells(fixture, STATE, "failed");
	retries(fixture, 1);
	assert_tells(fixture, steps, "A0");
	works(fixture, "A0");
	works(fixture, "A1");
	assert_tells(fixture, steps, "B0");
	works(fixture, "B0");
	works(fixture, "B1");
	assert_tells(fixture, OUTCOME, "completed|6");
}

static void an_item_that_needs_a_failure_frees_its_place(void **state)
{
	check_dependent_items(state, "B(x)");
}

static void so_does_one_that_branches_on_it(void **state)
{
	check_dependent_items(state, "y = if x < 9 { {a: [x]} } else { {a: [0]} }  sum(each z in y.a { B(z) })");
}

static void so_does_one_with_try(void **state)
{
	check_dependent_items(state, "try B(sum([x, 0])) else _ -> 9");
}

static void so_does_one_with_a_timeout(void **state)
{
	check_dependent_items(state, "race { y = B(x) -> y\n sleep(1h) -> 9 }");
}

static void many_lost_items_neither_hide_nor_hasten_the_others(void **state)
{
	struct machine_fixture *fixture = running(
		state, "a = A(0)  sum(each n in range(100) limit 1 { if n < 97 { a } else { B(n) } })");
	breaks(fixture, "A0");
	assert_tells(fixture, OPEN, "B97");
	works(fixture, "B97");
	assert_tells(fixture, OPEN, "B98");
	works(fixture, "B98");
	works(fixture, "B99");
	retries(fixture, 1);
	works(fixture, "A0");
	assert_tells(fixture, OUTCOME, "completed|294");
}

static void a_fork_repeats_the_failed_steps_and_keeps_going(void **state)
{
	struct machine_fixture *fixture = running(state, "sum(each n in range(2) limit 1 { A(n) })");
	breaks(fixture, "A0");
	breaks(fixture, "A1");
	machine_fixture_apply(fixture, &ENTRY_FORK(.instance = 1, .from_ref = 2));
	assert_tells(fixture, OPEN, "A1");
	fails(fixture, 2, 2, assigns(fixture, 2, 2), "again");
	completes(fixture, 2, 1, "0");
	assert_tells(fixture, OUTCOME, "failed|A (call 2) failed: again");
}

static void a_retry_can_fail_again(void **state)
{
	struct machine_fixture *fixture = running(state, "sum(each n in range(2) limit 1 { A(n) })");
	breaks(fixture, "A0");
	breaks(fixture, "A1");
	retries(fixture, 1);
	breaks(fixture, "A0");
	works(fixture, "A1");
	assert_tells(fixture, OUTCOME, "failed|A (call 1) failed: no");
	retries(fixture, 1);
	works(fixture, "A0");
	assert_tells(fixture, OUTCOME, "completed|1");
	assert_tells(fixture, "SELECT attempts FROM pi_call ORDER BY ref", "3,2");
}

static void try_and_race_take_their_failures_at_once(void **state)
{
	struct machine_fixture *fixture = running(
		state, "(try A(1) + A(2) else _ -> 10) + (race { x = A(3) -> x\n y = A(4) -> y })");
	breaks(fixture, "A1");
	assert_tells(fixture, OPEN, "A3,A4");
	breaks(fixture, "A3");
	works(fixture, "A4");
	assert_tells(fixture, OUTCOME, "completed|14");
}

static void a_race_without_a_winner_is_held(void **state)
{
	struct machine_fixture *fixture = running(
		state, "sum(each n in range(2) limit 1 { race { x = A(n) -> x\n y = B(n) -> y } })");
	breaks(fixture, "A0");
	breaks(fixture, "B0");
	works(fixture, "A1");
	assert_tells(fixture, OUTCOME, "failed|B (call 2) failed: no");
	retries(fixture, 1);
	assert_int_equal(fixture->answer.code, ERR_CONFLICT);
}

static void a_wait_for_a_signal_does_not_delay_the_failure(void **state)
{
	struct machine_fixture *fixture = running(
		state, "A(1) + A(2) + (signal(\"s\") as N) + (race { x = signal(\"t\") as N -> x\n sleep(1h) -> 0 })");
	breaks(fixture, "A1");
	signals(fixture, 1, "s", "null", "10");
	works(fixture, "A2");
	assert_tells(fixture, STATE, "failed");
	retries(fixture, 1);
	works(fixture, "A1");
	signals(fixture, 1, "t", "null", "100");
	assert_tells(fixture, OUTCOME, "completed|113");
}

static void undos_run_after_the_independent_steps(void **state)
{
	struct machine_fixture *fixture = running(state,
	                                          "a = A(1) undo Undo(a)\n b = A(2) undo Undo(b)\n A(3) + a + B(b)");
	breaks(fixture, "A1");
	works(fixture, "A2");
	breaks(fixture, "A3");
	assert_tells(fixture, OPEN, "B2");
	works(fixture, "B2");
	works(fixture, "Undo2");
	assert_non_null(strstr(tells(fixture, OUTCOME), ") failed: no\nA (call "));
	retries(fixture, 1);
	assert_int_equal(fixture->answer.code, ERR_CONFLICT);
}

static void a_retry_after_the_cleanup_repeats_only_the_failed_steps(void **state)
{
	struct machine_fixture *fixture = running(state, "sum(each n in range(3) limit 1 { A(n) }) finally Undo(9)");
	breaks(fixture, "A0");
	breaks(fixture, "A1");
	works(fixture, "A2");
	works(fixture, "Undo9");
	assert_tells(fixture, OUTCOME, "failed|A (call 1) failed: no\nA (call 2) failed: no");
	retries(fixture, 1);
	assert_tells(fixture, OPEN, "A0");
	works(fixture, "A0");
	works(fixture, "A1");
	works(fixture, "Undo9");
	assert_tells(fixture, OUTCOME, "completed|3");
}

static void a_cancellation_does_not_wait(void **state)
{
	struct machine_fixture *fixture = running(state, "(A(1) + A(2)) finally Undo(9)");
	breaks(fixture, "A1");
	cancels(fixture, 1);
	assert_tells(fixture, OPEN, "Undo9");
	works(fixture, "Undo9");
	assert_tells(fixture, STATE, "cancelled");
}

/* So many results make the instance take checkpoints while it holds failures. */
static void checkpoints_keep_failures_and_places(void **state)
{
	struct machine_fixture *fixture = running(state, "sum(each n in range(2400) limit 1 { A(n) })");
	bool cold = fixture->cold;
	breaks(fixture, "A0");
	breaks(fixture, "A1");
	fixture->cold = false;
	machine_fixture_begin(fixture);
	for (uint32_t ref = 3; ref < 2400; ref++)
		returns(fixture, 1, ref, 1, "1");
	machine_fixture_commit(fixture);
	fixture->cold = cold;
	assert_tells(fixture, "SELECT count(*) FROM pi_checkpoint", "1");
	works(fixture, "A2399");
	assert_tells(fixture, OUTCOME, "failed|A (call 1) failed: no\nA (call 2) failed: no");
	retries(fixture, 1);
	works(fixture, "A0");
	works(fixture, "A1");
	assert_tells(fixture, OUTCOME, "completed|4797");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(independent_steps_finish_and_the_error_names_each_failure),
		MACHINE_TEST(an_older_cluster_fails_at_once),
		MACHINE_TEST(an_unused_failure_fails_the_instance),
		MACHINE_TEST(a_failed_expression_is_held_too),
		MACHINE_TEST(a_failed_item_frees_its_place_when_its_other_steps_end),
		MACHINE_TEST(an_item_that_needs_a_failure_frees_its_place),
		MACHINE_TEST(so_does_one_that_branches_on_it),
		MACHINE_TEST(so_does_one_with_try),
		MACHINE_TEST(so_does_one_with_a_timeout),
		MACHINE_TEST(many_lost_items_neither_hide_nor_hasten_the_others),
		MACHINE_TEST(a_fork_repeats_the_failed_steps_and_keeps_going),
		MACHINE_TEST(a_retry_can_fail_again),
		MACHINE_TEST(try_and_race_take_their_failures_at_once),
		MACHINE_TEST(a_race_without_a_winner_is_held),
		MACHINE_TEST(a_wait_for_a_signal_does_not_delay_the_failure),
		MACHINE_TEST(undos_run_after_the_independent_steps),
		MACHINE_TEST(a_retry_after_the_cleanup_repeats_only_the_failed_steps),
		MACHINE_TEST(a_cancellation_does_not_wait),
		MACHINE_TEST(checkpoints_keep_failures_and_places),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
