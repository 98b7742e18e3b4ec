/* A server of the last release stops at a field or an action of the log that it does not know. So each one that was added
 * since must be listed here, with what keeps it out of the entries of that release's version. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "compat/released_log.h"
#include "proto/log.pb-c.h"
#include "wire/commands/command.h"

static const struct command_returned results[] = {{.ref = 1, .final = true, .usage = {1, 2}},
                                                  {.ref = 2, .usage = {3, 4}}};
static const struct command_allocation ended = {.id = 1, .event = ALLOCATION_EVENT_ENDED, .usage = {1, 2}};
static const struct command one_result = {COMMAND_RESULTS, .results = {1, results, 1}};
static const struct command two_results = {COMMAND_RESULTS, .results = {1, results, 2}};
static const struct command ended_task = {COMMAND_ALLOCATIONS, .allocations = {&ended, 1}};

/* A field that holds an enumeration has a row for each new value. */
static const struct addition {
	const char *message, *field;
	const struct command *omitted_from; /* The encoder leaves it out of this command. */
	const char *guarded_in;             /* Or else this file tests the version before it is proposed. */
} additions[] = {
	{"AllocationChange", "cpu_ms", .omitted_from = &ended_task},
	{"AllocationChange", "peak_memory", .omitted_from = &ended_task},
	{"Control", "action", .guarded_in = "requests_instances.c"}, /* CONTROL_RELEASE_FILES */
	{"Entry", "pause_process", .guarded_in = "requests_instances.c"},
	{"Entry", "stored_files", .guarded_in = "file_records.c"},
	{"GrantLease", "allocation", .guarded_in = "requests_sessions.c"},
	{"GrantLease", "node", .guarded_in = "requests_sessions.c"},
	{"JobControl", "action", .guarded_in = "requests_jobs.c"}, /* JOB_ACTION_RETRY */
	{"JobControl", "action", .guarded_in = "roster.c"},        /* JOB_ACTION_SET_RESOURCES */
	{"OpenSession", "allocation", .guarded_in = "requests_sessions.c"},
	{"OpenSession", "node", .guarded_in = "requests_sessions.c"},
	{"Results", "cpu_ms", .omitted_from = &one_result},
	{"Results", "peak_memory", .omitted_from = &one_result},
	{"Returned", "cpu_ms", .omitted_from = &two_results},
	{"Returned", "peak_memory", .omitted_from = &two_results},
	{"Returned", "reused_instance", .guarded_in = "reuse.c"},
	{"Returned", "reused_ref", .guarded_in = "reuse.c"},
	{"Returned", "secrets_hash", .guarded_in = "reuse.c"},
	{"Start", "release_files", .guarded_in = "requests_instances.c"},
	{"Start", "reuse", .guarded_in = "requests_instances.c"},
};
#define ADDITION_COUNT (sizeof additions / sizeof *additions)

static void check_listed(const ProtobufCMessageDescriptor *message)
{
	for (unsigned i = 0; i < message->n_fields; i++) {
		const ProtobufCFieldDescriptor *field = &message->fields[i];
		bool is_released = released_log_has_field(message, field);
		uint32_t expected = is_released ? released_log_new_values(message, field) : 1;
		uint32_t rows = 0;
		for (const struct addition *row = additions; row < additions + ADDITION_COUNT; row++)
			rows += strcmp(row->message, message->short_name) == 0 &&
			        strcmp(row->field, field->name) == 0 &&
			        (row->omitted_from != NULL || row->guarded_in != NULL);
		if (rows != expected)
			fail_msg("%s.%s needs %u rows in `additions`, not %u: what keeps it from older servers?",
			         message->short_name, field->name, expected, rows);
		if (is_released && field->type == PROTOBUF_C_TYPE_MESSAGE)
			check_listed(field->descriptor);
	}
}

static void every_new_field_and_action_is_listed(void **state)
{
	(void)state;
	check_listed(&clusterd__log__entry__descriptor);
}

static const char *fault_of(struct command command)
{
	struct arena arena = {0};
	struct buffer body = BUFFER_EMPTY;
	command.machine_version = released_log_version;
	command_encode(&command, &arena, &body);
	const char *fault = released_log_fault(buffer_slice(&body));
	buffer_finish(&body);
	arena_finish(&arena);
	return fault != NULL ? fault : "";
}

static void the_encoder_omits_what_older_servers_cannot_read(void **state)
{
	(void)state;
	for (const struct addition *row = additions; row < additions + ADDITION_COUNT; row++) {
		if (row->omitted_from != NULL)
			assert_string_equal(fault_of(*row->omitted_from), "");
	}
}

static void an_unguarded_field_or_action_is_found(void **state)
{
	(void)state;
	assert_string_equal(fault_of((struct command){COMMAND_START, .stamp = 1, .start.release_files = true}),
	                    "release_files");
	assert_string_equal(fault_of((struct command){COMMAND_CONTROL, .control = {1, CONTROL_RELEASE_FILES}}),
	                    "action");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_new_field_and_action_is_listed),
		cmocka_unit_test(the_encoder_omits_what_older_servers_cannot_read),
		cmocka_unit_test(an_unguarded_field_or_action_is_found),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
