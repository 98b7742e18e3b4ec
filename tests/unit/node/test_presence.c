#include "forward_world.h"

#include "call_messages.h"
#include "node/node_internal.h"
#include "node/replication/replication.h"

/* Sessions live while some node tells the leader of their clients. */

static void hear_presence(struct world *world, uint64_t session)
{
	Clusterd__Wire__Presence presence = CLUSTERD__WIRE__PRESENCE__INIT;
	uint64_t sessions[] = {session, 999};
	presence.sessions = sessions;
	presence.n_sessions = 2;
	node_fixture_hear(&world->fixture, ALICE, FRAME_PRESENCE, 0, &presence.base, SLICE(""));
}

static bool session_is_there(struct world *world)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Cancel body = CLUSTERD__WIRE__CANCEL__INIT;
	request.session = world->session;
	request.sequence = world->sequence++;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CANCEL;
	request.cancel = &body;
	node_fixture_ask(&world->fixture, OTHER_CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
	return world->fixture.answered.code != ERR_EXPIRED;
}

static void session_behind_another_node_lives_while_it_is_told_of(void **state)
{
	struct world *world = *state;
	connect_to(world, ALICE);
	node_fixture_close(&world->fixture, CLIENT);
	for (int i = 0; i < 20; i++) {
		node_fixture_pass(&world->fixture, 20000);
		hear_presence(world, world->session);
	}
	/* A request of it keeps it for its time, the connection between the nodes does not. */
	forward_start(world, ALICE, 1, world->sequence, false);
	assert_int_equal(expect_forwarded(world, ALICE, 1)->error, NULL);
	for (int i = 0; i < 8; i++)
		node_fixture_pass(&world->fixture, 10000);
	assert_false(session_is_there(world));
}

static void leader_is_told_of_sessions_whose_clients_are_connected(void **state)
{
	struct world *world = *state;
	struct peer_frame frame;
	ProtobufCMessage *message;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 0);
	uint32_t told = 0;
	for (int i = 0; i < 9; i++) {
		node_fixture_pass(&world->fixture, 20000);
		while (node_fixture_sent(&world->fixture, FRAME_PRESENCE, &frame)) {
			assert_int_equal(frame.member, ALICE);
			assert_int_equal(message_unpack(&clusterd__wire__presence__descriptor,
			                                buffer_slice(&frame.message), &world->arena, &message, NULL),
			                 0);
			const Clusterd__Wire__Presence *presence = (const Clusterd__Wire__Presence *)message;
			assert_int_equal(presence->n_sessions, 1);
			assert_int_equal(presence->sessions[0], world->session);
			node_fixture_frame_finish(&frame);
			told++;
		}
	}
	assert_in_range(told, 9, 11);
	node_fixture_close(&world->fixture, CLIENT);
	node_fixture_pass(&world->fixture, 100000);
	assert_false(node_fixture_sent(&world->fixture, FRAME_PRESENCE, &frame));
}

static void leader_is_told_in_time_when_the_node_learns_of_a_shorter_ttl(void **state)
{
	struct world *world = *state;
	struct peer_frame frame;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 0);
	node_fixture_pass(&world->fixture, 100);
	while (node_fixture_sent(&world->fixture, FRAME_PRESENCE, &frame))
		node_fixture_frame_finish(&frame);
	((struct machine_settings *)(uintptr_t)machine_settings(world->fixture.node->machine))->session_ttl = 6000;
	node_fixture_pass(&world->fixture, 2000);
	assert_true(node_fixture_sent(&world->fixture, FRAME_PRESENCE, &frame));
	node_fixture_frame_finish(&frame);
}

static void leader_is_told_at_once_of_a_session_whose_client_has_just_come(void **state)
{
	struct world *world = *state;
	struct peer_frame frame;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	node_fixture_close(&world->fixture, CLIENT);
	node_fixture_pass(&world->fixture, 100000);
	while (node_fixture_sent(&world->fixture, FRAME_PRESENCE, &frame))
		node_fixture_frame_finish(&frame);
	ask_start(world, OTHER_CLIENT, 0);
	assert_true(node_fixture_sent(&world->fixture, FRAME_PRESENCE, &frame));
	assert_int_equal(frame.member, ALICE);
	do
		node_fixture_frame_finish(&frame);
	while (node_fixture_sent(&world->fixture, FRAME_PRESENCE, &frame));
	ask_start(world, OTHER_CLIENT, 0);
	assert_false(node_fixture_sent(&world->fixture, FRAME_PRESENCE, &frame));
}

static void set_ttl(struct world *world, const char *ttl)
{
	Log__Entry command = ENTRY_SET_SETTING(.name = BYTES("session_ttl"), .value = bytes_of(ttl));
	node_propose(world->fixture.node, &command, true);
	node_fixture_settle(&world->fixture);
}

static void pass_in_steps(struct world *world, msec time)
{
	for (; time > 0; time -= 100)
		node_fixture_pass(&world->fixture, 100);
}

/* Lets time pass, and counts the presence frames, which must all go to `member`. */
static int frames_within(struct world *world, msec time, uint64_t member)
{
	struct peer_frame frame;
	int count = 0;
	pass_in_steps(world, time);
	for (; node_fixture_sent(&world->fixture, FRAME_PRESENCE, &frame); count++) {
		assert_int_equal(frame.member, member);
		node_fixture_frame_finish(&frame);
	}
	return count;
}

static void a_shorter_ttl_counts_from_the_change(void **state)
{
	struct world *world = *state;
	node_fixture_close(&world->fixture, CLIENT);
	hear_presence(world, world->session);
	pass_in_steps(world, 15000);
	set_ttl(world, "10000");
	pass_in_steps(world, 9000);
	assert_int_equal(machine_session_count(world->fixture.node->machine), 1);
	pass_in_steps(world, 12000);
	assert_false(session_is_there(world));
}

static void leader_asks_agents_for_reports_only_while_the_ttl_is_short(void **state)
{
	enum { AGENT = 20 };
	struct world *world = *state;
	struct gossip_pair server = {.key = SLICE(GOSSIP_KEY_ROLE), .value = SLICE("server")};
	node_fixture_meet(&world->fixture, ALICE, "alice", "127.0.0.1:98", &server, 1);
	node_fixture_meet(&world->fixture, AGENT, "agent", "127.0.0.1:99", NULL, 0);
	connect_to(world, ALICE);
	connect_to(world, AGENT);
	assert_int_equal(frames_within(world, 200, AGENT), 0);
	set_ttl(world, "1200");
	assert_int_equal(frames_within(world, 1000, AGENT), 3);
}

static int setup_agent(void **state)
{
	struct world *world = mem_zero(sizeof *world);
	node_fixture_init_agent(&world->fixture);
	world->session = world->sequence = 1;
	*state = world;
	return 0;
}

static void agent_reports_when_the_leader_asks(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Presence empty = CLUSTERD__WIRE__PRESENCE__INIT;
	hear_survey(&world->fixture, ALICE, 10, 1);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 0);
	assert_true(frames_within(world, 100, ALICE) > 0);
	assert_int_equal(frames_within(world, 1000, ALICE), 0);
	node_fixture_hear(&world->fixture, ALICE, FRAME_PRESENCE, 0, &empty.base, SLICE(""));
	assert_int_equal(frames_within(world, 100, ALICE), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(session_behind_another_node_lives_while_it_is_told_of),
		TEST(leader_is_told_of_sessions_whose_clients_are_connected),
		TEST(leader_is_told_in_time_when_the_node_learns_of_a_shorter_ttl),
		TEST(leader_is_told_at_once_of_a_session_whose_client_has_just_come),
		TEST(a_shorter_ttl_counts_from_the_change),
		TEST(leader_asks_agents_for_reports_only_while_the_ttl_is_short),
		cmocka_unit_test_setup_teardown(agent_reports_when_the_leader_asks, setup_agent, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
