/* Jumps and corrections of the state machine's time. The fixture's `now` is the timestamp, which never goes back. */
#include "machine_fixture.h"

#include "coordinator/state/functions/code.h"
#include "workflow/code/declaration.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define MINUTE ((msec)60000)
#define DAY (MINUTE * 60 * 24)
#define YEAR (365 * DAY)
#define STATES "SELECT state FROM pi_instance ORDER BY id"

static const char source[] = "workflow Nap(time: Duration) -> () { sleep(time) }\n"
			     "process P() -> Number { retries = 1  backoff = 10m  backoff_max = 10m }\n"
			     "workflow Flaky() -> Number { P() }\n";

static void corrects(struct machine_fixture *fixture, msec time)
{
	machine_fixture_apply(fixture, &ENTRY_CORRECT_CLOCK(.time_ms = time));
}

static void finishes_one(struct machine_fixture *fixture)
{
	starts(fixture, "Nap", "{\"time\":1}");
	passes(fixture, 2);
}

static void a_jump_does_not_age_history(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, source);
	finishes_one(fixture);
	idles(fixture, 3 * DAY);
	passes(fixture, YEAR);
	idles(fixture, 3 * DAY);
	expires(fixture);
	assert_tells(fixture, STATES, "completed");
	assert_int_equal(machine_has_expired(fixture->machine, fixture->now), 0);
	idles(fixture, 2 * DAY);
	expires(fixture);
	assert_tells(fixture, "SELECT count(*) FROM pi_instance", "0");
}

static void before_version_4_it_does(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = 3;
	registers(fixture, source);
	finishes_one(fixture);
	passes(fixture, YEAR);
	expires(fixture);
	assert_tells(fixture, "SELECT count(*) FROM pi_instance", "0");
	assert_tells(fixture, "SELECT count(*) FROM meta WHERE key = 'clock'", "0");
}

static void short_jumps_do_not_displace_a_long_one(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, source);
	finishes_one(fixture);
	passes(fixture, YEAR);
	for (int i = 0; i < 2 * CLOCK_JUMPS_KEPT; i++)
		passes(fixture, 120 * MINUTE);
	expires(fixture);
	assert_tells(fixture, STATES, "completed");
}

static void timers_follow_a_correction(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, source);
	starts(fixture, "Nap", "{\"time\":63072000000}"); /* two years */
	msec right = fixture->now;
	passes(fixture, YEAR);
	starts(fixture, "Nap", "{\"time\":300000}");
	uint64_t flaky = starts(fixture, "Flaky", "{}");
	fails(fixture, flaky, 1, assigns(fixture, flaky, 1), "no");
	corrects(fixture, right + 1);
	assert_int_equal(machine_time(fixture->machine), right + 1);
	assert_int_equal(stamp_ms(machine_last_stamp(fixture->machine)), right + YEAR);
	passes(fixture, 4 * MINUTE);
	assert_tells(fixture, STATES, "running,running,running");
	passes(fixture, 2 * MINUTE);
	assert_tells(fixture, STATES, "running,completed,running");
	assert_tells(fixture, "SELECT finished_ms - started_ms FROM pi_instance WHERE id = 2", "360000");
	passes(fixture, 10 * MINUTE);
	assert_tells(fixture, "SELECT state FROM pi_call WHERE instance = 3", "ready");
	passes(fixture, 2 * YEAR - DAY);
	assert_tells(fixture, STATES, "running,completed,running");
	passes(fixture, DAY);
	assert_tells(fixture, STATES, "completed,completed,running");
}

/* The clock was wrong for longer than by how much, so some of its times are already in the past. */
static void history_keeps_its_order_and_expires(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, source);
	for (int i = 0; i < 6; i++) {
		finishes_one(fixture);
		passes(fixture, 20 * MINUTE);
	}
	corrects(fixture, fixture->now - 70 * MINUTE);
	finishes_one(fixture);
	assert_tells(
		fixture,
		"SELECT count(*) FROM pi_history AS a, pi_history AS b WHERE a.seq < b.seq AND a.time_ms > b.time_ms",
		"0");
	idles(fixture, 7 * DAY + MINUTE);
	expires(fixture);
	assert_tells(fixture, "SELECT count(*) FROM pi_instance", "0");
}

static void a_blocked_function_follows_a_correction(void **state)
{
	struct machine_fixture *fixture = *state;
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES(DECLARATION_PATH),
	                                       .text = BYTES("{\"workflows\":[{\"name\":\"Code\"}]}"));
	struct running *running;
	machine_fixture_apply(fixture, &ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = 1));
	msec right = fixture->now;
	passes(fixture, YEAR);
	uint64_t id = starts(fixture, "Code", "{}");
	assert_int_equal(machine_load(fixture->machine, id, &running, NULL), 0);
	uint32_t ref = running->calls->ref;
	assert_true(ref_is_activation(ref));
	fails(fixture, id, ref, 1 << 16 | 1, "lost");
	assert_tells(fixture, "SELECT count(*) FROM timer", "1");
	corrects(fixture, right);
	machine_fixture_reload(fixture);
	passes(fixture, MINUTE);
	assert_int_equal(machine_load(fixture->machine, id, &running, NULL), 0);
	assert_int_equal(running->calls->state, CALL_READY);
}

static void a_correction_never_moves_time_ahead(void **state)
{
	struct machine_fixture *fixture = *state;
	corrects(fixture, fixture->now + DAY);
	assert_int_equal(machine_time(fixture->machine), fixture->now);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_jump_does_not_age_history),
		MACHINE_TEST(before_version_4_it_does),
		MACHINE_TEST(short_jumps_do_not_displace_a_long_one),
		MACHINE_TEST(timers_follow_a_correction),
		MACHINE_TEST(history_keeps_its_order_and_expires),
		MACHINE_TEST(a_blocked_function_follows_a_correction),
		MACHINE_TEST(a_correction_never_moves_time_ahead),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
