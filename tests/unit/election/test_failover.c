/* Failover after a crash: three cores on a virtual clock, with instant disks and no entries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "election/raft.h"

#define MEMBERS 3
#define FLIGHTS 256
#define PROMISE_MS 250
#define HEARTBEAT_MS 100
#define MARGIN_MS 30
#define NOTICE_MS 50 /* until an attempt to reconnect has failed */

struct group {
	struct raft *members[MEMBERS + 1]; /* by id */
	uint64_t leader;                   /* the first one */
	bool cut_off;                      /* that leader */
	bool states_promise;               /* false: like releases 0.1 and 0.2 */
	msec now;
	msec delay;
	struct {
		msec due;
		struct raft_message message;
	} flights[FLIGHTS];
	size_t first, end;
};

static void step(struct group *group, uint64_t id, struct raft_event event)
{
	struct raft_effects effects;
	raft_step(group->members[id], group->now, &event, &effects);
	for (size_t i = 0; i < effects.message_count; i++) {
		struct raft_message message = effects.messages[i];
		if (message.kind == RAFT_APPEND_REQUEST && !group->states_promise)
			message.append_request.promise_ms = 0;
		assert_true(group->end - group->first < FLIGHTS);
		group->flights[group->end % FLIGHTS].due = group->now + group->delay;
		group->flights[group->end++ % FLIGHTS].message = message;
	}
	if (effects.save_vote)
		step(group, id, (struct raft_event){.kind = RAFT_VOTE_SAVED});
}

static void pass(struct group *group, msec time)
{
	for (msec end = group->now + time; group->now < end;) {
		group->now++;
		for (uint64_t id = 1; id <= MEMBERS; id++) {
			if (raft_deadline(group->members[id]) <= group->now)
				step(group, id, (struct raft_event){.kind = RAFT_TICK});
		}
		while (group->first < group->end && group->flights[group->first % FLIGHTS].due <= group->now) {
			struct raft_message message = group->flights[group->first++ % FLIGHTS].message;
			if (!group->cut_off || (message.from != group->leader && message.to != group->leader))
				step(group, message.to, (struct raft_event){.kind = RAFT_MESSAGE, .message = &message});
		}
	}
}

static uint64_t leader_besides(const struct group *group, uint64_t old)
{
	for (uint64_t id = 1; id <= MEMBERS; id++) {
		if (id != old && raft_role(group->members[id]) == RAFT_LEADER)
			return id;
	}
	return 0;
}

/* Each member has another election timeout. The seed also decides how long ago the last heartbeat was. */
static void begin(struct group *group, uint64_t seed)
{
	struct raft_configuration three = {.count = MEMBERS, .members = {{1, true}, {2, true}, {3, true}}};
	for (uint64_t id = 1; id <= MEMBERS; id++) {
		struct raft_config config = {.id = id,
		                             .configurations = &three,
		                             .configuration_count = 1,
		                             .seed = seed * 7919 + id * 104729,
		                             .election_timeout_ms = (msec[]){250, 1000, 5000}[id - 1],
		                             .promise_ms = PROMISE_MS,
		                             .promise_margin_ms = group->states_promise ? MARGIN_MS : 0,
		                             .heartbeat_ms = HEARTBEAT_MS};
		assert_int_equal(raft_create(&config, &group->members[id]), 0);
		step(group, id, (struct raft_event){.kind = RAFT_START});
	}
	pass(group, 3000 + (msec)seed);
	group->leader = leader_besides(group, 0);
	assert_int_not_equal(group->leader, 0);
}

static void finish(struct group *group)
{
	for (uint64_t id = 1; id <= MEMBERS; id++)
		raft_destroy(group->members[id]);
}

static void hint(struct group *group, uint64_t follower)
{
	uint64_t id = (group->leader + follower - 1) % MEMBERS + 1;
	step(group, id, (struct raft_event){.kind = RAFT_UNREACHABLE, .peer = group->leader});
}

/* The leader is alive, but looks dead. Returns the time until another is elected. */
static msec fail_over(struct group *group, msec between_hints)
{
	const struct raft *old = group->members[group->leader];
	msec began = group->now;
	msec sure_until = raft_sure_until(old);
	assert_true(raft_lease_end(old) < sure_until);
	group->cut_off = true;
	pass(group, NOTICE_MS);
	hint(group, 1);
	pass(group, between_hints);
	hint(group, 2);
	while (leader_besides(group, group->leader) == 0 && group->now < began + 1000)
		pass(group, 1);
	assert_true(group->now > sure_until);
	return group->now - began;
}

static void a_leader_follows_as_soon_as_the_promise_has_ended(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 100; seed++) {
		struct group group = {.states_promise = true};
		begin(&group, seed);
		assert_in_range(fail_over(&group, (msec)seed % 20), NOTICE_MS, HEARTBEAT_MS + MARGIN_MS + 5);
		finish(&group);
	}
}

static void a_leader_that_names_no_promise_gets_all_of_it(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 100; seed++) {
		struct group group = {.states_promise = false};
		begin(&group, seed);
		assert_in_range(fail_over(&group, 0), PROMISE_MS - HEARTBEAT_MS, PROMISE_MS + 5);
		finish(&group);
	}
}

static void hints_do_not_depose_a_leader_that_is_heard(void **state)
{
	struct group group = {.states_promise = true, .delay = 2};
	(void)state;
	begin(&group, 1);
	uint64_t term = raft_term(group.members[group.leader]);
	for (int i = 0; i < 3000; i++) {
		hint(&group, 1);
		hint(&group, 2);
		pass(&group, 1);
	}
	for (uint64_t id = 1; id <= MEMBERS; id++)
		assert_int_equal(raft_term(group.members[id]), term);
	assert_int_equal(raft_role(group.members[group.leader]), RAFT_LEADER);
	finish(&group);
}

/* Otherwise writes would wait for the next heartbeat. */
static void the_promise_grows_with_the_round_trip(void **state)
{
	(void)state;
	for (msec delay = 0; delay <= 60; delay += 10) {
		struct group group = {.states_promise = true, .delay = delay};
		begin(&group, 1);
		for (int i = 0; i < 1000; i++) {
			pass(&group, 1);
			assert_true(raft_sure_until(group.members[group.leader]) > group.now);
		}
		assert_true(fail_over(&group, 0) < 1000);
		finish(&group);
	}
}

/* In an idle cluster, a dead voter is as up to date as a live one. */
static void a_transfer_prefers_the_voter_that_responds(void **state)
{
	(void)state;
	for (uint64_t place = 1; place < MEMBERS; place++) {
		struct group group = {.states_promise = true};
		begin(&group, 1);
		uint64_t leader = group.leader;
		uint64_t silent = (leader + place - 1) % MEMBERS + 1;
		group.leader = silent; /* so that it is the one that is cut off */
		group.cut_off = true;
		pass(&group, 2 * HEARTBEAT_MS);
		step(&group, leader, (struct raft_event){.kind = RAFT_TRANSFER});
		assert_int_not_equal(raft_transferee(group.members[leader]), 0);
		assert_int_not_equal(raft_transferee(group.members[leader]), silent);
		finish(&group);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_leader_follows_as_soon_as_the_promise_has_ended),
		cmocka_unit_test(a_leader_that_names_no_promise_gets_all_of_it),
		cmocka_unit_test(hints_do_not_depose_a_leader_that_is_heard),
		cmocka_unit_test(the_promise_grows_with_the_round_trip),
		cmocka_unit_test(a_transfer_prefers_the_voter_that_responds),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
