/* How clusterctl reads its command line, builds a query, and waits. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

int clusterctl_main(int argc, char **argv);
#define main clusterctl_main
#include "main.c" /* NOLINT(bugprone-suspicious-include): the parser is static */
#undef main

#include "ask.h"

static struct typed line;
static struct arguments parsed;

/* Reads words that are separated by blanks. Returns an exit code. */
static int type(const char *text)
{
	static char copy[200];
	static char *argv[20];
	int argc = 0;
	int taken = 0;
	snprintf(copy, sizeof copy, "clusterctl %s", text);
	for (char *rest = copy; (argv[argc] = strsep(&rest, " ")) != NULL;)
		argc++;
	memset(&line, 0, sizeof line);
	int code = read_words(argc, argv, &line);
	parsed = (struct arguments){.command = find_command(line.words, line.word_count, &taken),
	                            .flags = line.flags,
	                            .given = line.given,
	                            .given_count = line.given_count};
	return code;
}

static void options_are_found_by_name_wherever_they_stand(void **state)
{
	uint64_t number = 9;
	(void)state;
	assert_int_equal(type("-o json job logs --tail=5 web -f"), 0);
	assert_string_equal(parsed.command->words, "job logs");
	assert_string_equal(global_value(&line, "--output"), "json");
	assert_true(flag_given(&parsed, "--follow"));
	assert_false(flag_given(&parsed, "--stderr"));
	assert_string_equal(flag_or(&parsed, "--task", "none"), "none");
	assert_true(flag_number(&parsed, "--task", &number));
	assert_int_equal(number, 9);
	assert_true(flag_number(&parsed, "--tail", &number));
	assert_int_equal(number, 5);
}

static void a_repeated_option_keeps_its_order(void **state)
{
	struct buffer values = BUFFER_EMPTY;
	(void)state;
	assert_int_equal(type("workflow list --label a=1 --limit 2 --label=b=2"), 0);
	FLAG_EACH (given, &parsed, "--label")
		buffer_format(&values, "%s;", given->value);
	assert_string_equal(buffer_string(&values), "a=1;b=2;");
	buffer_finish(&values);
}

static void numbers_and_the_words_of_a_program_are_no_options(void **state)
{
	(void)state;
	assert_int_equal(type("workflow start add -1 -.5"), 0);
	assert_int_equal(line.word_count, 5);
	assert_int_equal(type("compose exec web ls --help"), 0);
	assert_int_equal(line.rest_count, 2);
	assert_int_equal(type("lock a -- sleep --ttl"), 0);
	assert_int_equal(line.given_count, 0);
}

static void wrong_options_are_refused(void **state)
{
	(void)state;
	assert_int_equal(type("job logs web --tail"), EXIT_USAGE);
	assert_int_equal(type("job logs web --follow=yes"), EXIT_USAGE);
	assert_int_equal(type("job logs web --nonsense"), EXIT_USAGE);
	assert_int_equal(type("job logs web --tail x"), 0);
	assert_false(flag_number(&parsed, "--tail", &(uint64_t){0}));
}

static void a_query_has_its_text_and_then_its_parameters(void **state)
{
	(void)state;
	const Clusterd__Wire__Query *query = SQL("SELECT ?1, ?2", "a", DECIMAL(UINT64_MAX))->query;
	assert_string_equal(query->sql, "SELECT ?1, ?2");
	assert_int_equal(query->n_parameters, 2);
	assert_string_equal(query->parameters[0], "a");
	assert_string_equal(query->parameters[1], "18446744073709551615");
	assert_int_equal(SQL("SELECT 1")->query->n_parameters, 0);
}

/* The wait began a minute ago. */
static void the_option_replaces_the_limit_of_a_wait(void **state)
{
	struct context context = {.timeout = 1};
	struct waiting waiting = {.context = &context};
	(void)state;
	waiting_time(&waiting);
	waiting.start -= 60000;
	assert_int_equal(wait_more(&waiting, NULL), 0);
	waiting.limit = 30000;
	assert_int_equal(wait_more(&waiting, NULL), EXIT_TIME);
	context = (struct context){.timeout = MSEC_NEVER, .timeout_given = true};
	assert_int_equal(wait_more(&waiting, NULL), 0);
	context.timeout = 1;
	waiting.limit = 0;
	assert_int_equal(wait_more(&waiting, NULL), EXIT_TIME);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(options_are_found_by_name_wherever_they_stand),
		cmocka_unit_test(a_repeated_option_keeps_its_order),
		cmocka_unit_test(numbers_and_the_words_of_a_program_are_no_options),
		cmocka_unit_test(wrong_options_are_refused),
		cmocka_unit_test(a_query_has_its_text_and_then_its_parameters),
		cmocka_unit_test(the_option_replaces_the_limit_of_a_wait),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
