/* When the result of a plain task waits for a client's next request, to share its sync, and when it does not. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "call_messages.h"
#include "node/replication/replication.h"
#include "workflow/code/declaration.h"

enum { CLIENT = 1, WORKER = 2, WAIT_MS = 2 };

struct world {
	struct node_fixture fixture;
	uint64_t session;
	uint64_t sequence;
};

static int setup(void **state)
{
	struct world *world = mem_zero(sizeof *world);
	struct node_fixture *fixture = &world->fixture;
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES(DECLARATION_PATH),
	                                       .text = BYTES("{\"tasks\":[{\"name\":\"Add\"}]}"));
	Log__Entry declare = ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = 1);
	node_fixture_init(fixture);
	replica_raise_version(fixture->node, MACHINE_VERSION);
	world->session = node_fixture_open_session(fixture, CLIENT);
	node_fixture_register(fixture, CLIENT, world->session, ++world->sequence,
	                      "process Step() -> Number { }\nworkflow Flow() -> Number { Step() }\n");
	node_propose(fixture->node, &declare, true);
	node_fixture_pass(fixture, 1000);
	*state = world;
	return 0;
}

static int teardown(void **state)
{
	struct world *world = *state;
	node_fixture_finish(&world->fixture);
	mem_free(world);
	return 0;
}

static uint64_t start(struct world *world, const char *name)
{
	return node_fixture_start(&world->fixture, CLIENT, world->session, ++world->sequence, name, "{}");
}

static void return_first_call(struct node_fixture *fixture)
{
	assert_true(fixture->call_count > 0);
	assert_int_equal(node_fixture_return(fixture, 0, false, false, SLICE("1"), SLICE("")), 0);
	node_fixture_settle(fixture);
}

static uint64_t start_and_return_task(struct world *world)
{
	node_fixture_offer(&world->fixture, WORKER, "Add", 8);
	uint64_t id = start(world, "Add");
	return_first_call(&world->fixture);
	assert_int_equal(world->fixture.taken_count, 0);
	return id;
}

static void result_shares_the_sync_of_the_next_start(void **state)
{
	struct world *world = *state;
	uint64_t before = world->fixture.node->counts.batches;
	start_and_return_task(world);
	start(world, "Add");
	assert_int_equal(world->fixture.taken_count, 1);
	assert_int_equal(world->fixture.node->counts.batches - before, 2);
}

static void result_that_arrives_during_a_slow_start_waits_for_the_next(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Start body = CLUSTERD__WIRE__START__INIT;
	node_fixture_offer(fixture, WORKER, "Add", 8);
	start(world, "Add");
	body.process = (char *)(uintptr_t)"Add";
	request.session = world->session;
	request.sequence = ++world->sequence;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_START;
	request.start = &body;
	node_fixture_ask(fixture, CLIENT, &request, SLICE("{}"));
	node_fixture_turn(fixture);
	assert_true(fixture->syncing);
	fixture->now += 10 * WAIT_MS;
	return_first_call(fixture);
	assert_int_equal(fixture->call_count, 1);
	assert_int_equal(fixture->taken_count, 0);
	start(world, "Add");
	assert_int_equal(fixture->taken_count, 1);
}

static void result_is_written_if_no_request_comes(void **state)
{
	struct world *world = *state;
	start_and_return_task(world);
	assert_int_equal(node_deadline(world->fixture.node), world->fixture.now + WAIT_MS);
	node_fixture_pass(&world->fixture, WAIT_MS);
	assert_int_equal(world->fixture.taken_count, 1);
}

static void client_that_asks_for_the_result_gets_it_at_once(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Wait body = CLUSTERD__WIRE__WAIT__INIT;
	body.instance = start_and_return_task(world);
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_WAIT;
	request.wait = &body;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
	assert_string_equal(world->fixture.answered.state, "completed");
}

static void result_that_frees_a_needed_slot_does_not_wait(void **state)
{
	struct world *world = *state;
	node_fixture_offer(&world->fixture, WORKER, "Add", 1);
	start(world, "Add");
	start(world, "Add");
	return_first_call(&world->fixture);
	assert_int_equal(world->fixture.taken_count, 1);
	assert_int_equal(world->fixture.call_count, 1);
}

static void result_of_a_step_does_not_wait(void **state)
{
	struct world *world = *state;
	node_fixture_offer(&world->fixture, WORKER + 1, "Step", 8);
	start_and_return_task(world);
	start(world, "Flow");
	assert_int_equal(world->fixture.taken_count, 1);
	return_first_call(&world->fixture);
	assert_int_equal(world->fixture.taken_count, 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(result_shares_the_sync_of_the_next_start, setup, teardown),
		cmocka_unit_test_setup_teardown(result_that_arrives_during_a_slow_start_waits_for_the_next, setup,
	                                        teardown),
		cmocka_unit_test_setup_teardown(result_is_written_if_no_request_comes, setup, teardown),
		cmocka_unit_test_setup_teardown(client_that_asks_for_the_result_gets_it_at_once, setup, teardown),
		cmocka_unit_test_setup_teardown(result_that_frees_a_needed_slot_does_not_wait, setup, teardown),
		cmocka_unit_test_setup_teardown(result_of_a_step_does_not_wait, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
