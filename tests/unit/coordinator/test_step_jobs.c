/* Calls of processes with resources, in the state machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "job_fixture.h"

static const char source[] =
	"type N = Number\n"
	"process P(x: N) -> N { exec = [\"p\"] cpu = 0.5 memory = [4M, 16M] retries = 2 fatal_exit_codes = 3 }\n"
	"workflow One(x: N) -> N { P(x) }\n"
	"workflow Two(x: N) -> N * N { (P(x), P(x)) }\n"
	"workflow Larger(x: N) -> N { P(x) with { cpu = 1 memory = 32M } }\n";

static struct machine_fixture *started(void **state, const char *workflow)
{
	has_nodes(*state);
	registers(*state, source);
	starts(*state, workflow, "{\"x\":1}");
	return *state;
}

static void admits(struct machine_fixture *fixture, uint32_t ref, uint64_t attempt)
{
	const Log__Assignment call = LOG_ASSIGNMENT(.instance = 1, .ref = ref, .attempt = attempt);
	machine_fixture_apply(fixture, &ENTRY_ASSIGNED(.node = BYTES(""), .calls = LOG_ONE(&call), .n_calls = 1));
}

static void controls(struct machine_fixture *fixture, enum control_action action)
{
	asks(fixture, &ENTRY_CONTROL(.instance = 1, .action = action));
}

static void ends(struct machine_fixture *fixture, uint64_t allocation, int code, const char *value)
{
	tells_of(fixture,
	         LOG_ALLOCATION_CHANGE(.id = allocation, .event = ALLOCATION_EVENT_ENDED, .exit_code = code,
	                               .output = code == 0 ? OUTPUT_VALUE : OUTPUT_FAULT, .value = bytes_of(value)));
}

static uint64_t mebibytes_of(struct machine_fixture *fixture, uint64_t job)
{
	machine_fixture_reload(fixture);
	return machine_job(fixture->machine, job)->definition->job->memory >> 20;
}

static void a_call_waits_without_a_job_and_runs_once_placed(void **state)
{
	struct machine_fixture *fixture = started(state, "One");
	assert_tells(fixture, "SELECT count(*) FROM job", "0");
	admits(fixture, 1, 1);
	admits(fixture, 1, 1);
	assert_tells(fixture, "SELECT name, type, state, args, instance, ref FROM job", "P|step|pending|{\"x\":1}|1|1");
	assert_tells(fixture, "SELECT state, attempts FROM pi_call", "ready|0");
	places(fixture, 1, 0, NODE_B);
	assert_tells(fixture, "SELECT state, attempts, node FROM pi_call", "running|1|b");
	assert_int_equal(machine_node(fixture->machine, NODE_B)->cpu_taken, 500);
	ends(fixture, 1, 0, "2");
	assert_tells(fixture, "SELECT state, result FROM pi_instance", "completed|2");
	assert_string_equal(history_after(fixture, 1, 0), "start,call 1,return 1,result");
}

static void warnings_are_recorded_once_all_servers_know_them(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_STEP_SETUP - 1;
	started(state, "Two");
	for (uint32_t ref = 1; ref <= 2; ref++, fixture->version = FEATURE_STEP_SETUP) {
		admits(fixture, ref, 1);
		places(fixture, ref, 0, NODE_B);
		tells_of(fixture,
		         LOG_ALLOCATION_CHANGE(.id = ref, .event = ALLOCATION_EVENT_ENDED, .text = BYTES("one\ntwo\n"),
		                               .output = OUTPUT_VALUE, .value = BYTES("2")));
	}
	assert_string_equal(history_after(fixture, 1, 0),
	                    "start,call 1,call 2,return 1,idle,step_warning 2,step_warning 2,return 2,result");
}

static void retries_are_those_of_the_process_and_get_more_memory(void **state)
{
	struct machine_fixture *fixture = started(state, "One");
	for (uint64_t attempt = 1; attempt <= 3; attempt++) {
		admits(fixture, 1, attempt);
		assert_int_equal(mebibytes_of(fixture, attempt), attempt == 1 ? 4 : 16);
		places(fixture, attempt, 0, NODE_A);
		ends(fixture, attempt, 1, "exit code 1: no");
		passes(fixture, 5000);
	}
	assert_tells(fixture, "SELECT state, error FROM pi_instance", "failed|P (call 1) failed: exit code 1: no");
}

static void a_fatal_exit_code_is_not_retried(void **state)
{
	struct machine_fixture *fixture = started(state, "One");
	admits(fixture, 1, 1);
	places(fixture, 1, 0, NODE_A);
	ends(fixture, 1, 3, "exit code 3");
	assert_tells(fixture, "SELECT state, attempts FROM pi_call", "failed|1");
}

static void with_replaces_the_request(void **state)
{
	struct machine_fixture *fixture = started(state, "Larger");
	admits(fixture, 1, 1);
	places(fixture, 1, 0, NODE_A);
	assert_int_equal(mebibytes_of(fixture, 1), 32);
	assert_int_equal(machine_node(fixture->machine, NODE_A)->cpu_taken, 1000);
}

static void a_lost_or_stopped_task_uses_no_retry(void **state)
{
	struct machine_fixture *fixture = started(state, "One");
	const uint64_t second = 2;
	admits(fixture, 1, 1);
	places(fixture, 1, 0, NODE_A);
	is_lost(fixture, 1);
	machine_fixture_reload(fixture);
	places(fixture, 1, 0, NODE_B);
	assert_tells(fixture, "SELECT state, attempt, attempts, lost, node FROM pi_call", "running|2|2|1|b");
	machine_fixture_apply(fixture, &ENTRY_STOP_ALLOCATIONS(.ids = (uint64_t[]){second}, .n_ids = 1));
	ends(fixture, 2, 143, "killed");
	places(fixture, 1, 0, NODE_A);
	assert_int_equal(mebibytes_of(fixture, 1), 4);
	ends(fixture, 3, 1, "exit code 1");
	assert_tells(fixture, "SELECT state, attempts, lost FROM pi_call", "backoff|3|2");
}

static void a_pause_withdraws_the_job_and_refuses_an_admission(void **state)
{
	struct machine_fixture *fixture = started(state, "Two");
	admits(fixture, 1, 1);
	controls(fixture, CONTROL_PAUSE);
	admits(fixture, 2, 1);
	places(fixture, 1, 0, NODE_A);
	assert_tells(fixture, "SELECT ref, state FROM job", "1|stopped");
	assert_tells(fixture, "SELECT state, attempts FROM pi_call", "ready|0,ready|0");
	controls(fixture, CONTROL_RESUME);
	admits(fixture, 1, 1);
	places(fixture, 2, 0, NODE_A);
	assert_tells(fixture, "SELECT state, attempt FROM pi_call", "running|1,ready|0");
}

static void a_cancellation_ends_the_jobs(void **state)
{
	struct machine_fixture *fixture = started(state, "Two");
	admits(fixture, 1, 1);
	admits(fixture, 2, 1);
	places(fixture, 1, 0, NODE_A);
	cancels(fixture, 1);
	admits(fixture, 2, 2);
	assert_tells(fixture, "SELECT state FROM job", "stopping,stopped");
	ends(fixture, 1, 0, "2");
	assert_tells(fixture, "SELECT state FROM pi_call", "cancelled,cancelled");
}

static void start_timeout_ends_a_job_that_waits(void **state)
{
	struct machine_fixture *fixture = started(state, "One");
	admits(fixture, 1, 1);
	fails_to_start(fixture, 1, 1, 1);
	assert_tells(fixture, "SELECT c.state, c.attempts, j.state FROM pi_call AS c, job AS j", "backoff|1|stopped");
}

static void stopping_the_job_fails_the_call(void **state)
{
	struct machine_fixture *fixture = started(state, "One");
	admits(fixture, 1, 1);
	stops(fixture, 1);
	assert_tells(fixture, "SELECT state, error FROM pi_instance", "failed|P (call 1) failed: its job was stopped");
}

static void the_timeout_of_a_job_replaces_the_default_of_its_step(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	registers(fixture, "job long { exec = [\"l\"] timeout = 3h }\n"
	                   "job open { exec = [\"o\"] }\n"
	                   "process Long() -> () { job = long }\n"
	                   "process Short() -> () { job = long timeout = 1m }\n"
	                   "process Open() -> () { job = open }\n"
	                   "workflow All() -> () * (() * ()) { (Long(), (Short(), Open())) }\n");
	starts(fixture, "All", "{}");
	machine_fixture_reload(fixture);
	for (uint64_t job = 1; job <= 3; job++) {
		places(fixture, job, 0, NODE_A);
		begins(fixture, job);
	}
	assert_tells(fixture, "SELECT process, due_ms - started_ms FROM pi_call WHERE due_ms > 0 ORDER BY 1",
	             "Open|3600000,Short|60000");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_call_waits_without_a_job_and_runs_once_placed),
		MACHINE_TEST(warnings_are_recorded_once_all_servers_know_them),
		MACHINE_TEST(retries_are_those_of_the_process_and_get_more_memory),
		MACHINE_TEST(a_fatal_exit_code_is_not_retried),
		MACHINE_TEST(with_replaces_the_request),
		MACHINE_TEST(a_lost_or_stopped_task_uses_no_retry),
		MACHINE_TEST(a_pause_withdraws_the_job_and_refuses_an_admission),
		MACHINE_TEST(a_cancellation_ends_the_jobs),
		MACHINE_TEST(start_timeout_ends_a_job_that_waits),
		MACHINE_TEST(stopping_the_job_fails_the_call),
		MACHINE_TEST(the_timeout_of_a_job_replaces_the_default_of_its_step),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
