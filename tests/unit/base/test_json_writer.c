/* Tests of the JSON writer: separators, quoting and numbers. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/json_writer.h"

#include <math.h>

static void nested_values_are_separated(void **state)
{
	(void)state;
	struct buffer out = BUFFER_EMPTY;
	struct json_writer json = {.out = &out};
	json_begin_object(&json, NULL);
	json_begin_array(&json, "a");
	json_begin_object(&json, NULL);
	json_end_object(&json);
	json_write_bool(&json, NULL, true);
	json_write_string(&json, NULL, NULL);
	json_end_array(&json);
	json_write_raw(&json, "b", SLICE("1.50"));
	json_write_raw(&json, "c", SLICE(""));
	json_end_object(&json);
	assert_string_equal(buffer_string(&out), "{\"a\":[{},true,null],\"b\":1.50,\"c\":null}");
	buffer_finish(&out);
}

static void keys_and_strings_are_quoted(void **state)
{
	(void)state;
	struct buffer out = BUFFER_EMPTY;
	struct json_writer json = {.out = &out, .comma = true};
	json_write_key(&json, SLICE("a\"b"));
	json_write_string(&json, NULL, "\\\n\xff");
	assert_string_equal(buffer_string(&out), ",\"a\\\"b\":\"\\\\\\n\xef\xbf\xbd\"");
	buffer_finish(&out);
}

static void numbers_read_back(void **state)
{
	(void)state;
	struct buffer out = BUFFER_EMPTY;
	struct json_writer json = {.out = &out};
	json_write_int(&json, NULL, INT64_MIN);
	json_write_uint(&json, NULL, UINT64_MAX);
	json_write_double(&json, NULL, 0.1);
	json_write_double(&json, NULL, 0.1 + 0.2);
	json_write_double(&json, NULL, INFINITY);
	assert_string_equal(buffer_string(&out),
	                    "-9223372036854775808,18446744073709551615,0.1,0.30000000000000004,null");
	buffer_finish(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nested_values_are_separated),
		cmocka_unit_test(keys_and_strings_are_quoted),
		cmocka_unit_test(numbers_read_back),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
