#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "call_messages.h"
#include "catalog/statement.h"
#include "node/node_internal.h"
#include "node/calls/internal.h"

#include <sqlite3.h>

/* How a leader hands out calls to other nodes, and what it does when they or leaders change. */

static const char source[] =
	"process Run(x: Number) -> Text { exec = [\"run\"]  retries = 1  backoff = 10ms }\n"
	"process Tagged(x: Number) -> Text { exec = [\"run\"]  on = [\"gpu\", \"zone=b\"]  retries = 1  backoff = 10ms }\n"
	"process Plain(x: Number) -> Text { exec = [\"run\"]  on = [\"!gpu\"]  retries = 1  backoff = 10ms }\n"
	"process Single(x: Number) -> Text { exec = [\"run\"]  on = \"gpu\"  concurrency = 1 }\n"
	"process Paced(x: Number) -> Text { exec = [\"run\"]  rate = \"1/m\" }\n"
	"workflow Serial(x: Number) -> Text { Single(x) }\n"
	"workflow Slow(x: Number) -> Text { Paced(x) }\n"
	"process Work(x: Number) -> Text { }\n"
	"job far { type = batch parameters = {x: Number} exec = [\"run\", x] on = [\"mars\"] }\n"
	"process Far(x: Number) -> Number { job = far }\n"
	"workflow One(x: Number) -> Text { Run(x) }\n"
	"workflow Both(x: Number) -> Text * Number { (Run(x), Far(x)) }\n"
	"workflow Mixed(x: Number) -> Text * Text { (Run(x), Work(x)) }\n"
	"workflow Picky(x: Number) -> Text { Tagged(x) }\n"
	"workflow Modest(x: Number) -> Text { Plain(x) }\n"
	"workflow Away(x: Number) -> Text { Work(x) }\n";

#define GPU_TAGS "{\"gpu\":\"a100\",\"zone\":\"b\"}"

enum { CLIENT = 1, WORKER = 2, LEFT = 8, RIGHT = 9, AGENT = 10 };

struct world {
	struct node_fixture fixture;
	struct arena arena;
	uint64_t session;
	uint64_t sequence;
};

/* The node leads; it has 3 slots of its own. */
static int setup(void **state)
{
	struct world *world = mem_zero(sizeof *world);
	node_fixture_init_group(&world->fixture);
	replica_raise_version(world->fixture.node, MACHINE_VERSION);
	world->session = node_fixture_open_session(&world->fixture, CLIENT);
	world->sequence = 1;
	node_fixture_register(&world->fixture, CLIENT, world->session, world->sequence++, source);
	*state = world;
	return 0;
}

static int teardown(void **state)
{
	struct world *world = *state;
	node_fixture_finish(&world->fixture);
	arena_finish(&world->arena);
	mem_free(world);
	return 0;
}

static uint64_t start(struct world *world, const char *workflow)
{
	return node_fixture_start(&world->fixture, CLIENT, world->session, world->sequence++, workflow, "{\"x\":1}");
}

static struct slice state_of(struct world *world, uint64_t instance)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Wait body = CLUSTERD__WIRE__WAIT__INIT;
	uint32_t before = world->fixture.answered.count;
	body.instance = instance;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_WAIT;
	request.wait = &body;
	uint32_t stream = node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
	if (world->fixture.answered.count != before)
		return slice_of(world->fixture.answered.state);
	node_fixture_cancel(&world->fixture, CLIENT, stream);
	return SLICE("running");
}

static void assert_state(struct world *world, uint64_t instance, const char *state)
{
	struct slice found = state_of(world, instance);
	if (!slice_is(found, state))
		fail_msg("workflow %llu is %.*s, not %s", (unsigned long long)instance, SLICE_ARGS(found), state);
}

static uint64_t term_of(const struct world *world)
{
	return world->fixture.term;
}

/* The last time that the member was asked. */
static uint64_t expect_survey(struct world *world, uint64_t member)
{
	struct peer_frame frame;
	uint64_t number = 0;
	while (node_fixture_sent(&world->fixture, FRAME_SURVEY, &frame)) {
		ProtobufCMessage *message;
		assert_int_equal(message_unpack(&clusterd__wire__survey__descriptor, buffer_slice(&frame.message), &world->arena,
		                                &message, NULL),
		                 0);
		const Clusterd__Wire__Survey *survey = (const Clusterd__Wire__Survey *)message;
		if (frame.member == member && survey->term == term_of(world))
			number = survey->number;
		node_fixture_frame_finish(&frame);
	}
	assert_int_not_equal(number, 0);
	return number;
}

struct told {
	const char *name;
	const char *tags;
	uint32_t slots;
	uint64_t worker;            /* the number of its place; 0: none */
	const struct call_id *call; /* that it runs; NULL: none */
	uint64_t call_place;
	uint64_t worker_id;
};

static void hear_answer(struct world *world, uint64_t member, uint64_t survey, bool answer, struct told told)
{
	Clusterd__Wire__Places places = CLUSTERD__WIRE__PLACES__INIT;
	Clusterd__Wire__Place place = CLUSTERD__WIRE__PLACE__INIT;
	Clusterd__Wire__Place *place_list[] = {&place};
	Clusterd__Wire__PlaceOffer offer = CLUSTERD__WIRE__PLACE_OFFER__INIT;
	Clusterd__Wire__PlaceOffer *offer_list[] = {&offer};
	Clusterd__Wire__Run run = CLUSTERD__WIRE__RUN__INIT;
	Clusterd__Wire__Run *run_list[] = {&run};
	places.term = term_of(world);
	places.survey = survey;
	places.answer = answer;
	places.node = (char *)(uintptr_t)told.name;
	places.tags = (char *)(uintptr_t)(told.tags != NULL ? told.tags : "{}");
	places.exec_slots = places.pool_calls = told.slots;
	places.machine_version = MACHINE_VERSION;
	places.places = place_list;
	places.offers = offer_list;
	places.runs = run_list;
	if (told.worker != 0) {
		places.n_places = places.n_offers = 1;
		place.id = offer.place = told.worker;
		place.credit = 1;
		place.worker = told.worker_id;
		offer.name = (char *)(uintptr_t) "Work";
	}
	if (told.call != NULL) {
		places.n_runs = 1;
		run.instance = told.call->instance;
		run.ref = told.call->ref;
		run.attempt = told.call->attempt;
		run.place = told.call_place;
	}
	node_fixture_hear(&world->fixture, member, FRAME_PLACES, 0, &places.base, SLICE(""));
	node_fixture_settle(&world->fixture);
}

/* The member can be heard, is asked, and answers. */
static uint64_t comes(struct world *world, uint64_t member, struct told told)
{
	node_peer_up(world->fixture.node, member);
	node_fixture_settle(&world->fixture);
	uint64_t survey = expect_survey(world, member);
	hear_answer(world, member, survey, true, told);
	return survey;
}

static struct call_id expect_order(struct world *world, uint64_t member)
{
	const Clusterd__Wire__Assignment *order = (const Clusterd__Wire__Assignment *)expect_frame(
		&world->fixture, member, FRAME_ASSIGNMENT, &world->arena, NULL, 0);
	assert_int_equal(order->term, term_of(world));
	return (struct call_id){order->instance, order->ref, order->attempt};
}

static void expect_taken(struct world *world, uint64_t member)
{
	expect_frame(&world->fixture, member, FRAME_RESULT_TAKEN, &world->arena, NULL, 0);
}

static int describe_attempts(void *context, const struct catalog_call *row)
{
	buffer_format(context, "%u started, %u lost", row->attempts, row->lost);
	return 0;
}

static void assert_attempts(struct world *world, uint64_t instance, const char *expected)
{
	struct buffer text = BUFFER_EMPTY;
	node_fixture_pass(&world->fixture, 20);
	node_settle(world->fixture.node);
	assert_int_equal(catalog_calls(world->fixture.node->catalog, instance, CATALOG_CALLS_BY_REF, describe_attempts, &text), 0);
	assert_string_equal(buffer_string(&text), expected);
	buffer_finish(&text);
}

static void leads_again(struct world *world)
{
	node_fixture_follow(&world->fixture, RIGHT, world->fixture.term + 3);
	node_fixture_lead(&world->fixture);
}

/* --- places of other nodes ------------------------------------------------------------------------------------------ */

static void idle_node_is_preferred_to_the_leader_itself(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	uint64_t id = start(world, "One");
	struct call_id call = expect_order(world, LEFT);
	assert_int_equal(world->fixture.call_count, 0);
	hear_result(&world->fixture, LEFT, call, false, false, "\"done\"");
	expect_taken(world, LEFT);
	assert_state(world, id, "completed");
	node_fixture_compare(&world->fixture);
}

static void load_is_spread_over_nodes(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	comes(world, RIGHT, (struct told){.name = "right", .slots = 3});
	for (int i = 0; i < 9; i++)
		start(world, "One");
	for (int i = 0; i < 3; i++) {
		struct peer_frame frame;
		uint64_t members = 0;
		for (int k = 0; k < 2; k++) {
			assert_true(node_fixture_sent(&world->fixture, FRAME_ASSIGNMENT, &frame));
			members += frame.member;
			node_fixture_frame_finish(&frame);
		}
		assert_int_equal(members, LEFT + RIGHT);
	}
	assert_int_equal(world->fixture.call_count, 3);
}

static void process_goes_to_the_nodes_that_have_its_tags(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3, .tags = "{\"gpu\":\"a100\",\"zone\":\"a\"}"});
	start(world, "Picky");
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	comes(world, RIGHT, (struct told){.name = "right", .slots = 3, .tags = "{\"gpu\":\"\",\"zone\":\"b\"}"});
	expect_order(world, RIGHT);
	assert_int_equal(world->fixture.call_count, 0);
}

static void worker_of_another_node_is_given_calls(void **state)
{
	struct world *world = *state;
	uint64_t id = start(world, "Away");
	comes(world, LEFT, (struct told){.name = "left", .worker = 5});
	struct call_id call = expect_order(world, LEFT);
	start(world, "Away"); /* beyond its credit */
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	hear_result(&world->fixture, LEFT, call, false, false, "\"done\"");
	assert_state(world, id, "completed");
	expect_order(world, LEFT);
}

static void nothing_is_handed_out_to_a_node_before_it_has_answered(void **state)
{
	struct world *world = *state;
	start(world, "Away");
	node_peer_up(world->fixture.node, LEFT);
	node_fixture_settle(&world->fixture);
	uint64_t survey = expect_survey(world, LEFT);
	hear_answer(world, LEFT, survey, false, (struct told){.name = "left", .worker = 5});
	hear_answer(world, LEFT, survey + 1, true, (struct told){.name = "left", .worker = 5});
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	node_fixture_pass(&world->fixture, 1000);
	survey = expect_survey(world, LEFT); /* asked again */
	hear_answer(world, LEFT, survey, true, (struct told){.name = "left", .worker = 5});
	expect_order(world, LEFT);
}

static void refused_call_is_handed_out_again_as_another_attempt(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	start(world, "One");
	struct call_id call = expect_order(world, LEFT);
	hear_result(&world->fixture, LEFT, call, true, true, "");
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	node_fixture_pass(&world->fixture, 300);
	assert_true(expect_order(world, LEFT).attempt > call.attempt);
	assert_attempts(world, call.instance, "1 started, 0 lost");
}

static void call_that_failed_on_one_node_is_given_to_another(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	comes(world, RIGHT, (struct told){.name = "right", .slots = 1});
	start(world, "One");
	hear_result(&world->fixture, LEFT, expect_order(world, LEFT), true, false, "no room");
	node_fixture_pass(&world->fixture, 20);
	expect_order(world, RIGHT);
}

static void cancelled_call_is_stopped_where_it_runs(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Cancel body = CLUSTERD__WIRE__CANCEL__INIT;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	body.instance = start(world, "One");
	expect_order(world, LEFT);
	request.session = world->session;
	request.sequence = world->sequence++;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CANCEL;
	request.cancel = &body;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
	expect_frame(&world->fixture, LEFT, FRAME_ABANDON, &world->arena, NULL, 0);
}

static void failing_workflow_does_not_wait_for_a_job_that_has_not_begun(void **state)
{
	struct world *world = *state;
	uint64_t id = start(world, "Both");
	assert_int_equal(world->fixture.call_count, 1);
	node_fixture_return(&world->fixture, 0, true, true, SLICE("no"), SLICE(""));
	assert_state(world, id, "failed");
	node_fixture_compare(&world->fixture);
}

static void call_of_a_failing_workflow_that_is_lost_is_not_begun_again(void **state)
{
	struct world *world = *state;
	uint64_t id = start(world, "Mixed");
	comes(world, LEFT, (struct told){.name = "left", .worker = 5});
	expect_order(world, LEFT);
	node_fixture_return(&world->fixture, 0, true, true, SLICE("no"), SLICE(""));
	assert_state(world, id, "running");
	node_peer_down(world->fixture.node, LEFT);
	node_member_dead(world->fixture.node, LEFT, "left");
	node_fixture_pass(&world->fixture, 10000); /* its worker may come to another node */
	assert_state(world, id, "failed");
	node_fixture_compare(&world->fixture);
}

static void lost_call_that_waits_for_a_place_ends_with_its_workflow(void **state)
{
	struct world *world = *state;
	uint64_t id = start(world, "Mixed");
	comes(world, LEFT, (struct told){.name = "left", .worker = 5});
	expect_order(world, LEFT);
	node_peer_down(world->fixture.node, LEFT);
	node_member_dead(world->fixture.node, LEFT, "left");
	node_fixture_pass(&world->fixture, 10000);
	assert_state(world, id, "running");
	node_fixture_return(&world->fixture, 0, true, true, SLICE("no"), SLICE(""));
	assert_state(world, id, "failed");
	node_fixture_compare(&world->fixture);
}

/* --- nodes come and go ---------------------------------------------------------------------------------------------- */

static void call_of_a_node_that_is_declared_dead_is_handed_out_again_at_once(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	uint64_t id = start(world, "One");
	struct call_id call = expect_order(world, LEFT);
	node_peer_down(world->fixture.node, LEFT);
	node_fixture_pass(&world->fixture, 2000);
	assert_int_equal(world->fixture.call_count, 0);
	node_member_dead(world->fixture.node, LEFT, "left");
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.call_count, 1);
	assert_true(world->fixture.calls[0].id.attempt > call.attempt);
	/* It did not count as an attempt that failed: one retry is still there. */
	node_fixture_return(&world->fixture, 0, true, false, SLICE("no"), SLICE(""));
	node_fixture_pass(&world->fixture, 20);
	assert_int_equal(world->fixture.call_count, 1);
	node_fixture_return(&world->fixture, 0, false, false, SLICE("\"yes\""), SLICE(""));
	assert_state(world, id, "completed");
	assert_attempts(world, id, "3 started, 1 lost");
	node_fixture_compare(&world->fixture);
}

/* Gossip declares the node failed while its connection is still open, and the host then replaces the connection. */
static void stalls(struct world *world, uint64_t member, const char *name)
{
	node_member_dead(world->fixture.node, member, name);
	node_peer_down(world->fixture.node, member);
}

static void call_survives_a_stall_of_its_node(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	uint64_t id = start(world, "One");
	struct call_id call = expect_order(world, LEFT);
	stalls(world, LEFT, "left");
	node_fixture_pass(&world->fixture, 15000);
	comes(world, LEFT, (struct told){.name = "left", .slots = 3, .call = &call});
	node_fixture_pass(&world->fixture, 30000);
	assert_int_equal(world->fixture.call_count, 0);
	hear_result(&world->fixture, LEFT, call, false, false, "\"done\"");
	assert_attempts(world, id, "1 started, 0 lost");
	assert_state(world, id, "completed");
}

static void call_of_a_stalled_node_is_lost_after_the_setting_across_a_leader_change(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	start(world, "One");
	expect_order(world, LEFT);
	node_fixture_pass(&world->fixture, 20);
	msec lost_at = world->fixture.now + 20000;
	stalls(world, LEFT, "left");
	leads_again(world);
	node_fixture_pass(&world->fixture, lost_at - world->fixture.now - 100);
	assert_int_equal(world->fixture.call_count, 0);
	node_fixture_pass(&world->fixture, 200);
	assert_int_equal(world->fixture.call_count, 1);
}

static void call_on_an_unreachable_node_counts_against_concurrency_for_a_new_leader(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3, .tags = GPU_TAGS});
	start(world, "Serial");
	start(world, "Serial");
	expect_order(world, LEFT);
	node_fixture_pass(&world->fixture, 20);
	stalls(world, LEFT, "left");
	leads_again(world);
	comes(world, AGENT, (struct told){.name = "agent", .slots = 3, .tags = GPU_TAGS});
	node_fixture_pass(&world->fixture, 10000);
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	node_fixture_pass(&world->fixture, 11000);
	expect_order(world, AGENT);
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
}

static void rate_holds_across_a_leader_change(void **state)
{
	struct world *world = *state;
	start(world, "Slow");
	node_fixture_return(&world->fixture, 0, false, false, SLICE("\"done\""), SLICE(""));
	start(world, "Slow");
	leads_again(world);
	node_fixture_pass(&world->fixture, 50000);
	assert_int_equal(world->fixture.call_count, 0);
	node_fixture_pass(&world->fixture, 11000);
	assert_int_equal(world->fixture.call_count, 1);
	node_fixture_compare(&world->fixture);
}

static void call_of_a_node_that_is_not_heard_waits_for_lost_after(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	start(world, "One");
	expect_order(world, LEFT);
	node_peer_down(world->fixture.node, LEFT);
	node_fixture_pass(&world->fixture, 19900);
	assert_int_equal(world->fixture.call_count, 0);
	node_fixture_pass(&world->fixture, 200);
	assert_int_equal(world->fixture.call_count, 1);
}

static void call_goes_on_after_its_node_was_not_heard_for_a_while(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	uint64_t id = start(world, "One");
	struct call_id call = expect_order(world, LEFT);
	node_peer_down(world->fixture.node, LEFT);
	node_fixture_pass(&world->fixture, 4000);
	comes(world, LEFT, (struct told){.name = "left", .slots = 3, .call = &call});
	node_fixture_pass(&world->fixture, 20000);
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	expect_no_frame(&world->fixture, FRAME_ABANDON);
	assert_int_equal(world->fixture.call_count, 0);
	hear_result(&world->fixture, LEFT, call, false, false, "\"done\"");
	assert_state(world, id, "completed");
}

static void call_that_got_lost_on_its_way_is_handed_out_again(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	start(world, "One");
	struct call_id call = expect_order(world, LEFT);
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	assert_true(expect_order(world, LEFT).attempt > call.attempt);
}

static void call_that_never_reached_its_worker_is_sent_again_at_once(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .worker = 5, .worker_id = 77});
	start(world, "Away");
	expect_order(world, LEFT);
	node_peer_down(world->fixture.node, LEFT);
	comes(world, LEFT, (struct told){.name = "left", .worker = 5, .worker_id = 77});
	expect_order(world, LEFT);
	/* After a restart of the node another worker has that place, and the first may still run the call. */
	node_peer_down(world->fixture.node, LEFT);
	comes(world, LEFT, (struct told){.name = "left", .worker = 5, .worker_id = 78});
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
}

static void worker_takes_its_call_along_to_another_node(void **state)
{
	struct world *world = *state;
	uint64_t right = comes(world, RIGHT, (struct told){.name = "right", .slots = 1});
	comes(world, LEFT, (struct told){.name = "left", .worker = 5});
	uint64_t id = start(world, "Away");
	struct call_id call = expect_order(world, LEFT);
	node_member_dead(world->fixture.node, LEFT, "left");
	node_fixture_pass(&world->fixture, 1000);
	hear_answer(world, RIGHT, right, false,
	            (struct told){.name = "right", .slots = 1, .worker = 6, .call = &call, .call_place = 6});
	node_fixture_pass(&world->fixture, 10000);
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	hear_result(&world->fixture, RIGHT, call, false, false, "\"done\"");
	assert_state(world, id, "completed");
	node_fixture_compare(&world->fixture);
}

static void failure_from_where_the_call_is_not_any_more_does_not_count(void **state)
{
	struct world *world = *state;
	uint64_t right = comes(world, RIGHT, (struct told){.name = "right", .slots = 1});
	comes(world, LEFT, (struct told){.name = "left", .worker = 5});
	uint64_t id = start(world, "Away");
	struct call_id call = expect_order(world, LEFT);
	hear_answer(world, RIGHT, right, false,
	            (struct told){.name = "right", .slots = 1, .worker = 6, .call = &call, .call_place = 6});
	expect_frame(&world->fixture, LEFT, FRAME_ABANDON, &world->arena, NULL, 0);
	hear_result(&world->fixture, LEFT, call, true, false, "the connection to its worker was lost");
	expect_taken(world, LEFT);
	hear_result(&world->fixture, RIGHT, call, false, false, "\"done\"");
	assert_state(world, id, "completed");
}

/* A call becomes ready again while its second attempt, which is returned, is out of reach and not written down yet. The third one goes to
 * AGENT. */
static struct call_id ready_before_its_attempt_is_written_down(struct world *world)
{
	struct node_fixture *fixture = &world->fixture;
	start(world, "Modest");
	comes(world, LEFT, (struct told){.name = "left", .slots = 3, .tags = GPU_TAGS});
	start(world, "Picky");
	struct call_id first = expect_order(world, LEFT);
	comes(world, RIGHT, (struct told){.name = "right", .slots = 3, .tags = GPU_TAGS});
	comes(world, AGENT, (struct told){.name = "agent", .slots = 1, .tags = GPU_TAGS});
	node_fixture_return(fixture, 0, true, false, SLICE("so that timers are due"), SLICE(""));
	node_fixture_settle(fixture);
	/* The disk stands still, and the log gets: the first attempt has failed, timers are due, the second one is assigned. */
	node_peer_down(fixture->node, LEFT);
	result_comes(fixture, LEFT, first, true, false, "late");
	node_fixture_turn(fixture);
	fixture->now += 20;
	node_member_dead(fixture->node, LEFT, "left");
	node_fixture_turn(fixture);
	struct call_id second = expect_order(world, RIGHT);
	node_peer_down(fixture->node, RIGHT);
	fixture->microseconds_step = 10000; /* one entry a turn */
	node_fixture_settle(fixture);
	return second;
}

static void number_of_an_attempt_that_is_not_written_down_yet_is_not_given_again(void **state)
{
	struct world *world = *state;
	struct call_id second = ready_before_its_attempt_is_written_down(world);
	struct call_id third = expect_order(world, AGENT);
	assert_int_equal(third.instance, second.instance);
	assert_true(third.attempt > second.attempt);
}

static void lost_attempt_is_not_forgotten_when_an_earlier_lost_one_fails(void **state)
{
	struct world *world = *state;
	struct call_id second = ready_before_its_attempt_is_written_down(world);
	struct call_id third = expect_order(world, AGENT);
	node_peer_down(world->fixture.node, AGENT);
	hear_result(&world->fixture, RIGHT, second, true, false, "late");
	comes(world, AGENT, (struct told){.name = "agent", .slots = 1, .tags = GPU_TAGS});
	assert_true(expect_order(world, AGENT).attempt > third.attempt);
}

/* --- leaders change ------------------------------------------------------------------------------------------------- */

static void new_leader_hears_nodes_before_it_hands_out(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	uint64_t id = start(world, "One");
	struct call_id call = expect_order(world, LEFT);
	leads_again(world);
	uint64_t survey = expect_survey(world, LEFT);
	assert_int_equal(world->fixture.call_count, 0);
	hear_answer(world, LEFT, survey, true, (struct told){.name = "left", .slots = 3, .call = &call});
	node_fixture_pass(&world->fixture, 15000);
	assert_int_equal(world->fixture.call_count, 0);
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	hear_result(&world->fixture, LEFT, call, false, false, "\"done\"");
	assert_state(world, id, "completed");
	node_fixture_compare(&world->fixture);
}

static void call_that_was_handed_out_and_not_written_down_goes_on(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .worker = 5});
	uint64_t id = start(world, "Away");
	struct call_id call = expect_order(world, LEFT);
	call.attempt++; /* as another leader could have handed it out */
	leads_again(world);
	uint64_t survey = expect_survey(world, LEFT);
	hear_answer(world, LEFT, survey, true, (struct told){.name = "left", .worker = 5, .call = &call, .call_place = 5});
	node_fixture_pass(&world->fixture, 15000);
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	hear_result(&world->fixture, LEFT, call, false, false, "\"done\"");
	assert_state(world, id, "completed");
	node_fixture_compare(&world->fixture);
}

static void call_of_a_node_that_died_with_the_former_leader_waits_for_its_death(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	start(world, "One");
	expect_order(world, LEFT);
	node_fixture_pass(&world->fixture, 20); /* it is written down */
	node_peer_down(world->fixture.node, LEFT);
	leads_again(world);
	node_fixture_pass(&world->fixture, 3000);
	assert_int_equal(world->fixture.call_count, 0);
	node_member_dead(world->fixture.node, LEFT, "left");
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.call_count, 1);
}

static void call_of_a_node_that_has_the_name_of_a_dead_one_waits_for_its_own_death(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	start(world, "One");
	expect_order(world, LEFT);
	node_fixture_pass(&world->fixture, 20); /* it is written down by name, as if the next one had it */
	node_fixture_follow(&world->fixture, RIGHT, world->fixture.term + 3);
	node_peer_down(world->fixture.node, LEFT);
	node_member_dead(world->fixture.node, LEFT, "left");
	node_member_alive(world->fixture.node, RIGHT, "left");
	node_fixture_lead(&world->fixture);
	node_fixture_pass(&world->fixture, 3000);
	assert_int_equal(world->fixture.call_count, 0);
	node_peer_up(world->fixture.node, RIGHT);
	node_peer_down(world->fixture.node, RIGHT);
	node_member_dead(world->fixture.node, RIGHT, "left");
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.call_count, 1);
}

/* The member answers that it runs them all. */
static void hear_runs(struct world *world, uint64_t member, const struct call_id *calls, size_t count)
{
	Clusterd__Wire__Places places = CLUSTERD__WIRE__PLACES__INIT;
	Clusterd__Wire__Run *runs = mem_array(count, sizeof *runs);
	places.term = term_of(world);
	places.survey = expect_survey(world, member);
	places.answer = true;
	places.node = (char *)(uintptr_t) "left";
	places.tags = (char *)(uintptr_t)GPU_TAGS;
	places.exec_slots = (uint32_t)count;
	places.machine_version = MACHINE_VERSION;
	places.n_runs = count;
	places.runs = mem_array(count, sizeof *places.runs);
	for (size_t i = 0; i < count; i++) {
		clusterd__wire__run__init(&runs[i]);
		runs[i].instance = calls[i].instance;
		runs[i].ref = calls[i].ref;
		runs[i].attempt = calls[i].attempt;
		places.runs[i] = &runs[i];
	}
	node_fixture_hear(&world->fixture, member, FRAME_PLACES, 0, &places.base, SLICE(""));
	mem_free(places.runs);
	mem_free(runs);
}

enum { MANY = 12 };

/* So many calls run at a member when this node begins to lead. */
static void run_many(struct world *world, struct call_id *ret_calls)
{
	comes(world, LEFT, (struct told){.name = "left", .slots = MANY, .tags = GPU_TAGS});
	for (int i = 0; i < MANY; i++) {
		start(world, "Picky");
		ret_calls[i] = expect_order(world, LEFT);
	}
	leads_again(world);
}

/* Each may have to be loaded: meanwhile nobody hears of this leader. */
static void what_runs_elsewhere_is_looked_up_some_at_a_time(void **state)
{
	struct world *world = *state;
	const struct dispatch *dispatch = world->fixture.node->calls->dispatch;
	struct call_id calls[MANY];
	run_many(world, calls);
	world->fixture.microseconds_step = 2000; /* for each, of the 5 ms that there are */
	hear_runs(world, LEFT, calls, MANY);
	for (uint32_t before = 0; before < MANY; node_turn(world->fixture.node)) {
		assert_in_range(dispatch_running(dispatch) - before, 0, 3);
		before = dispatch_running(dispatch);
	}
	node_fixture_pass(&world->fixture, 15000);
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	expect_no_frame(&world->fixture, FRAME_ABANDON);
}

static void what_became_of_a_call_counts_before_it_is_looked_up(void **state)
{
	struct world *world = *state;
	struct call_id calls[MANY];
	run_many(world, calls);
	world->fixture.microseconds_step = 2000;
	hear_runs(world, LEFT, calls, MANY);
	hear_result(&world->fixture, LEFT, calls[MANY - 1], true, true, ""); /* it was refused */
	hear_result(&world->fixture, LEFT, calls[MANY - 2], false, false, "\"done\"");
	expect_taken(world, LEFT);
	assert_state(world, calls[MANY - 2].instance, "completed");
	node_fixture_pass(&world->fixture, 300);
	assert_true(expect_order(world, LEFT).instance == calls[MANY - 1].instance);
	expect_no_frame(&world->fixture, FRAME_ASSIGNMENT);
	node_fixture_compare(&world->fixture);
}

static void result_for_a_call_that_is_not_in_memory_is_taken(void **state)
{
	struct world *world = *state;
	comes(world, LEFT, (struct told){.name = "left", .slots = 3});
	uint64_t id = start(world, "One");
	struct call_id call = expect_order(world, LEFT);
	node_fixture_restart(&world->fixture, true);
	node_fixture_lead(&world->fixture);
	node_peer_up(world->fixture.node, LEFT);
	hear_result(&world->fixture, LEFT, call, false, false, "\"done\"");
	assert_state(world, id, "completed");
	assert_int_equal(world->fixture.call_count, 0);
}

static void call_of_no_use_is_stopped_where_it_is_found(void **state)
{
	struct world *world = *state;
	struct call_id call = {77, 1, 9};
	comes(world, LEFT, (struct told){.name = "left", .slots = 3, .call = &call});
	expect_frame(&world->fixture, LEFT, FRAME_ABANDON, &world->arena, NULL, 0);
	hear_result(&world->fixture, LEFT, call, false, false, "\"done\"");
	expect_taken(world, LEFT);
}

/* What cannot be read may be wanted. */
static void nothing_is_stopped_by_a_node_that_cannot_read_its_catalog(void **state)
{
	struct world *world = *state;
	struct call_id call = {77, 1, 9};
	node_fixture_restart(&world->fixture, true);
	node_fixture_lead(&world->fixture);
	node_peer_up(world->fixture.node, LEFT);
	node_fixture_settle(&world->fixture);
	uint64_t survey = expect_survey(world, LEFT);
	world->fixture.may_fail = true;
	sqlite3_db_release_memory(world->fixture.node->catalog->database);
	faulty_vfs_fail(world->fixture.vfs, FAULTY_READ, 1, SQLITE_IOERR_READ, true);
	hear_answer(world, LEFT, survey, true, (struct told){.name = "left", .slots = 3, .call = &call});
	assert_true(world->fixture.failed);
	expect_no_frame(&world->fixture, FRAME_ABANDON);
	faulty_vfs_fail(world->fixture.vfs, FAULTY_READ, 0, 0, false);
}

static int deny_reading_meta(void *context, int action, const char *table, const char *column, const char *database,
                             const char *trigger)
{
	(void)context, (void)database, (void)trigger;
	return action == SQLITE_READ && strcmp(table, "meta") == 0 && strcmp(column, "value") == 0 ? SQLITE_DENY : SQLITE_OK;
}

/* The call would run without its idempotency key. */
static void no_call_starts_on_a_leader_that_cannot_read_its_lineage(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	start(world, "One");
	assert_int_equal(fixture->call_count, 1);
	node_fixture_return(fixture, 0, true, false, SLICE("try again"), SLICE(""));
	buffer_clear(&fixture->node->calls->lineage); /* as before the first call */
	fixture->may_fail = true;
	sqlite3_set_authorizer(fixture->catalog->database, deny_reading_meta, NULL);
	node_fixture_pass(fixture, 100);
	assert_int_equal(fixture->call_count, 0);
	assert_true(fixture->failed);
}

/* A node that was declared dead had them, and its workers are connected to this one now. */
static void any_number_of_calls_can_be_found_elsewhere_at_once(void **state)
{
	struct world *world = *state;
	for (uint32_t ref = 0; ref < 10001; ref++)
		node_calls_note(world->fixture.node, world->fixture.node->calls->sites.own, (struct call_id){1000000, ref, 1}, false);
	node_fixture_pass(&world->fixture, 1000);
	assert_int_equal(world->fixture.node->calls->assigned_count, 0);
	node_fixture_compare(&world->fixture);
}

static void calls_of_this_node_go_on_when_it_leads_again(void **state)
{
	struct world *world = *state;
	uint64_t id = start(world, "One");
	assert_int_equal(world->fixture.call_count, 1);
	uint64_t attempt = world->fixture.calls[0].id.attempt;
	leads_again(world);
	assert_int_equal(world->fixture.call_count, 1);
	assert_int_equal(world->fixture.calls[0].id.attempt, attempt);
	node_fixture_return(&world->fixture, 0, false, false, SLICE("\"done\""), SLICE(""));
	assert_state(world, id, "completed");
}

static void result_that_came_while_nobody_led_counts(void **state)
{
	struct world *world = *state;
	uint64_t id = start(world, "One");
	node_fixture_follow(&world->fixture, RIGHT, world->fixture.term + 3);
	node_fixture_return(&world->fixture, 0, false, false, SLICE("\"done\""), SLICE(""));
	node_fixture_lead(&world->fixture);
	assert_state(world, id, "completed");
	assert_int_equal(world->fixture.call_count, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(idle_node_is_preferred_to_the_leader_itself),
		TEST(load_is_spread_over_nodes),
		TEST(process_goes_to_the_nodes_that_have_its_tags),
		TEST(worker_of_another_node_is_given_calls),
		TEST(nothing_is_handed_out_to_a_node_before_it_has_answered),
		TEST(refused_call_is_handed_out_again_as_another_attempt),
		TEST(call_that_failed_on_one_node_is_given_to_another),
		TEST(cancelled_call_is_stopped_where_it_runs),
		TEST(failing_workflow_does_not_wait_for_a_job_that_has_not_begun),
		TEST(call_of_a_failing_workflow_that_is_lost_is_not_begun_again),
		TEST(lost_call_that_waits_for_a_place_ends_with_its_workflow),
		TEST(call_of_a_node_that_is_declared_dead_is_handed_out_again_at_once),
		TEST(call_of_a_node_that_is_not_heard_waits_for_lost_after),
		TEST(call_survives_a_stall_of_its_node),
		TEST(call_of_a_stalled_node_is_lost_after_the_setting_across_a_leader_change),
		TEST(call_on_an_unreachable_node_counts_against_concurrency_for_a_new_leader),
		TEST(rate_holds_across_a_leader_change),
		TEST(call_goes_on_after_its_node_was_not_heard_for_a_while),
		TEST(call_that_got_lost_on_its_way_is_handed_out_again),
		TEST(worker_takes_its_call_along_to_another_node),
		TEST(call_that_never_reached_its_worker_is_sent_again_at_once),
		TEST(failure_from_where_the_call_is_not_any_more_does_not_count),
		TEST(number_of_an_attempt_that_is_not_written_down_yet_is_not_given_again),
		TEST(lost_attempt_is_not_forgotten_when_an_earlier_lost_one_fails),
		TEST(new_leader_hears_nodes_before_it_hands_out),
		TEST(call_that_was_handed_out_and_not_written_down_goes_on),
		TEST(call_of_a_node_that_died_with_the_former_leader_waits_for_its_death),
		TEST(call_of_a_node_that_has_the_name_of_a_dead_one_waits_for_its_own_death),
		TEST(what_runs_elsewhere_is_looked_up_some_at_a_time),
		TEST(what_became_of_a_call_counts_before_it_is_looked_up),
		TEST(result_for_a_call_that_is_not_in_memory_is_taken),
		TEST(call_of_no_use_is_stopped_where_it_is_found),
		TEST(nothing_is_stopped_by_a_node_that_cannot_read_its_catalog),
		TEST(no_call_starts_on_a_leader_that_cannot_read_its_lineage),
		TEST(any_number_of_calls_can_be_found_elsewhere_at_once),
		TEST(calls_of_this_node_go_on_when_it_leads_again),
		TEST(result_that_came_while_nobody_led_counts),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
