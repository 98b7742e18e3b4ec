/* Which nodes an array avoids after its tasks have failed there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/jobs/failure_streaks.h"

enum { BROKEN = 1, GOOD, OTHER };

static bool fail_tasks(struct failure_streaks *streaks, uint64_t node, unsigned count, bool runs_elsewhere, msec now)
{
	bool changes = false;
	while (count-- > 0)
		changes |= streaks_note_failure(streaks, (struct task_failure){node, 5, runs_elsewhere}, now);
	return changes;
}

static void add_node(void *context, uint64_t node)
{
	*(unsigned *)context |= 1U << node;
}

static unsigned confirmed(const struct failure_streaks *streaks)
{
	unsigned nodes = 0;
	streaks_each_confirmed(streaks, add_node, &nodes);
	return nodes;
}

static void the_third_failure_counts_before_any_success(void **state)
{
	(void)state;
	struct failure_streaks streaks = {0};
	assert_false(fail_tasks(&streaks, BROKEN, 2, true, 0));
	assert_true(fail_tasks(&streaks, BROKEN, 1, true, 0));
	assert_true(streaks_avoids(&streaks, BROKEN, 0));
	assert_false(streaks_avoids(&streaks, GOOD, 0));
	assert_int_equal(confirmed(&streaks), 0);
	assert_false(streaks_note_success(&streaks, GOOD));
	assert_int_equal(confirmed(&streaks), 1U << BROKEN);
	assert_true(streaks_note_success(&streaks, BROKEN));
	assert_false(streaks_avoids(&streaks, BROKEN, 0));
	assert_int_equal(confirmed(&streaks), 0);
	streaks_finish(&streaks);
}

static void the_time_doubles_but_not_for_tasks_in_flight(void **state)
{
	(void)state;
	struct failure_streaks streaks = {0};
	msec now = 0;
	streaks_note_success(&streaks, GOOD);
	fail_tasks(&streaks, BROKEN, 2, false, now);
	for (msec time = STREAK_AVOIDED_MS; now < 3 * STREAK_AVOIDED_MAX_MS; time *= 2) {
		time = msec_earlier(time, STREAK_AVOIDED_MAX_MS);
		assert_true(fail_tasks(&streaks, BROKEN, 1, false, now));
		assert_false(fail_tasks(&streaks, BROKEN, 3, false, now + 1));
		now += time;
		assert_true(streaks_avoids(&streaks, BROKEN, now - 1));
		assert_false(streaks_avoids(&streaks, BROKEN, now));
	}
	streaks_finish(&streaks);
}

static void a_success_or_a_slow_failure_ends_the_row(void **state)
{
	(void)state;
	struct failure_streaks streaks = {0};
	fail_tasks(&streaks, BROKEN, 2, true, 0);
	streaks_note_success(&streaks, BROKEN);
	assert_false(fail_tasks(&streaks, BROKEN, 2, true, 0));
	assert_false(streaks_note_failure(&streaks, (struct task_failure){BROKEN, STREAK_QUICK_MS, true}, 0));
	assert_false(fail_tasks(&streaks, BROKEN, 2, true, 0));
	streaks_finish(&streaks);
}

static void no_node_is_blamed_unless_another_does_better(void **state)
{
	(void)state;
	struct failure_streaks streaks = {0};
	streaks_note_success(&streaks, BROKEN);
	assert_false(fail_tasks(&streaks, BROKEN, 5, false, 0));
	assert_true(fail_tasks(&streaks, BROKEN, 1, true, 0));
	assert_true(fail_tasks(&streaks, OTHER, 3, true, 0));
	assert_true(streaks_has(&streaks, OTHER));
	assert_true(fail_tasks(&streaks, GOOD, 3, false, 0));
	for (uint64_t node = BROKEN; node <= OTHER; node++)
		assert_false(streaks_avoids(&streaks, node, 0));
	streaks_note_success(&streaks, GOOD);
	assert_int_equal(confirmed(&streaks), 0);
	streaks_finish(&streaks);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_third_failure_counts_before_any_success),
		cmocka_unit_test(the_time_doubles_but_not_for_tasks_in_flight),
		cmocka_unit_test(a_success_or_a_slow_failure_ends_the_row),
		cmocka_unit_test(no_node_is_blamed_unless_another_does_better),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
