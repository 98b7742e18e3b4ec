/* `needs` knows how a batch job ended after retention has deleted it. The test plays the node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "placing_world.h"

#include "catalog/tables/jobs/job_history.h"

#define MIGRATE "job migrate { exec = [\"x\"] cpu = 1 }"
#define REPORT "job report { exec = [\"x\"] cpu = 1 needs = \"migrate\" }"

/* Runs the job `migrate` for the n-th time. It completes, unless it is stopped. */
static void migrates(struct placing_world *world, uint64_t n, bool stopped)
{
	struct node *node = world->fixture.node;
	run_job(world, MIGRATE);
	report(world, machine_allocation(node->machine, n), TASK_RUNNING);
	if (stopped)
		node_propose(node, &ENTRY_STOP_JOB(.job = n), true);
	node_fixture_settle(&world->fixture);
	report(world, machine_allocation(node->machine, n), TASK_ENDED);
	node_fixture_settle(&world->fixture);
}

static void all_expires(struct placing_world *world)
{
	struct node *node = world->fixture.node;
	Log__Entry command = ENTRY_SET_SETTING(.name = BYTES("retention"), .value = BYTES("1s"));
	node_propose(node, &command, true);
	node_fixture_pass(&world->fixture, 2000);
	node_propose(node, &ENTRY_EXPIRE(), true);
	node_fixture_settle(&world->fixture);
	assert_int_equal(catalog_jobs_finished_before(node->catalog, MSEC_NEVER, true), 0);
}

static void completed_job_still_counts(void **state)
{
	struct placing_world *world = *state;
	node_comes(world, ALICE, "alice", "{}");
	migrates(world, 1, true);
	migrates(world, 2, false);
	all_expires(world);
	run_job(world, REPORT);
	assert_non_null(machine_allocation(world->fixture.node->machine, 3));
}

static void only_the_newest_job_counts(void **state)
{
	struct placing_world *world = *state;
	struct catalog_job_outcome last;
	node_comes(world, ALICE, "alice", "{}");
	migrates(world, 1, false);
	all_expires(world);
	migrates(world, 2, true);
	run_job(world, REPORT);
	all_expires(world);
	assert_null(machine_allocation(world->fixture.node->machine, 3));
	assert_int_equal(catalog_job_newest(world->fixture.node->catalog, SLICE("migrate"), &last), 0);
	assert_int_equal(last.id, 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup_upgraded, placing_world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(completed_job_still_counts),
		TEST(only_the_newest_job_counts),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
