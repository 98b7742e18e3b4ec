/* How a step's output, exit code and running time become its result. */
#include "executor_fixture.h"

static const struct type unit_type = {.kind = TYPE_UNIT};

/* Runs one call to its end. */
static void run(uint32_t ref, const struct process *process)
{
	start(ref, process);
	wait_for(fixture.told_count + 1);
}

static void unit_step_needs_no_output(void **state)
{
	struct process process;
	(void)state;
	open_executor();
	init_shell(&process, "true");
	process.definition.result = &unit_type;
	run(1, &process);
	assert_value(1, "null");
	process.words[2].literal = SLICE("echo The mail was sent.");
	run(2, &process);
	assert_value(2, "null");
}

static void line_ends_and_byte_order_marks_are_removed(void **state)
{
	static const struct {
		enum stdout_form form;
		const char *command;
		const char *value;
	} rows[] = {
		{STDOUT_LINES, "printf '\\357\\273\\277a\\r\\n\\r\\n\\357\\273\\277b\\rc\\r\\n'",
	         "[\"a\",\"\",\"b\\rc\"]"},
		{STDOUT_LINES, "printf '\\357\\273\\277'", "[]"},
		{STDOUT_TEXT, "printf '\\357\\273\\277ok\\r\\n'", "\"ok\""},
		{STDOUT_JSON, "printf '\\357\\273\\277[1]\\r\\n'", "[1]"},
	};
	struct process process;
	(void)state;
	open_executor();
	for (uint32_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
		init_shell(&process, rows[i].command);
		process.definition.settings.stdout_form = rows[i].form;
		run(i, &process);
		assert_value(i, rows[i].value);
	}
}

static void fatal_exit_code_is_final(void **state)
{
	struct process process;
	(void)state;
	open_executor();
	init_shell(&process, "echo bad input >&2; exit 65");
	process.definition.settings.fatal_exit_codes[1] = 1U << 1;
	run(1, &process);
	assert_failure(1, "exit code 65: bad input");
	assert_true(fixture.outcomes[1].final);
	process.words[2].literal = SLICE("exit 1");
	run(2, &process);
	assert_false(fixture.outcomes[2].final);
}

static void result_is_read_from_a_file(void **state)
{
	static const char *const rows[][2] = {
		{"echo working; echo '[1]' >out", "[1]"},
		{"echo 2 >real; ln -s \"$PWD/real\" out", "2"},
		{"echo 3", "!cannot find out"},
		{": >out", "!out is empty"},
		{"echo { >out", "!out is not a single JSON value"},
		{"echo 4 >../outside; ln -s ../outside out", "!out leads outside the working directory"},
		{"mkfifo out", "!out is not a regular file"},
		{"head -c 1001 /dev/zero >out", "!has 1001 bytes; the limit is 1000"},
		{"head -c 5000 /dev/zero; echo 5 >out", "5"},
	};
	struct process process;
	(void)state;
	fixture.options.output_max = 1000;
	open_executor();
	for (uint32_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
		init_shell(&process, rows[i][0]);
		process.definition.settings.result_path = SLICE("out");
		run(i, &process);
		if (rows[i][1][0] == '!')
			assert_failure_with(i, rows[i][1] + 1);
		else
			assert_value(i, rows[i][1]);
	}
}

static void timeout_reports_the_end_of_stderr(void **state)
{
	struct process process;
	(void)state;
	open_executor();
	init_shell(&process, "seq 5000 >&2; echo waiting for the lock >&2; sleep 1000");
	start(1, &process);
	executor_limit(fixture.executor, key_of(1), 900, 0);
	wait_for(1);
	const char *message = fixture.outcomes[1].value;
	assert_true(fixture.outcomes[1].timed_out);
	assert_failure_with(1, "it did not finish within its timeout of 900 ms: ");
	assert_true(strlen(message) <= 4096);
	assert_string_equal(strrchr(message, '\n'), "\nwaiting for the lock");
	assert_true(fixture.renewals > 0);
	wait_until(none_marked);
}

static void missing_heartbeat_reports_the_end_of_stderr(void **state)
{
	struct process pool;
	(void)state;
	open_executor();
	init_shell_pool(&pool, "for i in 1 2 3 4 5; do echo \"{\\\"call\\\":$id,\\\"heartbeat\\\":true}\"; sleep 0.2; "
	                       "done; echo stuck >&2; sleep 1000");
	start(1, &pool);
	executor_limit(fixture.executor, key_of(1), 60000, 800);
	wait_for(1);
	assert_failure(1, "no heartbeat came for 800 ms: stuck");
}

static void restart_delay_does_not_count_against_the_timeout(void **state)
{
	struct process pool;
	(void)state;
	open_executor();
	init_shell_pool(&pool, "case $line in *die*) exit 1;; esac; echo \"{\\\"call\\\":$id,\\\"output\\\":1}\"");
	for (uint32_t i = 1; i <= 5; i++) { /* the next child starts after 1600 ms */
		start_with(i, &pool, "{\"text\":\"die\"}");
		wait_for(i);
	}
	start(6, &pool);
	executor_limit(fixture.executor, key_of(6), 900, 0);
	wait_for(6);
	assert_value(6, "1");
	assert_true(fixture.renewals > 0);
}

static void crashing_input_fails_only_its_own_call(void **state)
{
	struct process pool;
	(void)state;
	open_executor();
	init_shell_pool(&pool, "case $line in *die*) exit 9;; esac; "
	                       "(sleep 0.1; echo \"{\\\"call\\\":$id,\\\"output\\\":1}\") &");
	for (uint32_t i = 0; i < 6; i++)
		start_with(i, &pool, i == 3 ? "{\"text\":\"die\"}" : "{\"text\":\"good\"}");
	wait_for(6);
	for (uint32_t i = 0; i < 6; i++)
		assert_int_equal(fixture.outcomes[i].failed, i == 3);
}

static void stray_output_of_a_pool_child_is_logged(void **state)
{
	struct process pool;
	(void)state;
	open_executor();
	init_shell_pool(&pool, "echo debugging; echo 42; echo \"$line\"; echo \"got $line\"; "
	                       "echo '{\"level\":\"warn\",\"error\":\"slow\"}'; printf 'no newline'; "
	                       "echo \"{\\\"call\\\":$id,\\\"output\\\":$$}\"");
	run(1, &pool);
	assert_string_equal(last_log, "Pool: no newline");
	run(2, &pool);
	assert_value(2, fixture.outcomes[1].value); /* the same child */
}

int main(int argc, char **argv)
{
	runners_main(argc, argv);
	const struct CMUnitTest tests[] = {
		FACT(unit_step_needs_no_output),
		FACT(line_ends_and_byte_order_marks_are_removed),
		FACT(fatal_exit_code_is_final),
		FACT(result_is_read_from_a_file),
		FACT(timeout_reports_the_end_of_stderr),
		FACT(missing_heartbeat_reports_the_end_of_stderr),
		FACT(restart_delay_does_not_count_against_the_timeout),
		FACT(crashing_input_fails_only_its_own_call),
		FACT(stray_output_of_a_pool_child_is_logged),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
