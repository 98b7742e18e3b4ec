/* Tests of the decoding of text files. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/text_file.h"

static void expect(struct slice bytes, const char *wanted)
{
	struct buffer text = BUFFER_EMPTY;
	struct error error;
	assert_string_equal(text_file_decode(bytes, &text, &error) == 0 ? buffer_string(&text) : error.text, wanted);
	buffer_finish(&text);
}

static void marks_and_line_ends_are_removed(void **state)
{
	(void)state;
	expect(SLICE(""), "");
	expect(SLICE("\xFF\xFE"), "");
	expect(SLICE("x\r\ny\rz\n\nü"), "x\ny\nz\n\nü");
	expect(SLICE("\xEF\xBB\xBFx\r"), "x\n");
	expect(SLICE("\xFF\xFE\xFC\0\r\0\n\0\x3D\xD8\0\xDE"), "ü\n\U0001F600");
	expect(SLICE("\xFE\xFF\0\xFC\xD8\x3D\xDE\0"), "ü\U0001F600");
	expect(SLICE("\xFF\xFE\0\0\0\xF6\1\0"), "\U0001F600");
	expect(SLICE("\0\0\xFE\xFF\0\0\0x"), "x");
}

static void other_bytes_are_refused_with_their_line(void **state)
{
	(void)state;
	expect(SLICE("x\r\nM\xFCller\n\xFC"), "line 2 is not UTF-8 text; save the file as UTF-8");
	expect(SLICE("x\0y\0"), "line 1 is not UTF-8 text; save the file as UTF-8");
	expect(SLICE("\xFF\xFE\n\0\x3D\xD8"), "line 2 is not UTF-16 text; save the file as UTF-8");
	expect(SLICE("\xFF\xFEx"), "line 1 is not UTF-16 text; save the file as UTF-8");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(marks_and_line_ends_are_removed),
		cmocka_unit_test(other_bytes_are_refused_with_their_line),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
