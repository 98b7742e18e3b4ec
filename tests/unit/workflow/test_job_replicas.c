/* The settings of replicated services that are refused. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "registry_fixture.h"

static void wrong_settings_are_refused(void **state)
{
	static const char *const cases[][2] = {
		{"max_per_node = 0", "`max_per_node`"},
		{"type = system max_per_node = 1", "a system job has no `max_per_node`"},
		{"serves = {exec: [\"a\"]}", "a batch job has no `serves`"},
		{"type = worker serves = {exec: [\"a\"]}", "a worker job cannot have `serves`"},
		{"type = service serves = {interval: 1s}", "`serves` needs one of exec, tcp and http"},
		{"type = service serves = {exec: [\"a\"], restart: true}", "`serves` has no `restart`"},
		{"type = service serves = {tcp: \"sql\"}", "has no port `sql`"},
		{"keys = \"db/\"", "true or false"},
		{"type = worker keys = true", "need their token for another purpose"},
		{"keys = true secrets = {CLUSTERD_TOKEN: \"t\"}", "or CLUSTERD_KEYS itself"},
		{"keys = true network = \"n\" outbound = false", "cannot reach their node"},
		{"mounts = {\"/d\": {volume: \"d\", shared: true}} backup = {d: {exec: [\"a\"], any_replica: true}}",
	         "`any_replica` needs a volume of which each task has its own"},
	};
	struct registry_fixture fixture;
	(void)state;
	registry_fixture_init(&fixture);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char *source = mem_format("job j { exec = [\"a\"] %s }", cases[i][0]);
		const char *errors = registry_fixture_diagnose(&fixture, source);
		if (strstr(errors, cases[i][1]) == NULL)
			fail_msg("%s: %s", source, errors);
		mem_free(source);
	}
	registry_fixture_finish(&fixture);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(wrong_settings_are_refused)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
