/* Log entries of an older state machine version must write exactly the rows that the older release wrote. */
#include "machine_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define TWO_WORKFLOWS "process P() -> X  workflow A(n: X) -> X { P() }  workflow B() -> X { P() }"

static const char *stored_responses(struct machine_fixture *fixture)
{
	fixture->session = opens_session(fixture);
	fixture->sequence = 1;
	registers(fixture, TWO_WORKFLOWS);
	fixture->sequence++;
	starts_with_key(fixture, "A", "{\"n\":1}", "k");
	fixture->sequence++;
	starts_with_key(fixture, "B", "{}", "k");
	return tells(fixture, "SELECT answers FROM session");
}

static void version_2_stores_the_released_wording(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = 2;
	const char *responses = stored_responses(fixture);
	assert_non_null(strstr(responses, "`n` is used nowhere"));
	assert_non_null(strstr(responses, "has started another workflow than B: 1"));
}

static void version_3_stores_the_current_wording(void **state)
{
	const char *responses = stored_responses(*state);
	assert_non_null(strstr(responses, "`n` is never used"));
	assert_non_null(strstr(responses, "has already started another workflow, not B (id 1)"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(version_2_stores_the_released_wording),
		MACHINE_TEST(version_3_stores_the_current_wording),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
