#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "node/node_internal.h"
#include "node/replication/replication.h"
#include "node_fixture.h"

/* A node of a group of three, or one by itself, whose machine's clock is wrong. */

#define HOUR 3600000ll
#define DRIFT 500
#define CLIENT 1

/* How far the stamp of a command that is applied now is ahead of clocks that are right. */
static msec stamped_ahead(struct node_fixture *fixture)
{
	node_propose(fixture->node, &ENTRY_TIMERS(), true);
	msec now = fixture->now;
	node_fixture_settle(fixture);
	return stamp_ms(machine_last_stamp(fixture->node->machine)) - NODE_FIXTURE_WALL - now;
}

static void set(struct node_fixture *fixture, const char *name, const char *value)
{
	Log__Entry command = ENTRY_SET_SETTING();
	command.set_setting->name = bytes_of(name);
	command.set_setting->value = bytes_of(value);
	node_propose(fixture->node, &command, true);
	node_fixture_settle(fixture);
}

static void demote_the_others(struct node_fixture *fixture)
{
	node_fixture_change(fixture, RAFT_DEMOTE, 8);
	node_fixture_change(fixture, RAFT_DEMOTE, 9);
	assert_int_equal(raft_quorum(fixture->node->raft), 1);
}

static int setup(void **state)
{
	struct node_fixture *fixture = mem_zero(sizeof *fixture);
	node_fixture_init_group(fixture);
	*state = fixture;
	return 0;
}

static int setup_alone(void **state)
{
	struct node_fixture *fixture = mem_zero(sizeof *fixture);
	node_fixture_init(fixture);
	*state = fixture;
	return 0;
}

static int teardown(void **state)
{
	node_fixture_finish(*state);
	mem_free(*state);
	return 0;
}

static void leader_whose_clock_jumps_ahead_goes_by_those_of_the_others(void **state)
{
	struct node_fixture *fixture = *state;
	fixture->wall_offset = 8 * 24 * HOUR;
	assert_in_range(stamped_ahead(fixture), 0, DRIFT);
	node_fixture_pass(fixture, 60000);
	assert_in_range(stamped_ahead(fixture), 0, DRIFT);
}

/* What it says meanwhile, and hears from others like it, must not get into the log when it leads. */
static void node_that_is_elected_with_a_clock_far_ahead_goes_by_those_of_the_others(void **state)
{
	struct node_fixture *fixture = *state;
	node_fixture_follow(fixture, 9, raft_term(fixture->node->raft) + 1);
	fixture->wall_offset = 2 * HOUR;
	node_fixture_pass(fixture, 5000);
	node_fixture_lead(fixture);
	assert_in_range(stamped_ahead(fixture), 0, DRIFT);
}

static void clock_counts_when_most_others_show_the_same(void **state)
{
	struct node_fixture *fixture = *state;
	fixture->wall_offset = fixture->others_wall_offset = 8 * HOUR;
	node_fixture_pass(fixture, 1000);
	assert_in_range(stamped_ahead(fixture), 8 * HOUR - DRIFT, 8 * HOUR);
}

/* A machine that was put to sleep for eight hours is eight hours later. */
static void node_by_itself_believes_its_clock(void **state)
{
	struct node_fixture *fixture = *state;
	fixture->wall_offset = 8 * HOUR;
	assert_int_equal(stamped_ahead(fixture), 8 * HOUR);
}

/* As when two of three leave at once, and their successors have no vote yet. */
static void last_voter_goes_by_the_clocks_of_learners(void **state)
{
	struct node_fixture *fixture = *state;
	fixture->wall_offset = 4 * HOUR;
	demote_the_others(fixture);
	assert_in_range(stamped_ahead(fixture), 0, DRIFT);
}

static void clocks_of_those_that_left_count_until_a_successor_is_heard(void **state)
{
	struct node_fixture *fixture = *state;
	fixture->wall_offset = 4 * HOUR;
	demote_the_others(fixture);
	fixture->obeyed = false;
	node_fixture_change(fixture, RAFT_ADD_LEARNER, 10);
	node_fixture_change(fixture, RAFT_REMOVE, 8);
	node_fixture_change(fixture, RAFT_REMOVE, 9);
	assert_in_range(stamped_ahead(fixture), 0, DRIFT);
	node_fixture_change(fixture, RAFT_REMOVE, 10); /* there is none */
	assert_int_equal(stamped_ahead(fixture), 4 * HOUR);
}

static void voter_that_is_to_be_the_only_one_believes_its_clock(void **state)
{
	struct node_fixture *fixture = *state;
	demote_the_others(fixture);
	set(fixture, "voters", "1");
	fixture->wall_offset = 4 * HOUR;
	assert_int_equal(stamped_ahead(fixture), 4 * HOUR);
}

static void how_far_ahead_a_clock_may_be_is_a_setting(void **state)
{
	struct node_fixture *fixture = *state;
	fixture->wall_offset = 50000;
	assert_in_range(stamped_ahead(fixture), 0, DRIFT);
	set(fixture, "drift", "60s");
	assert_int_equal(stamped_ahead(fixture), 50000);
}

static void status_says_that_the_clock_is_wrong(void **state)
{
	struct node_fixture *fixture = *state;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Status body = CLUSTERD__WIRE__STATUS__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_STATUS;
	request.status = &body;
	fixture->wall_offset = 2 * HOUR;
	node_fixture_ask(fixture, CLIENT, &request, SLICE(""));
	assert_non_null(strstr(buffer_string(&fixture->answered.payload), "this node's clock is 7199 s ahead"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(leader_whose_clock_jumps_ahead_goes_by_those_of_the_others),
		TEST(node_that_is_elected_with_a_clock_far_ahead_goes_by_those_of_the_others),
		TEST(clock_counts_when_most_others_show_the_same),
		cmocka_unit_test_setup_teardown(node_by_itself_believes_its_clock, setup_alone, teardown),
		TEST(last_voter_goes_by_the_clocks_of_learners),
		TEST(clocks_of_those_that_left_count_until_a_successor_is_heard),
		TEST(voter_that_is_to_be_the_only_one_believes_its_clock),
		TEST(how_far_ahead_a_clock_may_be_is_a_setting),
		TEST(status_says_that_the_clock_is_wrong),
	};
	return cmocka_run_group_tests_name("clocks", tests, NULL, NULL);
}
