#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "placing_world.h"

#include "records/node_faults.h"
#include "node/cluster/cluster.h"
#include "node/cluster/internal.h"
#include "node/replication/internal.h"
#include "wire/commands/command.h"
#include "membership/gossip.h"
#include "wire/raft.h"

/* Who has a seat in the replicated group, on a leader that nobody has told of the other members. */

#define JUDGED_MS 15000

static uint32_t seats(const struct placing_world *world)
{
	return raft_configuration(world->fixture.node->raft)->count;
}

static int remove_member(struct placing_world *world, const char *who)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Remove body = CLUSTERD__WIRE__REMOVE__INIT;
	body.member = (char *)(uintptr_t)who;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_REMOVE;
	request.remove = &body;
	ask_as_client(world, &request);
	return world->fixture.answered.code;
}

/* Gossip of a server that lives comes to the node. */
static void hear_from(struct placing_world *world, uint64_t id, const char *name, bool leaving, const char *datacenter)
{
	const struct gossip_pair pairs[] = {{.key = SLICE(GOSSIP_KEY_ROLE), .value = SLICE("server")},
	                                    {.key = SLICE(KEY_LEAVING), .value = leaving ? SLICE("1") : SLICE("0")},
	                                    {.key = SLICE(GOSSIP_KEY_DATACENTER), .value = slice_of(datacenter)}};
	char address[32];
	snprintf(address, sizeof address, "127.0.0.1:%d", (int)id);
	node_fixture_meet(&world->fixture, id, name, address, pairs, 3);
	node_fixture_settle(&world->fixture);
}

static void hear_of(struct placing_world *world, uint64_t id, const char *name, bool leaving)
{
	hear_from(world, id, name, leaving, "dc1");
}

static uint32_t votes(const struct placing_world *world)
{
	return cluster_voters(world->fixture.node).count;
}

/* With each start with an empty directory another one came, until there was none left. */
static void seat_of_a_learner_that_nobody_knows_is_free(void **state)
{
	struct placing_world *world = *state;
	node_fixture_change(&world->fixture, RAFT_ADD_LEARNER, 10);
	assert_int_equal(seats(world), 4);
	node_fixture_pass(&world->fixture, 5000);
	assert_int_equal(seats(world), 4); /* there was no time to hear of it */
	node_fixture_pass(&world->fixture, JUDGED_MS);
	assert_int_equal(seats(world), 3);
}

static void seats_that_are_free_are_not_taken_for_ever(void **state)
{
	struct placing_world *world = *state;
	for (uint64_t id = 10; seats(world) < RAFT_MEMBERS_MAX; id++)
		node_fixture_change(&world->fixture, RAFT_ADD_LEARNER, id);
	node_fixture_pass(&world->fixture, JUDGED_MS);
	assert_int_equal(seats(world), 3);
}

static void voter_that_was_forgotten_is_removed_by_name(void **state)
{
	struct placing_world *world = *state;
	note_node(world, ALICE, "alice", "{}");
	assert_int_equal(remove_member(world, "nobody"), ERR_NOT_FOUND);
	assert_int_equal(remove_member(world, "alice"), 0);
	assert_int_equal(seats(world), 2);
}

static void voter_that_was_forgotten_is_removed_by_id(void **state)
{
	struct placing_world *world = *state;
	assert_int_equal(remove_member(world, "10"), ERR_NOT_FOUND);
	assert_int_equal(remove_member(world, "9"), 0);
	assert_int_equal(seats(world), 2);
}

/* The one that leads, too: it would be missed, and be added again by the next one. */
static void who_lives_is_not_removed(void **state)
{
	struct placing_world *world = *state;
	hear_of(world, BOB, "bob", false);
	assert_int_equal(remove_member(world, "bob"), ERR_CONFLICT);
	assert_int_equal(remove_member(world, world->fixture.node->name), ERR_CONFLICT);
	assert_int_equal(seats(world), 3);
}

/* --- what was asked before, and its answer was lost ------------------------------------------------------------------ */

static void who_was_removed_may_be_removed_again(void **state)
{
	struct placing_world *world = *state;
	hear_of(world, ALICE, "alice", false);
	node_fixture_pass(&world->fixture, JUDGED_MS + 60000); /* She does not answer, so gossip gives her up. */
	for (int i = 0; i < 2; i++) {
		assert_int_equal(remove_member(world, "alice"), 0);
		assert_int_equal(seats(world), 2);
	}
	assert_int_equal(remove_member(world, "8"), 0);
}

static int promote(struct placing_world *world, const char *who)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Promote body = CLUSTERD__WIRE__PROMOTE__INIT;
	body.member = (char *)(uintptr_t)who;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_PROMOTE;
	request.promote = &body;
	ask_as_client(world, &request);
	return world->fixture.answered.code;
}

static void who_has_a_vote_may_be_given_one_again(void **state)
{
	struct placing_world *world = *state;
	hear_of(world, BOB, "bob", false);
	assert_int_equal(promote(world, "bob"), 0);
	assert_int_equal(votes(world), 3);
}

/* --- whose vote it is ------------------------------------------------------------------------------------------------ */

enum { CAROL = 10 };

static int set_voters(struct placing_world *world, const char *count)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__SetSetting body = CLUSTERD__WIRE__SET_SETTING__INIT;
	body.name = (char *)(uintptr_t) "voters";
	body.value = (char *)(uintptr_t)count;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_SET_SETTING;
	request.set_setting = &body;
	ask_as_client(world, &request);
	return world->fixture.answered.code;
}

static void ask_to_replace(struct placing_world *world, const char *who, const char *other)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Promote body = CLUSTERD__WIRE__PROMOTE__INIT;
	body.member = (char *)(uintptr_t)who;
	body.instead_of = (char *)(uintptr_t)other;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_PROMOTE;
	request.promote = &body;
	node_fixture_ask(&world->fixture, PLACING_CLIENT, &request, SLICE(""));
	for (int i = 0; i < 4; i++)
		node_fixture_pass(&world->fixture, 100);
}

static void vote_goes_from_one_to_another(void **state)
{
	struct placing_world *world = *state;
	const struct node *node = world->fixture.node;
	assert_int_equal(set_voters(world, "3"), 0);
	hear_of(world, ALICE, "alice", false);
	hear_of(world, BOB, "bob", false);
	node_fixture_change(&world->fixture, RAFT_ADD_LEARNER, CAROL);
	hear_of(world, CAROL, "carol", false);
	assert_int_equal(promote(world, "carol"), ERR_LIMIT);
	ask_to_replace(world, "carol", node->name);
	assert_int_equal(world->fixture.answered.code, ERR_CONFLICT); /* it leads */
	for (int i = 0; i < 2; i++) {
		uint32_t before = world->fixture.answered.count;
		ask_to_replace(world, "carol", "alice");
		assert_int_equal(world->fixture.answered.count, before + 1);
		assert_int_equal(world->fixture.answered.code, 0);
		assert_true(cluster_has_vote(node, CAROL) && cluster_has_vote(node, BOB));
		assert_true(cluster_is_learner(node, ALICE));
	}
	ask_to_replace(world, "carol", "bob");
	assert_int_equal(world->fixture.answered.code, ERR_EXISTS);
}

/* All three votes are in one data centre, with the leader's: one goes to a server elsewhere as soon as that has caught up, and only one. */
static void votes_are_spread_over_data_centres(void **state)
{
	struct placing_world *world = *state;
	const struct node *node = world->fixture.node;
	assert_int_equal(set_voters(world, "3"), 0);
	hear_of(world, ALICE, "alice", false);
	hear_of(world, BOB, "bob", false);
	node_fixture_change(&world->fixture, RAFT_ADD_LEARNER, CAROL);
	node_fixture_change(&world->fixture, RAFT_ADD_LEARNER, CAROL + 1);
	hear_from(world, CAROL, "carol", false, "dc1");
	hear_from(world, CAROL + 1, "dave", false, "dc2");
	node_fixture_pass(&world->fixture, 2000);
	assert_true(cluster_has_vote(node, CAROL + 1));
	assert_true(cluster_has_vote(node, node->id));
	assert_true(cluster_is_learner(node, CAROL));
	assert_int_equal(votes(world), 3);
}

/* Of BOB nobody has heard: with a fourth vote none of the three others could be lost, the new one neither. */
static void nobody_gets_a_vote_beside_one_that_is_missing(void **state)
{
	struct placing_world *world = *state;
	hear_of(world, ALICE, "alice", false);
	node_fixture_change(&world->fixture, RAFT_ADD_LEARNER, CAROL);
	hear_of(world, CAROL, "carol", false);
	node_fixture_pass(&world->fixture, 500);
	assert_int_equal(votes(world), 3);
	assert_true(cluster_is_learner(world->fixture.node, CAROL));
	hear_of(world, BOB, "bob", false);
	node_fixture_pass(&world->fixture, 500);
	assert_int_equal(votes(world), 4);
}

/* BOB has answered until this moment, and gossip calls him alive. */
static void no_vote_is_added_until_every_voter_has_answered_again(void **state)
{
	struct placing_world *world = *state;
	hear_of(world, ALICE, "alice", false);
	hear_of(world, BOB, "bob", false);
	world->fixture.silent = BOB;
	hear_of(world, CAROL, "carol", false);
	node_fixture_pass(&world->fixture, 500);
	assert_true(cluster_is_learner(world->fixture.node, CAROL));
	world->fixture.silent = 0;
	node_fixture_pass(&world->fixture, 300);
	assert_int_equal(votes(world), 4);
}

static void voter_that_gossips_but_does_not_answer_gives_up_its_vote(void **state)
{
	struct placing_world *world = *state;
	world->fixture.silent = BOB;
	node_fixture_pass(&world->fixture, JUDGED_MS);
	hear_of(world, ALICE, "alice", false);
	hear_of(world, BOB, "bob", false);
	hear_of(world, CAROL, "carol", false);
	node_fixture_pass(&world->fixture, 500);
	assert_true(cluster_has_vote(world->fixture.node, CAROL) && cluster_is_learner(world->fixture.node, BOB));
	assert_int_equal(votes(world), 3);
}

/* A leader of 0.11 has given this node the fourth vote beside BOB, who has stopped. */
static void new_fourth_voter_has_not_joined_beside_an_absent_one(void **state)
{
	struct placing_world *world = *state;
	struct node *node = world->fixture.node;
	node_fixture_change(&world->fixture, RAFT_ADD_LEARNER, CAROL);
	node_fixture_pass(&world->fixture, 200);
	node_fixture_change(&world->fixture, RAFT_PROMOTE, CAROL);
	contact_set_connected(node, ALICE, true);
	contact_set_connected(node, CAROL, true);
	contact_set_connected(node, BOB, false);
	assert_false(cluster_awaits_vote(node));
	node->cluster->is_new_voter = true;
	node_fixture_pass(&world->fixture, 200);
	assert_true(cluster_awaits_vote(node));
	node_fixture_change(&world->fixture, RAFT_DEMOTE, BOB);
	assert_false(cluster_awaits_vote(node));
}

/* Gossip has not known BOB for long, and CAROL could have his vote. */
static void offer_a_stand_by(struct placing_world *world)
{
	node_fixture_pass(&world->fixture, JUDGED_MS);
	hear_of(world, ALICE, "alice", false);
	hear_of(world, CAROL, "carol", false);
	node_fixture_pass(&world->fixture, 500);
}

static void voter_that_stays_away_is_replaced(void **state)
{
	struct placing_world *world = *state;
	world->fixture.silent = BOB;
	offer_a_stand_by(world);
	assert_true(cluster_has_vote(world->fixture.node, CAROL) && !cluster_has_vote(world->fixture.node, BOB));
}

static void voter_that_answers_is_not_away_whatever_gossip_says(void **state)
{
	struct placing_world *world = *state;
	offer_a_stand_by(world);
	assert_true(cluster_has_vote(world->fixture.node, BOB) && cluster_is_learner(world->fixture.node, CAROL));
}

/* BOB was begun anew with an empty directory. */
static void who_is_replaced_gives_its_vote_at_once(void **state)
{
	struct placing_world *world = *state;
	struct gossip_member member;
	hear_of(world, BOB, "bob", false);
	while (gossip_find(world->fixture.node->gossip, BOB, &member) && gossip_is_live(&member))
		node_fixture_pass(&world->fixture, 100);
	hear_of(world, ALICE, "alice", false);
	node_fixture_change(&world->fixture, RAFT_ADD_LEARNER, CAROL);
	hear_of(world, CAROL, "bob", false);
	node_fixture_pass(&world->fixture, 1000);
	assert_true(cluster_has_vote(world->fixture.node, CAROL) && cluster_has_vote(world->fixture.node, ALICE));
	assert_true(cluster_is_learner(world->fixture.node, BOB));
	assert_int_equal(votes(world), 3);
}

/* --- who leaves ---------------------------------------------------------------------------------------------------- */

static void ask_to_leave(struct placing_world *world)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Leave body = CLUSTERD__WIRE__LEAVE__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_LEAVE;
	request.leave = &body;
	node_fixture_ask(&world->fixture, PLACING_CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
}

static void who_leaves_loses_its_vote_before_it_goes(void **state)
{
	struct placing_world *world = *state;
	hear_of(world, ALICE, "alice", false);
	hear_of(world, BOB, "bob", true);
	node_fixture_pass(&world->fixture, 200);
	assert_int_equal(votes(world), 2);
	assert_int_equal(seats(world), 3); /* it is told that it has none any more */
	assert_true(cluster_is_learner(world->fixture.node, BOB));
}

static void vote_that_is_needed_is_not_taken(void **state)
{
	struct placing_world *world = *state;
	hear_of(world, BOB, "bob", true); /* of ALICE nobody has heard */
	node_fixture_pass(&world->fixture, 200);
	assert_int_equal(votes(world), 3);
}

/* ALICE has just died, and gossip does not know yet: with her alone nothing could be committed ever again. */
static void vote_is_not_taken_while_those_who_stay_do_not_answer(void **state)
{
	struct placing_world *world = *state;
	world->fixture.silent = ALICE;
	node_fixture_pass(&world->fixture, 300);
	hear_of(world, ALICE, "alice", false);
	hear_of(world, BOB, "bob", true);
	node_fixture_pass(&world->fixture, 200);
	assert_int_equal(votes(world), 3);
	world->fixture.silent = 0;
	node_fixture_pass(&world->fixture, 400);
	assert_int_equal(votes(world), 2);
}

static void operator_cannot_remove_the_only_other_one_that_answers(void **state)
{
	struct placing_world *world = *state;
	world->fixture.silent = ALICE;
	node_fixture_pass(&world->fixture, 300);
	assert_int_equal(remove_member(world, "9"), ERR_BUSY);
	assert_int_equal(remove_member(world, "8"), 0);
	assert_true(cluster_has_vote(world->fixture.node, BOB));
}

static void who_has_a_vote_waits_until_it_is_taken(void **state)
{
	struct placing_world *world = *state;
	uint32_t before = world->fixture.answered.count;
	hear_of(world, ALICE, "alice", false);
	hear_of(world, BOB, "bob", false);
	node_fixture_follow(&world->fixture, BOB, 20);
	ask_to_leave(world);
	node_fixture_pass(&world->fixture, 400);
	assert_int_equal(world->fixture.answered.count, before);
	assert_false(world->fixture.node->cluster->leave.leave_said);
}

static void a_leave_ends_with_its_connection(void **state)
{
	struct placing_world *world = *state;
	who_has_a_vote_waits_until_it_is_taken(state);
	assert_true(world->fixture.node->cluster->leave.requested);
	node_connection_closed(world->fixture.node, PLACING_CLIENT);
	assert_false(world->fixture.node->cluster->leave.requested);
}

static void a_leave_ends_before_the_store_opens_again(void **state)
{
	struct placing_world *world = *state;
	struct leave *leave = &world->fixture.node->cluster->leave;
	who_has_a_vote_waits_until_it_is_taken(state);
	leave->requested_at -= 50000;
	node_fixture_pass(&world->fixture, 200);
	assert_true(leave->requested);
	world->fixture.node->cluster->copies.own.store = REPLICA_WHOLE;
	node_fixture_pass(&world->fixture, 200);
	assert_false(leave->requested);
	assert_int_equal(world->fixture.answered.code, ERR_TIMEOUT);
}

static void the_store_stays_closed_after_a_leave(void **state)
{
	struct placing_world *world = *state;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__CallService body = CLUSTERD__WIRE__CALL_SERVICE__INIT;
	body.service = (char[]){"store"};
	body.method = (char[]){"resume"};
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CALL_SERVICE;
	request.call_service = &body;
	world->fixture.node->cluster->leave.leave_said = true;
	node_fixture_ask(&world->fixture, PLACING_CLIENT, &request, SLICE(""));
	assert_int_equal(world->fixture.answered.code, ERR_CONFLICT);
}

/* ALICE and BOB are not heard of any more. */
static void who_leaves_stays_when_it_is_needed_after_all(void **state)
{
	struct placing_world *world = *state;
	uint32_t before = world->fixture.answered.count;
	hear_of(world, ALICE, "alice", false);
	hear_of(world, BOB, "bob", false);
	node_fixture_follow(&world->fixture, BOB, 20);
	ask_to_leave(world);
	node_fixture_pass(&world->fixture, 10000);
	assert_int_equal(world->fixture.answered.count, before + 1);
	assert_int_equal(world->fixture.answered.code, ERR_CONFLICT);
	assert_false(world->fixture.node->cluster->leave.leaving);
}

/* --- rows of those that are gone ------------------------------------------------------------------------------------- */

static bool is_written_down(const struct placing_world *world, uint64_t id)
{
	return machine_node(world->fixture.node->machine, id) != NULL;
}

static void say_of(struct placing_world *world, uint64_t id, enum drain_state state)
{
	Log__Entry command = ENTRY_DRAIN();
	command.drain->node = id;
	command.drain->state = state;
	node_propose(world->fixture.node, &command, true);
	node_fixture_settle(&world->fixture);
}

/* Agents that are replaced have another id each time. */
static void rows_of_those_that_nobody_knows_any_more_go(void **state)
{
	struct placing_world *world = *state;
	enum { AGENT = 10, DRAINED, LEFT, SUCCESSOR };
	world->fixture.node->cluster->autopilot.judge_at = 0; /* the fixture has switched this check off */
	note_node(world, ALICE, "alice", "{}");
	note_node(world, AGENT, "agent", "{}");
	note_node(world, DRAINED, "drained", "{}");
	note_node_as(world, LEFT, "left", "{}", "left");
	say_of(world, DRAINED, DRAIN_UNDER_WAY);
	say_of(world, LEFT, DRAIN_UNDER_WAY);
	node_fixture_pass(&world->fixture, JUDGED_MS);
	assert_true(is_written_down(world, AGENT)); /* it has failed only now */
	assert_false(is_written_down(world, LEFT));
	for (unsigned second = 0; second < 60 && is_written_down(world, AGENT); second++) {
		node_fixture_meet(&world->fixture, SUCCESSOR + second, "agent", "127.0.0.1:99", NULL, 0);
		node_fixture_pass(&world->fixture, 1000);
	}
	assert_false(is_written_down(world, AGENT));
	assert_true(is_written_down(world, ALICE)); /* who has a seat */
	assert_true(is_written_down(world, DRAINED)); /* it would get tasks when it comes back */
	assert_int_equal(remove_member(world, "drained"), 0);
	assert_false(is_written_down(world, DRAINED));
	node_fixture_compare(&world->fixture);
}

/* Its problem must not end by itself. */
static void row_of_a_failed_node_stays_until_it_is_removed(void **state)
{
	struct placing_world *world = *state;
	world->fixture.node->cluster->autopilot.judge_at = 0;
	note_node_as(world, 10, "agent", "{}", "failed");
	node_fixture_pass(&world->fixture, JUDGED_MS + 60000);
	assert_true(is_written_down(world, 10));
	assert_int_equal(remove_member(world, "agent"), 0);
	assert_false(is_written_down(world, 10));
}

static void dead_one_without_a_seat_is_removed_and_who_watches_hears_of_it(void **state)
{
	struct placing_world *world = *state;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__CatalogWatch body = CLUSTERD__WIRE__CATALOG_WATCH__INIT;
	char *tables[] = {(char *)(uintptr_t)"executor", (char *)(uintptr_t)"member"};
	note_node_as(world, 10, "agent", "{}", "failed");
	note_node(world, 11, "agent", "{}");
	body.from = node_applied_index(world->fixture.node) + 1;
	body.tables = tables;
	body.n_tables = 2;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CATALOG_WATCH;
	request.catalog_watch = &body;
	assert_int_equal(remove_member(world, "agent"), 0);
	assert_false(is_written_down(world, 10));
	assert_true(is_written_down(world, 11)); /* the one that came in its place */
	ask_as_client(world, &request);
	assert_int_equal(world->fixture.answered.row_count, 2);
}

/* --- who asked for a change of the group ---------------------------------------------------------------------------- */

static void ask_to_remove(struct placing_world *world, const char *who)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Remove body = CLUSTERD__WIRE__REMOVE__INIT;
	body.member = (char *)(uintptr_t)who;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_REMOVE;
	request.remove = &body;
	node_fixture_ask(&world->fixture, PLACING_CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
}

static void changes_that_are_applied_together_are_all_answered(void **state)
{
	struct placing_world *world = *state;
	uint32_t before = world->fixture.answered.count;
	node_hold(world->fixture.node, true);
	ask_to_remove(world, "8");
	ask_to_remove(world, "9");
	assert_int_equal(world->fixture.answered.count, before);
	node_hold(world->fixture.node, false);
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.answered.count, before + 2);
	assert_int_equal(seats(world), 1);
}

/* BOB leads, and has another entry at the index `last`, whose predecessor is of this term. */
static void hear_of_another_entry(struct placing_world *world, uint64_t term, uint64_t last)
{
	struct node_fixture *fixture = &world->fixture;
	Log__Entry command = LOG_ENTRY(BODY_NOOP(), .stamp = 1, .machine_version = 1);
	struct buffer body = BUFFER_EMPTY;
	command_encode(&command, &world->arena, &body);
	struct raft_entry entry = {.term = 20};
	struct raft_outgoing outgoing = {20, buffer_slice(&body)};
	struct raft_message message = {
		.kind = RAFT_APPEND_REQUEST,
		.from = BOB,
		.to = NODE_FIXTURE_SELF,
		.term = 20,
		.append_request = {.prev_index = last - 1, .prev_term = term, .count = 1, .entries = &entry},
	};
	node_fixture_hear(fixture, BOB, FRAME_RAFT, 0, &raft_pack(&message, &outgoing, &world->arena)->base, buffer_slice(&body));
	node_fixture_settle(fixture);
	buffer_finish(&body);
}

static void change_that_another_leader_does_not_know_is_to_be_asked_for_again(void **state)
{
	struct placing_world *world = *state;
	uint32_t before = world->fixture.answered.count;
	uint64_t term = raft_term(world->fixture.node->raft);
	world->fixture.obeyed = false;
	uint64_t change = raft_last_index(world->fixture.node->raft) + 1;
	ask_to_remove(world, "8");
	assert_int_equal(seats(world), 2);
	node_fixture_follow(&world->fixture, BOB, 20);
	assert_int_equal(world->fixture.answered.count, before); /* BOB may have it */
	hear_of_another_entry(world, term, change);
	assert_int_equal(seats(world), 3);
	assert_int_equal(world->fixture.answered.count, before + 1);
	assert_int_equal(world->fixture.answered.code, ERR_NOT_LEADER);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup, placing_world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(seat_of_a_learner_that_nobody_knows_is_free),
		TEST(seats_that_are_free_are_not_taken_for_ever),
		TEST(voter_that_was_forgotten_is_removed_by_name),
		TEST(voter_that_was_forgotten_is_removed_by_id),
		TEST(who_lives_is_not_removed),
		TEST(who_was_removed_may_be_removed_again),
		TEST(who_has_a_vote_may_be_given_one_again),
		TEST(vote_goes_from_one_to_another),
		TEST(votes_are_spread_over_data_centres),
		TEST(nobody_gets_a_vote_beside_one_that_is_missing),
		TEST(no_vote_is_added_until_every_voter_has_answered_again),
		TEST(voter_that_gossips_but_does_not_answer_gives_up_its_vote),
		TEST(new_fourth_voter_has_not_joined_beside_an_absent_one),
		TEST(voter_that_stays_away_is_replaced),
		TEST(voter_that_answers_is_not_away_whatever_gossip_says),
		TEST(who_is_replaced_gives_its_vote_at_once),
		TEST(who_leaves_loses_its_vote_before_it_goes),
		TEST(vote_that_is_needed_is_not_taken),
		TEST(vote_is_not_taken_while_those_who_stay_do_not_answer),
		TEST(operator_cannot_remove_the_only_other_one_that_answers),
		TEST(who_has_a_vote_waits_until_it_is_taken),
		TEST(who_leaves_stays_when_it_is_needed_after_all),
		TEST(a_leave_ends_with_its_connection),
		TEST(a_leave_ends_before_the_store_opens_again),
		TEST(the_store_stays_closed_after_a_leave),
		TEST(rows_of_those_that_nobody_knows_any_more_go),
		TEST(row_of_a_failed_node_stays_until_it_is_removed),
		TEST(dead_one_without_a_seat_is_removed_and_who_watches_hears_of_it),
		TEST(changes_that_are_applied_together_are_all_answered),
		TEST(change_that_another_leader_does_not_know_is_to_be_asked_for_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
