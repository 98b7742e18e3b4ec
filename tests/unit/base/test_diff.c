/* Tests base/diff.h. */
#include "base/diff.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void only_the_changed_lines_are_marked(void **state)
{
	static const char *const cases[][3] = {
		{"", "", ""},
		{"a\r\nb", "a\nb\n", ""},
		{"", "a\n\nb", "+a\n+\n+b\n"},
		{"a\na", "a", " a\n-a\n"},
		{"a\nb\nc\nd\ne", "a\nx\nc\ne\nf", " a\n-b\n+x\n c\n-d\n e\n+f\n"},
		{"a\nb\nc", "c\na\nb", "+c\n a\n b\n-c\n"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct buffer out = BUFFER_EMPTY;
		diff_lines(slice_of(cases[i][0]), slice_of(cases[i][1]), &out);
		assert_string_equal(buffer_string(&out), cases[i][2]);
		buffer_finish(&out);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(only_the_changed_lines_are_marked)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
