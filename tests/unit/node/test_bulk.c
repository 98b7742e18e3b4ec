/* Bulk data waits in its sender, and large writes wait for room in the log. The node receives its own pieces, as if from Bob. */
#include "forward_world.h"

#include "node/replication/replication.h"

#define LARGE 300000

static char value[LARGE];
static char arrived[16]; /* a digit for the stream of each frame that came in pieces */

static void deliver(struct node *node, uint64_t member, int type, uint32_t stream, const ProtobufCMessage *message,
                    struct slice payload)
{
	(void)node;
	assert_true(member == BOB && type == FRAME_FORWARD && message != NULL);
	assert_memory_equal(payload.data, value, payload.size);
	arrived[strlen(arrived)] = (char)('0' + stream);
}

static struct node_fixture *begin(void **state)
{
	struct world *world = *state;
	for (size_t i = 0; i < LARGE; i++)
		value[i] = (char)(i % 251);
	memset(arrived, 0, sizeof arrived);
	bulk_add_member(world->fixture.node, ALICE);
	return &world->fixture;
}

/* Returns whether it was sent at once. */
static bool send_request(struct node_fixture *fixture, uint32_t stream, uint64_t session, size_t size)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	struct peer_frame frame;
	bulk_send(fixture->node, ALICE,
	          &(struct bulk_frame){FRAME_FORWARD, stream, session, &request.base, &(struct slice){value, size}, 1});
	if (!node_fixture_sent(fixture, FRAME_FORWARD, &frame))
		return false;
	node_fixture_frame_finish(&frame);
	return true;
}

static void carry_pieces(struct node_fixture *fixture, bool acknowledges)
{
	struct peer_frame frame;
	while (node_fixture_sent(fixture, FRAME_PIECE, &frame)) {
		bulk_take_piece(fixture->node, BOB, buffer_slice(&frame.payload), deliver);
		node_fixture_frame_finish(&frame);
		assert_true(node_fixture_sent(fixture, FRAME_PIECE_ACK, &frame));
		if (acknowledges)
			node_fixture_hear(fixture, ALICE, FRAME_PIECE_ACK, 0, NULL, buffer_slice(&frame.payload));
		node_fixture_frame_finish(&frame);
	}
}

static void small_frame_waits_only_for_its_stream_or_session(void **state)
{
	struct node_fixture *fixture = begin(state);
	assert_false(send_request(fixture, 1, 50, LARGE));
	assert_true(send_request(fixture, 2, 51, 10));
	assert_false(send_request(fixture, 3, 50, 10));
	assert_false(send_request(fixture, 1, 0, 10));
	assert_false(send_request(fixture, 0, 0, 10));
	assert_false(send_request(fixture, 4, 0, 10));
	carry_pieces(fixture, true);
	assert_string_equal(arrived, "13104");
}

static void lost_acknowledgement_is_asked_for_again(void **state)
{
	struct node_fixture *fixture = begin(state);
	send_request(fixture, 1, 0, LARGE);
	carry_pieces(fixture, false);
	assert_string_equal(arrived, "");
	node_fixture_pass(fixture, 300);
	carry_pieces(fixture, true);
	assert_string_equal(arrived, "1");
}

static void incomplete_frame_does_not_spoil_the_next(void **state)
{
	struct node_fixture *fixture = begin(state);
	struct peer_frame lost;
	send_request(fixture, 1, 0, LARGE);
	assert_true(node_fixture_sent(fixture, FRAME_PIECE, &lost));
	node_fixture_frame_finish(&lost);
	node_peer_down(fixture->node, ALICE);
	send_request(fixture, 2, 0, LARGE);
	send_request(fixture, 3, 0, LARGE);
	bulk_cancel(fixture->node, ALICE, BULK_REQUESTS, 2);
	carry_pieces(fixture, true);
	assert_string_equal(arrived, "3");
}

static void malformed_pieces_are_counted(void **state)
{
	struct node_fixture *fixture = begin(state);
	static const char zeros[100];
	uint64_t before = fixture->node->counts.messages_refused;
	bulk_take_piece(fixture->node, BOB, (struct slice){zeros, 31}, deliver);
	bulk_take_piece(fixture->node, BOB, (struct slice){zeros, 100}, deliver);
	bulk_take_piece(fixture->node, BOB, (struct slice){value, 100}, deliver);
	bulk_take_acknowledgement(fixture->node, ALICE, SLICE(""));
	assert_int_equal(fixture->node->counts.messages_refused, before + 4);
}

/* Returns whether it entered the log at once. */
static bool put(struct world *world, uint64_t session, size_t size)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Put body = CLUSTERD__WIRE__PUT__INIT;
	uint64_t last = raft_last_index(world->fixture.node->raft);
	char key[] = "key";
	body.key = key;
	request.session = session;
	request.sequence = world->sequence++;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_PUT;
	request.put = &body;
	node_fixture_ask(&world->fixture, CLIENT, &request, (struct slice){value, size});
	return raft_last_index(world->fixture.node->raft) > last;
}

static void large_write_waits_for_room_in_the_log(void **state)
{
	struct world *world = *state;
	uint64_t other = node_fixture_open_session(&world->fixture, CLIENT);
	uint32_t before = world->fixture.answered.count;
	assert_true(put(world, world->session, LARGE));
	assert_false(put(world, world->session, LARGE));
	assert_false(put(world, world->session, 10));
	assert_true(put(world, other, 10));
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.answered.count, before + 4);
	assert_int_equal(world->fixture.answered.code, 0);
	assert_true(put(world, world->session, LARGE));
	node_fixture_settle(&world->fixture);
}

static void writes_behind_a_registration_wait_for_room_too(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	struct source_request asked;
	source_request_init(&asked, "process Other() -> Text {}");
	asked.request.session = world->session;
	asked.request.sequence = world->sequence++;
	node_fixture_ask(fixture, CLIENT, &asked.request, SLICE(""));
	do {
		node_fixture_turn(fixture);
	} while (node_fixture_hear_others(fixture));
	uint64_t last = raft_last_index(fixture->node->raft);
	uint32_t before = fixture->answered.count;
	for (int i = 0; i < 3; i++)
		assert_false(put(world, world->session, LARGE));
	assert_true(node_fixture_disk(fixture));
	node_fixture_turn(fixture);
	assert_int_equal(raft_last_index(fixture->node->raft), last + 1);
	node_fixture_settle(fixture);
	assert_int_equal(fixture->answered.count, before + 4);
}

static void large_results_enter_the_log_in_turn(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	memset(value, 'x', LARGE);
	value[0] = value[LARGE - 1] = '"';
	node_fixture_offer(fixture, OTHER_CLIENT, "Work", 3);
	for (int i = 0; i < 3; i++)
		ask_start(world, CLIENT, 0);
	node_fixture_pass(fixture, 2000);
	assert_int_equal(fixture->call_count, 3);
	uint64_t last = raft_last_index(fixture->node->raft);
	for (int i = 0; i < 3; i++)
		node_fixture_return(fixture, 0, false, false, (struct slice){value, LARGE}, SLICE(""));
	node_fixture_turn(fixture);
	assert_int_equal(raft_last_index(fixture->node->raft), last + 1);
	node_fixture_settle(fixture);
	assert_int_equal(fixture->taken_count, 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(small_frame_waits_only_for_its_stream_or_session, setup, teardown),
		cmocka_unit_test_setup_teardown(lost_acknowledgement_is_asked_for_again, setup, teardown),
		cmocka_unit_test_setup_teardown(incomplete_frame_does_not_spoil_the_next, setup, teardown),
		cmocka_unit_test_setup_teardown(malformed_pieces_are_counted, setup, teardown),
		cmocka_unit_test_setup_teardown(large_write_waits_for_room_in_the_log, setup, teardown),
		cmocka_unit_test_setup_teardown(writes_behind_a_registration_wait_for_room_too, setup, teardown),
		cmocka_unit_test_setup_teardown(large_results_enter_the_log_in_turn, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
