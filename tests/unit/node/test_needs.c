/* `needs` knows how a batch job ended after retention has deleted it, and is checked again after a pull.
 * The test plays the node. */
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

static bool is_ordered(struct placing_world *world, uint64_t id)
{
	bool found = false;
	node_fixture_pass(&world->fixture, 300);
	for (const Clusterd__Wire__Tasks *message; (message = told(world, ALICE)) != nullptr;) {
		for (size_t i = 0; i < message->n_orders; i++)
			found = found || message->orders[i]->id == id;
	}
	return found;
}

static void pull_nothing(void *, const struct image_settings *, struct slice)
{
	fail_msg("the leader runs no task");
}

/* The fixture cannot look up an image, so the job gets one while it waits. */
static void needs_are_checked_again_after_the_pull(void **state)
{
	static const char pin[] = "sha256:0000000000000000000000000000000000000000000000000000000000000000";
	static struct node_host host;
	struct placing_world *world = *state;
	struct node *node = world->fixture.node;
	struct buffer why = BUFFER_EMPTY;
	host = *node->host;
	host.images.pull = pull_nothing;
	node->host = &host;
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, "job db { type = service exec = [\"x\"] cpu = 1 health = {exec: [\"x\"], restart: false} }");
	run_job(world, "job web { exec = [\"x\"] cpu = 1 needs = \"db\" }");
	const struct job *web = machine_job(node->machine, world->job);
	const struct allocation *db = machine_allocation(node->machine, 1);
	web->definition->job->isolation.image = (struct image_settings){.name = SLICE("box"), .pin = slice_of(pin)};
	report_checked(world, db, TASK_RUNNING, &(bool){true});
	assert_false(is_ordered(world, 2));
	assert_non_null(machine_allocation(node->machine, 2));

	report_checked(world, db, TASK_RUNNING, &(bool){false});
	node_fixture_settle(&world->fixture);
	pulls_reported(node, ALICE, &(Clusterd__Wire__PullReport){.pin = bytes_of(pin), .state = IMAGE_READY});
	assert_false(is_ordered(world, 2));
	plan_why(node, web, &why);
	assert_string_equal(buffer_string(&why), "it needs job db, which has no healthy task");
	buffer_finish(&why);

	report_checked(world, db, TASK_RUNNING, &(bool){true});
	assert_true(is_ordered(world, 2));
	assert_int_equal(machine_allocation(node->machine, 2)->attempt, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup_upgraded, placing_world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(completed_job_still_counts),
		TEST(only_the_newest_job_counts),
		TEST(needs_are_checked_again_after_the_pull),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
