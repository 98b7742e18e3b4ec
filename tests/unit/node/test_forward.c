#include "forward_world.h"

#include "call_messages.h"
#include "node/api/forward.h"
#include "node/api/parked.h"
#include "wire/raft.h"

#include <sqlite3.h>

/* --- a node that does not lead --------------------------------------------------------------------------------------- */

static void request_goes_to_the_leader_and_its_answer_back(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	uint32_t before = world->fixture.answered.count;
	ask_start(world, CLIENT, 0);
	uint32_t stream = expect_forward(world, ALICE, world->sequence - 1);
	assert_unanswered(world, before);
	answer_started(world, ALICE, stream, 4711);
	assert_started(world, 4711);
	answer_started(world, ALICE, stream, 4712); /* said twice: nobody waits for it any more */
	assert_int_equal(world->fixture.answered.number, 4711);
}

static void answer_of_another_member_counts_for_nothing(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	connect_to(world, BOB);
	uint32_t before = world->fixture.answered.count;
	ask_start(world, CLIENT, 0);
	uint32_t stream = expect_forward(world, ALICE, world->sequence - 1);
	answer_started(world, BOB, stream, 1);
	assert_unanswered(world, before);
	answer_started(world, ALICE, stream, 2);
	assert_started(world, 2);
}

static void request_goes_to_the_next_leader_when_there_is_another(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	connect_to(world, BOB);
	ask_start(world, CLIENT, 0);
	uint32_t first = expect_forward(world, ALICE, world->sequence - 1);
	follow(world, 0, 11);
	expect_quiet(world); /* it may still be answered */
	follow(world, BOB, 12);
	expect_cancel(world, ALICE, first);
	uint32_t second = expect_forward(world, BOB, world->sequence - 1);
	uint32_t before = world->fixture.answered.count;
	answer_started(world, ALICE, first, 1);
	assert_unanswered(world, before);
	answer_started(world, BOB, second, 2);
	assert_started(world, 2);
}

/* What keeps its clients' locks alive passes through it, too, and it may wait for running calls for long. */
static void node_that_is_asked_to_stop_goes_on_to_pass_requests_on(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	node_drain(world->fixture.node);
	ask_start(world, CLIENT, 0);
	answer_started(world, ALICE, expect_forward(world, ALICE, world->sequence - 1), 4711);
	assert_started(world, 4711);
}

static void request_is_given_again_when_the_connection_is_new(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 0);
	expect_forward(world, ALICE, world->sequence - 1);
	disconnect_from(world, ALICE);
	expect_quiet(world);
	connect_to(world, ALICE);
	uint32_t stream = expect_forward(world, ALICE, world->sequence - 1);
	answer_started(world, ALICE, stream, 3);
	assert_started(world, 3);
	ask_start(world, CLIENT, 0);
	expect_forward(world, ALICE, world->sequence - 1);
	connect_to(world, ALICE); /* new without a word of the end of the last one */
	expect_forward(world, ALICE, world->sequence - 1);
}

static void what_may_have_been_done_is_not_called_expired(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 0);
	answer_error(world, ALICE, expect_forward(world, ALICE, world->sequence - 1), ERR_EXPIRED);
	assert_int_equal(world->fixture.answered.code, ERR_EXPIRED);
	ask_start(world, CLIENT, 0);
	expect_forward(world, ALICE, world->sequence - 1);
	disconnect_from(world, ALICE);
	connect_to(world, ALICE);
	answer_error(world, ALICE, expect_forward(world, ALICE, world->sequence - 1), ERR_EXPIRED);
	assert_int_equal(world->fixture.answered.code, ERR_TIMEOUT);
}

static void leader_that_has_lost_its_answers_is_asked_for_all_of_them_again(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Response lost = CLUSTERD__WIRE__RESPONSE__INIT;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 0);
	ask_start(world, CLIENT, 0);
	expect_forward(world, ALICE, world->sequence - 2);
	uint32_t second = expect_forward(world, ALICE, world->sequence - 1);
	answer_started(world, ALICE, second, 5);
	node_fixture_hear(&world->fixture, BOB, FRAME_FORWARDED, 0, &lost.base, SLICE(""));
	expect_quiet(world);
	node_fixture_hear(&world->fixture, ALICE, FRAME_FORWARDED, 0, &lost.base, SLICE(""));
	expect_cancel(world, ALICE, 0);
	uint32_t first = expect_forward(world, ALICE, world->sequence - 2);
	expect_quiet(world);
	answer_started(world, ALICE, first, 6);
	assert_started(world, 6);
}

static void member_that_refuses_is_asked_again_in_another_term_only(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 0);
	uint32_t before = world->fixture.answered.count;
	uint32_t stream = expect_forward(world, ALICE, world->sequence - 1);
	answer_error(world, ALICE, stream, ERR_NOT_LEADER);
	node_fixture_pass(&world->fixture, 1000);
	expect_quiet(world);
	assert_unanswered(world, before);
	follow(world, ALICE, 11);
	stream = expect_forward(world, ALICE, world->sequence - 1);
	answer_error(world, ALICE, stream, ERR_CONFLICT); /* this one is an answer */
	assert_int_equal(world->fixture.answered.code, ERR_CONFLICT);
}

static void request_without_a_leader_waits_and_is_refused_in_the_end(void **state)
{
	struct world *world = *state;
	follow(world, 0, 10);
	uint32_t before = world->fixture.answered.count;
	ask_start(world, CLIENT, 0);
	node_fixture_pass(&world->fixture, PARKED_WAIT_MS - 1);
	assert_unanswered(world, before);
	node_fixture_pass(&world->fixture, 50);
	assert_int_equal(world->fixture.answered.code, ERR_NOT_LEADER);
	assert_int_equal(world->fixture.answered.retry_after_ms, 100);
	expect_quiet(world);
}

/* The election timeout expires late in a turn, after the waiting requests were looked at. */
static void lose_leader(struct world *world)
{
	world->fixture.now += 10000;
	replica_turn(world->fixture.node, world->fixture.now);
	assert_int_equal(node_leader(world->fixture.node), 0);
}

static void regain_leader(struct world *world, uint64_t leader)
{
	node_fixture_hear_others(&world->fixture);
	assert_int_equal(node_leader(world->fixture.node), leader);
	node_fixture_settle(&world->fixture);
}

static void write_during_a_brief_loss_of_the_leader_is_forwarded(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request request;
	Clusterd__Wire__Start body;
	follow(world, ALICE, 5);
	connect_to(world, ALICE);
	lose_leader(world);
	request_start(world, &request, &body);
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE("{\"x\":1}"));
	regain_leader(world, ALICE);
	expect_forward(world, ALICE, request.sequence);
}

static void reconnect_during_a_brief_loss_of_the_leader_resends_writes(void **state)
{
	struct world *world = *state;
	uint64_t sequence = world->sequence;
	follow(world, ALICE, 5);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 60000);
	expect_forward(world, ALICE, sequence);
	lose_leader(world);
	node_peer_up(world->fixture.node, ALICE);
	regain_leader(world, ALICE);
	expect_forward(world, ALICE, sequence);
}

static void client_says_how_long_it_waits(void **state)
{
	struct world *world = *state;
	follow(world, 0, 10);
	uint32_t before = world->fixture.answered.count;
	ask_start(world, CLIENT, 300);
	node_fixture_pass(&world->fixture, 290);
	assert_unanswered(world, before);
	node_fixture_pass(&world->fixture, 50);
	assert_int_equal(world->fixture.answered.code, ERR_NOT_LEADER);
	/* The same of a leader that does not answer: it is told that nobody waits any more. */
	follow(world, ALICE, 11);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 30000);
	uint32_t stream = expect_forward(world, ALICE, world->sequence - 1);
	before = world->fixture.answered.count;
	node_fixture_pass(&world->fixture, 20000);
	assert_unanswered(world, before);
	node_fixture_pass(&world->fixture, 11000);
	assert_int_equal(world->fixture.answered.code, ERR_TIMEOUT);
	expect_cancel(world, ALICE, stream);
}

static uint32_t expect_timeout(struct world *world)
{
	struct peer_frame frame;
	ProtobufCMessage *message;
	assert_true(node_fixture_sent(&world->fixture, FRAME_FORWARD, &frame));
	assert_int_equal(message_unpack(&clusterd__wire__request__descriptor, buffer_slice(&frame.message),
	                                &world->arena, &message, NULL),
	                 0);
	node_fixture_frame_finish(&frame);
	return ((const Clusterd__Wire__Request *)message)->timeout_ms;
}

/* Who watches is answered when its time is out. Were this node's out at the same time, it would never hear that. */
static void leader_has_less_time_than_this_node_waits(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 9800);
	assert_int_equal(expect_timeout(world), 9700);
	node_fixture_pass(&world->fixture, 5000);
	follow(world, BOB, 11);
	connect_to(world, BOB);
	assert_int_equal(expect_timeout(world), 4700);
	ask_start(world, CLIENT, 100);
	assert_int_equal(expect_timeout(world), 50);
	ask_start(world, CLIENT, 1);
	assert_int_equal(expect_timeout(world), 1);
	ask_start(world, CLIENT, 0);
	assert_int_equal(expect_timeout(world), 0);
}

static void leader_that_takes_its_time_is_waited_for(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	uint32_t before = world->fixture.answered.count;
	ask_start(world, CLIENT, 0);
	uint32_t stream = expect_forward(world, ALICE, world->sequence - 1);
	node_fixture_pass(&world->fixture, 600 * 1000);
	assert_unanswered(world, before);
	answer_started(world, ALICE, stream, 3);
	assert_started(world, 3);
}

static void client_that_leaves_takes_its_requests_along(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	uint32_t mine = ask_start(world, CLIENT, 0);
	uint32_t first = expect_forward(world, ALICE, world->sequence - 1);
	ask_start(world, OTHER_CLIENT, 0);
	uint32_t second = expect_forward(world, ALICE, world->sequence - 1);
	node_fixture_cancel(&world->fixture, CLIENT, mine);
	expect_cancel(world, ALICE, first);
	node_fixture_close(&world->fixture, OTHER_CLIENT);
	expect_cancel(world, ALICE, second);
	answer_started(world, ALICE, first, 1);
	answer_started(world, ALICE, second, 2);
	expect_quiet(world);
	assert_int_equal(node_fixture_status(&world->fixture, "requests_waiting"), 0);
}

static void requests_that_wait_have_limits(void **state)
{
	struct world *world = *state;
	struct buffer large = BUFFER_EMPTY;
	Clusterd__Wire__Request request;
	Clusterd__Wire__Start body;
	follow(world, 0, 10);
	uint32_t refused = world->fixture.answered.count;
	for (uint32_t i = 0; i <= PARKED_MAX; i++) {
		assert_unanswered(world, refused);
		request_start(world, &request, &body);
		body.wait = true;
		node_fixture_ask(&world->fixture, 1 + i % 2, &request, SLICE("{\"x\":1}"));
	}
	assert_unanswered(world, ++refused);
	assert_int_equal(world->fixture.answered.code, ERR_BUSY);
	for (uint32_t i = 0; i <= PARKED_MORE; i++) {
		assert_unanswered(world, refused);
		request_start(world, &request, &body);
		node_fixture_ask(&world->fixture, 1 + i % 2, &request, SLICE("{\"x\":1}"));
	}
	assert_unanswered(world, refused + 1);
	assert_int_equal(world->fixture.answered.code, ERR_BUSY);
	node_fixture_close(&world->fixture, 1);
	node_fixture_close(&world->fixture, 2);
	buffer_reserve(&large, 15u << 20);
	memset(large.data, ' ', large.size = 15u << 20);
	uint32_t before = world->fixture.answered.count;
	for (int i = 0; i < 5; i++) {
		request_start(world, &request, &body);
		node_fixture_ask(&world->fixture, CLIENT, &request, buffer_slice(&large));
	}
	assert_int_equal(world->fixture.answered.count, before + 1);
	assert_int_equal(world->fixture.answered.code, ERR_BUSY);
	buffer_finish(&large);
}

static void what_waited_is_carried_out_when_the_node_leads_itself(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	ask_start(world, CLIENT, 0);
	uint32_t stream = expect_forward(world, ALICE, world->sequence - 1);
	disconnect_from(world, ALICE);
	ask_start(world, CLIENT, 0);
	connect_to(world, ALICE);
	expect_forward(world, ALICE, world->sequence - 2);
	expect_forward(world, ALICE, world->sequence - 1);
	node_fixture_lead(&world->fixture);
	expect_cancel(world, ALICE, stream);
	assert_started(world, world->fixture.answered.number);
	assert_int_equal(node_fixture_status(&world->fixture, "requests_waiting"), 0);
	node_fixture_compare(&world->fixture);
}

/* Others may have elected another one while it stood still, and what reaches it from before says nothing of that. */
static void leader_that_stood_still_refuses_nothing_before_it_is_heard(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	const struct raft_message late = {
		.kind = RAFT_APPEND_RESPONSE,
		.from = ALICE,
		.to = NODE_FIXTURE_SELF,
		.term = fixture->term,
		.append_response = {.accepted = 1, .match = 1, .round = 1},
	};
	Clusterd__Wire__Request request;
	Clusterd__Wire__Start body;
	uint32_t before = fixture->answered.count;
	fixture->obeyed = false;
	fixture->now += 10000;
	node_fixture_hear(fixture, ALICE, FRAME_RAFT, 0, &raft_pack(&late, NULL, &world->arena)->base, SLICE(""));
	request_start(world, &request, &body);
	body.process = (char *)(uintptr_t) "Nowhere";
	node_fixture_ask(fixture, CLIENT, &request, SLICE("{}"));
	node_fixture_settle(fixture);
	assert_int_equal(fixture->answered.count, before);
	fixture->obeyed = true;
	node_fixture_pass(fixture, 200);
	assert_int_equal(fixture->answered.count, before + 1);
	assert_int_equal(fixture->answered.code, ERR_NOT_FOUND);
}

/* The node is in contact with a quorum at the end of one turn and at the start of the next, but not in between. */
static void write_during_a_brief_loss_of_contact_is_answered(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	Clusterd__Wire__Request request;
	Clusterd__Wire__Start body;
	uint32_t before = fixture->answered.count;
	fixture->now = raft_sure_until(fixture->node->raft) - 1;
	node_fixture_turn(fixture); /* sends heartbeats */
	fixture->now += 2;
	request_start(world, &request, &body);
	node_fixture_ask(fixture, CLIENT, &request, SLICE("{\"x\":1}"));
	assert_false(forward_serves(fixture->node));
	node_fixture_hear_others(fixture);
	assert_true(forward_serves(fixture->node));
	node_fixture_settle(fixture);
	assert_int_equal(fixture->answered.count, before + 1);
	assert_started(world, 1);
}

/* Leadership is asked for to be handed over; the answer comes from nobody. */
static void hand_over_that_was_done_is_not_done_once_more(void **state)
{
	struct world *world = *state;
	struct peer_frame frame;
	ProtobufCMessage *message;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Transfer body = CLUSTERD__WIRE__TRANSFER__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_TRANSFER;
	request.transfer = &body;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	connect_to(world, BOB);
	uint32_t before = world->fixture.answered.count;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
	for (uint64_t leader = ALICE; leader <= BOB; leader++) {
		follow(world, leader, 10 + leader);
		assert_true(node_fixture_sent(&world->fixture, FRAME_FORWARD, &frame));
		assert_int_equal(frame.member, leader);
		assert_int_equal(message_unpack(&clusterd__wire__request__descriptor, buffer_slice(&frame.message),
		                                &world->arena, &message, NULL),
		                 0);
		/* BOB is to know that it was ALICE's to do. */
		assert_int_equal(((const Clusterd__Wire__Request *)message)->transfer->from, leader == BOB ? ALICE : 0);
		node_fixture_frame_finish(&frame);
	}
	assert_unanswered(world, before);
	node_fixture_lead(&world->fixture);
	assert_int_equal(world->fixture.answered.count, before + 1);
	assert_int_equal(world->fixture.answered.code, 0);
	assert_int_equal(raft_transferee(world->fixture.node->raft), 0);
}

/* --- a node that leads --------------------------------------------------------------------------------------------- */

static void request_of_another_node_is_carried_out_once(void **state)
{
	struct world *world = *state;
	connect_to(world, ALICE);
	connect_to(world, BOB);
	uint64_t sequence = world->sequence;
	forward_start(world, ALICE, 31, sequence, false);
	const Clusterd__Wire__Response *response = expect_forwarded(world, ALICE, 31);
	assert_int_equal(response->body_case, CLUSTERD__WIRE__RESPONSE__BODY_STARTED);
	uint64_t instance = response->started->instance;
	/* Again, by the same node and by another one that the client has gone to. */
	forward_start(world, ALICE, 32, sequence, false);
	assert_int_equal(expect_forwarded(world, ALICE, 32)->started->instance, instance);
	forward_start(world, BOB, 1, sequence, false);
	assert_int_equal(expect_forwarded(world, BOB, 1)->started->instance, instance);
	node_fixture_compare(&world->fixture);
}

static void hand_over_that_another_node_asks_for_is_answered_when_it_is_done(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Transfer body = CLUSTERD__WIRE__TRANSFER__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_TRANSFER;
	request.transfer = &body;
	connect_to(world, ALICE);
	node_fixture_hear(&world->fixture, ALICE, FRAME_FORWARD, 77, &request.base, SLICE(""));
	node_fixture_settle(&world->fixture);
	expect_quiet(world);
	follow(world, BOB, 10);
	assert_null(expect_forwarded(world, ALICE, 77)->error);
}

static void hand_over_fails_when_another_member_wins(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Transfer body = CLUSTERD__WIRE__TRANSFER__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_TRANSFER;
	request.transfer = &body;
	body.member = (char[]){"alice"};
	node_fixture_meet(&world->fixture, ALICE, "alice", "127.0.0.1:99", NULL, 0);
	connect_to(world, ALICE);
	node_fixture_hear(&world->fixture, ALICE, FRAME_FORWARD, 77, &request.base, SLICE(""));
	node_fixture_settle(&world->fixture);
	follow(world, BOB, 10);
	assert_int_equal(expect_forwarded(world, ALICE, 77)->error->code, ERR_BUSY);
}

static void node_that_does_not_lead_refuses_what_another_forwards(void **state)
{
	struct world *world = *state;
	follow(world, ALICE, 10);
	connect_to(world, ALICE);
	connect_to(world, BOB);
	forward_start(world, BOB, 5, world->sequence, false);
	const Clusterd__Wire__Response *response = expect_forwarded(world, BOB, 5);
	assert_int_equal(response->error->code, ERR_NOT_LEADER);
	assert_int_equal(response->error->leader, ALICE);
	assert_int_equal(response->error->retry_after_ms, 100);
	expect_quiet(world);
}

static void waiters_of_another_node_end_with_its_connection(void **state)
{
	struct world *world = *state;
	connect_to(world, ALICE);
	forward_start(world, ALICE, 1, world->sequence, true);
	forward_start(world, ALICE, 2, world->sequence, true);
	assert_int_equal(node_fixture_status(&world->fixture, "requests_waiting"), 2);
	node_fixture_hear(&world->fixture, ALICE, FRAME_FORWARD_CANCEL, 1, NULL, SLICE(""));
	assert_int_equal(node_fixture_status(&world->fixture, "requests_waiting"), 1);
	disconnect_from(world, ALICE);
	assert_int_equal(node_fixture_status(&world->fixture, "requests_waiting"), 0);
	expect_quiet(world);
	connect_to(world, ALICE);
	forward_start(world, ALICE, 3, world->sequence, true);
	forward_start(world, ALICE, 4, world->sequence, true);
	assert_int_equal(node_fixture_status(&world->fixture, "requests_waiting"), 2);
	node_fixture_hear(&world->fixture, ALICE, FRAME_FORWARD_CANCEL, 0, NULL, SLICE(""));
	assert_int_equal(node_fixture_status(&world->fixture, "requests_waiting"), 0);
}

/* The leader's disk error is not the outcome of the work. The node stops without an answer, and the next leader is asked. */
static void expect_stop_on_unreadable_catalog(struct world *world, Clusterd__Wire__Request *request)
{
	struct node_fixture *fixture = &world->fixture;
	node_fixture_restart(fixture, true); /* empties the page cache */
	node_fixture_lead(fixture);
	uint32_t before = fixture->answered.count;
	request->consistency = CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LOCAL;
	fixture->may_fail = true;
	faulty_vfs_fail(fixture->vfs, FAULTY_READ, 1, SQLITE_IOERR_READ, true);
	node_fixture_ask(fixture, CLIENT, request, SLICE(""));
	faulty_vfs_fail(fixture->vfs, FAULTY_READ, 0, 0, false);
	assert_unanswered(world, before);
	assert_true(fixture->failed);
}

static void wait_for_a_workflow_does_not_report_a_disk_error(void **state)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Wait body = CLUSTERD__WIRE__WAIT__INIT;
	body.instance = 77;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_WAIT;
	request.wait = &body;
	expect_stop_on_unreadable_catalog(*state, &request);
}

static void wait_for_a_job_does_not_report_a_disk_error(void **state)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__AwaitJob body = CLUSTERD__WIRE__AWAIT_JOB__INIT;
	body.job = 77;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_AWAIT_JOB;
	request.await_job = &body;
	expect_stop_on_unreadable_catalog(*state, &request);
}

/* --- for one member, whoever leads ---------------------------------------------------------------------------------- */

static void ask_output(struct world *world, uint64_t member, uint32_t timeout_ms)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ReadOutput body = CLUSTERD__WIRE__READ_OUTPUT__INIT;
	body.allocation = 5;
	body.node = member;
	request.timeout_ms = timeout_ms;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_OUTPUT;
	request.read_output = &body;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
}

static uint32_t expect_given(struct world *world, uint64_t member)
{
	struct peer_frame frame;
	if (!node_fixture_sent(&world->fixture, FRAME_FORWARD, &frame))
		fail_msg("nothing was given on");
	assert_int_equal(frame.member, member);
	node_fixture_frame_finish(&frame);
	return frame.stream;
}

static void answer_output(struct world *world, uint64_t member, uint32_t stream)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Output output = CLUSTERD__WIRE__OUTPUT__INIT;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_OUTPUT;
	response.output = &output;
	node_fixture_hear(&world->fixture, member, FRAME_FORWARDED, stream, &response.base, SLICE("hello"));
	node_fixture_settle(&world->fixture);
}

static void assert_output(const struct world *world)
{
	assert_int_equal(world->fixture.answered.code, 0);
	assert_true(slice_is(buffer_slice(&world->fixture.answered.payload), "hello"));
}

static void request_for_a_member_goes_to_it_whoever_leads(void **state)
{
	struct world *world = *state;
	connect_to(world, ALICE);
	connect_to(world, BOB);
	ask_output(world, ALICE, 0); /* this node leads */
	answer_output(world, ALICE, expect_given(world, ALICE));
	assert_output(world);
	follow(world, BOB, 10);
	ask_output(world, ALICE, 0);
	uint32_t stream = expect_given(world, ALICE);
	uint32_t before = world->fixture.answered.count;
	follow(world, ALICE, 11);
	follow(world, 0, 12);
	follow(world, BOB, 13);
	expect_quiet(world);
	answer_output(world, BOB, stream);
	assert_unanswered(world, before);
	answer_output(world, ALICE, stream);
	assert_output(world);
}

static void requests_for_members_do_not_keep_a_new_leader_from_its_own(void **state)
{
	struct world *world = *state;
	connect_to(world, ALICE);
	follow(world, 0, 10);
	for (int i = 0; i < 300; i++)
		ask_output(world, ALICE, 0);
	uint32_t before = world->fixture.answered.count;
	ask_start(world, CLIENT, 0);
	assert_unanswered(world, before);
	node_fixture_lead(&world->fixture);
	assert_started(world, world->fixture.answered.number);
	assert_int_equal(world->fixture.answered.count, before + 1);
	assert_true(forward_deadline(world->fixture.node) > world->fixture.now); /* it rests */
}

static void member_that_is_not_reached_is_tried_and_given_its_request_later(void **state)
{
	struct world *world = *state;
	struct peer_frame frame;
	connect_to(world, ALICE);
	ask_output(world, ALICE, 0);
	expect_given(world, ALICE);
	uint32_t before = world->fixture.answered.count;
	disconnect_from(world, ALICE);
	node_fixture_pass(&world->fixture, 100);
	expect_cancel(world, ALICE, 0); /* to make a connection */
	node_fixture_pass(&world->fixture, 1000);
	expect_cancel(world, ALICE, 0);
	assert_unanswered(world, before);
	while (node_fixture_sent(&world->fixture, FRAME_FORWARD_CANCEL, &frame))
		node_fixture_frame_finish(&frame);
	connect_to(world, ALICE);
	answer_output(world, ALICE, expect_given(world, ALICE));
	assert_output(world);
	/* Nor is it waited for without end. */
	ask_output(world, ALICE, 0);
	disconnect_from(world, ALICE);
	before = world->fixture.answered.count;
	node_fixture_pass(&world->fixture, 4900);
	assert_unanswered(world, before);
	node_fixture_pass(&world->fixture, 300);
	assert_int_equal(world->fixture.answered.code, ERR_TIMEOUT);
}

static void refusal_of_the_member_is_an_answer(void **state)
{
	struct world *world = *state;
	connect_to(world, ALICE);
	ask_output(world, ALICE, 0);
	answer_error(world, ALICE, expect_given(world, ALICE), ERR_NOT_FOUND);
	assert_int_equal(world->fixture.answered.code, ERR_NOT_FOUND);
	ask_output(world, ALICE, 300);
	uint32_t stream = expect_given(world, ALICE);
	node_fixture_pass(&world->fixture, 400);
	assert_int_equal(world->fixture.answered.code, ERR_TIMEOUT);
	expect_cancel(world, ALICE, stream);
}

static void request_for_nobody_is_refused_at_once(void **state)
{
	struct world *world = *state;
	ask_output(world, 4711, 0);
	assert_int_equal(world->fixture.answered.code, ERR_NOT_FOUND);
	ask_output(world, NODE_FIXTURE_SELF, 0);
	assert_int_equal(world->fixture.answered.code, ERR_UNSUPPORTED); /* the fixture is no machine */
	expect_quiet(world);
}

static void request_that_is_for_another_is_not_passed_on_twice(void **state)
{
	struct world *world = *state;
	struct peer_frame frame;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ReadOutput body = CLUSTERD__WIRE__READ_OUTPUT__INIT;
	connect_to(world, ALICE);
	connect_to(world, BOB);
	body.node = BOB;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_OUTPUT;
	request.read_output = &body;
	node_fixture_hear(&world->fixture, ALICE, FRAME_FORWARD, 3, &request.base, SLICE(""));
	node_fixture_settle(&world->fixture);
	assert_false(node_fixture_sent(&world->fixture, FRAME_FORWARD, &frame));
	assert_true(node_fixture_sent(&world->fixture, FRAME_FORWARDED, &frame));
	assert_true(frame.member == ALICE && frame.stream == 3);
	node_fixture_frame_finish(&frame);
}

/* --- of an agent, which passes on reads as well ---------------------------------------------------------------------- */

static int setup_agent(void **state)
{
	struct world *world = mem_zero(sizeof *world);
	node_fixture_init_agent(&world->fixture);
	*state = world;
	return 0;
}

static uint64_t watched_after(struct world *world, uint32_t *ret_stream)
{
	struct peer_frame frame;
	ProtobufCMessage *message;
	if (!node_fixture_sent(&world->fixture, FRAME_FORWARD, &frame))
		fail_msg("nothing was forwarded");
	*ret_stream = frame.stream;
	assert_int_equal(message_unpack(&clusterd__wire__request__descriptor, buffer_slice(&frame.message), &world->arena, &message,
	                                NULL),
	                 0);
	node_fixture_frame_finish(&frame);
	return ((const Clusterd__Wire__Request *)message)->watch->after;
}

static void watch_goes_on_where_it_was_when_it_is_given_again(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Watch watch = CLUSTERD__WIRE__WATCH__INIT;
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Grown grown = CLUSTERD__WIRE__GROWN__INIT;
	uint32_t stream;
	hear_survey(&world->fixture, ALICE, 10, 1);
	connect_to(world, ALICE);
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_WATCH;
	request.watch = &watch;
	watch.after = 3;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	assert_int_equal(watched_after(world, &stream), 3);
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_GROWN;
	response.grown = &grown;
	response.more = true;
	grown.seq = 7;
	node_fixture_hear(&world->fixture, ALICE, FRAME_FORWARDED, stream, &response.base, SLICE(""));
	disconnect_from(world, ALICE);
	connect_to(world, ALICE);
	assert_int_equal(watched_after(world, &stream), 7);
	/* What was under way when the connection broke comes after all. */
	uint32_t told = world->fixture.answered.count;
	node_fixture_hear(&world->fixture, ALICE, FRAME_FORWARDED, stream, &response.base, SLICE(""));
	assert_int_equal(world->fixture.answered.count, told);
	grown.seq = 8;
	node_fixture_hear(&world->fixture, ALICE, FRAME_FORWARDED, stream, &response.base, SLICE(""));
	assert_int_equal(world->fixture.answered.count, told + 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(request_goes_to_the_leader_and_its_answer_back),
		TEST(answer_of_another_member_counts_for_nothing),
		TEST(request_goes_to_the_next_leader_when_there_is_another),
		TEST(node_that_is_asked_to_stop_goes_on_to_pass_requests_on),
		TEST(request_is_given_again_when_the_connection_is_new),
		TEST(what_may_have_been_done_is_not_called_expired),
		TEST(leader_that_has_lost_its_answers_is_asked_for_all_of_them_again),
		TEST(member_that_refuses_is_asked_again_in_another_term_only),
		TEST(request_without_a_leader_waits_and_is_refused_in_the_end),
		TEST(write_during_a_brief_loss_of_the_leader_is_forwarded),
		TEST(reconnect_during_a_brief_loss_of_the_leader_resends_writes),
		TEST(client_says_how_long_it_waits),
		TEST(leader_has_less_time_than_this_node_waits),
		cmocka_unit_test_setup_teardown(watch_goes_on_where_it_was_when_it_is_given_again, setup_agent, teardown),
		TEST(leader_that_takes_its_time_is_waited_for),
		TEST(client_that_leaves_takes_its_requests_along),
		TEST(requests_that_wait_have_limits),
		TEST(what_waited_is_carried_out_when_the_node_leads_itself),
		TEST(leader_that_stood_still_refuses_nothing_before_it_is_heard),
		TEST(write_during_a_brief_loss_of_contact_is_answered),
		TEST(hand_over_that_was_done_is_not_done_once_more),
		TEST(request_of_another_node_is_carried_out_once),
		TEST(hand_over_that_another_node_asks_for_is_answered_when_it_is_done),
		TEST(hand_over_fails_when_another_member_wins),
		TEST(node_that_does_not_lead_refuses_what_another_forwards),
		TEST(waiters_of_another_node_end_with_its_connection),
		TEST(wait_for_a_workflow_does_not_report_a_disk_error),
		TEST(wait_for_a_job_does_not_report_a_disk_error),
		TEST(request_for_a_member_goes_to_it_whoever_leads),
		TEST(requests_for_members_do_not_keep_a_new_leader_from_its_own),
		TEST(member_that_is_not_reached_is_tried_and_given_its_request_later),
		TEST(refusal_of_the_member_is_an_answer),
		TEST(request_for_nobody_is_refused_at_once),
		TEST(request_that_is_for_another_is_not_passed_on_twice),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
