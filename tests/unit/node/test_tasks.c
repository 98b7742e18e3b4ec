#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "executor/tasks/allocations.h"
#include "node/node_internal.h"
#include "node/jobs/jobs.h"
#include "node/jobs/placing_internal.h"
#include "node_fixture.h"
#include "wire/frame.h"

enum { ALICE = 8, BOB = 9 }; /* the other members */

static int setup(void **state)
{
	struct node_fixture *fixture = mem_zero(sizeof *fixture);
	node_fixture_init_group(fixture);
	*state = fixture;
	return 0;
}

static int teardown(void **state)
{
	struct node_fixture *fixture = *state;
	node_fixture_finish(fixture);
	mem_free(fixture);
	return 0;
}

/* ALICE leads from now on, and has told the node what it is to run. */
static uint64_t follow_alice(struct node_fixture *fixture)
{
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	message.term = raft_term(fixture->node->raft) + 1;
	message.whole = true;
	node_fixture_follow(fixture, ALICE, message.term);
	node_fixture_hear(fixture, ALICE, FRAME_TASKS, 0, &message.base, SLICE(""));
	return message.term;
}

static void what_the_host_reports_goes_to_the_leader(void **state)
{
	struct node_fixture *fixture = *state;
	struct peer_frame frame;
	uint64_t term = follow_alice(fixture);
	node_task_report(fixture->node, &TASK_REPORT(.id = 5, .state = TASK_RUNNING), SLICE(""));
	node_fixture_settle(fixture);
	assert_true(node_fixture_sent(fixture, FRAME_TASK_REPORTS, &frame));
	assert_int_equal(frame.member, ALICE);
	Clusterd__Wire__TaskReports *reports =
		clusterd__wire__task_reports__unpack(NULL, frame.message.size, (const uint8_t *)frame.message.data);
	assert_non_null(reports);
	assert_int_equal(reports->term, term);
	assert_int_equal(reports->n_reports, 1);
	assert_int_equal(reports->reports[0]->id, 5);
	assert_int_equal(reports->reports[0]->state, TASK_RUNNING);
	clusterd__wire__task_reports__free_unpacked(reports, NULL);
	node_fixture_frame_finish(&frame);
}

/* The leader's connection to the node lasts, so it does not ask; that something has begun is reported only once by itself. */
static void all_is_reported_again_over_a_new_connection_to_the_leader(void **state)
{
	struct node_fixture *fixture = *state;
	follow_alice(fixture);
	node_peer_up(fixture->node, BOB);
	assert_int_equal(fixture->reports_wanted, 0);
	node_peer_up(fixture->node, ALICE);
	assert_int_equal(fixture->reports_wanted, 1);
	node_peer_down(fixture->node, ALICE);
	node_peer_up(fixture->node, ALICE);
	assert_int_equal(fixture->reports_wanted, 2);
}

static void list_no_volumes(void *context, struct buffer *inherited, struct buffer *used, struct buffer *all)
{
	(void)context;
	(void)inherited;
	(void)used;
	(void)all;
}

/* A restored cluster waits for a node until it has this list. */
static void volumes_are_listed_again_over_a_new_connection_to_the_leader(void **state)
{
	struct node_fixture *fixture = *state;
	struct peer_frame frame;
	static struct node_host host;
	follow_alice(fixture);
	host = *fixture->node->host;
	host.tasks.list_volumes = list_no_volumes;
	fixture->node->host = &host;
	node_peer_up(fixture->node, ALICE);
	assert_true(node_fixture_sent(fixture, FRAME_TASK_REPORTS, &frame));
	Clusterd__Wire__TaskReports *reports =
		clusterd__wire__task_reports__unpack(NULL, frame.message.size, (const uint8_t *)frame.message.data);
	assert_int_equal(reports->used_volumes.len, 1);
	clusterd__wire__task_reports__free_unpacked(reports, NULL);
	node_fixture_frame_finish(&frame);
}

/* The fixture knows no task, and would say so. */
static void list_of_tasks_whose_beginning_was_lost_ends_none(void **state)
{
	struct node_fixture *fixture = *state;
	uint64_t known[] = {8, 9};
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	message.term = follow_alice(fixture);
	message.known = known;
	message.n_known = 2;
	message.known_after = 7;
	message.known_end = true;
	node_fixture_hear(fixture, ALICE, FRAME_TASKS, 0, &message.base, SLICE(""));
	assert_int_equal(fixture->node->counts.messages_refused, 1);
}

/* What is to end there, as that list said, may have the ports. */
static void order_that_follows_a_list_which_was_lost_is_not_taken(void **state)
{
	struct node_fixture *fixture = *state;
	ProtobufCBinaryData program = {4, (uint8_t *)(uintptr_t)"true"};
	Clusterd__Wire__TaskOrder order = CLUSTERD__WIRE__TASK_ORDER__INIT;
	Clusterd__Wire__TaskOrder *orders[] = {&order};
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	fixture->cpu = 1000;
	order.id = 5;
	order.argv = &program;
	order.n_argv = 1;
	message.term = follow_alice(fixture);
	message.list = 3;
	message.orders = orders;
	message.n_orders = 1;
	node_fixture_hear(fixture, ALICE, FRAME_TASKS, 0, &message.base, SLICE(""));
	assert_int_equal(fixture->task_count, 0);
	message.whole = true;
	node_fixture_hear(fixture, ALICE, FRAME_TASKS, 0, &message.base, SLICE(""));
	assert_int_equal(fixture->task_count, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(what_the_host_reports_goes_to_the_leader),
		TEST(list_of_tasks_whose_beginning_was_lost_ends_none),
		TEST(order_that_follows_a_list_which_was_lost_is_not_taken),
		TEST(all_is_reported_again_over_a_new_connection_to_the_leader),
		TEST(volumes_are_listed_again_over_a_new_connection_to_the_leader),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
