/* The verdicts that the leader records, and what it does about them. The test plays the nodes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "catalog/tables/problems.h"
#include "coordinator/command.h"
#include "coordinator/state/projects/projects.h"
#include "coordinator/verdict.h"
#include "placing_world.h"

#define SERVICE(project, program, more)                                                                               \
	"job " project "_web { type = service project = {name: \"" project "\", service: \"web\"} exec = [\"" program \
	"\"] cpu = 10 update = {min_healthy: 0s, stop_first: true, drain: 0s, deadline: 100s} " more " }"
#define WEB(program, more) SERVICE("shop", program, more)
#define CHECKED "health = {exec: [\"check\"], restart: false} "
#define WAITS(undo) "{\"shop_web\":{\"interval_ms\":1000,\"timeout_ms\":1000,\"retries\":3,\"undo\":" undo "}}"
#define STEP_MS 100

/* The allocations of these versions fail their check, or exit after two seconds. So do those from `crashing_from` on. */
struct faults {
	uint32_t unhealthy, crashing;
	uint64_t crashing_from;
	bool exits_with_0;
};

static const struct job *web(const struct placing_world *world)
{
	return machine_job_named(world->fixture.node->machine, SLICE("shop_web"));
}

static void pass(struct placing_world *world, msec time, struct faults faults)
{
	struct node *node = world->fixture.node;
	world->exit_code = faults.exits_with_0 ? 0 : 1;
	for (; time > 0; time -= STEP_MS) {
		for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next) {
			for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
				bool healthy = one->definition->version != faults.unhealthy;
				bool is_bad = one->definition->version == faults.crashing ||
				              (faults.crashing_from != 0 && one->id >= faults.crashing_from);
				bool ends = allocation_is_unwanted(one) || (is_bad && one->started_ms != 0 &&
				                                            node_time(node) - one->started_ms >= 2000);
				report_checked(world, one, ends ? TASK_ENDED : TASK_RUNNING,
				               one->definition->job->check.kind != JOB_CHECK_NONE ? &healthy : NULL);
			}
		}
		node_fixture_pass(&world->fixture, STEP_MS);
	}
}
#define PASS(world, time, ...) pass(world, time, (struct faults){__VA_ARGS__})

static void change(struct placing_world *world, const char *source, Log__ProjectChange change)
{
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES("test.flow"), .text = bytes_of(source));
	Log__Entry command = ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = source[0] != '\0', .project = &change);
	node_propose(world->fixture.node, &command, true);
	node_fixture_settle(&world->fixture);
}

static void up(struct placing_world *world, const char *source, const char *awaited)
{
	change(world, source, LOG_PROJECT_CHANGE(.name = BYTES("shop"), .awaited = bytes_of(awaited)));
}

#define assert_verdict(world, name, words)                                                                    \
	do {                                                                                                  \
		assert_string_equal(verdict_cause_name((enum verdict_cause)web(world)->verdict.cause), name); \
		if (strstr(web(world)->verdict.reason->data, words) == NULL)                                  \
			fail_msg("the reason is: %s", web(world)->verdict.reason->data);                      \
	} while (0)

static struct placing_world *serve(void **state, const char *source)
{
	node_comes(*state, ALICE, "alice", "{}");
	up(*state, source, "");
	PASS(*state, 1000, 0);
	assert_verdict(*state, "complete", "ready");
	return *state;
}

static uint32_t running_version(const struct placing_world *world)
{
	return web(world)->allocations->definition->version;
}

static void an_awaited_unhealthy_update_is_undone(void **state)
{
	struct placing_world *world = serve(state, WEB("old", CHECKED));
	up(world, WEB("new", CHECKED), WAITS("true"));
	PASS(world, 3000, .unhealthy = 2);
	assert_verdict(world, "not_healthy_yet", "not healthy");
	PASS(world, 4000, .unhealthy = 2);
	assert_verdict(world, "fell_back", "unhealthy: its healthcheck");
	assert_verdict(world, "fell_back", "is undone. If the service needs longer to start, raise the start_period");
	assert_int_equal(running_version(world), 1);
}

static struct placing_world *serve_after(void **state, msec startup)
{
	node_comes(*state, ALICE, "alice", "{}");
	up(*state, WEB("old", CHECKED), "");
	PASS(*state, startup, .unhealthy = 1);
	PASS(*state, 1000, 0);
	return *state;
}

static void assert_undone_after(struct placing_world *world, const char *source, msec time)
{
	up(world, source, WAITS("true"));
	PASS(world, STEP_MS, 0);
	uint32_t version = web(world)->definition->version;
	PASS(world, time - 1000, .unhealthy = version);
	assert_verdict(world, "not_healthy_yet", "not healthy");
	PASS(world, 3500, .unhealthy = version);
	assert_verdict(world, "fell_back", "start_period");
}

static void an_update_gets_twice_the_time_of_its_predecessor(void **state)
{
	struct placing_world *world = serve_after(state, 10000);
	PASS(world, 5000, .unhealthy = 1); /* A later recovery is no start. */
	PASS(world, 1000, 0);
	up(world, WEB("old", CHECKED "count = 2"), ""); /* This version keeps the task, and so its time. */
	PASS(world, 1000, 0);
	assert_undone_after(world, WEB("new", CHECKED "count = 2"), 20000);
	assert_undone_after(world, WEB("newer", CHECKED "count = 2"), 20000);
}

static void a_restart_gets_twice_the_time_of_the_first_start(void **state)
{
	struct placing_world *world = serve_after(state, 10000);
	Log__ProjectChange restart = LOG_PROJECT_CHANGE(.name = BYTES("shop"), .action = PROJECT_RESTART,
	                                                .awaited = BYTES(WAITS("false")));
	change(world, "", restart);
	PASS(world, 19000, .unhealthy = 1);
	assert_verdict(world, "not_healthy_yet", "not healthy");
	PASS(world, 3500, .unhealthy = 1);
	assert_verdict(world, "unhealthy", "healthcheck");
}

static void a_slow_predecessor_does_not_extend_the_deadline(void **state)
{
	assert_undone_after(serve_after(state, 70000), WEB("new", CHECKED), 100000);
}

static void another_update_has_until_its_deadline(void **state)
{
	struct placing_world *world = serve(state, WEB("old", CHECKED));
	up(world, WEB("new", CHECKED), "{\"shop_web\":{\"undo\":true}}");
	PASS(world, 99000, .unhealthy = 2);
	assert_verdict(world, "not_healthy_yet", "task 0 on alice");
	PASS(world, 3000, .unhealthy = 2);
	assert_verdict(world, "fell_back", "deadline of 100000 ms: task 0 on alice");
	assert_int_equal(running_version(world), 1);
}

static void an_unhealthy_update_that_is_kept_can_still_succeed(void **state)
{
	struct placing_world *world = serve(state, WEB("old", CHECKED));
	up(world, WEB("new", CHECKED), WAITS("false"));
	PASS(world, 20000, .unhealthy = 2);
	assert_verdict(world, "unhealthy", "compose revert");
	PASS(world, 1000, 0);
	assert_verdict(world, "complete", "ready");
	assert_int_equal(running_version(world), 2);
}

static void an_update_with_data_completes_even_after_its_deadline(void **state)
{
	struct placing_world *world = serve(state, WEB("old", CHECKED "writable = [\"/data\"]"));
	up(world, WEB("new", CHECKED "writable = [\"/data\"]"), WAITS("true"));
	PASS(world, 20000, .unhealthy = 2);
	assert_verdict(world, "unhealthy", "migrating");
	PASS(world, 85000, .unhealthy = 2);
	assert_verdict(world, "update_failed", "deadline");
	PASS(world, 2000, 0);
	assert_verdict(world, "complete", "ready");
	assert_int_equal(job_placed_definition(web(world))->version, 2);
}

static void only_a_writable_mount_that_outlives_a_task_prevents_an_undo(void **state)
{
	(void)state;
	struct job_volume volume = {.read_only = true};
	struct container_mount mount = {.from = MOUNT_FROM_MEMORY};
	const struct job_settings settings = {
		.volumes = &volume, .volume_count = 1, .isolation.container = {.mounts = &mount, .mount_count = 1}};
	assert_false(verdict_has_data(&settings));
	mount.from = MOUNT_FROM_HOST;
	assert_true(verdict_has_data(&settings));
	mount.read_only = true;
	volume.read_only = false;
	assert_true(verdict_has_data(&settings));
}

static void a_new_service_has_a_minute_after_each_command(void **state)
{
	struct placing_world *world = *state;
	node_comes(world, ALICE, "alice", "{}");
	for (int i = 0; i < 2; i++) {
		up(world, WEB("x", CHECKED), "");
		PASS(world, 59000, .unhealthy = 1, .crashing = 1);
		assert_verdict(world, "recovering", "task 0");
		PASS(world, 5000, .unhealthy = 1, .crashing = 1);
		assert_verdict(world, "not_recovered", "after a minute");
	}
	PASS(world, 61000, 0);
	assert_verdict(world, "complete", "ready");
}

static void a_restart_stops_at_its_first_failure_and_then_begins_with_that_task(void **state)
{
	struct placing_world *world = serve(state, WEB("x", "count = 3"));
	for (int i = 0; i < 3; i++) {
		change(world, "", LOG_PROJECT_CHANGE(.name = BYTES("shop"), .action = PROJECT_RESTART));
		PASS(world, 8000, .crashing_from = 4);
		while (web(world)->live < 3)
			PASS(world, 500, .crashing_from = 4);
		PASS(world, 200, 0);
	}
	assert_int_equal(web(world)->rollout.state, ROLLOUT_FAILED);
	assert_non_null(machine_allocation(world->fixture.node->machine, 2));
	assert_non_null(machine_allocation(world->fixture.node->machine, 3));
}

static void a_restart_does_not_wait_for_a_backoff(void **state)
{
	struct placing_world *world = serve(state, WEB("x", "backoff = 1h backoff_max = 1h"));
	PASS(world, 3000, .crashing = 1);
	assert_verdict(world, "recovering", "task 0");
	change(world, "", LOG_PROJECT_CHANGE(.name = BYTES("shop"), .action = PROJECT_RESTART));
	PASS(world, 1000, 0);
	assert_verdict(world, "complete", "ready");
}

static void a_port_of_another_project_fails_an_update_until_it_is_free(void **state)
{
	struct placing_world *world = serve(state, WEB("x", ""));
	change(world, SERVICE("blog", "x", "ports = {http: 8080}"), LOG_PROJECT_CHANGE(.name = BYTES("blog")));
	PASS(world, 1000, 0);
	up(world, WEB("x", "ports = {http: 8080}"), "");
	PASS(world, 14000, 0);
	assert_verdict(world, "blocked", "held by job blog_web");
	PASS(world, 2000, 0);
	assert_verdict(world, "port_taken", "port 8080 on alice is held by job blog_web of the project blog");
	change(world, "", LOG_PROJECT_CHANGE(.name = BYTES("blog"), .action = PROJECT_DOWN));
	node_fixture_pass(&world->fixture, 1000);
	assert_verdict(world, "blocked", "blog_web");
	PASS(world, 7000, 0);
	assert_verdict(world, "complete", "ready");
}

static void a_verdict_from_before_a_command_is_ignored(void **state)
{
	struct placing_world *world = serve(state, WEB("x", ""));
	Log__Entry late = ENTRY_ROLLOUT(.job = web(world)->id, .action = ROLLOUT_JUDGE, .version = BECAUSE_COMPLETE,
	                                .revision = web(world)->verdict.entry, .reason = BYTES("ready"));
	world->job = web(world)->id;
	scale_job(world, 2);
	node_propose(world->fixture.node, &late, true);
	node_fixture_settle(&world->fixture);
	assert_int_not_equal(web(world)->verdict.cause, BECAUSE_COMPLETE);
}

static void a_crash_loop_is_not_ready_until_a_task_has_lasted_a_minute(void **state)
{
	struct placing_world *world = serve(state, WEB("old", CHECKED));
	up(world, WEB("new", CHECKED), "");
	PASS(world, 1000, 0);
	assert_verdict(world, "complete", "ready");
	while (web(world)->failed < CRASHES_COUNTED)
		PASS(world, STEP_MS, .crashing = 2);
	for (int second = 0; second < 90; second++) {
		PASS(world, 1000, .crashing = 2);
		assert_int_not_equal(web(world)->verdict.cause, BECAUSE_COMPLETE);
	}
	while (web(world)->allocations == NULL)
		PASS(world, STEP_MS, 0);
	PASS(world, VERDICT_STABLE_MS - 3000, 0);
	assert_verdict(world, "not_recovered", "not ready after a minute");
	PASS(world, 5000, 0);
	assert_verdict(world, "complete", "ready");
	assert_int_equal(running_version(world), 2);
}

/* While its placement is being committed, the task neither waits in the scheduler nor has an allocation. */
static void a_crashing_system_job_is_not_ready_while_it_is_placed(void **state)
{
	struct placing_world *world = *state;
	node_comes(world, ALICE, "alice", "{\"web\":\"1\"}");
	up(world,
	   "job shop_web { type = system on = [\"web=1\"] exec = [\"x\"] backoff_max = 1s"
	   " project = {name: \"shop\", service: \"web\"} update = {min_healthy: 0s} }",
	   "");
	PASS(world, 3 * VERDICT_RECOVERY_MS, .crashing = 1);
	while (web(world)->allocations != NULL)
		PASS(world, STEP_MS, .crashing = 1);
	world->fixture.now += 1000; /* The restart and the verdict are due in the same turn. */
	PASS(world, 1000, .crashing = 1);
	assert_verdict(world, "not_recovered", "not ready after a minute");
}

static void assert_next_restart_is_not_ready(struct placing_world *world)
{
	for (uint64_t failed = web(world)->failed; web(world)->failed == failed;) {
		PASS(world, 500, .crashing = 1);
		assert_int_not_equal(web(world)->verdict.cause, BECAUSE_COMPLETE);
	}
}

static void only_a_crash_after_the_first_minute_counts(void **state)
{
	struct placing_world *world = serve(state, WEB("x", CHECKED "backoff = 15s"));
	while (web(world)->failed < CRASHES_COUNTED)
		PASS(world, STEP_MS, .crashing = 1);
	while (web(world)->live == 0)
		PASS(world, STEP_MS, .crashing = 0);
	PASS(world, 5000, .crashing = 0);
	assert_verdict(world, "complete", "ready");
	while (web(world)->failed == CRASHES_COUNTED)
		PASS(world, STEP_MS, .crashing = 1);
	assert_next_restart_is_not_ready(world);
}

static void a_crash_after_exits_with_0_is_not_ready_until_the_next_exit_with_0(void **state)
{
	struct placing_world *world = serve(state, WEB("x", CHECKED "backoff = 15s"));
	while (web(world)->failed < CRASHES_COUNTED)
		PASS(world, STEP_MS, .crashing = 1, .exits_with_0 = true);
	while (web(world)->failed == CRASHES_COUNTED)
		PASS(world, STEP_MS, .crashing = 1);
	assert_next_restart_is_not_ready(world);
	PASS(world, 65000, .crashing = 1, .exits_with_0 = true);
	assert_verdict(world, "complete", "ready");
}

static void a_service_that_exits_with_0_stays_ready(void **state)
{
	struct placing_world *world = serve(state, WEB("x", CHECKED "count = 2"));
	for (int i = 0; i < 400; i++) {
		PASS(world, 500, .crashing = 1, .exits_with_0 = true);
		assert_verdict(world, "complete", "ready");
	}
	assert_true(web(world)->failed > CRASHES_COUNTED);
	PASS(world, 200000, .crashing = 1);
	assert_verdict(world, "not_recovered", "code 1");
}

static void an_overdue_restart_after_an_exit_with_0_is_not_ready(void **state)
{
	struct placing_world *world = serve(state, WEB("x", CHECKED));
	while (web(world)->failed == 0)
		PASS(world, STEP_MS, .crashing = 1, .exits_with_0 = true);
	node_fixture_pass(&world->fixture, 5000);
	assert_verdict(world, "complete", "ready");
	node_fixture_pass(&world->fixture, VERDICT_RECOVERY_MS);
	assert_int_not_equal(web(world)->verdict.cause, BECAUSE_COMPLETE);
}

static void a_first_start_may_crash_in_its_first_minute(void **state)
{
	struct placing_world *world = serve(state, WEB("old", CHECKED));
	while (web(world)->failed < CRASHES_COUNTED)
		PASS(world, STEP_MS, .crashing = 1);
	PASS(world, 10000, 0);
	assert_verdict(world, "complete", "ready");
}

static void a_start_does_not_keep_a_service_that_down_is_stopping(void **state)
{
	struct placing_world *world = serve(state, WEB("old", CHECKED));
	struct project project;
	uint64_t job = web(world)->id;
	change(world, "", LOG_PROJECT_CHANGE(.name = BYTES("shop"), .action = PROJECT_DOWN));
	node_fixture_pass(&world->fixture, 500);
	assert_int_equal(machine_job(world->fixture.node->machine, job)->state, JOB_STOPPING);
	change(world, "", LOG_PROJECT_CHANGE(.name = BYTES("shop"), .action = PROJECT_START));
	assert_int_equal(catalog_project_read(world->fixture.node->catalog, SLICE("shop"), &project), 0);
	assert_int_equal(project.services[0].step, STEP_REMOVE);
	project_finish(&project);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup_upgraded, placing_world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_awaited_unhealthy_update_is_undone),
		TEST(an_update_gets_twice_the_time_of_its_predecessor),
		TEST(a_restart_gets_twice_the_time_of_the_first_start),
		TEST(a_slow_predecessor_does_not_extend_the_deadline),
		TEST(another_update_has_until_its_deadline),
		TEST(an_unhealthy_update_that_is_kept_can_still_succeed),
		TEST(an_update_with_data_completes_even_after_its_deadline),
		cmocka_unit_test(only_a_writable_mount_that_outlives_a_task_prevents_an_undo),
		TEST(a_new_service_has_a_minute_after_each_command),
		TEST(a_restart_stops_at_its_first_failure_and_then_begins_with_that_task),
		TEST(a_restart_does_not_wait_for_a_backoff),
		TEST(a_port_of_another_project_fails_an_update_until_it_is_free),
		TEST(a_crash_loop_is_not_ready_until_a_task_has_lasted_a_minute),
		TEST(a_first_start_may_crash_in_its_first_minute),
		TEST(a_crashing_system_job_is_not_ready_while_it_is_placed),
		TEST(only_a_crash_after_the_first_minute_counts),
		TEST(a_crash_after_exits_with_0_is_not_ready_until_the_next_exit_with_0),
		TEST(a_service_that_exits_with_0_stays_ready),
		TEST(an_overdue_restart_after_an_exit_with_0_is_not_ready),
		TEST(a_start_does_not_keep_a_service_that_down_is_stopping),
		TEST(a_verdict_from_before_a_command_is_ignored),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
