/* Gossip with a member that accepts no connections and gets no UDP. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "gossip_fixture.h"

enum { SERVER = 1, AGENT };

static struct fixture fixture;
static bool vouched_for;

static struct gossip_reach reach(void *context, uint64_t member)
{
	(void)context;
	return (struct gossip_reach){
		.no_exchanges = member == AGENT, .no_udp = member == SERVER, .vouched_for = vouched_for};
}

static void it_fails_only_without_contact_and_returns_after_it_was_forgotten(void **state)
{
	(void)state;
	fixture_init(&fixture);
	fixture.settings.reach = reach;
	fixture.settings.dead_grace_ms = 30000;
	fixture.streams_only = vouched_for = true;
	const struct gossip *server = fixture_add(&fixture, SERVER, 1);
	fixture_add(&fixture, AGENT, 1);
	fixture_join(&fixture, AGENT, SERVER);
	fixture_run(&fixture, 30000);
	assert_int_equal(fixture_state(&fixture, SERVER, AGENT), GOSSIP_ALIVE);
	assert_int_equal(gossip_counts(server)->suspicions, 0);
	assert_int_equal(gossip_counts(server)->exchanges, 0);

	fixture.cut[SERVER][AGENT] = fixture.cut[AGENT][SERVER] = true;
	vouched_for = false;
	fixture_run(&fixture, 60000);
	assert_int_equal(fixture_state(&fixture, SERVER, AGENT), GOSSIP_STATE_END);
	assert_int_equal(fixture_state(&fixture, AGENT, SERVER), GOSSIP_STATE_END);

	fixture.cut[SERVER][AGENT] = fixture.cut[AGENT][SERVER] = false;
	vouched_for = true;
	fixture_run(&fixture, 15000);
	assert_int_equal(fixture_state(&fixture, SERVER, AGENT), GOSSIP_ALIVE);
	assert_int_equal(fixture_state(&fixture, AGENT, SERVER), GOSSIP_ALIVE);
	fixture_finish(&fixture);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_fails_only_without_contact_and_returns_after_it_was_forgotten),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
