/* Endless workflows are checkpointed, recover without their old history, and lose it to retention. */
#include "machine_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define ROUNDS 2500
#define ROWS "SELECT (SELECT count(*) FROM pi_call), (SELECT count(*) FROM pi_history)"

static const char source[] = "type N = Number\n"
			     "process P(n: N) -> N { retries = 0 }\n"
			     "process Undo(n: N) -> ()\n"
			     "workflow Plain(n: N) -> N { m = P(n)  Plain(m) after m }\n"
			     "workflow Both(n: N) -> N * N { (signal(\"word\"), Plain(n)) }\n"
			     "workflow Guarded(n: N) -> N { a = P(n) undo Undo(a)  (race { s = signal(\"stop\") -> s  "
			     "m = Plain(a) -> m }) after a }\n"
			     "workflow Rows(rows: [{a: N}]) -> [N] { each r in rows { r.a } }\n";

/* Completes the calls from `first` to `last`, each with its reference, in one transaction. */
static void completes_many(struct machine_fixture *fixture, uint32_t first, uint32_t last)
{
	struct running *running;
	char value[16];
	machine_fixture_begin(fixture);
	assert_int_equal(machine_load(fixture->machine, 1, &running, NULL), 0);
	for (uint32_t ref = first; ref <= last; ref++) {
		snprintf(value, sizeof value, "%u", ref);
		completes(fixture, 1, ref, value);
	}
	machine_fixture_commit(fixture);
}

static void expires_all(struct machine_fixture *fixture)
{
	idles(fixture, 8 * 24 * 3600 * 1000ll);
	for (int i = 0; machine_has_expired(fixture->machine, fixture->now) > 0; i++) {
		assert_true(i < 10);
		expires(fixture);
	}
	machine_fixture_reload(fixture);
}

static void retention_deletes_what_a_checkpoint_covers(void **state)
{
	struct machine_fixture *fixture = *state;
	struct buffer printed = BUFFER_EMPTY;
	struct error error;
	registers(fixture, source);
	starts(fixture, "Both", "{\"n\":0}");
	completes_many(fixture, 2, ROUNDS);
	expires(fixture);
	assert_tells(fixture, "SELECT count(*) FROM pi_call", "2501");
	assert_int_equal(machine_print_instance(fixture->machine, 1, 5, &printed, &error), 0);
	expires_all(fixture);
	assert_tells(fixture, "SELECT count(*) < 1100, min(ref) FROM pi_call", "1|1");
	assert_tells(fixture, "SELECT count(*) < 2200, sum(kind = 'start') FROM pi_history", "1|1");
	assert_int_equal(machine_print_instance(fixture->machine, 1, 5, &printed, &error), ERR_NOT_FOUND);
	assert_non_null(strstr(error.text, "precedes its last checkpoint"));
	assert_int_equal(machine_print_instance(fixture->machine, 1, 0, &printed, &error), 0);
	buffer_finish(&printed);

	fails(fixture, 1, ROUNDS + 1, assigns(fixture, 1, ROUNDS + 1), "no");
	retries(fixture, 1);
	signals(fixture, 1, "word", "null", "5");
	completes(fixture, 1, ROUNDS + 1, "77");
	assert_tells(fixture, "SELECT ref, args FROM pi_call WHERE state <> 'done'", "2502|{\"n\":77}");
	cancels(fixture, 1);
	expires_all(fixture);
	assert_tells(fixture, ROWS, "0|0");
	assert_tells(fixture, "SELECT count(*) FROM pi_checkpoint", "0");
}

static void scopes_and_undos_outlive_their_history(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, source);
	starts(fixture, "Guarded", "{\"n\":0}");
	completes(fixture, 1, 1, "42");
	completes_many(fixture, 3, ROUNDS);
	expires_all(fixture);
	assert_tells(fixture, "SELECT count(*) FROM pi_call WHERE ref = 1", "0");
	cancels(fixture, 1);
	assert_tells(fixture, "SELECT process, args FROM pi_call WHERE returned_ms IS NULL", "Undo|{\"n\":42}");
}

static void a_loop_with_a_wide_each_is_checkpointed(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, "process P(n: Number) -> Number\n"
	                   "workflow Wide(n: Number) -> Number { xs = each i in range(900) { i }  m = P(xs[1])  "
	                   "Wide(m) after m }");
	starts(fixture, "Wide", "{\"n\":0}");
	completes_many(fixture, 1, 100);
	assert_tells(fixture, "SELECT step > 50 FROM pi_checkpoint", "1");
}

/* Servers compare their tables, however each of them was restarted and has batched its entries. */
static void a_restart_does_not_change_later_checkpoints(void **state)
{
	struct machine_fixture *fixtures[2] = {*state, NULL};
	uint64_t hashes[2];
	assert_int_equal(machine_setup((void **)&fixtures[1]), 0);
	for (int i = 0; i < 2; i++) {
		registers(fixtures[i], source);
		starts(fixtures[i], "Guarded", "{\"n\":0}");
		completes(fixtures[i], 1, 1, "42");
		for (uint32_t first = 3; first < ROUNDS; first += 700) {
			for (uint32_t part = 0, size = i == 0 ? 700 : 7; part < 700; part += size)
				completes_many(fixtures[i], first + part, first + part + size - 1);
			if (i == 0)
				machine_fixture_reload(fixtures[i]);
		}
		assert_int_equal(catalog_hash(fixtures[i]->catalog, &hashes[i]), 0);
	}
	assert_tells(fixtures[1], "SELECT step > 1500, length(state) < 500 FROM pi_checkpoint", "1|1");
	machine_teardown((void **)&fixtures[1]);
	assert_int_equal(hashes[0], hashes[1]);
}

static void an_instance_of_version_2_gets_its_first_checkpoint_after_the_upgrade(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = 2;
	registers(fixture, "process P(n: N) -> N  workflow Plain(n: N) -> N { m = P(n)  Plain(m) after m }");
	starts(fixture, "Plain", "{\"n\":0}");
	completes_many(fixture, 1, ROUNDS);
	assert_tells(fixture, "SELECT count(*) FROM pi_checkpoint", "0");
	fixture->version = 3;
	completes(fixture, 1, ROUNDS + 1, "0");
	assert_tells(fixture, "SELECT step, last_ref, open_refs FROM pi_checkpoint", "2502|2502|[2502]");
}

static void a_long_each_is_a_runaway_only_before_version_3(void **state)
{
	struct machine_fixture *fixture = *state;
	struct buffer args = BUFFER_EMPTY;
	buffer_append_string(&args, "{\"rows\":[{\"a\":0}");
	for (int i = 1; i < 50000; i++)
		buffer_format(&args, ",{\"a\":%d}", i);
	buffer_append_string(&args, "]}");
	fixture->version = 2;
	registers(fixture, strstr(source, "workflow Rows"));
	starts(fixture, "Rows", buffer_string(&args));
	fixture->version = 3;
	starts(fixture, "Rows", buffer_string(&args));
	assert_tells(fixture, "SELECT state, json_array_length(result) IS 50000 FROM pi_instance",
	             "failed|0,completed|1");
	buffer_finish(&args);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(retention_deletes_what_a_checkpoint_covers),
		MACHINE_TEST(scopes_and_undos_outlive_their_history),
		MACHINE_TEST(a_loop_with_a_wide_each_is_checkpointed),
		MACHINE_TEST(a_restart_does_not_change_later_checkpoints),
		MACHINE_TEST(an_instance_of_version_2_gets_its_first_checkpoint_after_the_upgrade),
		MACHINE_TEST(a_long_each_is_a_runaway_only_before_version_3),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
