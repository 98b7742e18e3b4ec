/* Tests of the process settings that state machine version 3 introduced. */
#include "base/memory.h"
#include "lang/diagnostic.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "registry_fixture.h"

static struct registry_fixture fixture;

static int set_up(void **state)
{
	(void)state;
	registry_fixture_init(&fixture);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	registry_fixture_finish(&fixture);
	return 0;
}

static const char *diagnose(const char *settings)
{
	char *source = mem_format("process P() -> Text { %s }", settings);
	const char *found = registry_fixture_diagnose(&fixture, source);
	mem_free(source);
	return found;
}

static const struct process_settings *settings_of(const char *settings)
{
	assert_string_equal(diagnose(settings), "");
	return &registry_find(fixture.registry, SLICE("P"), 0)->settings;
}

static void settings_are_stored(void **state)
{
	(void)state;
	const struct process_settings *settings = settings_of(
		"exec = [\"a\"] concurrency = 3 fatal_exit_codes = [65, 255] result = \"./out/r.json\"");
	assert_int_equal(settings->concurrency, 3);
	assert_int_equal(settings->rate_count, 0);
	assert_true(slice_is(settings->result_path, "out/r.json"));
	for (int code = -1; code <= 256; code++)
		assert_int_equal(process_exit_is_fatal(settings, code), code == 65 || code == 255);
}

static void a_variant_replaces_the_fatal_exit_codes(void **state)
{
	(void)state;
	settings_of("exec = [\"a\"] fatal_exit_codes = 2");
	assert_string_equal(registry_fixture_diagnose(&fixture, "process Q = P { fatal_exit_codes = [3] }"), "");
	const struct process_settings *settings = &registry_find(fixture.registry, SLICE("Q"), 0)->settings;
	assert_false(process_exit_is_fatal(settings, 2));
	assert_true(process_exit_is_fatal(settings, 3));
}

static void an_output_must_fit_the_result(void **state)
{
	static const char *const rows[][3] = {
		{"Text", "output = \"a\"", "and this is Text"},
		{"File", "output = \"../a\"", "inside the working directory"},
		{"File", "output = \"\"", "inside the working directory"},
		{"[File]", "output = \"/a/*\"", "inside the working directory"},
		{"File", "output = [\"a\"]", "takes one path"},
		{"File?", "output = f\"{id}*.bam\"", "`*` is part of this name"},
		{"[File]", "output = \"*.{bam,bai}\"", "braces are part of this name"},
		{"File", "output = other", "has no parameter `other`"},
		{"[File]", "output = id", "takes a pattern"},
		{"[File]", "output = [...[id]]", "`...` cannot be used"},
		{"[File]", "output = f\"{id}/**/a\"", "cannot have `**`"},
		{"{a: File, b: File?}", "output = {a: \"a\"}", "no path for `b`"},
		{"{a: File}", "output = {b: \"a\"}", "no member `b`"},
		{"{a: File}", "output = \"a\"", "does not fit"},
		{"File + Text", "output = \"a\"", "does not fit"},
		{"{r: {a: File, n: Number}}", "output = {r: {a: \"a\"}}", "`n` is not a file"},
		{"File", "output = \"a\" result = \"r\"", "remove `result`"},
		{"File", "output = \"a\" stdout = text", "remove `stdout`"},
		{"File", "stdout = file", "exactly one File"},
		{"[File]", "output = \"*\" stdout = file", "exactly one File"},
		{"File * File", "output = [\"a\", \"b\"] stdout = file", "exactly one File"},
		{"File", "output = \"a\" } process Q = P { pool = [\"a\"]", "needs `exec`"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char *source = mem_format("import File process P(id: Text) -> %s { exec = [\"a\"] %s }", rows[i][0],
		                          rows[i][1]);
		const char *found = registry_fixture_diagnose(&fixture, source);
		if (strstr(found, rows[i][2]) == NULL)
			fail_msg("%s: %s", source, found);
		mem_free(source);
	}
}

static void stdin_and_prepare_are_checked(void **state)
{
	static const char *const rows[][2] = {
		{"exec = [\"a\"] stdin = id", "`stdin` takes `arguments`, `none`, or a parameter of type File"},
		{"exec = [\"a\"] stdin = \"data\"", "`stdin` takes"},
		{"exec = [\"a\"] stdin = all", "`stdin` takes"},
		{"exec = [\"a\"] stdin = maybe", "may be null"},
		{"exec = [\"a\"] stdin = date", "did you mean `data`?"},
		{"exec = [\"a\"] stdin = none", "rename the parameter"},
		{"pool = [\"a\"] stdin = data", "`stdin` needs `exec`"},
		{"exec = [\"a\"] stdin = data } process Q = P { pool = [\"a\"]", "`stdin` needs `exec`"},
		{"prepare = \"a\"", "`prepare` needs `exec` or `pool`"},
		{"exec = [\"a\"] prepare = \"\"", "`prepare` must have 1 to"},
		{"exec = [\"a\"] prepare = [\"a\"]", "a shell command in quotes"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char *source = mem_format("import File process P(id: Text, data: File, all: [File], maybe: File?, "
		                          "none: File) -> Text { %s }",
		                          rows[i][0]);
		const char *found = registry_fixture_diagnose(&fixture, source);
		if (strstr(found, rows[i][1]) == NULL)
			fail_msg("%s: %s", source, found);
		mem_free(source);
	}
}

static void rates_have_several_spellings(void **state)
{
	static const struct {
		const char *setting;
		uint32_t count;
		msec period;
	} rows[] = {
		{"rate = \"10/s\"", 10, 1000},          {"rate = \"100/15m\"", 100, 900000},
		{"rate = \"5 / minute\"", 5, 60000},    {"rate = \"1/250ms\"", 1, 250},
		{"rate = \"2/12 hours\"", 2, 43200000}, {"rate = \"1000000/d\"", 1000000, 86400000},
	};
	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
		const struct process_settings *settings = settings_of(rows[i].setting);
		assert_int_equal(settings->rate_count, rows[i].count);
		assert_int_equal(settings->rate_period, rows[i].period);
	}
}

static void bad_values_are_reported(void **state)
{
	static const char *const rows[][2] = {
		{"concurrency = 0", "`concurrency` takes an integer from 1 to 1000000"},
		{"rate = 10", "such as \"10/s\""},
		{"rate = \"10\"", "such as \"10/s\""},
		{"rate = \"0/s\"", "such as \"10/s\""},
		{"rate = \"1/0s\"", "such as \"10/s\""},
		{"rate = \"0.5/s\"", "such as \"10/s\""},
		{"rate = \"1/week\"", "such as \"10/s\""},
		{"rate = \"99999999999999999999999/s\"", "at most 1000000 calls"},
		{"rate = \"1/99999999999999999999999d\"", "a period of at most 31d"},
		{"fatal_exit_codes = [0]", "an integer from 1 to 255"},
		{"fatal_exit_codes = [1, 256]", "an integer from 1 to 255"},
		{"result = \"../out\"", "a path inside the working directory"},
		{"result = \"/tmp/out\"", "a path inside the working directory"},
		{"pool = [\"a\"] result = \"out\"", "warning: `result` does nothing here"},
		{"fatal_exit_codes = [1]", "warning: `fatal_exit_codes` does nothing here"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
		const char *found = diagnose(rows[i][0]);
		if (strstr(found, rows[i][1]) == NULL)
			fail_msg("%s: %s", rows[i][0], found);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(settings_are_stored, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_variant_replaces_the_fatal_exit_codes, set_up, tear_down),
		cmocka_unit_test_setup_teardown(stdin_and_prepare_are_checked, set_up, tear_down),
		cmocka_unit_test_setup_teardown(rates_have_several_spellings, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_output_must_fit_the_result, set_up, tear_down),
		cmocka_unit_test_setup_teardown(bad_values_are_reported, set_up, tear_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
