/* A leader whose disk is slow applies an entry later than its followers, which may already have shown it to a client. */
#include "forward_world.h"

/* The followers store what was proposed, so it is committed, but the leader's disk has not finished. */
static void commit_without_the_leader(struct world *world)
{
	do {
		node_fixture_turn(&world->fixture);
	} while (node_fixture_hear_others(&world->fixture));
	const struct node *node = world->fixture.node;
	assert_true(raft_commit_index(node->raft) > node_applied_index(node));
}

static void start_without_the_leader(struct world *world)
{
	Clusterd__Wire__Request request;
	Clusterd__Wire__Start body;
	request_start(world, &request, &body);
	node_fixture_ask(&world->fixture, OTHER_CLIENT, &request, SLICE("{\"x\":1}"));
	commit_without_the_leader(world);
}

static void ask_explain(struct world *world, uint64_t instance)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ExplainInstance body = CLUSTERD__WIRE__EXPLAIN_INSTANCE__INIT;
	body.instance = instance;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_EXPLAIN_INSTANCE;
	request.explain_instance = &body;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
}

static void lagging_leader_explains_a_committed_instance(void **state)
{
	struct world *world = *state;
	uint32_t before = world->fixture.answered.count;
	start_without_the_leader(world);
	ask_explain(world, 1);
	assert_unanswered(world, before);
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.answered.count, before + 2);
	assert_int_equal(world->fixture.answered.code, 0);
	assert_non_null(strstr(buffer_string(&world->fixture.answered.payload), "\"calls\":[{"));
}

static void ask_signal(struct world *world, uint64_t instance)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Signal body = CLUSTERD__WIRE__SIGNAL__INIT;
	body.instance = instance;
	body.name = (char *)(uintptr_t)"go";
	request.session = world->session;
	request.sequence = world->sequence++;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_SIGNAL;
	request.signal = &body;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE("1"));
}

static void lagging_leader_signals_a_committed_instance(void **state)
{
	struct world *world = *state;
	node_fixture_register(&world->fixture, CLIENT, world->session, world->sequence++,
	                      "workflow One(x: Number) -> Number { signal(\"go\") as Number }\n");
	uint32_t before = world->fixture.answered.count;
	start_without_the_leader(world);
	ask_signal(world, 1);
	assert_unanswered(world, before);
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.answered.count, before + 2);
	assert_int_equal(world->fixture.answered.code, 0);
}

/* Otherwise a leader that is never idle would never refuse. */
static void refusal_waits_only_for_entries_that_were_committed_before(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	uint32_t before = fixture->answered.count;
	uint64_t refused = fixture->node->counts.refused;
	start_without_the_leader(world);
	ask_signal(world, 99);
	assert_unanswered(world, before);
	assert_true(node_fixture_disk(fixture));
	start_without_the_leader(world);
	assert_int_equal(fixture->answered.count, before + 2);
	assert_int_equal(fixture->answered.code, ERR_CONFLICT);
	assert_int_equal(fixture->node->counts.refused, refused + 1);
	node_fixture_settle(fixture);
}

static void lagging_leader_starts_the_committed_version(void **state)
{
	struct world *world = *state;
	struct source_request newer;
	struct catalog_instance row;
	source_request_init(&newer, "workflow One(x: Number) -> Number { x }\n");
	newer.request.session = world->session;
	newer.request.sequence = world->sequence++;
	node_fixture_ask(&world->fixture, CLIENT, &newer.request, SLICE(""));
	commit_without_the_leader(world);
	ask_start(world, CLIENT, 0);
	assert_started(world, 1);
	assert_int_equal(catalog_instance_read(world->fixture.catalog, 1, &row), 0);
	assert_int_equal(row.version, 2);
}

static void lagging_leader_proposes_valid_writes_at_once(void **state)
{
	struct world *world = *state;
	start_without_the_leader(world);
	uint64_t last = raft_last_index(world->fixture.node->raft);
	start_without_the_leader(world);
	assert_int_equal(raft_last_index(world->fixture.node->raft), last + 1);
	node_fixture_settle(&world->fixture);
}

static void waiting_request_goes_to_the_next_leader(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request request;
	Clusterd__Wire__Start body;
	connect_to(world, ALICE);
	start_without_the_leader(world);
	request_start(world, &request, &body);
	body.version = 2;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE("{\"x\":1}"));
	world->fixture.obeyed = false; /* `follow` would let the disk finish first */
	world->fixture.leader = ALICE;
	world->fixture.leader_term = 10;
	world->fixture.leader_said = world->fixture.now - 1000;
	node_fixture_hear_others(&world->fixture);
	node_fixture_turn(&world->fixture);
	answer_started(world, ALICE, expect_forward(world, ALICE, request.sequence), 4711);
	assert_started(world, 4711);
}

static void ask_in_session(struct world *world, Clusterd__Wire__Request *request)
{
	request->session = world->session;
	request->sequence = world->sequence++;
	node_fixture_ask(&world->fixture, CLIENT, request, SLICE(""));
}

static void lagging_leader_renews_a_lease_unless_it_is_being_revoked(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	Clusterd__Wire__Request write = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Request renewal = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__GrantLease grant = CLUSTERD__WIRE__GRANT_LEASE__INIT;
	Clusterd__Wire__KeepLease keep = CLUSTERD__WIRE__KEEP_LEASE__INIT;
	Clusterd__Wire__RevokeLease revoke = CLUSTERD__WIRE__REVOKE_LEASE__INIT;
	grant.ttl_ms = 10000;
	write.body_case = CLUSTERD__WIRE__REQUEST__BODY_GRANT_LEASE;
	write.grant_lease = &grant;
	ask_in_session(world, &write);
	node_fixture_settle(fixture);
	keep.lease = revoke.lease = fixture->answered.number;
	renewal.body_case = CLUSTERD__WIRE__REQUEST__BODY_KEEP_LEASE;
	renewal.keep_lease = &keep;

	start_without_the_leader(world);
	uint32_t before = fixture->answered.count;
	node_fixture_ask(fixture, CLIENT, &renewal, SLICE(""));
	assert_int_equal(fixture->answered.count, before + 1);
	assert_int_equal(fixture->answered.code, 0);
	node_fixture_settle(fixture);

	write.body_case = CLUSTERD__WIRE__REQUEST__BODY_REVOKE_LEASE;
	write.revoke_lease = &revoke;
	ask_in_session(world, &write);
	commit_without_the_leader(world);
	before = fixture->answered.count;
	node_fixture_ask(fixture, CLIENT, &renewal, SLICE(""));
	assert_unanswered(world, before);
	node_fixture_settle(fixture);
	assert_int_equal(fixture->answered.code, ERR_NOT_FOUND);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(lagging_leader_explains_a_committed_instance),
		TEST(lagging_leader_signals_a_committed_instance),
		TEST(refusal_waits_only_for_entries_that_were_committed_before),
		TEST(lagging_leader_starts_the_committed_version),
		TEST(lagging_leader_proposes_valid_writes_at_once),
		TEST(lagging_leader_renews_a_lease_unless_it_is_being_revoked),
		TEST(waiting_request_goes_to_the_next_leader),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
