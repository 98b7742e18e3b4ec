/* Log entries of an older state machine version must write exactly the rows that the older release wrote. */
#include "coordinator/state/jobs/jobs.h"
#include "machine_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define TWO_WORKFLOWS "process P() -> X  workflow A(n: X) -> X { P() }  workflow B() -> X { P() }"

static const char *stored_responses(struct machine_fixture *fixture)
{
	fixture->session = opens_session(fixture);
	fixture->sequence = 1;
	registers(fixture, TWO_WORKFLOWS);
	fixture->sequence++;
	starts_with_key(fixture, "A", "{\"n\":1}", "k");
	fixture->sequence++;
	starts_with_key(fixture, "B", "{}", "k");
	return tells(fixture, "SELECT answers FROM session");
}

static void version_2_stores_the_released_wording(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = 2;
	const char *responses = stored_responses(fixture);
	assert_non_null(strstr(responses, "`n` is used nowhere"));
	assert_non_null(strstr(responses, "has started another workflow than B: 1"));
}

static void version_3_stores_the_current_wording(void **state)
{
	const char *responses = stored_responses(*state);
	assert_non_null(strstr(responses, "`n` is never used"));
	assert_non_null(strstr(responses, "has already started another workflow, not B (id 1)"));
}

static void dispatches(struct machine_fixture *fixture, const char *job)
{
	Log__Entry command = ENTRY_DISPATCH_JOB();
	command.dispatch_job->name = bytes_of(job);
	command.dispatch_job->args = BYTES("{}");
	command.dispatch_job->key = BYTES("");
	machine_fixture_apply(fixture, &command);
}

static void jobs_from_before_version_4_keep_their_words(void **state)
{
	/* A job, and the job of a step, from before the upgrade; then the same from after it. */
	static const enum word_form expected[] = {WORDS_AS_WRITTEN, WORDS_AS_WRITTEN, WORDS_NORMAL, WORDS_NORMAL};
	struct machine_fixture *fixture = *state;
	fixture->version = 3;
	registers(fixture, "job j { exec = [\"true\"] }  process J() -> () { job = j }\n"
	                   "workflow W() -> () { J() after sleep(1s) }");
	dispatches(fixture, "j");
	starts(fixture, "W", "{}");
	fixture->version = 4;
	passes(fixture, 1000);
	dispatches(fixture, "j");
	starts(fixture, "W", "{}");
	passes(fixture, 1000);
	machine_fixture_reload(fixture);
	for (uint64_t id = 1; id <= 4; id++)
		assert_int_equal(machine_job_word_form(fixture->machine, machine_job(fixture->machine, id)),
		                 expected[id - 1]);
}

static void a_conversion_follows_the_version_at_which_it_was_registered(void **state)
{
	static const char row[] = "{\"j\":{\"id\":7,\"$unreadable\":[\"cents\"]}}";
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_UNREADABLE_FIELDS - 1;
	registers(fixture, "type All = {id: Number, cents: Number = 0}\n"
	                   "process P(n: Number) -> Number {}\n"
	                   "workflow Old(j: Json) -> Number { row = j as All  P(row.cents) }");
	uint64_t before = starts(fixture, "Old", row);
	fixture->version = 0;
	registers(fixture, "type All = {id: Number, cents: Number = 0}\n"
	                   "type Part = {id: Number, other: Number = 1}\n"
	                   "workflow Needs(j: Json) -> [All] { each item in [j] { item as All } }\n"
	                   "workflow Ignores(j: Json) -> Part { j as Part }");
	completes(fixture, before, 1, "5");
	starts(fixture, "Needs", row);
	starts(fixture, "Ignores", row);
	assert_tells(fixture,
	             "SELECT state, result, error LIKE '%its sender could not read it%' FROM pi_instance ORDER BY id",
	             "completed|5|-,failed|-|1,completed|{\"id\":7,\"other\":1}|-");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(version_2_stores_the_released_wording),
		MACHINE_TEST(version_3_stores_the_current_wording),
		MACHINE_TEST(jobs_from_before_version_4_keep_their_words),
		MACHINE_TEST(a_conversion_follows_the_version_at_which_it_was_registered),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
