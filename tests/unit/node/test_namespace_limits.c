/* A namespace that has reached a limit does not keep the others from working. Each test makes one row by a request, copies
 * it in the catalog up to the limit, and restarts the node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

/* cmocka needs the headers above. */
#include "base/memory.h"
#include "catalog/statement.h"
#include "unit/support/node_fixture.h"
#include "wire/crypto/secret.h"

#include <cmocka.h>
#include <stdio.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

/* These are the connections. The first two have confined tokens. */
enum { STAGING = 1, SHOP, LOCAL };
static char namespaces[][8] = {[STAGING] = "staging", [SHOP] = "shop", [LOCAL] = "default"};

struct world {
	struct node_fixture fixture;
	struct secret *secret;
	uint64_t session, sequence;
};

static int ask(struct world *world, uint64_t connection, const Clusterd__Wire__Request *request)
{
	uint32_t count = world->fixture.answered.count;
	node_fixture_ask(&world->fixture, connection, request, SLICE(""));
	node_fixture_settle(&world->fixture);
	assert_int_equal(world->fixture.answered.count, count + 1);
	return world->fixture.answered.code;
}

static int write_in(struct world *world, int team, Clusterd__Wire__Request *request)
{
	request->namespace_name = namespaces[team];
	request->session = world->session;
	request->sequence = ++world->sequence;
	return ask(world, LOCAL, request);
}

static void restart(struct world *world)
{
	node_fixture_restart(&world->fixture, true);
	node_fixture_pass(&world->fixture, 1000);
}

static int set_up(void **state)
{
	struct world *world = *state = mem_zero(sizeof *world);
	assert_int_equal(secret_create(SLICE("0123456789abcdef"), &world->secret, nullptr), 0);
	node_fixture_init(&world->fixture);
	world->fixture.secret = world->secret;
	restart(world);
	world->session = node_fixture_open_session(&world->fixture, LOCAL);
	return 0;
}

static int tear_down(void **state)
{
	struct world *world = *state;
	node_fixture_finish(&world->fixture);
	secret_destroy(world->secret);
	mem_free(world);
	return 0;
}

/* Inserts the rows that `copy` selects from `n`, whose column `i` has `count` different numbers. */
static void fill(struct world *world, unsigned count, const char *copy)
{
	for (int i = 0; !sqlite3_get_autocommit(world->fixture.catalog->database); i++) { /* It has yet to commit. */
		assert_true(i < 60);
		node_fixture_pass(&world->fixture, 1000);
	}
	char *sql = mem_format("WITH RECURSIVE n (i) AS (SELECT 1000001 UNION ALL SELECT i + 1 FROM n LIMIT %u) %s",
	                       count, copy);
	assert_int_equal(sqlite3_exec(world->fixture.catalog->database, sql, nullptr, nullptr, nullptr), SQLITE_OK);
	assert_int_equal(sqlite3_changes(world->fixture.catalog->database), count);
	mem_free(sql);
	restart(world);
}

/* Staging has room for one more. Each call of `add` makes a new thing. */
static void check_limit(struct world *world, int (*add)(struct world *, int team), int refusal)
{
	assert_int_equal(add(world, STAGING), 0);
	assert_int_equal(add(world, STAGING), refusal);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(add(world, SHOP), 0);
		assert_int_equal(add(world, LOCAL), 0);
	}
}

static int grant_lease(struct world *world, int team)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__GrantLease body = CLUSTERD__WIRE__GRANT_LEASE__INIT;
	body.ttl_ms = 3600000;
	request.body_case = BODY(GRANT_LEASE);
	request.grant_lease = &body;
	return write_in(world, team, &request);
}

static void leases_count_for_their_namespace(void **state)
{
	assert_int_equal(grant_lease(*state, STAGING), 0);
	fill(*state, NODE_LEASES_MAX - 2,
	     "INSERT INTO lease (id, ttl_ms, owner, granted_ms, state)"
	     " SELECT i, ttl_ms, owner, granted_ms, state FROM lease, n");
	check_limit(*state, grant_lease, ERR_BUSY);
}

static struct token_key key_of(int team)
{
	struct token_key key;
	token_derive(slice_of(namespaces[team]), &key);
	return key;
}

static int open_session(struct world *world, int team)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__OpenSession body = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	request.body_case = BODY(OPEN_SESSION);
	request.open_session = &body;
	if (team != LOCAL)
		assert_true(node_connection_authenticated(world->fixture.node, (uint64_t)team, key_of(team).identity));
	int code = ask(world, (uint64_t)team, &request);
	node_fixture_close(&world->fixture, (uint64_t)team);
	return code;
}

static void sessions_count_for_the_namespace_of_their_token(void **state)
{
	for (int team = STAGING; team <= SHOP; team++) {
		Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
		Clusterd__Wire__CreateToken body = CLUSTERD__WIRE__CREATE_TOKEN__INIT;
		struct token_key key = key_of(team);
		body.name = (char[]){"ci"};
		body.role = (char[]){"read"};
		body.identity = (ProtobufCBinaryData){sizeof key.identity, key.identity};
		body.key = (ProtobufCBinaryData){sizeof key.key, key.key};
		request.body_case = BODY(CREATE_TOKEN);
		request.create_token = &body;
		assert_int_equal(write_in(*state, team, &request), 0);
	}
	assert_int_equal(open_session(*state, STAGING), 0);
	fill(*state, NODE_SESSIONS_MAX - 2,
	     "INSERT INTO session (id, opened_ms, answered_below, answers, session_prefix)"
	     " SELECT i, opened_ms, 1, answers, session_prefix FROM session, n WHERE session_prefix IS NOT NULL");
	check_limit(*state, open_session, ERR_BUSY);
}

static int limit_queue(struct world *world, int team)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__SetQueueLimit body = CLUSTERD__WIRE__SET_QUEUE_LIMIT__INIT;
	char name[32];
	snprintf(name, sizeof name, "queue-%d", (int)world->sequence);
	body.pattern = name;
	body.concurrency = 2;
	request.body_case = BODY(SET_QUEUE_LIMIT);
	request.set_queue_limit = &body;
	return write_in(world, team, &request);
}

static void limits_of_queues_count_for_their_namespace(void **state)
{
	assert_int_equal(limit_queue(*state, STAGING), 0);
	fill(*state, 10000 - 2,
	     "INSERT INTO queue_limit (is_prefix, name, concurrency) SELECT 0, name || i, 2 FROM queue_limit, n");
	check_limit(*state, limit_queue, ERR_LIMIT);
}

static int revoke_links(struct world *world, int team)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__RevokeLinks body = CLUSTERD__WIRE__REVOKE_LINKS__INIT;
	struct source_request source;
	char name[32], text[80];
	snprintf(name, sizeof name, "Hook%d", (int)world->sequence);
	snprintf(text, sizeof text, "workflow %s() -> Int { 1 }", name);
	source_request_init(&source, text);
	assert_int_equal(write_in(world, team, &source.request), 0);
	body.workflow = name;
	request.body_case = BODY(REVOKE_LINKS);
	request.revoke_links = &body;
	return write_in(world, team, &request);
}

static void revocations_count_for_their_namespace(void **state)
{
	assert_int_equal(revoke_links(*state, STAGING), 0);
	fill(*state, 10000 - 2,
	     "INSERT INTO link_revocation SELECT 'instance ' || i, revoked_ms, revoker_prefix FROM link_revocation, n");
	check_limit(*state, revoke_links, ERR_LIMIT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(leases_count_for_their_namespace),
		TEST(sessions_count_for_the_namespace_of_their_token),
		TEST(limits_of_queues_count_for_their_namespace),
		TEST(revocations_count_for_their_namespace),
	};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
