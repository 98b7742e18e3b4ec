/* Tests of the summary of an error. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/error_summary.h"

static void a_summary_is_one_plain_line_that_keeps_the_end(void **state)
{
	static const char *const cases[][2] = {
		{"", ""},
		{"short", "short"},
		{"a\r\n\n  b:\n\tc\n", "a; b: c"},
		{"10%\r20%\r\033[1;31mno\033[0m\033[K\n", "10%; 20%; no"},
		{"cut off \033[1;3", "cut off "},
		{"Error: no\n    at f (a.js:1)\nat last", "Error: no; at last"},
		{"P failed: loading the index\nloading more\nerror: bad row", "P failed:  …  error: bad row"},
		{"xéééééééééééééééééééééééééé", "xéééé … ééééééé"},
	};
	struct buffer out = BUFFER_EMPTY;
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		buffer_clear(&out);
		error_summary_append(&out, slice_of(cases[i][0]), 30);
		assert_string_equal(buffer_string(&out), cases[i][1]);
	}
	buffer_finish(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_summary_is_one_plain_line_that_keeps_the_end)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
