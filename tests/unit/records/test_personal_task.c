/* The names of a personal task's output files, and the variables that it does not inherit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "records/personal_task.h"

/* `expected` is NULL if the pattern must be refused. */
static void check(const char *pattern, bool is_errors, const char *label, const char *expected)
{
	const struct personal_task_names names = {12, 3, slice_of(label), SLICE("alice"), SLICE("n1"), 16};
	struct buffer name = BUFFER_EMPTY;
	struct error error;
	assert_int_equal(personal_output_name(slice_of(pattern), is_errors, &names, &name, &error),
	                 expected != NULL ? 0 : ERR_INVALID);
	if (expected != NULL)
		assert_string_equal(buffer_string(&name), expected);
	buffer_finish(&name);
}

static void patterns_are_expanded(void **state)
{
	(void)state;
	check("", false, "run.sh", "run.sh-12.3.out");
	check("", true, "run.sh", "run.sh-12.3.err");
	check("/logs/%u/%N-%4j_%2t.100%%", false, "x", "/logs/alice/n1-0012_03.100%");
	check("%3J", false, "x", "016");
	check("%x", false, "../a%j", ".._a%j");
	check("%a", false, "x", NULL);
	check("a%", false, "x", NULL);
	check("a%4", false, "x", NULL);
}

static void a_long_label_is_cut_between_characters(void **state)
{
	char label[256] = "", expected[256] = "";
	(void)state;
	memset(label, 'a', 199);
	memset(expected, 'a', 199);
	memcpy(label + 199, "\xc3\xa9z", 4);
	check("%x", false, label, expected);
}

static void connection_variables_are_inherited(void **state)
{
	(void)state;
	assert_true(personal_describes_task(SLICE("CLUSTERD_RESOURCE_GPU")));
	assert_true(personal_describes_task(SLICE("CLUSTERD_MEMORY_MB")));
	assert_false(personal_describes_task(SLICE("CLUSTERD_ADDRESS")));
	assert_false(personal_describes_task(SLICE("CLUSTERD_SOCKET")));
	assert_false(personal_describes_task(SLICE("CLUSTERD_TOKEN")));
	assert_false(personal_describes_task(SLICE("PATH")));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(patterns_are_expanded),
		cmocka_unit_test(a_long_label_is_cut_between_characters),
		cmocka_unit_test(connection_variables_are_inherited),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
