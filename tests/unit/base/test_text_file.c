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

static void conversion_keeps_line_ends_and_leaves_utf8_alone(void **state)
{
	struct buffer text = BUFFER_EMPTY;
	(void)state;
	buffer_append_slice(&text, SLICE("\xFF\xFEx\0\r\0"));
	text_file_to_utf8(&text);
	buffer_append_char(&text, '\xFC');
	text_file_to_utf8(&text);
	assert_string_equal(buffer_string(&text), "\xEF\xBB\xBFx\r\xFC");
	assert_true(slice_is(text_without_mark(buffer_slice(&text)), "x\r\xFC"));
	buffer_finish(&text);
}

static void each_byte_has_its_line(void **state)
{
	static const char *const lines[] = {"x", "y", "", "z", ""};
	static const size_t numbers[] = {1, 1, 1, 1, 1, 1, 2, 2, 3, 4, 4, 5};
	(void)state;
	for (size_t offset = 0, number; offset < sizeof numbers / sizeof *numbers; offset++) {
		struct slice line = text_line_at(SLICE("\xEF\xBB\xBFx\r\ny\r\rz\n"), offset, &number);
		assert_int_equal(number, numbers[offset]);
		assert_true(slice_is(line, lines[number - 1]));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(marks_and_line_ends_are_removed),
		cmocka_unit_test(other_bytes_are_refused_with_their_line),
		cmocka_unit_test(conversion_keeps_line_ends_and_leaves_utf8_alone),
		cmocka_unit_test(each_byte_has_its_line),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
