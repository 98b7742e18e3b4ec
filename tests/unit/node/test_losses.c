/* When the leader declares a task lost, and which leases it grants to fenced tasks. The test plays the node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "placing_world.h"

#define FENCED "job j { type = service exec = [\"x\"] cpu = 1 fence = true lost_after = 10s }"

static bool is_kept(const struct placing_world *world)
{
	return machine_allocation(world->fixture.node->machine, 1) != NULL;
}

static void runs_on_alice(struct placing_world *world, const char *source)
{
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, source);
	report(world, machine_allocation(world->fixture.node->machine, 1), TASK_RUNNING);
	node_fixture_settle(&world->fixture);
}

static void assert_lost_after(struct placing_world *world, msec time)
{
	node_fixture_pass(&world->fixture, time - 200);
	assert_true(is_kept(world));
	node_fixture_pass(&world->fixture, 400);
	assert_false(is_kept(world));
}

static void each_absence_counts_from_its_own_start(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, "job j { exec = [\"x\"] cpu = 1 }");
	node_dies(world, ALICE, "alice");
	node_fixture_pass(&world->fixture, 19000);
	node_comes(world, ALICE, "alice", "{}");
	node_dies(world, ALICE, "alice");
	assert_lost_after(world, 20000);
}

static void job_overrides_the_cluster_setting(void **state)
{
	runs_on_alice(*state, "job j { exec = [\"x\"] cpu = 1 lost_after = 3s }");
	node_dies(*state, ALICE, "alice");
	assert_lost_after(*state, 3000);
}

static void return_that_is_not_yet_applied_counts(void **state)
{
	struct placing_world *world = *state;
	Log__Entry alive = ENTRY_NODE();
	alive.node->id = ALICE;
	alive.node->name = BYTES("alice");
	alive.node->role = BYTES("server");
	alive.node->address = BYTES("127.0.0.1:1");
	alive.node->datacenter = BYTES("");
	alive.node->state = BYTES("alive");
	alive.node->tags = BYTES("{}");
	runs_on_alice(world, "job j { exec = [\"x\"] cpu = 1 lost_after = 3s }");
	node_dies(world, ALICE, "alice");
	node_fixture_pass(&world->fixture, 2950);
	node_propose(world->fixture.node, &alive, true);
	world->fixture.now += 100;
	node_fixture_turn(&world->fixture);
	node_fixture_pass(&world->fixture, 1000);
	assert_true(is_kept(world));
}

static void stopped_job_does_not_wait_for_its_failed_node(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, "job j { exec = [\"x\"] cpu = 1 }");
	node_dies(world, ALICE, "alice");
	node_propose(world->fixture.node, &ENTRY_STOP_JOB(.job = 1), true);
	node_fixture_pass(&world->fixture, 200);
	assert_false(is_kept(world));
}

static void task_of_an_unreachable_node_is_replaced_elsewhere(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, "job j { exec = [\"x\"] cpu = 1 }");
	node_comes(world, BOB, "bob", "{}");
	node_peer_down(world->fixture.node, ALICE);
	node_fixture_pass(&world->fixture, 10000);
	node_peer_down(world->fixture.node, ALICE); /* each failed attempt to connect is reported */
	assert_lost_after(world, 10000);
	assert_int_equal(machine_allocation(world->fixture.node->machine, 2)->node, BOB);
}

static void new_connection_keeps_the_tasks(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, "job j { exec = [\"x\"] cpu = 1 lost_after = 0s }");
	node_peer_down(world->fixture.node, ALICE);
	node_fixture_pass(&world->fixture, 4000);
	node_peer_up(world->fixture.node, ALICE);
	node_fixture_pass(&world->fixture, 30000);
	node_peer_down(world->fixture.node, ALICE);
	assert_lost_after(world, 5000);
}

static void connections_that_carry_nothing_do_not_keep_the_tasks(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, "job j { exec = [\"x\"] cpu = 1 }");
	node_peer_path(world->fixture.node, ALICE, (struct path_state){.silent_back = true});
	node_fixture_pass(&world->fixture, 12000);
	node_peer_down(world->fixture.node, ALICE);
	node_peer_up(world->fixture.node, ALICE);
	assert_lost_after(world, 8000);
}

static void failure_does_not_restart_the_time_without_contact(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, "job j { exec = [\"x\"] cpu = 1 }");
	node_peer_path(world->fixture.node, ALICE, (struct path_state){.silent = true});
	node_fixture_pass(&world->fixture, 12000);
	node_dies(world, ALICE, "alice");
	assert_lost_after(world, 8000);
}

static void new_leader_counts_unreachability_from_its_election(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, "job j { exec = [\"x\"] cpu = 1 }");
	node_peer_down(world->fixture.node, ALICE);
	node_fixture_pass(&world->fixture, 19000);
	placing_unlead(world->fixture.node);
	placing_lead(world->fixture.node);
	assert_lost_after(world, 20000);
}

static void volume_of_an_unreachable_node_gets_no_second_writer(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, "job j { type = service exec = [\"x\"] cpu = 1 volumes = {d: \"d\"} }");
	node_comes(world, BOB, "bob", "{}");
	node_peer_down(world->fixture.node, ALICE);
	assert_lost_after(world, 20000);
	node_fixture_pass(&world->fixture, 5000);
	assert_null(machine_allocation(world->fixture.node->machine, 2));
	node_peer_up(world->fixture.node, ALICE);
	node_fixture_pass(&world->fixture, 5000);
	assert_int_equal(machine_allocation(world->fixture.node->machine, 2)->node, ALICE);
}

static void alice_asks(struct placing_world *world)
{
	Clusterd__Wire__TaskReports message = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	Clusterd__Wire__FenceStamp stamp = CLUSTERD__WIRE__FENCE_STAMP__INIT;
	stamp.clock_ms = 777;
	message.term = raft_term(world->fixture.node->raft);
	message.renew = &stamp;
	node_fixture_hear(&world->fixture, ALICE, FRAME_TASK_REPORTS, 0, &message.base, SLICE(""));
}

/* Counts the orders and the renewed leases that alice was sent. */
static void assert_sent(struct placing_world *world, size_t orders, size_t leases)
{
	const Clusterd__Wire__Tasks *message;
	size_t orders_sent = 0;
	size_t leases_sent = 0;
	while ((message = told(world, ALICE)) != NULL) {
		orders_sent += message->n_orders;
		leases_sent += message->renewal != NULL ? message->renewal->n_ids : 0;
		if (message->n_orders > 0)
			assert_int_equal(message->renewal->stamp->clock_ms, 777);
	}
	assert_int_equal(orders_sent, orders);
	assert_int_equal(leases_sent, leases);
}

static void fenced_task_is_ordered_only_with_a_committed_lease(void **state)
{
	struct placing_world *world = *state;
	node_comes(world, ALICE, "alice", "{}");
	run_job(world, FENCED);
	assert_sent(world, 0, 0);
	alice_asks(world);
	node_fixture_turn(&world->fixture);
	assert_sent(world, 0, 0);
	node_fixture_pass(&world->fixture, 100);
	assert_sent(world, 1, 1);
}

static void fenced_task_is_lost_after_its_last_lease_although_its_node_is_alive(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, FENCED);
	node_fixture_pass(&world->fixture, 9000);
	alice_asks(world);
	assert_lost_after(world, 12000);
}

static void stopped_fenced_task_is_not_lost_before_its_lease_ends(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, FENCED);
	node_dies(world, ALICE, "alice");
	node_propose(world->fixture.node, &ENTRY_STOP_JOB(.job = 1), true);
	assert_lost_after(world, 12000);
}

static void expect_next_job_after_the_lease(struct placing_world *world, const char *source)
{
	struct node *node = world->fixture.node;
	runs_on_alice(world, source);
	node_comes(world, BOB, "bob", "{}");
	node_dies(world, ALICE, "alice");
	node_propose(node, &ENTRY_STOP_JOB(.job = 1), true);
	node_fixture_settle(&world->fixture);
	run_job(world, source);
	node_fixture_pass(&world->fixture, 11000);
	assert_null(machine_allocation(node->machine, 2));
	node_fixture_pass(&world->fixture, 1500);
	node_fixture_pass(&world->fixture, 200);
	assert_false(is_kept(world));
	assert_non_null(machine_allocation(node->machine, 2));
}

static void fence_spans_a_stop_and_a_run(void **state)
{
	expect_next_job_after_the_lease(*state, FENCED);
}

static void fence_of_a_batch_job_spans_a_stop_and_a_run(void **state)
{
	expect_next_job_after_the_lease(*state, "job j { exec = [\"x\"] cpu = 1 fence = true lost_after = 10s }");
}

static void new_leader_waits_for_a_whole_lease(void **state)
{
	struct placing_world *world = *state;
	runs_on_alice(world, FENCED);
	node_fixture_pass(&world->fixture, 9000);
	placing_unlead(world->fixture.node);
	placing_lead(world->fixture.node);
	assert_lost_after(world, 12000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup_upgraded, placing_world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(each_absence_counts_from_its_own_start),
		TEST(job_overrides_the_cluster_setting),
		TEST(return_that_is_not_yet_applied_counts),
		TEST(stopped_job_does_not_wait_for_its_failed_node),
		TEST(task_of_an_unreachable_node_is_replaced_elsewhere),
		TEST(new_connection_keeps_the_tasks),
		TEST(connections_that_carry_nothing_do_not_keep_the_tasks),
		TEST(failure_does_not_restart_the_time_without_contact),
		TEST(new_leader_counts_unreachability_from_its_election),
		TEST(volume_of_an_unreachable_node_gets_no_second_writer),
		TEST(fenced_task_is_ordered_only_with_a_committed_lease),
		TEST(fenced_task_is_lost_after_its_last_lease_although_its_node_is_alive),
		TEST(stopped_fenced_task_is_not_lost_before_its_lease_ends),
		TEST(fence_spans_a_stop_and_a_run),
		TEST(fence_of_a_batch_job_spans_a_stop_and_a_run),
		TEST(new_leader_waits_for_a_whole_lease),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
