/* The normal form of routes and requests, and the check for duplicates that uses it. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "registry_fixture.h"
#include "workflow/jobs/route.h"

static void hosts_lose_case_and_one_final_dot(void **state)
{
	static const char *const cases[][2] = {{"", ""}, {"A.Test.", "a.test"}, {".", "."}, {"a..", "a.."}};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct buffer out = BUFFER_EMPTY;
		route_normal_host(slice_of(cases[i][0]), &out);
		assert_string_equal(buffer_string(&out), cases[i][1]);
		buffer_finish(&out);
	}
}

static void paths_are_resolved(void **state)
{
	/* The text, its form in a request, and its form in a route */
	static const char *const cases[][3] = {{"", "/", "/"},
	                                       {"//API//", "/api/", "/api/"},
	                                       {"/a/./b/../../../c", "/c", "/c"},
	                                       {"/.", "/", "/."},
	                                       {"/a/..", "/", "/a/.."}};
	(void)state;
	for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
		struct buffer out = BUFFER_EMPTY;
		route_normal_path(slice_of(cases[i / 2][0]), i % 2 == 1, &out);
		assert_string_equal(buffer_string(&out), cases[i / 2][1 + i % 2]);
		buffer_finish(&out);
	}
}

static void a_list_cannot_repeat_a_route_in_another_spelling(void **state)
{
	static const char *const cases[] = {"host: \"a\", path: \"/\"", "host: \"A.\"",
	                                    "host: \"a\", path: \"/b/..//\""};
	struct registry_fixture fixture;
	(void)state;
	registry_fixture_init(&fixture);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char *source = mem_format("job j { type = service exec = [\"a\"] ports = [\"p\"]"
		                          " route = [{host: \"a\", port: \"p\"}, {%s, port: \"p\"}] }",
		                          cases[i]);
		assert_non_null(strstr(registry_fixture_diagnose(&fixture, source), "the same host and path"));
		mem_free(source);
	}
	registry_fixture_finish(&fixture);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(hosts_lose_case_and_one_final_dot),
	                                   cmocka_unit_test(paths_are_resolved),
	                                   cmocka_unit_test(a_list_cannot_repeat_a_route_in_another_spelling)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
