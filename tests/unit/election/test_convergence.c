/* Elections with slow disks and long round trips. Several cores run on a virtual clock, without entries: only votes and
 * heartbeats matter here. One of them must lead soon, and then keep leading. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/memory.h"
#include "base/random.h"
#include "election/raft.h"
#include "rounds.h"

#define NODES_MAX 7
#define SEEDS ROUNDS_OF(12)
#define STEP_MS 5
#define STABLE_MS 15000 /* longer than the slowest save of a vote */

struct member {
	struct raft *raft;
	msec sync_ms;
	msec saved_at;
};

struct flight {
	msec due;
	struct raft_message message;
};

struct group {
	struct member members[NODES_MAX];
	uint32_t alive;
	msec now;
	msec delay;
	struct flight *flights; /* in the order in which they arrive */
	size_t first, count, capacity;
};

static void step(struct group *group, struct member *member, struct raft_event event)
{
	struct raft_effects effects;
	raft_step(member->raft, group->now, &event, &effects);
	if (effects.save_vote)
		member->saved_at = group->now + 2 * member->sync_ms; /* the file and its directory */
	for (size_t i = 0; i < effects.message_count; i++) {
		if (effects.messages[i].to > group->alive)
			continue;
		mem_grow(group->flights, group->capacity, group->count + 1);
		group->flights[group->count++] = (struct flight){group->now + group->delay, effects.messages[i]};
	}
}

static void pass_time(struct group *group)
{
	group->now += STEP_MS;
	while (group->first < group->count && group->flights[group->first].due <= group->now) {
		struct raft_message message = group->flights[group->first++].message;
		step(group, &group->members[message.to - 1],
		     (struct raft_event){.kind = RAFT_MESSAGE, .message = &message});
	}
	for (uint32_t i = 0; i < group->alive; i++) {
		struct member *member = &group->members[i];
		if (member->saved_at <= group->now) {
			member->saved_at = MSEC_NEVER;
			step(group, member, (struct raft_event){.kind = RAFT_VOTE_SAVED});
		}
		if (raft_deadline(member->raft) <= group->now)
			step(group, member, (struct raft_event){.kind = RAFT_TICK});
	}
}

static uint64_t leaders_term(const struct group *group)
{
	for (uint32_t i = 0; i < group->alive; i++) {
		if (raft_role(group->members[i].raft) == RAFT_LEADER)
			return raft_term(group->members[i].raft);
	}
	return 0;
}

/* Odd seeds have disks of different speeds, and every third has only a bare majority alive. */
static void begin(struct group *group, uint32_t size, msec sync_ms, uint64_t seed)
{
	struct raft_configuration configuration = {.count = size};
	struct random random = {seed};
	for (uint32_t i = 0; i < size; i++)
		configuration.members[i] = (struct raft_member){i + 1, true};
	group->alive = seed % 3 == 0 ? size / 2 + 1 : size;
	for (uint32_t i = 0; i < group->alive; i++) {
		struct member *member = &group->members[i];
		struct raft_config config = {.id = i + 1,
		                             .configurations = &configuration,
		                             .configuration_count = 1,
		                             .seed = random_next(&random),
		                             .election_timeout_ms = 250,
		                             .heartbeat_ms = 100};
		member->sync_ms = seed % 2 == 0 ? sync_ms : (msec)random_below(&random, (uint64_t)sync_ms + 1);
		member->saved_at = MSEC_NEVER;
		assert_int_equal(raft_create(&config, &member->raft), 0);
		step(group, member, (struct raft_event){.kind = RAFT_START});
	}
}

static void check_election(uint32_t size, msec sync_ms, msec round_trip, uint64_t seed)
{
	struct group group = {.now = 1000, .delay = round_trip / 2};
	msec limit = group.now + 2500 + 12 * (sync_ms + round_trip);
	msec since = group.now;
	uint64_t term = 0;
	begin(&group, size, sync_ms, seed);
	while (term == 0 || group.now - since < STABLE_MS) {
		pass_time(&group);
		if (term == 0 || leaders_term(&group) != term)
			since = group.now;
		term = leaders_term(&group);
		if (since > limit)
			fail_msg("no lasting leader: %u nodes, syncs of %lld ms, round trips of %lld ms, seed %u", size,
			         (long long)sync_ms, (long long)round_trip, (unsigned)seed);
	}
	for (uint32_t i = 0; i < group.alive; i++)
		raft_destroy(group.members[i].raft);
	mem_free(group.flights);
}

static void a_leader_is_elected_and_stays(void **state)
{
	static const msec syncs[] = {0, 50, 150, 300, 1000, 5000};
	static const msec round_trips[] = {0, 100, 250, 500};
	(void)state;
	for (uint32_t size = 1; size <= NODES_MAX; size += 2) {
		for (size_t s = 0; s < sizeof syncs / sizeof syncs[0]; s++) {
			for (size_t r = 0; r < sizeof round_trips / sizeof round_trips[0]; r++) {
				for (uint64_t seed = 1; seed <= SEEDS; seed++)
					check_election(size, syncs[s], round_trips[r], seed);
			}
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_leader_is_elected_and_stays)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
