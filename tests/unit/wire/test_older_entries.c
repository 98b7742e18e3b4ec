/* The check of log entries against the versions in log.proto, and the fields that the encoder itself omits for older servers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "compat/log_check.h"
#include "wire/commands/command.h"

static const struct command_returned results[] = {{.ref = 1, .final = true, .usage = {1, 2}},
                                                  {.ref = 2, .usage = {3, 4}}};
static const struct command_allocation changes[] = {
	{.id = 1, .event = ALLOCATION_EVENT_ENDED, .usage = {1, 2}, .declined = true, .backup_stop = true},
	{.id = 2, .event = ALLOCATION_EVENT_SERVING}};
static const struct command_assignment call = {.instance = 1, .ref = 300, .attempt = 1, .after_refusal = true};
static const struct command one_result = {COMMAND_RESULTS, .results = {1, results, 1}};
static const struct command two_results = {COMMAND_RESULTS, .results = {1, results, 2}};
static const struct command ended_task = {COMMAND_ALLOCATIONS, .allocations = {changes, 1}};
static const struct command assigned = {COMMAND_ASSIGNED, .assigned = {.calls = &call, .count = 1}};

/* What a server of the version `reader` cannot read in an entry of the version `writer`. */
static const char *unreadable(struct command command, uint32_t writer, uint32_t reader)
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

static void the_encoder_omits_what_older_servers_cannot_read(void **state)
{
	(void)state;
	for (uint32_t version = 1; version <= MACHINE_VERSION; version++) {
		assert_string_equal(unreadable(one_result, version, version), "");
		assert_string_equal(unreadable(two_results, version, version), "");
		assert_string_equal(unreadable(ended_task, version, version), "");
		assert_string_equal(unreadable(assigned, version, version), "");
	}
}

static void assert_needs(struct command command, uint32_t version, const char *name)
{
	assert_string_equal(unreadable(command, version, version), "");
	assert_string_equal(unreadable(command, version, version - 1), name);
}

static void a_newer_field_is_found(void **state)
{
	(void)state;
	assert_needs((struct command){.kind = COMMAND_COMPARE}, 2, "Entry.compare");
	assert_needs((struct command){COMMAND_START, .start.release_files = true}, 9, "Start.release_files");
	assert_needs(assigned, 6, "Assigned.numbers");
	assert_needs(one_result, 6, "Results.ref");
	assert_needs(one_result, 9, "Results.cpu_ms");
	assert_needs(two_results, 9, "Returned.cpu_ms");
}

static void a_newer_enum_value_is_found(void **state)
{
	(void)state;
	assert_needs((struct command){COMMAND_CONTROL, .control = {1, CONTROL_DELETE}}, 4, "CONTROL_DELETE");
	assert_needs((struct command){COMMAND_ALLOCATIONS, .allocations = {changes, 2}}, 6, "ALLOCATION_EVENT_SERVING");
	struct command rollout = {COMMAND_ROLLOUT, .rollout = {.job = 1, .action = ROLLOUT_REVERT, .version = 99}};
	assert_string_equal(unreadable(rollout, 9, 9), "");
	rollout.rollout.action = ROLLOUT_JUDGE;
	assert_string_equal(unreadable(rollout, 9, 9), "VerdictCause");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_encoder_omits_what_older_servers_cannot_read),
		cmocka_unit_test(a_newer_field_is_found),
		cmocka_unit_test(a_newer_enum_value_is_found),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
