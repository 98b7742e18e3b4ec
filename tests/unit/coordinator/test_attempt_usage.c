/* The view attempt_usage: what is recorded of attempts, and for how long. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "job_fixture.h"

#define USAGE "SELECT * FROM attempt_usage"
#define DAY (24 * 3600 * 1000)

static const char source[] = "job work { exec = [\"true\"] cpu = 0.5 memory = 1MiB }\n"
			     "process P() -> Number { job = work }\n"
			     "process Q() -> Number { exec = [\"true\"] retries = 1 backoff = 0s }\n"
			     "workflow W() -> Number * Number { (P(), Q()) }\n";

static void exits_with(struct machine_fixture *fixture, uint64_t allocation, int code, struct program_usage usage)
{
	tells_of(fixture, LOG_ALLOCATION_CHANGE(.id = allocation, .event = ALLOCATION_EVENT_ENDED, .exit_code = code,
	                                        .output = OUTPUT_VALUE, .value = BYTES("1"), .cpu_ms = usage.cpu_ms,
	                                        .peak_memory = usage.peak_memory));
}

static void each_measured_attempt_of_a_task_has_a_row(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_USAGE - 1;
	has_nodes(fixture);
	uint64_t job = runs(fixture, "job j { exec = [\"true\"] cpu = 1 retries = 5 }");
	for (uint64_t attempt = 1; attempt <= 4; attempt++) {
		places(fixture, job, 0, NODE_A);
		exits_with(fixture, attempt, 1, (struct program_usage){0, attempt == 3 ? 0 : 100 * attempt});
		fixture->version = 0;
	}
	assert_tells(fixture, USAGE, "j|-|-|1|0|2|2|1000|0|-|200,j|-|-|1|0|4|4|1000|0|-|400");
}

static void usage_of_a_step_lasts_as_long_as_its_instance(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	registers(fixture, source);
	sets(fixture, "retention", "1d");
	uint64_t instance = starts(fixture, "W", "{}");
	places(fixture, 1, 0, NODE_A);
	exits_with(fixture, 1, 0, (struct program_usage){7, 900});
	assert_tells(fixture, USAGE, "P|1|1|-|-|1|1|500|7|1048576|900");
	idles(fixture, 2 * DAY);
	expires(fixture);
	assert_tells(fixture, "SELECT count(*), (SELECT count(*) FROM allocation) FROM attempt_usage", "1|0");
	completes(fixture, instance, 2, "1");
	idles(fixture, 2 * DAY);
	expires(fixture);
	assert_tells(fixture, "SELECT count(*) FROM pi_usage", "0");
}

static void deleted_instance_leaves_no_row(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	registers(fixture, source);
	uint64_t instance = starts(fixture, "W", "{}");
	places(fixture, 1, 0, NODE_A);
	exits_with(fixture, 1, 1, (struct program_usage){7, 900});
	places(fixture, 1, 0, NODE_A);
	asks(fixture, &ENTRY_CONTROL(.instance = instance, .action = CONTROL_TERMINATE));
	asks(fixture, &ENTRY_CONTROL(.instance = instance, .action = CONTROL_DELETE));
	assert_int_equal(fixture->answer.code, 0);
	exits_with(fixture, 2, -1, (struct program_usage){7, 900});
	assert_tells(fixture, "SELECT count(*) FROM pi_usage", "0");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(each_measured_attempt_of_a_task_has_a_row),
		MACHINE_TEST(usage_of_a_step_lasts_as_long_as_its_instance),
		MACHINE_TEST(deleted_instance_leaves_no_row),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
