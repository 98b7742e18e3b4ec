/* Forks of .flow instances and of functions. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/random.h"
#include "code_fixture.h"
#include "coordinator/state/functions/code.h"
#include "job_fixture.h"

#include <stdio.h>
#include <stdlib.h>

#define ROUNDS 20

#define FLOWS                                                                  \
	"process A() -> Number { retries = 0 }\n"                              \
	"process B(n: Number) -> Number { retries = 0 }\n"                     \
	"process Undo(n: Number) -> () { retries = 0 }\n"                      \
	"workflow Chain() -> Number { B(B(A())) }\n"                           \
	"workflow Pair() -> Number * Number { (A(), B(7)) }\n"                 \
	"workflow Saga() -> Number { a = A() undo Undo(a)  B(a) }\n"           \
	"workflow Race() -> Number { race { a = A() -> a  b = B(1) -> b } }\n" \
	"workflow Loop(n: Number) -> Number { if n == 0 { 0 } else { Loop(B(n)) } }\n"

#define STATES "SELECT key, state, phase FROM pi_instance ORDER BY id"
#define CALLS_OF(id) "SELECT process, state, args, result FROM pi_call WHERE instance = " #id " ORDER BY ref"
#define assert_said(fixture, part) assert_non_null(strstr(buffer_string(&(fixture)->text), part))
#define RUN(ref, name, rest) "{'op':'run','ref':" #ref ",'name':'" name "'" rest "}"
#define CALL(ref) "{'op':'call','ref':" #ref ",'name':'Step'}"

enum { FORCE = 1, ONCE = 2 };

/* Returns the new instance, or 0 if the fork was refused. */
static uint64_t forks(struct machine_fixture *fixture, uint64_t instance, uint32_t from, int flags)
{
	asks(fixture, &ENTRY_FORK(.instance = instance, .from_ref = from, .force = (flags & FORCE) != 0,
	                          .once = (flags & ONCE) != 0));
	return fixture->answer.code == 0 ? fixture->answer.number : 0;
}

static void breaks(struct machine_fixture *fixture, uint64_t instance, uint32_t ref)
{
	fails_for_good(fixture, instance, ref, assigns(fixture, instance, ref), "broken");
}

static struct machine_fixture *with_flows(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS);
	if (fixture->answer.code != 0)
		fail_msg("%s", buffer_string(&fixture->text));
	return fixture;
}

/* --- .flow instances --- */

static void a_fork_has_the_options_and_the_key_of_a_failed_instance(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	asks(fixture,
	     &ENTRY_START(.process = BYTES("Loop"), .args = BYTES("{\"n\":1}"), .key = BYTES("k"), .queue = BYTES("q"),
	                  .priority = 5, .labels = BYTES("{\"a\":\"1\"}"), .deadline_ms = 1000));
	assert_int_equal(forks(fixture, 1, 0, 0), 2);
	assert_tells(fixture, STATES, "k|running|-,-|running|queued");
	cancels(fixture, 2);
	breaks(fixture, 1, 1);
	assert_int_equal(forks(fixture, 1, 0, 0), 3);
	assert_tells(fixture,
	             "SELECT key, args, queue, priority, name, value, duration_ms, origin FROM pi_instance"
	             " JOIN instance_label AS l ON l.instance = id JOIN instance_deadline AS d ON d.instance = id"
	             " JOIN instance_fork AS f ON f.instance = id WHERE id = 3",
	             "k|{\"n\":1}|q|5|a|1|1000|1");
}

static void a_fork_reuses_the_results_before_a_call(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	starts(fixture, "Chain", "{}");
	completes(fixture, 1, 1, "1");
	completes(fixture, 1, 2, "2");
	completes(fixture, 1, 3, "3");
	assert_int_equal(forks(fixture, 1, 2, 0), 2);
	assert_effects(fixture, "ready 2/2");
	assert_tells(fixture, CALLS_OF(2), "A|done|{}|1,B|ready|{\"n\":1}|-");
	completes(fixture, 2, 2, "20");
	completes(fixture, 2, 3, "30");
	assert_tells(fixture, "SELECT result FROM pi_instance", "3,30");
	assert_int_equal(forks(fixture, 2, 3, 0), 3);
	assert_tells(fixture, CALLS_OF(3), "A|done|{}|1,B|done|{\"n\":1}|20,B|ready|{\"n\":20}|-");
	assert_int_equal(forks(fixture, 1, 4, 0), 0);
	assert_said(fixture, "workflow 1 has no operation 4");
	assert_int_equal(forks(fixture, 9, 0, 0), 0);
}

static void a_parallel_result_is_reused_unless_it_would_win_a_race(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	starts(fixture, "Pair", "{}");
	completes(fixture, 1, 1, "1");
	breaks(fixture, 1, 2);
	assert_int_equal(forks(fixture, 1, 2, 0), 2);
	completes(fixture, 2, 2, "2");
	assert_tells(fixture, "SELECT result FROM pi_instance WHERE id = 2", "[1,2]");
	completes(fixture, starts(fixture, "Race", "{}"), 1, "1");
	assert_int_equal(forks(fixture, 3, 2, 0), 4);
	assert_tells(fixture, CALLS_OF(4), "A|ready|{}|-,B|ready|{\"n\":1}|-");
}

static void undone_results_need_force(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	starts(fixture, "Saga", "{}");
	completes(fixture, 1, 1, "1");
	breaks(fixture, 1, 2);
	completes(fixture, 1, 3, "null");
	assert_int_equal(forks(fixture, 1, 2, 0), 0);
	assert_said(fixture, "may have undone these results: A (1);");
	assert_tells(fixture, STATES, "-|failed|-");
	assert_int_equal(forks(fixture, 1, 1, 0), 2);
	assert_int_equal(forks(fixture, 1, 2, FORCE), 3);
	breaks(fixture, 3, 2);
	assert_tells(fixture, CALLS_OF(3) " DESC LIMIT 1", "Undo|ready|{\"n\":1}|-");
}

static void a_cleanup_after_a_cancellation_cannot_be_reached(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	starts(fixture, "Saga", "{}");
	completes(fixture, 1, 1, "1");
	cancels(fixture, 1);
	assert_int_equal(forks(fixture, 1, 3, FORCE), 0);
	assert_said(fixture, "fork it from an earlier operation");
	assert_int_equal(forks(fixture, 1, 2, FORCE), 2);
}

static void a_fork_passes_the_checkpoints_of_a_long_instance(void **state)
{
	enum { TURNS = 1500 };
	struct machine_fixture *fixture = with_flows(state);
	starts(fixture, "Loop", "{\"n\":1}");
	machine_fixture_begin(fixture);
	for (uint32_t ref = 1; ref <= TURNS; ref++)
		returns(fixture, 1, ref, 1, "1");
	machine_fixture_commit(fixture);
	assert_int_equal(forks(fixture, 1, TURNS, 0), 2);
	assert_tells(fixture, "SELECT count(*), count(DISTINCT step) FROM pi_checkpoint", "2|1");
	machine_fixture_reload(fixture);
	completes(fixture, 2, TURNS, "0");
	assert_tells(fixture, STATES, "-|running|-,-|completed|-");
}

static void a_fork_with_results_waits_in_its_queue(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	asks(fixture, &ENTRY_START(.process = BYTES("Chain"), .args = BYTES("{}"), .queue = BYTES("q")));
	completes(fixture, 1, 1, "1");
	assert_int_equal(forks(fixture, 1, 2, 0), 2);
	assert_effects(fixture, "");
	cancels(fixture, 1);
	asks(fixture, &ENTRY_CONTROL(.instance = 1, .action = CONTROL_DELETE));
	passes(fixture, 1);
	assert_tells(fixture, CALLS_OF(2), "A|done|{}|1,B|ready|{\"n\":1}|-");
}

static void a_fork_takes_the_place_of_a_retry_and_of_a_second_bulk_fork(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	breaks(fixture, starts(fixture, "Chain", "{}"), 1);
	assert_int_equal(forks(fixture, 1, 0, ONCE), 2);
	assert_int_equal(forks(fixture, 1, 0, ONCE), 0);
	retries(fixture, 1);
	assert_said(fixture, "workflow 2 has taken over its work");
	breaks(fixture, 2, 1);
	retries(fixture, 1);
	assert_tells(fixture, STATES, "-|running|-,-|failed|-");
}

static void only_one_of_an_instance_and_its_failed_forks_runs_again(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	breaks(fixture, starts(fixture, "Chain", "{}"), 1);
	breaks(fixture, forks(fixture, 1, 0, 0), 1);
	breaks(fixture, forks(fixture, 1, 0, 0), 1);
	for (uint64_t id = 1; id <= 3; id++)
		retries(fixture, id);
	assert_said(fixture, "workflow 1 has taken over its work");
	assert_int_equal(forks(fixture, 2, 0, ONCE), 0);
	assert_tells(fixture, STATES, "-|running|-,-|failed|-,-|failed|-");
	breaks(fixture, 1, 1);
	assert_int_equal(forks(fixture, 2, 0, ONCE), 4);
	assert_int_equal(forks(fixture, 3, 0, ONCE), 0);
	retries(fixture, 3);
	assert_said(fixture, "workflow 4 has taken over its work");
}

static void a_deliberate_second_run_can_be_retried(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	completes(fixture, starts(fixture, "Loop", "{\"n\":1}"), 1, "0");
	assert_int_equal(forks(fixture, 1, 0, 0), 2);
	breaks(fixture, forks(fixture, 1, 0, 0), 1);
	retries(fixture, 3);
	assert_tells(fixture, STATES, "-|completed|-,-|running|-,-|running|-");
}

/* --- random runs --- */

#define MIXED_FLOWS                                                                                 \
	"process P(n: Number) -> Number { retries = 0 }\n"                                          \
	"process Undo(n: Number) -> () { retries = 0 }\n"                                           \
	"workflow W0() -> [Number] { each n in [1, 2, 3] { P(P(n)) } }\n"                           \
	"workflow W1() -> Number { a = P(1) undo Undo(a)  b = P(2) undo Undo(b)  P(a + b) }\n"      \
	"workflow W2() -> Number { P(race { a = P(P(1)) -> a  sleep(1s) -> 2  b = W1() -> b }) }\n" \
	"workflow W3() -> Number { (try W2() else _ -> P(9)) + (P(3) finally Undo(3)) }\n"          \
	"workflow W4() -> Number { a = P(1) with { retries = 1 }  P(a + (signal(\"go\") as Number)) + P(2) }\n"

/* Ends one open call at random, or lets time pass. Returns false if the instance has finished. */
static bool moves_on(struct machine_fixture *fixture, struct random *random, uint64_t id)
{
	struct running *running;
	struct error error = {0};
	uint32_t ref = 0;
	uint32_t seen = 0;
	assert_int_equal(machine_load(fixture->machine, id, &running, &error), 0);
	for (const struct call *call = running != NULL ? running->calls : NULL; call != NULL; call = call->next) {
		if (call->state == CALL_READY && random_below(random, ++seen) == 0)
			ref = call->ref;
	}
	if (running == NULL)
		return false;
	uint64_t choice = random_below(random, 20);
	if (choice == 0)
		cancels(fixture, id);
	else if (ref == 0 && running->workflow->signal_count != 0 && choice % 2 == 0)
		signals(fixture, id, "go", "null", "5");
	else if (ref == 0 || choice == 1)
		passes(fixture, 2000);
	else if (choice < 5)
		breaks(fixture, id, ref);
	else
		completes(fixture, id, ref,
		          slice_is(machine_call(fixture->machine, id, ref)->name, "P") ? "1" : "null");
	return true;
}

/* The origin is finished or not, and may be a fork itself. Each fork must be readable from the catalog, and must end. */
static void forks_from_any_call_of_random_runs_finish(void **state)
{
	struct machine_fixture *fixture = *state;
	struct random random = {47};
	unsigned accepted = 0;
	char text[100];
	registers(fixture, MIXED_FLOWS);
	if (fixture->answer.code != 0)
		fail_msg("%s", buffer_string(&fixture->text));
	for (unsigned round = 0; round < ROUNDS; round++) {
		snprintf(text, sizeof text, "W%u", round % 5);
		uint64_t id = starts(fixture, text, "{}");
		for (int generation = 0; generation < 3 && id != 0; generation++) {
			for (uint64_t moves = random_below(&random, 12); moves > 0 && moves_on(fixture, &random, id);)
				moves--;
			snprintf(text, sizeof text, "SELECT count(*) FROM pi_call WHERE instance = %llu",
			         (unsigned long long)id);
			uint32_t from = 1 + (uint32_t)random_below(&random, strtoull(tells(fixture, text), NULL, 10));
			uint64_t fork = forks(fixture, id, from, FORCE);
			if (fork == 0)
				assert_said(fixture, "because it was cancelled");
			accepted += fork != 0;
			id = fork != 0 ? fork : id;
			machine_fixture_reload(fixture);
		}
		for (int moves = 0; moves_on(fixture, &random, id); moves++)
			assert_in_range(moves, 0, 200);
	}
	assert_in_range(accepted, 2 * ROUNDS, 3 * ROUNDS);
	assert_tells(fixture, "SELECT count(*) FROM pi_instance WHERE state = 'stuck'", "0");
}

/* --- functions --- */

static const char *journal_of(struct machine_fixture *fixture, uint64_t instance)
{
	struct error error = {0};
	buffer_clear(&fixture->text);
	assert_int_equal(machine_read_journal(fixture->machine, instance, 0, &fixture->text, &error), 0);
	return buffer_string(&fixture->text);
}

static void a_function_replays_the_old_journal_with_its_seed(void **state)
{
	struct machine_fixture *fixture = *state;
	char seed[64];
	function_starts(fixture);
	snprintf(seed, sizeof seed, "\"seed\":\"1-1-%s\"", tells(fixture, "SELECT started_ms FROM pi_instance"));
	function_answers(fixture, RUN(1, "reserve", ",'output':'r'"));
	function_answers(fixture, CALL(2));
	breaks(fixture, 1, 2);
	function_answers(fixture, RUN(3, "release", ",'output':null"));
	function_answers(fixture, "{'op':'fail','error':'no','compensated':true}");
	passes(fixture, 5000);
	assert_int_equal(forks(fixture, 1, 2, 0), 0);
	assert_said(fixture, "results: reserve (1);");
	assert_int_equal(forks(fixture, 1, 2, FORCE), 2);
	assert_null(strstr(activation_of(fixture, 2)->args->data, "entries"));
	assert_non_null(strstr(journal_of(fixture, 2), seed));
	assert_said(fixture, "\"type\":\"result\",\"ref\":1,\"value\":\"r\"}]");
	instance_answers(fixture, 2, CALL(2));
	completes(fixture, 2, 2, "5");
	instance_answers(fixture, 2, "{'op':'return','value':5}");
	assert_tells(fixture, STATES, "-|failed|-,-|completed|-");
	assert_int_equal(forks(fixture, 2, 2, 0), 3);
	assert_non_null(strstr(journal_of(fixture, 3), seed));
	assert_int_equal(forks(fixture, 1, 3, FORCE), 4);
	assert_tells(fixture, "SELECT state FROM pi_call WHERE instance = 4", "done,failed");
}

static void later_failures_and_timers_of_earlier_operations_run_again(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, CALL(1) "," CALL(2) ",{'op':'sleep','ref':3,'ms':100}," CALL(4));
	completes(fixture, 1, 1, "1");
	breaks(fixture, 1, 2);
	passes(fixture, 100);
	assert_int_equal(forks(fixture, 1, 4, FORCE), 2);
	assert_tells(fixture, "SELECT state, due_ms - called_ms FROM pi_call WHERE instance = 2",
	             "done|-,ready|-,running|100");
}

static void a_function_is_forked_within_its_last_journal(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, RUN(1, "a", ",'output':1") ",{'op':'restart','args':{'n':2}}");
	function_answers(fixture, RUN(3, "b", ",'output':3"));
	function_answers(fixture, CALL(4));
	cancels(fixture, 1);
	function_answers(fixture, CALL(5));
	assert_int_equal(forks(fixture, 1, 1, FORCE), 0);
	assert_said(fixture, "only from operation 3");
	assert_int_equal(forks(fixture, 1, 5, FORCE), 0);
	assert_said(fixture, "was cancelled before operation 5");
	assert_int_equal(forks(fixture, 1, 4, 0), 0);
	assert_int_equal(forks(fixture, 1, 4, FORCE), 2);
	assert_non_null(strstr(journal_of(fixture, 2), "\"args\":{\"n\":2},\"first_ref\":3"));
	instance_answers(fixture, 2, CALL(4));
	assert_tells(fixture, "SELECT ref, state FROM pi_call WHERE instance = 2", "2|done,3|done,4|ready");
}

static void the_fork_of_a_parent_starts_its_failed_child_again(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, "{'op':'start','ref':1,'name':'Child','key':'c'}");
	instance_answers(fixture, 2, "{'op':'fail','error':'no'}");
	function_answers(fixture, "{'op':'fail','error':'no'}");
	assert_int_equal(forks(fixture, 1, 0, ONCE), 3);
	assert_int_equal(forks(fixture, 2, 0, ONCE), 0);
	instance_answers(fixture, 3, "{'op':'start','ref':1,'name':'Child','key':'c'}");
	assert_tells(fixture, STATES, "-|failed|-,-|failed|-,-|running|-,c|running|-");
}

static void parent_fails_with_child(struct machine_fixture *fixture, uint64_t parent)
{
	instance_answers(fixture, parent, "{'op':'start','ref':1,'name':'Child'}");
	instance_answers(fixture, parent + 1, "{'op':'fail','error':'no'}");
	instance_answers(fixture, parent, "{'op':'fail','error':'no'}");
}

static void a_child_is_not_retried_beside_a_fork_of_its_parent(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	parent_fails_with_child(fixture, 1);
	assert_int_equal(forks(fixture, 1, 0, 0), 3);
	retries(fixture, 2);
	assert_said(fixture, "workflow 3 has taken over its work");
	parent_fails_with_child(fixture, 3);
	for (uint64_t id = 1; id <= 4; id++)
		retries(fixture, id);
	assert_tells(fixture, STATES, "-|running|-,-|running|-,-|failed|-,-|failed|-");
}

static void a_retried_parent_awaits_the_fork_of_its_child(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	parent_fails_with_child(fixture, 1);
	assert_int_equal(forks(fixture, 2, 0, 0), 3);
	retries(fixture, 1);
	instance_answers(fixture, 3, "{'op':'return','value':7}");
	assert_tells(fixture, STATES, "-|running|-,-|failed|-,-|completed|-");
	assert_tells(fixture, "SELECT result FROM pi_call WHERE instance = 1", "7");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_fork_has_the_options_and_the_key_of_a_failed_instance),
		MACHINE_TEST(a_fork_reuses_the_results_before_a_call),
		MACHINE_TEST(a_parallel_result_is_reused_unless_it_would_win_a_race),
		MACHINE_TEST(undone_results_need_force),
		MACHINE_TEST(a_cleanup_after_a_cancellation_cannot_be_reached),
		cmocka_unit_test_setup_teardown(a_fork_passes_the_checkpoints_of_a_long_instance, machine_setup,
	                                        machine_teardown),
		MACHINE_TEST(a_fork_with_results_waits_in_its_queue),
		MACHINE_TEST(a_fork_takes_the_place_of_a_retry_and_of_a_second_bulk_fork),
		MACHINE_TEST(only_one_of_an_instance_and_its_failed_forks_runs_again),
		MACHINE_TEST(a_deliberate_second_run_can_be_retried),
		cmocka_unit_test_setup_teardown(forks_from_any_call_of_random_runs_finish, machine_setup,
	                                        machine_teardown),
		MACHINE_TEST(a_function_replays_the_old_journal_with_its_seed),
		MACHINE_TEST(later_failures_and_timers_of_earlier_operations_run_again),
		MACHINE_TEST(a_function_is_forked_within_its_last_journal),
		MACHINE_TEST(the_fork_of_a_parent_starts_its_failed_child_again),
		MACHINE_TEST(a_child_is_not_retried_beside_a_fork_of_its_parent),
		MACHINE_TEST(a_retried_parent_awaits_the_fork_of_its_child),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
