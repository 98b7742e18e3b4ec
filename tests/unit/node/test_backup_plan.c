/* The plan for a volume, for each combination of the methods of two jobs that mount it. */
#include "node/backups/plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define NONE "null"
#define LIVE "{\"method\":\"live\"}"
#define STOP "{\"method\":\"stop\"}"
#define SKIP "{\"method\":\"skip\"}"
#define DUMP "{\"method\":\"command\",\"exec\":[\"dump\"]}"

enum activity { ENDED, WAITS, RUNS };

static struct arena arena;

static const char *user(const char *name, const char *method, enum activity activity)
{
	return backup_format_in(&arena, "{\"name\":\"%s\",\"active\":%d,\"method\":%s,\"allocation\":%s}", name,
	                        activity != ENDED, method, activity == RUNS ? "7" : "null");
}

static struct backup_plan plan_of(const char *job, const char *users)
{
	struct backup_volume *volumes;
	const char *listing = backup_format_in(
		&arena, "[{\"job\":\"%s\",\"name\":\"data\",\"task\":0,\"node\":\"a\",\"node_id\":1,\"users\":[%s]}]",
		job, users);
	assert_int_equal(backup_plan_volumes(&arena, slice_of(listing), &volumes), 1);
	return volumes->plan;
}

static struct backup_plan shared(const char *first, const char *second)
{
	return plan_of("all-jobs", backup_format_in(&arena, "%s,%s", user("a", first, RUNS), user("b", second, RUNS)));
}

static void only_a_volume_in_use_needs_a_method(void **state)
{
	(void)state;
	assert_non_null(plan_of("a", user("a", NONE, RUNS)).doubt);
	assert_non_null(plan_of("a", user("a", NONE, WAITS)).doubt);
	struct backup_plan unused = plan_of("a", user("a", NONE, ENDED));
	assert_null(unused.doubt);
	assert_false(unused.live);
}

static void a_command_needs_its_task(void **state)
{
	(void)state;
	struct backup_plan running = plan_of("a", user("a", DUMP, RUNS));
	assert_int_equal(running.method, BACKUP_COMMAND);
	assert_string_equal(running.allocation, "7");
	struct backup_plan waiting = plan_of("a", user("a", DUMP, WAITS));
	assert_int_equal(waiting.method, BACKUP_FILES);
	assert_false(waiting.live);
}

static void no_job_loses_its_data_silently(void **state)
{
	static const char *const methods[] = {NONE, LIVE, STOP, SKIP, DUMP};
	(void)state;
	for (size_t i = 0; i < 25; i++) {
		const char *first = methods[i / 5];
		const char *second = methods[i % 5];
		struct backup_plan plan = shared(first, second);
		bool unstated = strcmp(first, NONE) == 0 || strcmp(second, NONE) == 0;
		bool files = strcmp(second, LIVE) == 0 || strcmp(second, STOP) == 0;
		assert_int_equal(plan.method, shared(second, first).method);
		assert_int_equal(plan.method == BACKUP_SKIP, strcmp(first, SKIP) == 0 && strcmp(second, SKIP) == 0);
		assert_int_equal(plan.doubt != NULL, unstated || plan.conflicts);
		if (strcmp(first, DUMP) == 0)
			assert_int_equal(plan.conflicts, files);
		if (strcmp(first, STOP) == 0 && !plan.conflicts)
			assert_non_null(strstr(plan.stopped, "\"a\""));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(only_a_volume_in_use_needs_a_method),
	                                   cmocka_unit_test(a_command_needs_its_task),
	                                   cmocka_unit_test(no_job_loses_its_data_silently)};
	int failed = cmocka_run_group_tests(tests, NULL, NULL);
	arena_finish(&arena);
	return failed;
}
