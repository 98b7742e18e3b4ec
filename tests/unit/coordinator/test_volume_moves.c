/* A move switches only to a copy that was made while no task could write. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "job_fixture.h"

#define SERVICE "job db { type = service exec = [\"serve\"] volumes = {data: \"data\"} "
#define PLACED "SELECT count(*) FROM allocation WHERE finished_ms IS NULL"

static int step(struct machine_fixture *fixture, enum job_action action, uint64_t id, bool force)
{
	Log__Entry command = ENTRY_JOB_CONTROL(
			.action = action, .position = id, .task = force, .node_name = BYTES("b"),
			.text = BYTES(
				"[{\"job\":\"db\",\"name\":\"data\",\"task\":0,\"node\":\"a\",\"stamp\":\"1 7:0\"}]"));
	asks(fixture, &command);
	return fixture->answer.code;
}

static uint64_t run_on_a(struct machine_fixture *fixture, const char *source)
{
	has_nodes(fixture);
	uint64_t job = runs(fixture, source);
	places(fixture, job, 0, NODE_A);
	tells_of(fixture, LOG_ALLOCATION_CHANGE(.id = 1, .event = ALLOCATION_EVENT_STARTED));
	return job;
}

static void end_task(struct machine_fixture *fixture)
{
	tells_of(fixture, LOG_ALLOCATION_CHANGE(.id = 1, .event = ALLOCATION_EVENT_ENDED));
}

static void no_task_has_a_moving_volume(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t job = run_on_a(fixture, SERVICE "}");
	assert_int_equal(step(fixture, JOB_ACTION_BEGIN_MOVE, 1, false), 0);
	assert_int_equal(step(fixture, JOB_ACTION_FINISH_MOVE, 1, false), ERR_CONFLICT);
	end_task(fixture);
	places(fixture, job, 0, NODE_A);
	places(fixture, job, 0, NODE_B);
	assert_tells(fixture, PLACED, "0");
	assert_int_equal(step(fixture, JOB_ACTION_FINISH_MOVE, 1, false), 0);
	assert_int_equal(step(fixture, JOB_ACTION_CANCEL_MOVE, 1, false), 0);
	assert_int_equal(step(fixture, JOB_ACTION_BEGIN_MOVE, 2, false), ERR_CONFLICT);
	assert_tells(fixture, "SELECT node, stamp FROM volume", "b|1 0000000000000007:0");
	places(fixture, job, 0, NODE_B);
	assert_tells(fixture, PLACED, "1");
}

static void only_the_latest_move_can_finish(void **state)
{
	struct machine_fixture *fixture = *state;
	run_on_a(fixture, SERVICE "}");
	step(fixture, JOB_ACTION_BEGIN_MOVE, 1, false);
	end_task(fixture);
	step(fixture, JOB_ACTION_CANCEL_MOVE, 0, false);
	assert_int_equal(step(fixture, JOB_ACTION_FINISH_MOVE, 1, false), ERR_CONFLICT);
	step(fixture, JOB_ACTION_BEGIN_MOVE, 2, false);
	assert_int_equal(step(fixture, JOB_ACTION_FINISH_MOVE, 1, false), ERR_CONFLICT);
	step(fixture, JOB_ACTION_CANCEL_MOVE, 1, false);
	assert_int_equal(step(fixture, JOB_ACTION_FINISH_MOVE, 2, false), 0);
}

static void drained_target_gets_no_volume(void **state)
{
	struct machine_fixture *fixture = *state;
	run_on_a(fixture, SERVICE "}");
	assert_int_equal(step(fixture, JOB_ACTION_BEGIN_MOVE, 1, false), 0);
	end_task(fixture);
	asks(fixture, &ENTRY_DRAIN(.node = NODE_B, .state = DRAIN_UNDER_WAY, .within_ms = 1000));
	assert_int_equal(step(fixture, JOB_ACTION_FINISH_MOVE, 1, false), ERR_CONFLICT);
}

static void last_replica_stops_only_by_force(void **state)
{
	struct machine_fixture *fixture = *state;
	run_on_a(fixture, SERVICE "count = 2 serves = {exec: [\"true\"]} }");
	assert_int_equal(step(fixture, JOB_ACTION_BEGIN_MOVE, 1, false), ERR_CONFLICT);
	assert_int_equal(step(fixture, JOB_ACTION_BEGIN_MOVE, 1, true), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(no_task_has_a_moving_volume),
		MACHINE_TEST(only_the_latest_move_can_finish),
		MACHINE_TEST(drained_target_gets_no_volume),
		MACHINE_TEST(last_replica_stops_only_by_force),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
