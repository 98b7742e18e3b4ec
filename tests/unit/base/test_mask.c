/* Tests of masking secret values. Every example is also written in pieces of every size. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/mask.h"
#include "base/random.h"

static void mask_in_pieces(struct mask *mask, struct slice text, size_t piece, struct buffer *out)
{
	struct mask_stream *stream = mask_stream_create(mask);
	buffer_clear(out);
	for (size_t at = 0; at < text.size; at += piece)
		mask_stream_write(stream,
		                  (struct slice){text.data + at, text.size - at < piece ? text.size - at : piece}, out);
	mask_stream_end(stream, out);
	mask_stream_destroy(stream);
}

static void check(const char *first, const char *second, const char *text, const char *expected)
{
	const struct slice values[] = {slice_of(first), slice_of(second)};
	struct mask *mask = mask_create(values, 2);
	struct buffer out = BUFFER_EMPTY;
	for (size_t piece = 1; piece <= strlen(text); piece++) {
		mask_in_pieces(mask, slice_of(text), piece, &out);
		assert_string_equal(buffer_string(&out), expected);
	}
	buffer_finish(&out);
	mask_release(mask);
}

static void values_are_replaced(void **state)
{
	(void)state;
	check("hunter2", "", "hunter2 hunhunter2hunter2, hunter", "*** hun******, hunter");
	check("hunter2", "", "nothing \\ to \\u12 see \\", "nothing \\ to \\u12 see \\");
	check("abcd", "cdef", "xabcdefx", "x***x");
	check("abcdefgh", "cdef", "abcdefgh abcdefg", "*** ab***g");
	check("aaaa", "", "aaa aaaaaaaaa", "aaa ***");
}

static void the_rest_of_a_value_is_found_beside_a_cut(void **state)
{
	(void)state;
	struct mask *mask = mask_create((struct slice[]){SLICE("hunter2"), SLICE("first line\nsecond line")}, 2);
	assert_int_equal(mask_cut_value(mask, SLICE("a hunhunte"), false), 5);
	assert_int_equal(mask_cut_value(mask, SLICE("> secon"), false), 5);
	assert_int_equal(mask_cut_value(mask, SLICE("ter2ter2 a"), true), 4);
	assert_int_equal(mask_cut_value(mask, SLICE("st line>"), true), 7);
	assert_int_equal(mask_cut_value(mask, SLICE("a hun"), false), 0);
	assert_int_equal(mask_cut_value(mask, SLICE("hunte a"), true), 0);
	assert_int_equal(mask_cut_value(mask, SLICE(""), true), 0);
	mask_release(mask);
}

static void json_escapes_are_decoded(void **state)
{
	(void)state;
	check("a\"b\\c/d", "", "\"a\\\"b\\\\c\\/d\" a\"b\\c/d", "\"***\" ***");
	check("it's \"x\"", "", "['it\\'s \"x\"']", "['***']");
	check("pass\\", "", "[\"pass\\\\\"]", "[\"***\"]");
	check("<é€😀>", "", "\\n\\u003c\\u00E9\\u20ac\\ud83d\\ude00\\u003e!", "\\n***!");
	check("a\"bc", "", "\"{\\\"k\\\":\\\"a\\\\\\\"bc\\\"}\"", "\"{\\\"k\\\":\\\"***\\\"}\"");
	check("a\"bc", "", "\\x \\ud800a\\\"bc", "\\x \\ud800***");
}

static void lines_are_masked_separately(void **state)
{
	(void)state;
	const char *value = "first line\n  second line\nend";
	check(" short\n", "", "<short>", "<***>");
	check(value, "", "<first line\n  second line\nend>", "<***>");
	check(value, "", "\"first line\\n  second line\\nend\"", "\"***\"");
	check(value, "", "> first line\r\n> second line\r\n> end\r\n", "> ***\r\n> ***\r\n> end\r\n");
}

static void only_a_possible_start_is_held_back(void **state)
{
	(void)state;
	struct buffer out = BUFFER_EMPTY;
	struct mask *mask = mask_create(&SLICE("hunter2"), 1);
	struct mask_stream *stream = mask_stream_create(mask);
	mask_release(mask);
	mask_stream_write(stream, SLICE("a hunt"), &out);
	assert_string_equal(buffer_string(&out), "a ");
	mask_stream_write(stream, SLICE("er2"), &out);
	assert_string_equal(buffer_string(&out), "a ***");
	mask_stream_destroy(stream);
	buffer_finish(&out);
}

static void mask_by_search(const struct slice *values, size_t count, struct slice text, struct buffer *out)
{
	size_t covered = 0;
	buffer_clear(out);
	for (size_t at = 0; at < text.size; at++) {
		size_t end = covered;
		for (size_t i = 0; i < count; i++) {
			size_t size = values[i].size;
			if (size <= text.size - at && memcmp(text.data + at, values[i].data, size) == 0 &&
			    at + size > end)
				end = at + size;
		}
		if (at >= covered)
			buffer_append_slice(out,
			                    end > at ? SLICE(MASK_REPLACEMENT) : (struct slice){text.data + at, 1});
		covered = end;
	}
}

static void it_agrees_with_a_plain_search(void **state)
{
	(void)state;
	struct random random = {.state = 1};
	struct buffer expected = BUFFER_EMPTY;
	struct buffer out = BUFFER_EMPTY;
	char letters[100];
	for (int round = 0; round < 3000; round++) {
		struct slice values[3];
		for (size_t i = 0; i < sizeof letters; i++)
			letters[i] = (char)('a' + random_below(&random, 2 + (uint64_t)round % 2));
		for (size_t i = 0; i < 3; i++)
			values[i] = (struct slice){letters + random_below(&random, 90), 2 + random_below(&random, 8)};
		struct slice text = {letters, 80};
		struct mask *mask = mask_create(values, 3);
		mask_by_search(values, 3, text, &expected);
		mask_in_pieces(mask, text, 1 + random_below(&random, 12), &out);
		assert_string_equal(buffer_string(&out), buffer_string(&expected));
		mask_release(mask);
	}
	buffer_finish(&expected);
	buffer_finish(&out);
}

static void a_value_is_masked_across_a_switch(void **state)
{
	(void)state;
	const struct slice values[] = {SLICE("hunter2"), SLICE("swordfish")};
	struct mask *first = mask_create(values, 1);
	struct mask *both = mask_create(values, 2);
	struct mask_stream *stream = mask_stream_create(first);
	struct buffer out = BUFFER_EMPTY;
	mask_stream_write(stream, SLICE("hunter2 a hun"), &out);
	stream = mask_stream_switch(stream, both, &out);
	mask_stream_write(stream, SLICE("ter2 swordfish hun"), &out);
	mask_stream_end(stream, &out);
	assert_string_equal(buffer_string(&out), "*** a *** *** hun");
	mask_stream_destroy(stream);
	mask_release(first);
	mask_release(both);
	buffer_finish(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_are_replaced),
		cmocka_unit_test(the_rest_of_a_value_is_found_beside_a_cut),
		cmocka_unit_test(json_escapes_are_decoded),
		cmocka_unit_test(lines_are_masked_separately),
		cmocka_unit_test(only_a_possible_start_is_held_back),
		cmocka_unit_test(it_agrees_with_a_plain_search),
		cmocka_unit_test(a_value_is_masked_across_a_switch),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
