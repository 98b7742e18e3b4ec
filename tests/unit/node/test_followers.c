#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "node_fixture.h"

/* Who follows what a node says about itself, and about the members. */

enum { CLIENT = 1, LEADER = 8, OTHER = 9 };

static int setup_server(void **state)
{
	struct node_fixture *fixture = mem_zero(sizeof *fixture);
	node_fixture_init_group(fixture);
	*state = fixture;
	return 0;
}

static int setup_agent(void **state)
{
	struct node_fixture *fixture = mem_zero(sizeof *fixture);
	node_fixture_init_agent(fixture);
	*state = fixture;
	return 0;
}

static int teardown(void **state)
{
	node_fixture_finish(*state);
	mem_free(*state);
	return 0;
}

static void ask_status(struct node_fixture *fixture, uint64_t seen)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Status body = CLUSTERD__WIRE__STATUS__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_STATUS;
	request.status = &body;
	body.seen = seen;
	node_fixture_ask(fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(fixture);
}

static void ask_members(struct node_fixture *fixture, uint64_t seen)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Members body = CLUSTERD__WIRE__MEMBERS__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_MEMBERS;
	request.members = &body;
	body.follow = true;
	body.seen = seen;
	node_fixture_ask(fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(fixture);
}

static bool says(struct node_fixture *fixture, const char *part)
{
	return strstr(buffer_string(&fixture->answered.payload), part) != NULL;
}

static void follower_hears_when_the_state_is_another(void **state)
{
	struct node_fixture *fixture = *state;
	ask_status(fixture, 0);
	assert_true(says(fixture, "\"state\":\"primary\""));
	uint32_t answers = fixture->answered.count;
	uint64_t seen = fixture->answered.number;
	ask_status(fixture, seen);
	node_fixture_pass(fixture, 10000);
	assert_int_equal(fixture->answered.count, answers);
	node_fixture_follow(fixture, 0, fixture->term + 1);
	assert_int_equal(fixture->answered.count, answers + 1);
	assert_int_not_equal(fixture->answered.number, seen);
	assert_true(says(fixture, "\"state\":\"inactive\""));
	ask_status(fixture, seen); /* it has missed something */
	assert_int_equal(fixture->answered.count, answers + 2);
}

static void follower_of_members_hears_of_each_change(void **state)
{
	struct node_fixture *fixture = *state;
	ask_members(fixture, 0);
	uint32_t answers = fixture->answered.count;
	ask_members(fixture, fixture->answered.number);
	assert_int_equal(fixture->answered.count, answers);
	node_fixture_meet(fixture, OTHER, "other", "127.0.0.1:99", NULL, 0);
	node_fixture_settle(fixture);
	assert_int_equal(fixture->answered.count, answers + 1);
	assert_true(says(fixture, "\"name\":\"other\""));
}

/* Its leader may be gone any time. */
static void agent_is_followed_itself(void **state)
{
	struct node_fixture *fixture = *state;
	node_peer_up(fixture->node, LEADER);
	ask_members(fixture, 0);
	assert_int_equal(fixture->answered.count, 1);
	assert_true(says(fixture, "\"role\":\"agent\""));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(follower_hears_when_the_state_is_another, setup_server, teardown),
		cmocka_unit_test_setup_teardown(follower_of_members_hears_of_each_change, setup_server, teardown),
		cmocka_unit_test_setup_teardown(agent_is_followed_itself, setup_agent, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
