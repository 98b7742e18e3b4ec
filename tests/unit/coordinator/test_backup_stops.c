/* How the state machine records that a backup has stopped a task, and how the list of problems finds such tasks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "job_fixture.h"

#include "catalog/tables/problems.h"
#include "records/version.h"

static void add_task(void *context, uint32_t task)
{
	*(unsigned *)context |= 1U << task;
}

/* During a batch job, task 0 is stopped for a backup, and task 1 fails with the text of such a stop. Returns a bit
 * for each task that counts as stopped. */
static unsigned find_backup_stops(struct machine_fixture *fixture)
{
	Log__AllocationChange end = LOG_ALLOCATION_CHANGE(.event = ALLOCATION_EVENT_ENDED, .exit_code = -1);
	unsigned tasks = 0;
	has_nodes(fixture);
	uint64_t job = runs(fixture, "job web { type = service exec = [\"serve\"] count = 2 }");
	runs(fixture, "job one { exec = [\"true\"] }");
	for (uint32_t task = 0; task < 2; task++) {
		places(fixture, job, task, NODE_A);
		end.id = task + 1;
		end.backup_stop = task == 0;
		end.text = to_bytes(task == 0 ? SLICE("")
		                              : SLICE("backup: it was stopped so that its volume could be copied"));
		tells_of(fixture, end);
	}
	assert_int_equal(catalog_backup_stops(fixture->catalog, job, SLICE("one"), add_task, &tasks), 0);
	return tasks;
}

static void backup_stop_is_known_by_its_flag(void **state)
{
	assert_int_equal(find_backup_stops(*state), 1U << 0);
}

static void backup_stop_is_not_recorded_before_version_5(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_PROBLEMS - 1;
	assert_int_equal(find_backup_stops(fixture), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(backup_stop_is_known_by_its_flag),
		MACHINE_TEST(backup_stop_is_not_recorded_before_version_5),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
