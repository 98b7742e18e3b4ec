/* Calls outside the leader's windows start in the same order, and wait for the same reasons, as those inside. Each test
 * runs with a window that holds everything, and with one for two instances. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/json_reader.h"
#include "call_messages.h"
#include "node/calls/internal.h"

#include <stdio.h>

#define PARAMETERS "(n: Number, who: Number)"
#define FLOW(name, settings)                                                                               \
	"process " name PARAMETERS " -> () { " settings " }\nworkflow Do" name PARAMETERS " -> () { " name \
	"(n, who) }\n"

/* clang-format off */
static const char source[] =
	FLOW("Plain", "retries = 0")
	FLOW("Single", "concurrency = 1  limit_by = who")
	FLOW("Loose", "concurrency = 9  limit_by = who")
	FLOW("Hourly", "rate = \"1/1h\"  limit_by = who")
	FLOW("Hasty", "retries = 0  start_timeout = 10s")
	"workflow Fan" PARAMETERS " -> [()] { each _ in range(5) { Plain(n, who) } }\n";
/* clang-format on */

enum { CLIENT = 1, WORKER = 2, MANY = 300, CACHED = 100 };

static struct node_fixture fixture;
static uint32_t window;

static void apply(Log__Entry command)
{
	node_propose(fixture.node, &command, true);
	node_fixture_settle(&fixture);
}

static void define(const char *text)
{
	node_fixture_register(&fixture, CLIENT, node_fixture_open_session(&fixture, CLIENT), 1, text);
}

static void restart(void)
{
	node_fixture_pass(&fixture, 100);
	node_fixture_restart(&fixture, true);
	node_fixture_pass(&fixture, 100);
}

static int setup(void **state)
{
	(void)state;
	node_fixture_init(&fixture);
	fixture.call_window = window;
	restart();
	replica_raise_version(fixture.node, MACHINE_VERSION);
	define(source);
	apply(ENTRY_SET_SETTING(.name = BYTES("instances_cached"), .value = BYTES("100")));
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	node_fixture_compare(&fixture);
	node_fixture_finish(&fixture);
	return 0;
}

static void start(const char *workflow, int n, int who, int priority)
{
	char args[48];
	snprintf(args, sizeof args, "{\"n\":%d,\"who\":%d}", n, who);
	apply(ENTRY_START(.process = bytes_of(workflow), .args = bytes_of(args), .priority = priority));
}

static void start_many(const char *workflow, int tenants)
{
	for (int n = 1; n <= MANY; n++)
		start(workflow, n, n % tenants, 0);
	node_fixture_pass(&fixture, 100);
}

static void serve(const char *process, uint32_t credit)
{
	node_fixture_offer(&fixture, WORKER, process, credit);
	node_fixture_pass(&fixture, 100);
}

static int running_n(size_t index)
{
	long long n = 0;
	assert_true(index < fixture.call_count);
	json_integer(json_get(text_slice(fixture.calls[index].args), "n"), 0, INT32_MAX, &n);
	return (int)n;
}

static int finish_first(void)
{
	int n = running_n(0);
	node_fixture_return(&fixture, 0, false, false, SLICE("null"), SLICE(""));
	node_fixture_pass(&fixture, 10);
	return n;
}

static size_t waiting_for(const char *reason)
{
	struct buffer ids = BUFFER_EMPTY;
	assert_true(node_calls_find_waiting(fixture.node, &(struct waiting_request){.reason = reason}, &ids));
	size_t count = json_count(buffer_slice(&ids));
	buffer_finish(&ids);
	return count;
}

static void expect_loaded_at_most(uint32_t count)
{
	node_fixture_pass(&fixture, 100);
	if (window < MANY)
		assert_in_range(machine_loaded_count(fixture.node->machine), 0, count);
}

static void a_backlog_leaves_memory_and_drains_in_order(void **state)
{
	(void)state;
	start_many("DoPlain", 1);
	expect_loaded_at_most(CACHED);
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), MANY);
	restart();
	expect_loaded_at_most(5);
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), MANY);
	assert_int_equal(waiting_for("no_worker"), MANY);
	serve("Plain", 1);
	assert_int_equal(waiting_for("capacity"), MANY - 1);
	for (int n = 1; n <= MANY + 10; n++) {
		if (n <= 10)
			start("DoPlain", MANY + n, 0, 0);
		assert_int_equal(finish_first(), n);
	}
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), 0);
}

static void a_higher_priority_drains_first(void **state)
{
	(void)state;
	for (int n = 1; n <= 60; n++)
		start("DoPlain", n, 0, n % 3 - 1);
	fixture.microseconds_step = 3000; /* so that the refills take several turns */
	serve("Plain", 20);
	assert_int_equal(fixture.call_count, 20);
	for (size_t i = 0; i < 20; i++)
		assert_int_equal(running_n(i), 3 * i + 2);
}

static void instances_take_turns(void **state)
{
	(void)state;
	for (int n = 1; n <= 8; n++)
		start("Fan", n, 0, 0);
	start("DoPlain", 9, 0, 0);
	serve("Plain", 1);
	for (int n = 1; n <= 9; n++)
		assert_int_equal(finish_first(), n);
	for (int i = 0; i < 32; i++)
		assert_int_equal(finish_first(), i % 8 + 1);
}

static void values_take_turns(void **state)
{
	(void)state;
	for (int loose = 0; loose < 2; loose++) {
		for (int n = 0; n < 60; n++)
			start(loose ? "DoLoose" : "DoSingle", n, n / 6, 0);
		serve(loose ? "Loose" : "Single", 1);
		for (int i = 0; i < 60; i++)
			assert_int_equal(finish_first(), i % 10 * 6 + i / 10);
	}
}

static void values_at_their_concurrency_hide_no_other(void **state)
{
	(void)state;
	serve("Single", 50);
	start_many("DoSingle", 20);
	start("DoSingle", 999, 999, 0);
	assert_int_equal(fixture.call_count, 21);
	assert_int_equal(running_n(20), 999);
	assert_int_equal(waiting_for("concurrency"), MANY - 20);
	assert_int_equal(waiting_for("capacity"), 0);
	expect_loaded_at_most(CACHED);
	for (int n = 0; n <= MANY; n++)
		finish_first();
	assert_int_equal(fixture.call_count, 0);
}

static void values_at_their_rate_hide_no_other(void **state)
{
	(void)state;
	start_many("DoHourly", MANY / 2);
	serve("Hourly", 1);
	for (int n = 1; n <= MANY / 2; n++)
		assert_int_equal(finish_first(), n);
	restart();
	start("DoHourly", 999, 999, 0);
	serve("Hourly", MANY);
	assert_int_equal(finish_first(), 999);
	assert_int_equal(fixture.call_count, 0);
	assert_int_equal(waiting_for("rate"), MANY / 2);
	expect_loaded_at_most(CACHED);
	node_fixture_pass(&fixture, 3600 * 1000LL);
	assert_int_equal(fixture.call_count, MANY / 2);
}

static void a_new_limit_by_applies_to_the_whole_backlog(void **state)
{
	(void)state;
	start_many("DoPlain", 1);
	start("DoPlain", 999, 999, 0);
	define("process Plain" PARAMETERS " -> () { concurrency = 1  limit_by = who }");
	serve("Plain", 10);
	assert_int_equal(fixture.call_count, 2);
	assert_int_equal(running_n(0) + running_n(1), 1 + 999);
}

static void paused_instances_hide_no_other(void **state)
{
	(void)state;
	start_many("DoPlain", 1);
	for (uint64_t id = 1; id < MANY; id++)
		apply(ENTRY_CONTROL(.instance = id, .action = CONTROL_PAUSE));
	expect_loaded_at_most(CACHED);
	serve("Plain", 1);
	assert_int_equal(finish_first(), MANY);
	assert_int_equal(waiting_for("paused"), MANY - 1);
	apply(ENTRY_CONTROL(.instance = 50, .action = CONTROL_RESUME));
	assert_int_equal(finish_first(), 50);
	assert_int_equal(fixture.call_count, 0);
}

static void start_timeout_applies_outside_the_window(void **state)
{
	(void)state;
	start_many("DoHasty", 1);
	node_fixture_pass(&fixture, 5000);
	for (uint64_t id = 1; id <= 10; id++) {
		apply(ENTRY_CONTROL(.instance = id, .action = CONTROL_PAUSE));
		apply(ENTRY_CONTROL(.instance = id, .action = CONTROL_RESUME));
	}
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), MANY);
	node_fixture_pass(&fixture, 5000);
	node_fixture_pass(&fixture, 100);
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), 10);
	node_fixture_pass(&fixture, 5000);
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), 0);
}

static void set_paused(const char *process, bool paused)
{
	apply(ENTRY_PAUSE_PROCESS(.name = bytes_of(process), .paused = paused));
	node_fixture_pass(&fixture, 100);
}

static void a_paused_process_holds_all_its_versions_and_no_other(void **state)
{
	(void)state;
	start_many("DoLoose", 20);
	define(FLOW("Loose", "concurrency = 8  limit_by = who"));
	serve("Loose", 1);
	set_paused("Loose", true);
	start("DoLoose", 999, 999, 1);
	assert_int_equal(finish_first(), 1);
	assert_int_equal(fixture.call_count, 0);
	restart();
	serve("Loose", 1);
	assert_int_equal(fixture.call_count, 0);
	assert_int_equal(waiting_for("paused"), MANY);
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), MANY);
	expect_loaded_at_most(CACHED);
	node_fixture_offer(&fixture, WORKER + 1, "Plain", 1);
	start("DoPlain", 777, 0, -1);
	assert_int_equal(finish_first(), 777);
	set_paused("Loose", false);
	assert_int_equal(finish_first(), 999);
	for (int n = 2; n <= MANY; n++)
		finish_first();
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), 0);
}

static void resuming_a_process_restarts_its_start_timeout(void **state)
{
	(void)state;
	start_many("DoHasty", 1);
	set_paused("Hasty", true);
	node_fixture_pass(&fixture, 20000);
	set_paused("Hasty", false);
	node_fixture_pass(&fixture, 9000);
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), MANY);
	node_fixture_pass(&fixture, 1000);
	node_fixture_pass(&fixture, 100);
	assert_int_equal(node_fixture_status(&fixture, "calls_waiting"), 0);
}

static void reasons_are_unknown_until_a_new_leader_has_taken_over(void **state)
{
	(void)state;
	start_many("DoPlain", 1);
	node_calls_unlead(fixture.node);
	node_calls_lead(fixture.node);
	assert_false(node_calls_catch_up(fixture.node));
	node_fixture_pass(&fixture, 100);
	assert_true(node_calls_catch_up(fixture.node));
	assert_int_equal(waiting_for("no_worker"), MANY);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_backlog_leaves_memory_and_drains_in_order),
		TEST(a_higher_priority_drains_first),
		TEST(reasons_are_unknown_until_a_new_leader_has_taken_over),
		TEST(instances_take_turns),
		TEST(values_take_turns),
		TEST(values_at_their_concurrency_hide_no_other),
		TEST(values_at_their_rate_hide_no_other),
		TEST(a_new_limit_by_applies_to_the_whole_backlog),
		TEST(paused_instances_hide_no_other),
		TEST(start_timeout_applies_outside_the_window),
		TEST(a_paused_process_holds_all_its_versions_and_no_other),
		TEST(resuming_a_process_restarts_its_start_timeout),
	};
	window = 10000;
	int failed = cmocka_run_group_tests_name("all in memory", tests, NULL, NULL);
	window = 2;
	return failed + cmocka_run_group_tests_name("a small window", tests, NULL, NULL);
}
