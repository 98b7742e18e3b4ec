/* Rollouts, replacements, endpoints and lost tasks in the state machine. The test makes the leader's decisions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "catalog/tables/jobs/services.h"
#include "job_fixture.h"

#define WEB(program, more) "job web { type = service exec = [\"" program "\"] " more " }"
#define ROLLOUT "SELECT kind, state, version, previous_version FROM rollout"
#define LIVE "SELECT id, task, version, stopping FROM allocation WHERE finished_ms IS NULL ORDER BY id"
#define ENDPOINTS "SELECT job, node, address, port_name, port FROM endpoint ORDER BY task, port_name"

static void replaces(struct machine_fixture *fixture, uint64_t allocation)
{
	const Log__Placement placement = LOG_PLACEMENT(.job = 1, .node = NODE_B, .replaces = allocation);
	machine_fixture_apply(fixture, &ENTRY_PLACE(.placements = LOG_ONE(&placement), .n_placements = 1));
}

static void stops_allocation(struct machine_fixture *fixture, uint64_t allocation)
{
	Log__Entry command = ENTRY_STOP_ALLOCATIONS(.ids = &allocation, .n_ids = 1, .reason = BYTES(""));
	machine_fixture_apply(fixture, &command);
}

static void decides(struct machine_fixture *fixture, enum rollout_action action)
{
	Log__Entry command = ENTRY_ROLLOUT(.job = 1, .action = action);
	command.rollout->revision = machine_job(fixture->machine, 1)->rollout.revision;
	machine_fixture_apply(fixture, &command);
}

static int requests(struct machine_fixture *fixture, enum rollout_action action, uint32_t version)
{
	Log__Entry command = ENTRY_ROLLOUT(.job = 1, .action = action, .version = version);
	asks(fixture, &command);
	return fixture->answer.code;
}

/* Job 1 with one running task, allocation 1. */
static void serves(struct machine_fixture *fixture, const char *source)
{
	has_nodes(fixture);
	places(fixture, runs(fixture, source), 0, NODE_A);
	begins(fixture, 1);
}

static void replacement_takes_over_its_task(void **state)
{
	struct machine_fixture *fixture = *state;
	serves(fixture, WEB("old", ""));
	runs(fixture, WEB("new", ""));
	replaces(fixture, 1);
	replaces(fixture, 1);
	replaces(fixture, 2);
	assert_tells(fixture, LIVE, "1|0|1|0,2|0|2|0");
	stops_allocation(fixture, 1);
	exits(fixture, 1, 0);
	assert_tells(fixture, LIVE, "2|0|2|0");
	assert_tells(fixture, "SELECT count(*) FROM job_task", "0");
	decides(fixture, ROLLOUT_COMPLETE);
	assert_tells(fixture, ROLLOUT, "update|completed|2|1");
	exits(fixture, 2, 1);
	assert_tells(fixture, "SELECT task, attempts FROM job_task", "0|2");
}

static void a_second_revert_undoes_the_first_only_before_a_release(void **state)
{
	const char *reverted = "SELECT version FROM reverted_version";
	serves(*state, WEB("old", ""));
	runs(*state, WEB("new", ""));
	decides(*state, ROLLOUT_COMPLETE);
	requests(*state, ROLLOUT_REVERT, 0);
	assert_tells(*state, reverted, "2");
	requests(*state, ROLLOUT_REVERT, 0);
	assert_tells(*state, "SELECT version FROM job", "2");
	assert_tells(*state, reverted, "");
	requests(*state, ROLLOUT_REVERT, 0);
	runs(*state, WEB("new", ""));
	assert_tells(*state, reverted, "");
	decides(*state, ROLLOUT_COMPLETE);
	requests(*state, ROLLOUT_REVERT, 0);
	runs(*state, WEB("old", "count = 2"));
	requests(*state, ROLLOUT_REVERT, 0);
	assert_tells(*state, "SELECT version FROM job", "1");
}

static void failed_update_restarts_tasks_with_the_previous_version(void **state)
{
	struct machine_fixture *fixture = *state;
	serves(fixture, WEB("old", ""));
	runs(fixture, WEB("new", ""));
	replaces(fixture, 1);
	exits(fixture, 2, 7);
	assert_tells(fixture, "SELECT state, reason FROM rollout",
	             "failed|task 0 of version 2 failed on b: exit code 7");
	is_lost(fixture, 1);
	places(fixture, 1, 0, NODE_B);
	assert_tells(fixture, LIVE, "3|0|1|0");
	runs(fixture, WEB("newer", ""));
	assert_tells(fixture, ROLLOUT, "update|running|3|1");
}

static void failure_of_a_new_version_does_not_use_up_the_retries_of_the_job(void **state)
{
	struct machine_fixture *fixture = *state;
	serves(fixture, WEB("old", "retries = 0"));
	runs(fixture, WEB("new", "retries = 0"));
	stops_allocation(fixture, 1);
	exits(fixture, 1, 0);
	places(fixture, 1, 0, NODE_A);
	exits(fixture, 2, 1);
	places(fixture, 1, 0, NODE_A);
	assert_tells(fixture, LIVE, "3|0|1|0");
	assert_tells(fixture, "SELECT state FROM job", "running");
}

/* Version 2 passes its rollout, and then fails twice, each time after `lifetime`. */
static void updates_after_crashes(struct machine_fixture *fixture, msec lifetime)
{
	serves(fixture, WEB("old", ""));
	runs(fixture, WEB("new", ""));
	stops_allocation(fixture, 1);
	exits(fixture, 1, 0);
	decides(fixture, ROLLOUT_COMPLETE);
	for (uint64_t id = 2; id <= 3; id++) {
		places(fixture, 1, 0, NODE_A);
		begins(fixture, id);
		fixture->now += lifetime;
		exits(fixture, id, 1);
	}
	runs(fixture, WEB("newer", ""));
	assert_int_equal(requests(fixture, ROLLOUT_REVERT, 0), 0);
}

static void revert_skips_a_version_that_keeps_crashing(void **state)
{
	updates_after_crashes(*state, 20000);
	assert_tells(*state, "SELECT version FROM job", "1");
}

static void a_version_that_has_lasted_stays_good(void **state)
{
	updates_after_crashes(*state, 60000);
	assert_tells(*state, "SELECT version FROM job", "2");
}

static void entries_of_release_0_5_ignore_crashes(void **state)
{
	((struct machine_fixture *)*state)->version = 6;
	updates_after_crashes(*state, 20000);
	assert_tells(*state, "SELECT version FROM job", "2");
}

static void a_final_exit_with_0_does_not_fail_an_update(void **state)
{
	struct machine_fixture *fixture = *state;
	serves(fixture, WEB("old", ""));
	runs(fixture, WEB("new", "restart_on_success = false"));
	stops_allocation(fixture, 1);
	exits(fixture, 1, 0);
	places(fixture, 1, 0, NODE_A);
	exits(fixture, 2, 0);
	assert_tells(fixture, "SELECT state, version FROM job", "stopped|2");
}

static void auto_revert_returns_to_the_previous_version(void **state)
{
	struct machine_fixture *fixture = *state;
	serves(fixture, WEB("old", ""));
	runs(fixture, WEB("new", "count = 2 update = {auto_revert: true}"));
	replaces(fixture, 1);
	exits(fixture, 2, 1);
	assert_tells(fixture, ROLLOUT, "update|reverting|2|1");
	assert_tells(fixture, "SELECT version, count FROM job", "1|1");
	decides(fixture, ROLLOUT_COMPLETE);
	assert_tells(fixture, ROLLOUT, "update|reverted|2|1");
	assert_int_equal(requests(fixture, ROLLOUT_REVERT, 0), ERR_CONFLICT);
}

static void decision_about_an_older_revision_is_ignored(void **state)
{
	struct machine_fixture *fixture = *state;
	Log__Entry command = ENTRY_ROLLOUT(.job = 1, .action = ROLLOUT_COMPLETE);
	serves(fixture, WEB("old", ""));
	command.rollout->revision = machine_job(fixture->machine, 1)->rollout.revision;
	runs(fixture, WEB("new", ""));
	machine_fixture_apply(fixture, &command);
	assert_tells(fixture, ROLLOUT, "update|running|2|1");
}

static void count_and_update_policy_do_not_outdate_tasks(void **state)
{
	struct machine_fixture *fixture = *state;
	serves(fixture, WEB("same", ""));
	runs(fixture, WEB("same", "count = 3 update = {max_parallel: 2}"));
	assert_tells(fixture, LIVE, "1|0|2|0");
	runs(fixture, WEB("same", "count = 3 env = {\"A\": \"1\"}"));
	assert_tells(fixture, LIVE, "1|0|2|0");
	assert_true(allocation_is_outdated(machine_allocation(fixture->machine, 1)));
}

static void requests_that_do_not_apply_are_refused(void **state)
{
	struct machine_fixture *fixture = *state;
	assert_int_equal(requests(fixture, ROLLOUT_RESTART, 0), ERR_NOT_FOUND);
	serves(fixture, WEB("old", ""));
	assert_int_equal(requests(fixture, ROLLOUT_PROMOTE, 0), ERR_CONFLICT);
	assert_int_equal(requests(fixture, ROLLOUT_REVERT, 0), ERR_CONFLICT);
	assert_int_equal(requests(fixture, ROLLOUT_REVERT, 9), ERR_NOT_FOUND);
	registers(fixture, "job web { exec = [\"batch\"] }");
	assert_int_equal(requests(fixture, ROLLOUT_REVERT, 2), ERR_CONFLICT);
	assert_tells(fixture, ROLLOUT, "start|running|1|-");
}

static void stopping_and_scaling_reach_replacements(void **state)
{
	struct machine_fixture *fixture = *state;
	serves(fixture, WEB("old", ""));
	assert_int_equal(requests(fixture, ROLLOUT_RESTART, 0), 0);
	replaces(fixture, 1);
	scales(fixture, 1, 0);
	assert_tells(fixture, LIVE, "1|0|1|1,2|0|1|1");
	stops(fixture, 1);
	exits(fixture, 1, 0);
	assert_tells(fixture, "SELECT state FROM job", "stopping");
	exits(fixture, 2, 0);
	assert_tells(fixture, "SELECT state, (SELECT count(*) FROM rollout), (SELECT count(*) FROM job_port) FROM job",
	             "stopped|0|0");
}

static void fenced_task_gets_no_overlapping_replacement(void **state)
{
	struct machine_fixture *fixture = *state;
	serves(fixture, WEB("old", "fence = true"));
	runs(fixture, WEB("new", ""));
	replaces(fixture, 1);
	assert_tells(fixture, LIVE, "1|0|1|0");
}

static void endpoints_are_the_ports_of_healthy_tasks(void **state)
{
	struct machine_fixture *fixture = *state;
	const uint32_t ports[] = {20001, 20002};
	has_nodes(fixture);
	runs(fixture, WEB("x", "ports = [\"http\", \"admin\"] health = {tcp: \"http\"}"));
	places_with(fixture, 1, 0, NODE_A, ports, 2);
	begins(fixture, 1);
	assert_tells(fixture, "SELECT count(*) FROM endpoint", "0");
	tells_of(fixture, LOG_ALLOCATION_CHANGE(.id = 1, .event = ALLOCATION_EVENT_CHECKED, .healthy = true));
	assert_tells(fixture, ENDPOINTS, "web|a|10.0.0.1|admin|20002,web|a|10.0.0.1|http|20001");
	node_is(fixture, NODE_A, "a", "failed");
	assert_tells(fixture, "SELECT count(*) FROM endpoint", "0");
	node_is(fixture, NODE_A, "a", "alive");
	stops_allocation(fixture, 1);
	assert_tells(fixture, "SELECT count(*) FROM endpoint", "0");
}

static void count_endpoint(void *context, const struct catalog_endpoint *endpoint)
{
	(void)endpoint;
	++*(int *)context;
}

static void templates_see_an_endpoint_before_the_commit(void **state)
{
	struct machine_fixture *fixture = *state;
	struct error error = {0};
	int count = 0;
	has_nodes(fixture);
	runs(fixture, WEB("x", "ports = [\"http\"]"));
	places_with(fixture, 1, 0, NODE_A, (const uint32_t[]){20001}, 1);
	machine_fixture_begin(fixture);
	uint64_t version = machine_services_version(fixture->machine);
	begins(fixture, 1);
	assert_int_equal(machine_pause(fixture->machine, &error), 0);
	assert_int_equal(catalog_endpoints(fixture->catalog, SLICE("web"), SLICE("http"), count_endpoint, &count), 0);
	assert_int_equal(count, 1);
	assert_true(machine_services_version(fixture->machine) > version);
	machine_fixture_commit(fixture);
}

static void version_2_writes_no_new_rows_and_version_3_adds_the_endpoints(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = 2;
	serves(fixture, WEB("x", ""));
	runs(fixture, WEB("x", "count = 2"));
	assert_tells(fixture, LIVE, "1|0|1|0");
	assert_tells(fixture, "SELECT (SELECT count(*) FROM rollout) + count(*) FROM job_port", "0");
	Log__Entry command = ENTRY_SET_SETTING(.name = BYTES("lost_after"), .value = BYTES("1s"));
	asks(fixture, &command);
	assert_int_equal(fixture->answer.code, ERR_NOT_FOUND);
	fixture->version = 3;
	sets(fixture, "lost_after", "1s");
	assert_int_equal(machine_settings(fixture->machine)->lost_after, 1000);
	assert_tells(fixture, ENDPOINTS, "web|a|10.0.0.1|-|-");
}

static void lost_task_fails_its_job_with_on_lost_fail(void **state)
{
	struct machine_fixture *fixture = *state;
	serves(fixture, "job once { exec = [\"x\"] on_lost = fail retries = 5 }");
	is_lost(fixture, 1);
	assert_tells(fixture, "SELECT state, error GLOB 'task 0 was lost on a *' FROM job", "failed|1");
}

static void lost_task_without_retries_fails_by_default(void **state)
{
	struct machine_fixture *fixture = *state;
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES("test.flow"),
	                                       .text = BYTES("job once { type = batch exec = [\"x\"] retries = 0 }"));
	Log__Entry command = ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = 1, .run_jobs = true,
	                                    .registrar = REGISTRAR_ADMIN);
	has_nodes(fixture);
	asks(fixture, &command);
	places(fixture, fixture->answer.number, 0, NODE_A);
	begins(fixture, 1);
	is_lost(fixture, 1);
	assert_tells(fixture, "SELECT state FROM job", "failed");
}

static void lost_step_with_on_lost_fail_is_not_retried_by_its_workflow(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	registers(fixture, "job pay { exec = [\"x\"] on_lost = fail }\n"
	                   "process Pay() -> Text { job = pay retries = 5 }\nworkflow W() -> Text { Pay() }");
	starts(fixture, "W", "{}");
	places(fixture, 1, 0, NODE_A);
	is_lost(fixture, 1);
	assert_tells(fixture, "SELECT state FROM pi_instance", "failed");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(replacement_takes_over_its_task),
		MACHINE_TEST(a_second_revert_undoes_the_first_only_before_a_release),
		MACHINE_TEST(failed_update_restarts_tasks_with_the_previous_version),
		MACHINE_TEST(failure_of_a_new_version_does_not_use_up_the_retries_of_the_job),
		MACHINE_TEST(revert_skips_a_version_that_keeps_crashing),
		MACHINE_TEST(a_version_that_has_lasted_stays_good),
		MACHINE_TEST(entries_of_release_0_5_ignore_crashes),
		MACHINE_TEST(a_final_exit_with_0_does_not_fail_an_update),
		MACHINE_TEST(auto_revert_returns_to_the_previous_version),
		MACHINE_TEST(decision_about_an_older_revision_is_ignored),
		MACHINE_TEST(count_and_update_policy_do_not_outdate_tasks),
		MACHINE_TEST(requests_that_do_not_apply_are_refused),
		MACHINE_TEST(stopping_and_scaling_reach_replacements),
		MACHINE_TEST(fenced_task_gets_no_overlapping_replacement),
		MACHINE_TEST(endpoints_are_the_ports_of_healthy_tasks),
		MACHINE_TEST(templates_see_an_endpoint_before_the_commit),
		MACHINE_TEST(version_2_writes_no_new_rows_and_version_3_adds_the_endpoints),
		MACHINE_TEST(lost_task_fails_its_job_with_on_lost_fail),
		MACHINE_TEST(lost_task_without_retries_fails_by_default),
		MACHINE_TEST(lost_step_with_on_lost_fail_is_not_retried_by_its_workflow),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
