/* Tests of users' secrets in the state machine, which treats envelopes as opaque bytes. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "machine_fixture.h"

#include "coordinator/state/cluster/secrets.h"

#include <stdio.h>

#define ROWS "SELECT name, version, CAST(envelope AS TEXT) FROM secret"

static int changes(struct machine_fixture *fixture, enum command_kind kind, const char *name, const char *previous,
                   const char *envelope)
{
	Log__Entry command = ENTRY_PUT_SECRET();
	command.command_case = (Log__Entry__CommandCase)kind; /* All three commands have this message. */
	command.put_secret->table = BYTES("secret");
	command.put_secret->name = bytes_of(name);
	command.put_secret->previous = bytes_of(previous);
	command.put_secret->envelope = bytes_of(envelope);
	fixture->answered_below = ++fixture->sequence;
	machine_fixture_apply(fixture, &command);
	return fixture->answer.code;
}

static void reencryption_never_undoes_a_change(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->session = opens_session(fixture);
	changes(fixture, COMMAND_PUT_SECRET, "db", "", "old key, value 1");
	changes(fixture, COMMAND_PUT_SECRET, "db", "", "old key, value 2");
	changes(fixture, COMMAND_REENCRYPT, "db", "old key, value 1", "new key, value 1");
	assert_tells(fixture, ROWS, "db|2|old key, value 2");
	assert_true(slice_is(machine_secret(fixture->machine, SLICE("db")), "old key, value 2"));
	changes(fixture, COMMAND_REENCRYPT, "db", "old key, value 2", "new key, value 2");
	assert_tells(fixture, ROWS, "db|2|new key, value 2");
	assert_true(slice_is(machine_secret(fixture->machine, SLICE("db")), "new key, value 2"));
	assert_int_equal(changes(fixture, COMMAND_DELETE_SECRET, "db", "", ""), 0);
	changes(fixture, COMMAND_REENCRYPT, "db", "new key, value 2", "third key, value 2");
	assert_tells(fixture, "SELECT count(*) FROM secret", "0");
	assert_int_equal(machine_secret(fixture->machine, SLICE("db")).size, 0);
}

static void a_full_table_takes_only_replacements(void **state)
{
	struct machine_fixture *fixture = *state;
	char name[16];
	fixture->session = opens_session(fixture);
	machine_fixture_begin(fixture);
	for (int i = 0; i < USER_SECRETS_MAX; i++) {
		snprintf(name, sizeof name, "s%d", i);
		changes(fixture, COMMAND_PUT_SECRET, name, "", "value");
	}
	machine_fixture_commit(fixture);
	assert_int_equal(changes(fixture, COMMAND_PUT_SECRET, "more", "", "value"), ERR_LIMIT);
	assert_int_equal(changes(fixture, COMMAND_PUT_SECRET, "s7", "", "value"), 0);
	assert_tells(fixture, "SELECT count(*), sum(version) FROM secret", "1000|1001");
	assert_int_equal(changes(fixture, COMMAND_PUT_SECRET, "team~more", "", "value"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(reencryption_never_undoes_a_change),
		cmocka_unit_test_setup_teardown(a_full_table_takes_only_replacements, machine_setup, machine_teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
