#include "forward_world.h"

#include "node/apply.h"
#include "node/api/internal.h"

/* What must have been applied before a node answers. */

static void read_waits_until_somebody_leads_unless_this_node_alone_is_asked(void **state)
{
	struct world *world = *state;
	uint64_t instance = node_fixture_start(&world->fixture, CLIENT, world->session, world->sequence++, "One",
	                                       "{\"x\":1}");
	follow(world, 0, 10);
	uint32_t before = world->fixture.answered.count;
	ask_wait(world, instance + 1, CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LINEARIZABLE);
	node_fixture_pass(&world->fixture, 5000);
	assert_unanswered(world, before);
	ask_wait(world, instance + 1, CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LOCAL);
	assert_int_equal(world->fixture.answered.code, ERR_NOT_FOUND);
	node_fixture_pass(&world->fixture, 5050);
	assert_int_equal(world->fixture.answered.count, before + 2);
	assert_int_equal(world->fixture.answered.code, ERR_NOT_LEADER);
	ask_wait(world, instance + 1, CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LEADER);
	node_fixture_lead(&world->fixture);
	node_fixture_pass(&world->fixture, 100);
	assert_int_equal(world->fixture.answered.count, before + 3);
	assert_int_equal(world->fixture.answered.code, ERR_NOT_FOUND);
}

static void read_asks_the_leader_what_must_be_applied(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	uint64_t instance = node_fixture_start(fixture, CLIENT, world->session, world->sequence++, "One", "{\"x\":1}");
	follow(world, ALICE, 10);
	uint32_t before = fixture->answered.count;
	ask_wait(world, instance + 1, CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LINEARIZABLE);
	assert_int_equal(fixture->read_member, ALICE);
	uint64_t first = fixture->read_id;
	assert_unanswered(world, before);
	/* The answer was lost: it is asked for again, under another id. */
	node_fixture_pass(fixture, 1000);
	assert_int_not_equal(fixture->read_id, first);
	assert_unanswered(world, before);
	node_fixture_allow_read(fixture, node_applied_index(fixture->node) + 1);
	node_fixture_pass(fixture, 1000);
	assert_unanswered(world, before); /* there is more than this node has */
	/* Another one leads, and knows of no more. */
	follow(world, BOB, 11);
	ask_wait(world, instance + 2, CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LINEARIZABLE);
	assert_int_equal(fixture->read_member, BOB);
	node_fixture_allow_read(fixture, node_applied_index(fixture->node));
	assert_int_equal(fixture->answered.count, before + 1);
	assert_int_equal(fixture->answered.code, ERR_NOT_FOUND);
}

static void what_is_about_the_group_waits_for_the_leader_too(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Promote body = CLUSTERD__WIRE__PROMOTE__INIT;
	body.member = (char *)(uintptr_t) "nobody";
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_PROMOTE;
	request.promote = &body;
	follow(world, 0, 10);
	uint32_t before = world->fixture.answered.count;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
	assert_unanswered(world, before);
	node_fixture_lead(&world->fixture);
	assert_int_equal(world->fixture.answered.count, before + 1);
	assert_int_equal(world->fixture.answered.code, ERR_NOT_FOUND);
}

static void who_waits_is_told_what_a_copy_of_the_catalog_has_brought(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	uint64_t instance = node_fixture_start(fixture, CLIENT, world->session, world->sequence++, "One", "{\"x\":1}");
	uint64_t other = node_fixture_start(fixture, CLIENT, world->session, world->sequence++, "One", "{\"x\":1}");
	ask_wait(world, instance, CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LINEARIZABLE);
	ask_wait(world, other, CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LINEARIZABLE);
	uint32_t before = fixture->answered.count;
	struct catalog_instance row;
	node_settle(fixture->node);
	assert_int_equal(catalog_begin(fixture->catalog), 0);
	assert_int_equal(catalog_instance_read(fixture->catalog, instance, &row), 0);
	row.state = SLICE("cancelled");
	row.finished_ms = 1;
	assert_int_equal(catalog_instance_update(fixture->catalog, &row), 0);
	assert_int_equal(catalog_commit(fixture->catalog), 0);
	requests_look_again(fixture->node);
	assert_int_equal(fixture->answered.count, before + 1);
	assert_int_equal(fixture->answered.number, instance);
	assert_string_equal(fixture->answered.state, "cancelled");
	assert_int_equal(node_fixture_status(fixture, "requests_waiting"), 1);
}

#define FIRST_JOB 1

static void run_job(struct world *world, const char *text)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Register body = CLUSTERD__WIRE__REGISTER__INIT;
	Clusterd__Wire__SourceFile file = CLUSTERD__WIRE__SOURCE_FILE__INIT;
	Clusterd__Wire__SourceFile *files[] = {&file};
	file.path = (char *)(uintptr_t) "test.flow";
	file.text = (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
	body.files = files;
	body.n_files = 1;
	body.run_jobs = 1;
	request.session = world->session;
	request.sequence = world->sequence++;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_REGISTER;
	request.register_ = &body;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.answered.code, 0);
}

static void ask_job(struct world *world, bool running)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__AwaitJob body = CLUSTERD__WIRE__AWAIT_JOB__INIT;
	body.job = FIRST_JOB;
	body.running = running;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_AWAIT_JOB;
	request.await_job = &body;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
}

static int put_state(void *context, const struct catalog_job *job)
{
	struct world *world = context;
	struct catalog_job other = *job;
	bool runs = slice_is(job->state, "pending");
	other.state = runs ? SLICE("running") : SLICE("stopped");
	other.finished_ms = runs ? 0 : 1;
	return catalog_job_update(world->fixture.catalog, &other);
}

/* The job is a step further in the copy. */
static void take_copy(struct world *world)
{
	struct node_fixture *fixture = &world->fixture;
	struct error error = {0};
	node_settle(fixture->node);
	assert_int_equal(catalog_begin(fixture->catalog), 0);
	assert_int_equal(catalog_jobs_open(fixture->catalog, put_state, world), 0);
	assert_int_equal(catalog_commit(fixture->catalog), 0);
	assert_int_equal(apply_reload_machine(fixture->node, &error), 0);
	requests_look_again(fixture->node);
}

static void who_waits_for_a_job_is_told_what_a_copy_of_the_catalog_has_brought(void **state)
{
	struct world *world = *state;
	run_job(world, "job j { exec = [\"j\"] cpu = 64 }");
	uint32_t before = world->fixture.answered.count;
	ask_job(world, false);
	ask_job(world, true);
	assert_unanswered(world, before);
	take_copy(world);
	assert_int_equal(world->fixture.answered.count, before + 1);
	assert_string_equal(world->fixture.answered.state, "running");
	take_copy(world);
	assert_int_equal(world->fixture.answered.count, before + 2);
	assert_string_equal(world->fixture.answered.state, "stopped");
}

static uint64_t ask_lease(struct world *world, Clusterd__Wire__Request *request)
{
	if (request->body_case != CLUSTERD__WIRE__REQUEST__BODY_KEEP_LEASE) {
		request->session = world->session;
		request->sequence = world->sequence++;
	}
	node_fixture_ask(&world->fixture, CLIENT, request, SLICE(""));
	node_fixture_settle(&world->fixture);
	return world->fixture.answered.number;
}

/* It was asked for before another one led, and what ends the lease is in the log, but not applied, when this node leads again. */
static void lease_is_not_kept_before_the_leader_has_applied_its_log(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	Clusterd__Wire__GrantLease grant = CLUSTERD__WIRE__GRANT_LEASE__INIT;
	Clusterd__Wire__RevokeLease revoke = CLUSTERD__WIRE__REVOKE_LEASE__INIT;
	Clusterd__Wire__KeepLease keep = CLUSTERD__WIRE__KEEP_LEASE__INIT;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	grant.ttl_ms = 60000;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_GRANT_LEASE;
	request.grant_lease = &grant;
	revoke.lease = keep.lease = ask_lease(world, &request);
	node_hold(fixture->node, true);
	uint64_t applied = fixture->entry_count;
	ask_start(world, CLIENT, 0);
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_REVOKE_LEASE;
	request.revoke_lease = &revoke;
	ask_lease(world, &request);
	fixture->obeyed = false;
	request = (Clusterd__Wire__Request)CLUSTERD__WIRE__REQUEST__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_KEEP_LEASE;
	request.keep_lease = &keep;
	ask_lease(world, &request);
	follow(world, ALICE, fixture->term + 1);
	node_fixture_pass(fixture, 200);
	node_fixture_allow_read(fixture, applied + 1);
	uint32_t before = fixture->answered.count;
	fixture->leader = 0;
	fixture->obeyed = true;
	node_fixture_pass(fixture, 1000);
	assert_int_equal(fixture->answered.count, before);
	fixture->microseconds_step = 6000; /* one entry at a time */
	node_hold(fixture->node, false);
	for (int i = 0; i < 20 && fixture->answered.count == before; i++)
		node_apply(fixture->node);
	assert_int_equal(fixture->answered.count, before + 1);
	assert_int_equal(fixture->answered.code, ERR_NOT_LEADER);
}

static int ask_to_drain(struct world *world, const char *member, uint64_t sequence)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__DrainNode body = CLUSTERD__WIRE__DRAIN_NODE__INIT;
	body.member = (char *)(uintptr_t)member;
	request.session = world->session;
	request.sequence = sequence;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_DRAIN_NODE;
	request.drain_node = &body;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
	return world->fixture.answered.code;
}

/* The copy of a request that arrives late finds the member: it was refused all the same. */
static void what_was_refused_for_a_member_nobody_knew_stays_refused(void **state)
{
	struct world *world = *state;
	uint64_t sequence = world->sequence++;
	assert_int_equal(ask_to_drain(world, "nobody", sequence), ERR_NOT_FOUND);
	assert_string_equal(world->fixture.answered.text, "there is no member nobody");
	assert_int_equal(ask_to_drain(world, "node", sequence), ERR_NOT_FOUND);
	assert_int_equal(ask_to_drain(world, "node", world->sequence++), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(read_waits_until_somebody_leads_unless_this_node_alone_is_asked),
		TEST(read_asks_the_leader_what_must_be_applied),
		TEST(what_is_about_the_group_waits_for_the_leader_too),
		TEST(who_waits_is_told_what_a_copy_of_the_catalog_has_brought),
		TEST(who_waits_for_a_job_is_told_what_a_copy_of_the_catalog_has_brought),
		TEST(lease_is_not_kept_before_the_leader_has_applied_its_log),
		TEST(what_was_refused_for_a_member_nobody_knew_stays_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
