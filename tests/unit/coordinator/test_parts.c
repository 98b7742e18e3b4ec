/* The writes that travel with a command. cluster/killed_client tests the commands that send them. */
#include "job_fixture.h"
#include "records/part.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define WEB(word) "job web { type = service exec = [\"" word "\"] update = {auto_revert: true} }"
#define PART(what, when, key, text)                                                                  \
	LOG_PART(.kind = PART_##what, .time = PART_##when, .name = BYTES(key), .value = BYTES(text), \
	         .author = BYTES("ci"))
#define KEYS "SELECT coalesce(group_concat(key || '=' || CAST(value AS TEXT)), 'none') FROM kv"

static int sends(struct machine_fixture *fixture, const char *source, const Log__Part *parts, size_t count)
{
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES("test.flow"), .text = bytes_of(source));
	asks(fixture, &LOG_ENTRY(BODY_REGISTER(.files = LOG_ONE(&file), .n_files = 1, .run_jobs = true),
	                         .parts = LOG_ALL(parts, count), .n_parts = count));
	return fixture->answer.code;
}

static void decides(struct machine_fixture *fixture, enum rollout_action action)
{
	uint64_t revision = strtoull(tells(fixture, "SELECT revision FROM rollout"), NULL, 10);
	asks(fixture, &ENTRY_ROLLOUT(.job = 1, .action = action, .revision = revision));
}

static void a_command_and_its_parts_are_refused_together(void **state)
{
	static const char all[] =
		"SELECT (SELECT count(*) FROM process), (SELECT count(*) FROM secret), count(*) FROM kv";
	struct machine_fixture *fixture = *state;
	const Log__Part parts[] = {PART(PUT_KEY, NOW, "k", "v"), PART(SECRET, NOW, "pw", "sealed"),
	                           PART(BACKUP_TOOL, NOW, "other.flow", "job other { exec = [\"x\"] }")};
	assert_int_equal(sends(fixture, "job {", parts, 2), ERR_INVALID);
	assert_int_equal(sends(fixture, WEB("1"), parts, 3), ERR_INVALID);
	assert_tells(fixture, all, "0|0|0");
	assert_int_equal(sends(fixture, WEB("1"), parts, 2), 0);
	assert_tells(fixture, all, "1|1|1");
	assert_tells(fixture, "SELECT token, action, object FROM audit", "ci|secret put|pw");
}

static void a_part_waits_for_the_outcome_of_the_rollout(void **state)
{
	struct machine_fixture *fixture = *state;
	const Log__Part parts[] = {PART(OPTIONS, IF_ROLLED_OUT, "k", "good"), PART(PUT_KEY, OTHERWISE, "k", "bad")};
	sends(fixture, WEB("1"), parts, 2);
	assert_tells(fixture, KEYS, "none");
	decides(fixture, ROLLOUT_COMPLETE);
	assert_tells(fixture, KEYS, "k=1,good");
	sends(fixture, WEB("2"), parts, 2);
	assert_tells(fixture, KEYS, "k=1,good");
	decides(fixture, ROLLOUT_FAIL);
	assert_tells(fixture, KEYS, "k=bad");
	assert_tells(fixture, "SELECT count(*) FROM waiting_part", "0");
}

static void a_waiting_part_does_not_overwrite_a_later_one(void **state)
{
	struct machine_fixture *fixture = *state;
	const Log__Part parts[] = {PART(PUT_KEY, OTHERWISE, "k", "earlier"), PART(PUT_KEY, NOW, "k", "later")};
	sends(fixture, WEB("1"), parts, 1);
	sends(fixture, WEB("2"), parts + 1, 1);
	assert_tells(fixture, KEYS, "k=later");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_command_and_its_parts_are_refused_together),
		MACHINE_TEST(a_part_waits_for_the_outcome_of_the_rollout),
		MACHINE_TEST(a_waiting_part_does_not_overwrite_a_later_one),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
