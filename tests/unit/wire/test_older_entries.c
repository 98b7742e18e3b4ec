/* The check of log entries against the versions in log.proto. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "compat/log_check.h"
#include "wire/commands/command.h"

/* What a server of the version `reader` cannot read in an entry of the version `writer`. */
static const char *unreadable(Log__Entry command, uint32_t writer, uint32_t reader)
{
	struct arena arena = {0};
	struct buffer body = BUFFER_EMPTY;
	command.machine_version = writer;
	command.stamp = 1;
	command_encode(&command, &arena, &body);
	const char *newer = log_check_find_newer(buffer_slice(&body), reader);
	buffer_finish(&body);
	arena_finish(&arena);
	return newer != NULL ? newer : "";
}

static void assert_needs(Log__Entry command, uint32_t version, const char *name)
{
	assert_string_equal(unreadable(command, version, version), "");
	assert_string_equal(unreadable(command, version, version - 1), name);
}

static void a_newer_field_is_found(void **state)
{
	(void)state;
	assert_needs(ENTRY_COMPARE(), 2, "Entry.compare");
	assert_needs(ENTRY_START(.release_files = true), 9, "Start.release_files");
	assert_needs(ENTRY_ASSIGNED(.calls = LOG_ONE(&LOG_ASSIGNMENT(.instance = 1, .ref = 300)), .n_calls = 1), 6,
	             "Assigned.numbers");
	Log__Returned one = LOG_RETURNED(.ref = 1, .final = true);
	assert_needs(ENTRY_RESULTS(.returned = LOG_ONE(&one), .n_returned = 1), 6, "Results.ref");
	one.cpu_ms = 1;
	assert_needs(ENTRY_RESULTS(.returned = LOG_ONE(&one), .n_returned = 1), 9, "Results.cpu_ms");
	assert_needs(ENTRY_RESULTS(.returned = (Log__Returned *[]){&one, &one}, .n_returned = 2), 9, "Returned.cpu_ms");
}

static void a_newer_enum_value_is_found(void **state)
{
	(void)state;
	assert_needs(ENTRY_CONTROL(.instance = 1, .action = CONTROL_DELETE), 4, "CONTROL_DELETE");
	assert_needs(ENTRY_ALLOCATIONS(.changes = LOG_ONE(&LOG_ALLOCATION_CHANGE(.event = ALLOCATION_EVENT_SERVING)),
	                               .n_changes = 1),
	             6, "ALLOCATION_EVENT_SERVING");
	Log__Entry rollout = ENTRY_ROLLOUT(.job = 1, .action = ROLLOUT_REVERT, .version = 99);
	assert_string_equal(unreadable(rollout, 9, 9), "");
	rollout.rollout->action = ROLLOUT_JUDGE;
	assert_string_equal(unreadable(rollout, 9, 9), "VerdictCause");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_newer_field_is_found),
		cmocka_unit_test(a_newer_enum_value_is_found),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
