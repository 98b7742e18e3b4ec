/* Tests of the JSON reader: what is there is read exactly, and anything else reads as nothing. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/json_reader.h"

static void values_are_read(void **state)
{
	(void)state;
	struct slice json = SLICE(" {\"n\": 7, \"t\": \"a\\nb\", \"yes\": true, \"rows\": [[1, \"x\"] , [2]]} ");
	struct buffer text = BUFFER_EMPTY;
	struct arena arena = {0};
	buffer_append_string(&text, "old");
	assert_int_equal(json_get_number(json, "n"), 7);
	assert_string_equal(json_get_text(json, "t", &text), "a\nb");
	assert_string_equal(json_keep(&arena, json_at(json_at(json_get(json, "rows"), 0), 1)), "x");
	assert_true(json_get_bool(json, "yes"));
	assert_true(json_is(json_get(json, "t"), "a\nb"));
	assert_false(json_is(json_get(json, "t"), "a"));
	long long digits = 0;
	JSON_EACH (row, json_get(json, "rows"))
		digits = 10 * digits + json_number(json_at(row, 0));
	assert_int_equal(digits, 12);
	size_t members = 0;
	JSON_EACH (value, json)
		members++;
	assert_int_equal(members, 4);
	arena_finish(&arena);
	buffer_finish(&text);
}

static void other_kinds_read_as_nothing(void **state)
{
	(void)state;
	static const char *const texts[] = {"", "null", "true", "-1", "1.5", "[]", "{}"};
	struct buffer text = BUFFER_EMPTY;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		struct slice json = slice_of(texts[i]);
		assert_true(slice_is(json_get(json, "a"), "null"));
		assert_true(slice_is(json_at(json, 0), "null"));
		assert_int_equal(json_number(json), 0);
		assert_string_equal(json_text(json, &text), "");
		assert_false(json_is(json, ""));
		assert_false(json_get_bool(json, "a"));
		JSON_EACH (item, json)
			fail();
	}
	assert_true(slice_is(json_at(SLICE("{\"a\":1}"), 0), "null"));
	buffer_finish(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_are_read),
		cmocka_unit_test(other_kinds_read_as_nothing),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
