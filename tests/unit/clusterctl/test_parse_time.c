#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "parse_time.h"

#define NOW 1000000000000
#define MARCH 1772323200000 /* 2026-03-01 in UTC */
#define HOUR 3600000

static void reads_ages_dates_and_offsets(void **state)
{
	static const struct {
		const char *text;
		msec time;
	} cases[] = {
		{"2h", NOW - 2 * HOUR},
		{"2026-03-01", MARCH},
		{"2026-03-01 14:30", MARCH + 29 * HOUR / 2},
		{"2026-03-01T00:00:01.25Z", MARCH + 1250},
		{"2026-03-01T01:00:00+01:00", MARCH},
		{"2026-02-28T19:00-05:00", MARCH},
		{"2000-02-29", 951782400000},
		{"1970-01-01", 1}, /* 0 would mean no bound */
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		msec time = 0;
		assert_true(parse_time(cases[i].text, NOW, &time));
		assert_int_equal(time, cases[i].time);
	}
}

static void refuses_what_does_not_exist(void **state)
{
	static const char *const texts[] = {"",
	                                    "yesterday",
	                                    "2026-02-29",
	                                    "2100-02-29",
	                                    "2026-04-31",
	                                    "2026-13-01",
	                                    "2026-3-1",
	                                    "1969-12-31",
	                                    "2026-03-01 24:00",
	                                    "2026-03-01T14",
	                                    "2026-03-01T14:30+1",
	                                    "2026-03-01T14:30Zx"};
	(void)state;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		msec time = 7;
		assert_false(parse_time(texts[i], NOW, &time));
		assert_int_equal(time, 7);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(reads_ages_dates_and_offsets),
		cmocka_unit_test(refuses_what_does_not_exist),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
