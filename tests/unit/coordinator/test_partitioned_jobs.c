/* Scaling jobs that publish partitions, the problem of a missing partition, and the origins of sessions and leases. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "coordinator/problems/partitions.h"
#include "coordinator/state/jobs/jobs.h"
#include "job_fixture.h"

#define JOB(settings) "job feed { exec = [\"feed\"] count = 2 " settings " }"
#define SERVICE JOB("type = service")
#define GROUP JOB("type = service group = stop")
#define PROOF "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static void start_task(struct machine_fixture *fixture, uint32_t task, uint64_t allocation)
{
	places(fixture, 1, task, NODE_A);
	assert_non_null(machine_allocation(fixture->machine, allocation));
	begins(fixture, allocation);
	tells_of(fixture, LOG_ALLOCATION_CHANGE(.id = allocation, .event = ALLOCATION_EVENT_REGISTERED));
}

/* Job 1, with the allocations 1 and 2. */
static struct machine_fixture *start_job(void **state, const char *source)
{
	has_nodes(*state);
	assert_int_equal(runs(*state, source), 1);
	start_task(*state, 0, 1);
	start_task(*state, 1, 2);
	return *state;
}

static int try_publish(struct machine_fixture *fixture, uint64_t allocation, uint32_t part, uint32_t partitions)
{
	Log__Entry open = LOG_ENTRY(
		BODY_OPEN_SESSION(.ttl_ms = 10000, .proof = BYTES(PROOF), .node = NODE_B, .allocation = allocation),
		.sequence = 1);
	Log__Entry command = ENTRY_PUBLISH(.topic = BYTES("t"), .kind = TOPIC_STREAM, .schema = BYTES(""),
	                                   .address = BYTES("a:1"), .part = part, .partitions = partitions);
	machine_fixture_apply(fixture, &open);
	fixture->session = fixture->answer.number;
	fixture->sequence = fixture->answered_below = 1;
	machine_fixture_apply(fixture, &command);
	fixture->session = 0;
	return fixture->answer.code;
}

static void publish(struct machine_fixture *fixture, uint64_t allocation, uint32_t part, uint32_t partitions)
{
	assert_int_equal(try_publish(fixture, allocation, part, partitions), 0);
}

static bool is_stopped(const struct machine_fixture *fixture, uint64_t allocation)
{
	return machine_allocation(fixture->machine, allocation)->stopping;
}

static bool scaling_says(struct machine_fixture *fixture, uint32_t count, const char *text)
{
	scales(fixture, 1, count);
	return strstr(buffer_string(&fixture->text), text) != NULL;
}

static bool has_problem(const struct machine_fixture *fixture)
{
	struct problem_list list = {0};
	rule_partitions(&list, fixture->machine);
	bool found = problem_find(&list, PROBLEM_PARTITION_MISSING, SLICE("t")) != NULL;
	problem_list_finish(&list);
	return found;
}

static void a_group_restarts_as_a_whole(void **state)
{
	((struct machine_fixture *)*state)->version = FEATURE_GROWING_GROUPS - 1;
	struct machine_fixture *fixture = start_job(state, GROUP);
	publish(fixture, 1, 0, 2);
	assert_false(scaling_says(fixture, 2, "warning") || is_stopped(fixture, 1));
	assert_false(scaling_says(fixture, 3, "warning"));
	assert_true(is_stopped(fixture, 1) && is_stopped(fixture, 2));
	exits(fixture, 1, 143);
	exits(fixture, 2, 143);
	for (uint32_t task = 0; task < 3; task++) {
		assert_tells(fixture, "SELECT state FROM job", "pending");
		start_task(fixture, task, 3 + task);
	}
	assert_tells(fixture, "SELECT state, running, failed FROM job", "running|3|0");
}

static void only_a_group_that_loses_tasks_stops_at_once(void **state)
{
	struct machine_fixture *fixture = start_job(state, GROUP);
	assert_false(scaling_says(fixture, 3, "warning") || is_stopped(fixture, 1));
	assert_false(scaling_says(fixture, 1, "warning"));
	assert_true(is_stopped(fixture, 1) && is_stopped(fixture, 2));
}

static void a_group_keeps_its_scale_through_an_update(void **state)
{
	struct machine_fixture *fixture = start_job(state, GROUP);
	scales(fixture, 1, 0);
	runs(fixture, JOB("type = service group = restart"));
	assert_tells(fixture, "SELECT version, count, state FROM job", "2|0|running");
}

static void a_pinned_group_is_refused(void **state)
{
	has_nodes(*state);
	runs(*state, JOB("type = service group = restart placement = pinned nodes = [\"a\", \"b\"]"));
	assert_true(scaling_says(*state, 3, "one task for each of its `nodes`"));
}

static void another_service_gets_a_warning_and_a_problem(void **state)
{
	struct machine_fixture *fixture = start_job(state, SERVICE);
	publish(fixture, 0, 2, 3);
	assert_false(has_problem(fixture) || scaling_says(fixture, 3, "warning"));
	publish(fixture, 1, 0, 3);
	assert_true(has_problem(fixture));
	publish(fixture, 2, 1, 3);
	assert_false(has_problem(fixture) || scaling_says(fixture, 3, "warning"));
	assert_true(scaling_says(fixture, 2, "still divide that topic by 3"));
	assert_false(is_stopped(fixture, 1));
}

static void a_whole_topic_gets_neither(void **state)
{
	struct machine_fixture *fixture = start_job(state, SERVICE);
	publish(fixture, 1, 0, 0);
	assert_false(has_problem(fixture) || scaling_says(fixture, 1, "warning"));
}

static void a_stopped_service_has_no_problem(void **state)
{
	struct machine_fixture *fixture = start_job(state, SERVICE);
	publish(fixture, 1, 0, 2);
	stops(fixture, 1);
	assert_false(has_problem(fixture));
}

static void a_batch_group_is_refused_and_has_no_problem(void **state)
{
	struct machine_fixture *fixture = start_job(state, JOB("type = batch group = restart"));
	publish(fixture, 1, 0, 2);
	assert_false(has_problem(fixture));
	assert_true(scaling_says(fixture, 3, "only a service"));
}

static void a_session_has_the_node_of_its_task_if_that_runs(void **state)
{
	struct machine_fixture *fixture = start_job(state, SERVICE);
	publish(fixture, 2, 0, 2);
	publish(fixture, 99, 1, 2);
	assert_tells(fixture, "SELECT node_name, job_name, task, allocation FROM topic_client ORDER BY part",
	             "a|feed|1|2,b|-|-|-");
}

static void version_8_writes_what_it_did(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = 8;
	start_job(state, GROUP);
	publish(fixture, 1, 0, 2);
	asks(fixture, &ENTRY_GRANT_LEASE(.ttl_ms = 9000, .node = NODE_B, .allocation = 1));
	assert_tells(fixture, "SELECT node, job, allocation FROM session UNION SELECT node, job, allocation FROM lease",
	             "-|-|-");
	assert_true(scaling_says(fixture, 3, "job 1 is a group: only a service"));
}

static void only_its_own_job_takes_the_name_of_an_ended_task(void **state)
{
	struct machine_fixture *fixture = start_job(state, SERVICE);
	publish(fixture, 1, 0, 0);
	assert_int_equal(try_publish(fixture, 2, 0, 0), ERR_EXISTS);
	assert_non_null(strstr(buffer_string(&fixture->text), "in task 0 of job 1"));
	exits(fixture, 1, 137);
	assert_int_equal(try_publish(fixture, 0, 0, 0), ERR_EXISTS);
	publish(fixture, 2, 1, 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_group_restarts_as_a_whole),
		MACHINE_TEST(only_a_group_that_loses_tasks_stops_at_once),
		MACHINE_TEST(a_group_keeps_its_scale_through_an_update),
		MACHINE_TEST(a_pinned_group_is_refused),
		MACHINE_TEST(another_service_gets_a_warning_and_a_problem),
		MACHINE_TEST(a_whole_topic_gets_neither),
		MACHINE_TEST(a_stopped_service_has_no_problem),
		MACHINE_TEST(a_batch_group_is_refused_and_has_no_problem),
		MACHINE_TEST(a_session_has_the_node_of_its_task_if_that_runs),
		MACHINE_TEST(only_its_own_job_takes_the_name_of_an_ended_task),
		MACHINE_TEST(version_8_writes_what_it_did),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
