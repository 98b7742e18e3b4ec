#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "ask.h"

#include <stdlib.h>

static const char *const columns[] = {"id", "args", "started_ms", "error"};
#define TWO_ROWS ROWS(columns, 4, SLICE("[[1,\"[\\\"a\\\"]\",1772323200000,null],[200,\"[]\",null,null]]"))

#define EXPECT(expected, print, ...)                       \
	do {                                               \
		char *text;                                \
		size_t size;                               \
		FILE *file = open_memstream(&text, &size); \
		print(__VA_ARGS__, file);                  \
		fclose(file);                              \
		assert_string_equal(text, expected);       \
		free(text);                                \
	} while (0)

static void json_embeds_the_columns_that_are_json(void **state)
{
	(void)state;
	EXPECT("{\"id\":1,\"args\":[\"a\"],\"started_ms\":1772323200000,\"error\":null}\n"
	       "{\"id\":200,\"args\":[],\"started_ms\":null,\"error\":null}\n",
	       output_report, OUTPUT_JSONL, TWO_ROWS);
	EXPECT("[]\n", output_rows, OUTPUT_JSON, ROWS(columns, 4, SLICE("[]")));
}

static void a_report_has_readable_times_and_no_empty_column(void **state)
{
	(void)state;
	EXPECT(" id  args   started\n"
	       "  1  [\"a\"]  2026-03-01T00:00:00Z\n"
	       "200  []     \n",
	       output_report, OUTPUT_TABLE, TWO_ROWS);
}

static void a_table_shows_no_control_character(void **state)
{
	(void)state;
	EXPECT("id\na\uFFFD[2J b\n", output_rows, OUTPUT_TABLE, ROWS(columns, 1, SLICE("[[\"a\\u001b[2J\\nb\"]]")));
}

static void a_word_is_quoted_only_if_it_would_break_its_line(void **state)
{
	struct buffer out = BUFFER_EMPTY;
	(void)state;
	output_word(&out, SLICE("a b"), ' ');
	output_word(&out, SLICE("a b"), '!');
	output_word(&out, SLICE("a\nb"), ' ');
	assert_string_equal(buffer_string(&out), "a b\"a b\"\"a\\nb\"");
	buffer_finish(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(json_embeds_the_columns_that_are_json),
		cmocka_unit_test(a_report_has_readable_times_and_no_empty_column),
		cmocka_unit_test(a_table_shows_no_control_character),
		cmocka_unit_test(a_word_is_quoted_only_if_it_would_break_its_line),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
