/* A cleanup waits until the attempts that were cancelled before it have ended. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "call_messages.h"
#include "node/calls/internal.h"
#include "workflow/code/declaration.h"

static const char source[] = "process Here() -> () { exec = [\"use\"] }\n"
			     "process There() -> () { exec = [\"use\"]  on = \"far\" }\n"
			     "process Next() -> () { exec = [\"next\"]  on = \"!far\" }\n"
			     "workflow Plain() -> () { Here() }\n"
			     "workflow Local() -> () { Here() finally Next() }\n"
			     "workflow Remote() -> () { There() finally Next() }\n"
			     "workflow Saga() -> () { booked = There() undo Next()  booked }\n"
			     "workflow Loser() -> () { race { Here() finally Next() -> ()  sleep(1s) -> () } }\n"
			     "workflow Deadline() -> () { race { Here() -> ()  sleep(1s) -> Next() } }\n";

enum { CLIENT = 1, WORKER = 2, FAR = 8, OTHER = 9 };

struct world {
	struct node_fixture fixture;
	struct arena arena;
	uint64_t session;
};

static int setup(void **state)
{
	struct world *world = *state = mem_zero(sizeof *world);
	node_fixture_init_group(&world->fixture);
	world->fixture.stops_slowly = true;
	replica_raise_version(world->fixture.node, MACHINE_VERSION);
	world->session = node_fixture_open_session(&world->fixture, CLIENT);
	node_fixture_register(&world->fixture, CLIENT, world->session, 1, source);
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

static void start(struct world *world, const char *workflow)
{
	node_fixture_start(&world->fixture, CLIENT, world->session, 2, workflow, "{}");
}

static void cancel(struct world *world)
{
	node_propose(world->fixture.node, &ENTRY_CANCEL(.instance = 1), true);
	node_fixture_pass(&world->fixture, 50);
}

static bool next_has_started(struct world *world)
{
	node_fixture_settle(&world->fixture);
	return world->fixture.call_count == 1 && slice_is(text_slice(world->fixture.calls[0].process), "Next");
}

/* `run` may be NULL. */
static void far_node_reports_run(struct world *world, Clusterd__Wire__Run *run)
{
	Clusterd__Wire__Places places = CLUSTERD__WIRE__PLACES__INIT;
	places.term = world->fixture.term;
	places.survey = site_of(world->fixture.node, FAR)->survey;
	places.answer = true;
	places.node = (char *)(uintptr_t)"far";
	places.tags = (char *)(uintptr_t)"{\"far\":\"\"}";
	places.exec_slots = 1;
	places.runs = &run;
	places.n_runs = run != NULL;
	places.machine_version = MACHINE_VERSION;
	node_fixture_hear(&world->fixture, FAR, FRAME_PLACES, 0, &places.base, SLICE(""));
	node_fixture_settle(&world->fixture);
}

static void far_node_reports(struct world *world)
{
	far_node_reports_run(world, NULL);
}

static Clusterd__Wire__Abandon cancel_on_far_node(struct world *world)
{
	node_peer_up(world->fixture.node, FAR);
	node_fixture_settle(&world->fixture);
	far_node_reports(world);
	start(world, "Remote");
	node_fixture_pass(&world->fixture, 50);
	cancel(world);
	Clusterd__Wire__Abandon abandon = *(const Clusterd__Wire__Abandon *)expect_frame(
		&world->fixture, FAR, FRAME_ABANDON, &world->arena, NULL, 0);
	assert_int_equal(abandon.stage, CLUSTERD__WIRE__ABANDON__STAGE__CONFIRM);
	assert_false(next_has_started(world));
	return abandon;
}

static void far_node_says(struct world *world, Clusterd__Wire__Abandon abandon, Clusterd__Wire__Abandon__Stage stage)
{
	abandon.stage = stage;
	node_fixture_hear(&world->fixture, FAR, FRAME_ABANDON, 0, &abandon.base, SLICE(""));
}

static void expect_cleanup_after_stop(struct world *world, struct call_id call)
{
	assert_false(next_has_started(world));
	node_call_stopped(world->fixture.node, call);
	assert_true(next_has_started(world));
}

static void a_cleanup_waits_for_an_attempt_that_the_log_does_not_have_yet(void **state)
{
	struct world *world = *state;
	start(world, "Local");
	struct call_id call = world->fixture.calls[0].id;
	cancel(world);
	expect_cleanup_after_stop(world, call);
}

static void the_cleanup_of_a_lost_race_waits(void **state)
{
	struct world *world = *state;
	start(world, "Loser");
	struct call_id call = world->fixture.calls[0].id;
	node_fixture_pass(&world->fixture, 3000);
	expect_cleanup_after_stop(world, call);
}

static void an_ordinary_step_does_not_wait_for_the_loser_of_a_race(void **state)
{
	struct world *world = *state;
	start(world, "Deadline");
	node_fixture_pass(&world->fixture, 1500);
	assert_true(next_has_started(world));
}

static void a_cleanup_waits_for_another_node(void **state)
{
	far_node_says(*state, cancel_on_far_node(*state), CLUSTERD__WIRE__ABANDON__STAGE__STOPPED);
	assert_true(next_has_started(*state));
}

static void a_new_leader_learns_of_attempts_that_are_stopping(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Abandon abandon = cancel_on_far_node(world);
	node_fixture_follow(&world->fixture, OTHER, world->fixture.term + 3);
	node_fixture_lead(&world->fixture);
	far_node_says(world, abandon, CLUSTERD__WIRE__ABANDON__STAGE__STOPPING);
	far_node_reports(world);
	node_fixture_pass(&world->fixture, 5000);
	assert_false(next_has_started(world));
	far_node_says(world, abandon, CLUSTERD__WIRE__ABANDON__STAGE__STOPPED);
	assert_true(next_has_started(world));
}

/* Its worker was connected to the old leader, and needs a moment to find another node. */
static void a_new_leader_waits_for_workers_to_bring_their_stopping_attempts(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Abandon abandon = cancel_on_far_node(world);
	node_fixture_follow(&world->fixture, OTHER, world->fixture.term + 3);
	node_fixture_lead(&world->fixture);
	far_node_reports(world);
	node_fixture_pass(&world->fixture, WORKER_BACK_MS / 3);
	assert_false(next_has_started(world));
	far_node_says(world, abandon, CLUSTERD__WIRE__ABANDON__STAGE__STOPPING);
	node_fixture_pass(&world->fixture, 2 * (msec)WORKER_BACK_MS);
	assert_false(next_has_started(world));
	far_node_says(world, abandon, CLUSTERD__WIRE__ABANDON__STAGE__STOPPED);
	assert_true(next_has_started(world));
}

static void an_attempt_on_a_node_that_stays_away_is_lost(void **state)
{
	struct world *world = *state;
	cancel_on_far_node(world);
	node_peer_down(world->fixture.node, FAR);
	node_fixture_pass(&world->fixture, 19000);
	assert_false(next_has_started(world));
	node_fixture_pass(&world->fixture, 2000); /* lost_after is 20 s */
	assert_true(next_has_started(world));
}

/* --- functions --- */

static void start_function(struct world *world)
{
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES(DECLARATION_PATH),
	                                       .text = BYTES("{\"workflows\":[{\"name\":\"Main\"}]}"));
	Log__Entry declare = ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = 1);
	Clusterd__Wire__OfferedProcess process = CLUSTERD__WIRE__OFFERED_PROCESS__INIT;
	Clusterd__Wire__OfferedProcess *processes[] = {&process};
	Clusterd__Wire__Offer offer = CLUSTERD__WIRE__OFFER__INIT;
	node_propose(world->fixture.node, &declare, true);
	node_fixture_settle(&world->fixture);
	process.name = (char *)(uintptr_t)"Main";
	process.signature = (char *)(uintptr_t)"{\"workflow\":true}";
	offer.processes = processes;
	offer.n_processes = offer.credit = 1;
	assert_int_equal(node_worker_offer(world->fixture.node, WORKER, &offer, NULL), 0);
	start(world, "Main");
	assert_int_equal(world->fixture.call_count, 1);
}

/* Answers the activation that was handed out last. In `commands`, ' stands for ". */
static void answer(struct world *world, const char *commands)
{
	char *text = mem_format("{'commands':[%s]}", commands);
	for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
		*quote = '"';
	size_t last = world->fixture.call_count - 1;
	assert_true(ref_is_activation(world->fixture.calls[last].id.ref));
	assert_int_equal(node_fixture_return(&world->fixture, last, false, false, slice_of(text), SLICE("")), 0);
	node_fixture_pass(&world->fixture, 50);
	mem_free(text);
}

/* Otherwise the worker would go on, and start the function's first run. */
static void terminating_a_function_abandons_its_activation(void **state)
{
	struct world *world = *state;
	Log__Entry terminate = ENTRY_CONTROL(.instance = 1, .action = CONTROL_TERMINATE);
	start_function(world);
	node_propose(world->fixture.node, &terminate, true);
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.call_count, 0);
}

static void a_cleanup_waits_for_the_attempts_of_a_cancelled_child(void **state)
{
	struct world *world = *state;
	start_function(world);
	answer(world, "{'op':'start','ref':1,'name':'Plain'}");
	struct call_id call = world->fixture.calls[0].id;
	cancel(world);
	answer(world, "{'op':'cancel','ref':1},{'op':'call','ref':2,'name':'Next'}");
	expect_cleanup_after_stop(world, call);
}

static void a_cleanup_waits_until_a_child_has_answered_its_cancellation(void **state)
{
	struct world *world = *state;
	start_function(world);
	answer(world, "{'op':'start','ref':1,'name':'Main'}");
	answer(world, "{'op':'signal','ref':1,'name':'never'}");
	cancel(world);
	answer(world, "{'op':'cancel','ref':1},{'op':'call','ref':2,'name':'Next'}");
	assert_int_equal(world->fixture.call_count, 1);
	answer(world, "{'op':'cancelled'}");
	assert_true(next_has_started(world));
}

static void a_step_that_a_function_marks_as_a_cleanup_waits(void **state)
{
	struct world *world = *state;
	start_function(world);
	answer(world, "{'op':'call','ref':1,'name':'Here'},{'op':'sleep','ref':2,'ms':200}");
	struct call_id call = world->fixture.calls[0].id;
	node_fixture_pass(&world->fixture, 300);
	answer(world, "{'op':'cancel','ref':1},{'op':'call','ref':3,'name':'Next','cleanup':true}");
	expect_cleanup_after_stop(world, call);
}

/* The cancellation waits for the run, so the run must not wait for the cancellation. */
static void a_pending_cancellation_does_not_hold_a_cleanup_run(void **state)
{
	struct world *world = *state;
	start_function(world);
	answer(world, "{'op':'call','ref':1,'name':'Here'},{'op':'sleep','ref':2,'ms':200}");
	struct call_id call = world->fixture.calls[0].id;
	node_fixture_pass(&world->fixture, 300);
	answer(world, "{'op':'cancel','ref':1},{'op':'run','ref':3,'name':'release','cleanup':true}");
	cancel(world);
	assert_int_equal(world->fixture.call_count, 0);
	node_call_stopped(world->fixture.node, call);
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.call_count, 1);
}

/* The log has the call as ready, and the far node has yet to answer the new leader. Returns an attempt of the former one. */
static struct call_id cancel_saga_under_a_new_leader(struct world *world)
{
	struct call_id call = {1, 1, attempt_after(0, world->fixture.term)};
	start(world, "Saga");
	node_fixture_follow(&world->fixture, OTHER, world->fixture.term + 3);
	node_peer_up(world->fixture.node, FAR);
	node_fixture_lead(&world->fixture);
	cancel(world);
	node_fixture_pass(&world->fixture, 500);
	return call;
}

static void a_call_that_a_former_leader_did_not_record_is_undone(void **state)
{
	struct world *world = *state;
	struct call_id call = cancel_saga_under_a_new_leader(world);
	struct call_result result = {.call = call, .value = text_create(SLICE("null"))};
	Clusterd__Wire__Run run = CLUSTERD__WIRE__RUN__INIT;
	run.instance = call.instance;
	run.ref = call.ref;
	run.attempt = call.attempt;
	far_node_reports_run(world, &run);
	node_fixture_pass(&world->fixture, 20000);
	node_calls_result(world->fixture.node, FAR, &result);
	text_release(result.value);
	node_fixture_pass(&world->fixture, 2000);
	assert_true(next_has_started(world));
}

static void a_call_with_an_undo_that_no_node_has_is_dropped(void **state)
{
	struct world *world = *state;
	cancel_saga_under_a_new_leader(world);
	assert_non_null(machine_find(world->fixture.node->machine, 1));
	far_node_reports(world);
	for (int i = 0; i < 20; i++)
		node_fixture_pass(&world->fixture, 1000);
	assert_null(machine_find(world->fixture.node->machine, 1));
	assert_int_equal(world->fixture.call_count, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_cleanup_waits_for_an_attempt_that_the_log_does_not_have_yet),
		TEST(the_cleanup_of_a_lost_race_waits),
		TEST(an_ordinary_step_does_not_wait_for_the_loser_of_a_race),
		TEST(a_cleanup_waits_for_another_node),
		TEST(a_new_leader_learns_of_attempts_that_are_stopping),
		TEST(a_new_leader_waits_for_workers_to_bring_their_stopping_attempts),
		TEST(an_attempt_on_a_node_that_stays_away_is_lost),
		TEST(terminating_a_function_abandons_its_activation),
		TEST(a_cleanup_waits_for_the_attempts_of_a_cancelled_child),
		TEST(a_cleanup_waits_until_a_child_has_answered_its_cancellation),
		TEST(a_pending_cancellation_does_not_hold_a_cleanup_run),
		TEST(a_step_that_a_function_marks_as_a_cleanup_waits),
		TEST(a_call_that_a_former_leader_did_not_record_is_undone),
		TEST(a_call_with_an_undo_that_no_node_has_is_dropped),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
