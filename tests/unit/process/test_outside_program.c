/* Calls of outside programs, with sh as the program. */
#include "process/program.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define SHELL(script) PROGRAM_ARGV("sh", "-c", script)

static void collect(void *context, const char *line)
{
	buffer_format(context, "%s\n", line);
}

static void expect_failure(struct program_call call, int code, const char *text)
{
	struct error error;
	assert_int_equal(program_run(&call, &error), code);
	assert_string_equal(error.text, text);
}

static void passes_input_output_and_environment(void **state)
{
	(void)state;
	struct buffer output = BUFFER_EMPTY;
	const struct program_call call = {.argv = SHELL("read -r word; echo $word $V $PWD"),
	                                  .env = PROGRAM_ARGV("V=two"),
	                                  .directory = "/usr",
	                                  .input = SLICE("one\n"),
	                                  .output = &output};
	assert_int_equal(program_run(&call, NULL), 0);
	assert_string_equal(buffer_string(&output), "one two /usr\n");
	expect_failure((struct program_call){.argv = PROGRAM_ARGV("head", "-c", "101", "/dev/zero"),
	                                     .output = &output,
	                                     .output_max = 100},
	               ERR_LIMIT, "head printed more than 100 bytes");
	buffer_finish(&output);
}

static void passes_messages_while_it_runs(void **state)
{
	(void)state;
	struct buffer lines = BUFFER_EMPTY;
	struct program *program;
	const struct program_call call = {
		.argv = SHELL("printf 'a\\033b\\n' >&2; exec sleep 600"), .message = collect, .context = &lines};
	assert_int_equal(program_start(&call, &program, NULL), 0);
	for (int i = 0; i < 3000 && lines.size == 0; i++)
		assert_false(program_wait(program, 10));
	assert_string_equal(buffer_string(&lines), "a\xEF\xBF\xBD"
	                                           "b\n");
	pid_t pid = program_pid(program);
	program_destroy(program);
	assert_int_equal(kill(pid, 0), -1);
	buffer_finish(&lines);
}

static void names_a_failure_without_messages(void **state)
{
	(void)state;
	int exit_code = 0;
	expect_failure((struct program_call){.argv = PROGRAM_ARGV("no-such-program"), .package = "tools"},
	               ERR_NOT_FOUND, "no-such-program is not installed; install the package tools");
	expect_failure((struct program_call){.argv = PROGRAM_ARGV("/dev/null")}, ERR_IO,
	               "cannot run /dev/null: Permission denied");
	expect_failure((struct program_call){.argv = SHELL("exit 3"), .ret_exit_code = &exit_code}, ERR_IO,
	               "sh exited with code 3 and no message");
	assert_int_equal(exit_code, 3);
	expect_failure((struct program_call){.argv = SHELL("kill -9 $$")}, ERR_IO,
	               "sh was killed by signal 9 (Killed)");
}

static void leaves_out_stack_traces(void **state)
{
	(void)state;
	expect_failure(
		(struct program_call){.argv = SHELL("exec >&2; echo the disk is gone; for i in $(seq 50); do "
	                                            "printf 'main.f%s\\n\\t/src/main.go:1\\n' $i; done; exit 1")},
		ERR_IO, "sh: the disk is gone");
	expect_failure((struct program_call){.argv = SHELL("exec >&2; seq 50; echo 'x:1: Error: bad word'; "
	                                                   "echo ' chain last'; echo '   ^^^^'; exit 1")},
	               ERR_IO, "sh: x:1: Error: bad word; chain last");
}

static void keeps_both_ends_of_a_long_message(void **state)
{
	(void)state;
	struct error error;
	const struct program_call call = {.argv = SHELL("echo \"time=\\\"1\\\" level=fatal msg=\\\"copying: $(seq -s "
	                                                "': step ' 200): it broke\\\"\" >&2; "
	                                                "exit 1")};
	assert_int_equal(program_run(&call, &error), ERR_IO);
	assert_memory_equal(error.text, "sh: copying: 1: step 2", 22);
	assert_non_null(strstr(error.text, " … step 1"));
	assert_string_equal(strstr(error.text, "step 200"), "step 200: it broke");
}

static void a_timeout_does_not_hide_a_refusal(void **state)
{
	(void)state;
	static const struct program_rule rules[] = {
		{.text = "quota", .code = ERR_LIMIT, .stops = true, .meaning = "the account is used up"}, {0}};
	struct buffer lines = BUFFER_EMPTY;
	struct program *program;
	struct error error;
	const struct program_call call = {.argv = SHELL("echo 'dial: connection refused' >&2; exec sleep 600"),
	                                  .message = collect,
	                                  .context = &lines};
	assert_int_equal(program_start(&call, &program, NULL), 0);
	while (lines.size == 0)
		assert_false(program_wait(program, 10));
	program_stop(program, ERR_TIMEOUT, "took too long");
	assert_int_equal(program_finish(program, NULL, &error), ERR_CLOSED);
	assert_string_equal(error.text, "sh took too long: dial: connection refused");
	buffer_finish(&lines);
	expect_failure((struct program_call){.argv = SHELL("echo Quota >&2; sleep 600"), .rules = rules, .retries = 3},
	               ERR_LIMIT, "the account is used up: sh failed: Quota");
	expect_failure(
		(struct program_call){.argv = SHELL("sleep 600"), .silence_limit = 50, .retries = 1, .retry_delay = 1},
		ERR_TIMEOUT, "sh made no progress for 0.05 s (2 attempts)");
	expect_failure((struct program_call){.argv = SHELL("sleep 600"), .time_limit = 50}, ERR_TIMEOUT,
	               "sh did not finish within 0.05 s");
}

static void retries_only_temporary_errors(void **state)
{
	(void)state;
	char mark[] = "/tmp/test_program-XXXXXX";
	struct buffer output = BUFFER_EMPTY;
	struct buffer lines = BUFFER_EMPTY;
	close(mkstemp(mark));
	const struct program_call call = {
		.argv = PROGRAM_ARGV(
			"sh", "-c",
			"if [ -e $0 ]; then rm $0; echo part; echo 502 Bad Gateway >&2; exit 1; fi; echo all", mark),
		.output = &output,
		.retries = 2,
		.retry_delay = 1,
		.message = collect,
		.context = &lines};
	assert_int_equal(program_run(&call, NULL), 0);
	assert_string_equal(buffer_string(&output), "all\n");
	assert_string_equal(buffer_string(&lines), "502 Bad Gateway\nsh: 502 Bad Gateway; trying again in 0.001 s\n");
	expect_failure((struct program_call){.argv = SHELL("echo connection reset >&2; exit 1"),
	                                     .retries = 2,
	                                     .retry_delay = 1},
	               ERR_CLOSED, "sh: connection reset (3 attempts)");
	expect_failure((struct program_call){.argv = SHELL("echo bad name >&2; exit 1"), .retries = 2}, ERR_IO,
	               "sh: bad name");
	buffer_finish(&output);
	buffer_finish(&lines);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(passes_input_output_and_environment),
		cmocka_unit_test(passes_messages_while_it_runs),
		cmocka_unit_test(names_a_failure_without_messages),
		cmocka_unit_test(leaves_out_stack_traces),
		cmocka_unit_test(keeps_both_ends_of_a_long_message),
		cmocka_unit_test(a_timeout_does_not_hide_a_refusal),
		cmocka_unit_test(retries_only_temporary_errors),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
