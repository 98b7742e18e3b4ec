/* Tests what a node does about older releases: it raises a stored state to the oldest supported version, refuses older
 * members, and lives with the rows of removed settings. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "placing_world.h"

#include "coordinator/state/internal.h"
#include "node/cluster/cluster.h"
#include "node/replication/internal.h"

#include <stdio.h>

enum { OLD = 10 };

static void meet(struct node_fixture *fixture, uint64_t id, const char *name, const char *role, unsigned version)
{
	char digits[12], address[32];
	snprintf(digits, sizeof digits, "%u", version);
	snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)id);
	const struct gossip_pair pairs[] = {{.key = SLICE(GOSSIP_KEY_ROLE), .value = slice_of(role)},
	                                    {.key = SLICE(KEY_MACHINE), .value = slice_of(digits)}};
	node_fixture_meet(fixture, id, name, address, pairs, 2);
	node_fixture_settle(fixture);
}

static bool is_member(const struct node_fixture *fixture, uint64_t id)
{
	return gossip_find(fixture->node->gossip, id, &(struct gossip_member){0});
}

static bool takes_frame(struct node_fixture *fixture, uint64_t sender)
{
	Clusterd__Wire__Presence presence = CLUSTERD__WIRE__PRESENCE__INIT;
	uint64_t before = fixture->node->counts.messages_refused;
	node_fixture_hear(fixture, sender, FRAME_PRESENCE, 0, &presence.base, SLICE(""));
	return fixture->node->counts.messages_refused == before;
}

/* The node follows nobody, and has the state that release 0.6 left. */
static void go_back_to_version_7(struct node_fixture *fixture)
{
	node_fixture_follow(fixture, 0, 20);
	fixture->node->machine->version = 7;
	fixture->node->replica->machine_raised = 0;
}

static void a_leader_raises_an_old_state_although_a_server_is_down(void **state)
{
	struct node_fixture *fixture = &((struct placing_world *)*state)->fixture;
	go_back_to_version_7(fixture);
	fixture->silent = BOB;
	meet(fixture, ALICE, "alice", "server", MACHINE_VERSION);
	node_fixture_lead(fixture);
	assert_true(node_leads(fixture->node));
	assert_int_equal(machine_version(fixture->node->machine), MACHINE_VERSION_OLDEST);
}

static void the_newest_version_needs_every_server(void **state)
{
	struct node_fixture *fixture = &((struct placing_world *)*state)->fixture;
	meet(fixture, ALICE, "alice", "server", MACHINE_VERSION);
	node_fixture_pass(fixture, 200);
	assert_int_equal(machine_version(fixture->node->machine), MACHINE_VERSION_OLDEST);
	meet(fixture, BOB, "bob", "server", MACHINE_VERSION);
	node_fixture_pass(fixture, 200);
	assert_int_equal(machine_version(fixture->node->machine), MACHINE_VERSION);
}

static void an_old_state_takes_no_frames_from_unknown_senders(void **state)
{
	struct node_fixture *fixture = &((struct placing_world *)*state)->fixture;
	assert_true(takes_frame(fixture, ALICE));
	go_back_to_version_7(fixture);
	assert_false(takes_frame(fixture, ALICE));
	meet(fixture, ALICE, "alice", "server", MACHINE_VERSION_OLDEST);
	assert_true(takes_frame(fixture, ALICE));
}

static void keep_refusal(void *context, const struct problem_row *row)
{
	if (slice_is(row->kind, "node_refused"))
		buffer_format(context, "%.*s: %.*s. %.*s", SLICE_ARGS(row->subject), SLICE_ARGS(row->cause),
		              SLICE_ARGS(row->remedy));
}

static bool has_refusal(struct node_fixture *fixture, const char *text)
{
	struct buffer rows = BUFFER_EMPTY;
	node_fixture_pass(fixture, 3000);
	node_settle(fixture->node);
	assert_true(node_visit_problems(fixture->node, keep_refusal, &rows));
	bool has = strstr(buffer_string(&rows), text) != NULL;
	buffer_finish(&rows);
	return has;
}

static void an_old_server_or_agent_is_refused_and_named(void **state)
{
	struct node_fixture *fixture = &((struct placing_world *)*state)->fixture;
	meet(fixture, OLD, "elder", "server", MACHINE_VERSION_OLDEST - 1);
	meet(fixture, OLD + 1, "ancient", "agent", 3);
	meet(fixture, OLD + 2, "recent", "agent", MACHINE_VERSION_OLDEST);
	assert_false(is_member(fixture, OLD) || is_member(fixture, OLD + 1));
	assert_false(takes_frame(fixture, OLD) || takes_frame(fixture, OLD + 1));
	assert_true(is_member(fixture, OLD + 2) && takes_frame(fixture, OLD + 2));
	assert_true(has_refusal(fixture,
	                        "elder: it runs release 0.10, but this cluster accepts only 0.11 and later. Upgrade"));
	assert_true(has_refusal(fixture, "ancient: it runs release 0.2"));
	assert_false(has_refusal(fixture, "recent"));
	node_fixture_pass(fixture, 60000);
	assert_false(has_refusal(fixture, "elder"));
}

static void the_leader_lists_whom_another_member_has_refused(void **state)
{
	struct node_fixture *fixture = &((struct placing_world *)*state)->fixture;
	const struct gossip_pair refused = {.key = SLICE("too-old"), .value = SLICE("{\"elder\":7}")};
	struct buffer rows = BUFFER_EMPTY;
	node_fixture_meet(fixture, OLD, "witness", "127.0.0.1:10", &refused, 1);
	for (int i = 0; i < 30 && rows.size == 0; i++) {
		node_fixture_pass(fixture, 100);
		node_settle(fixture->node);
		node_visit_problems(fixture->node, keep_refusal, &rows);
	}
	assert_non_null(strstr(buffer_string(&rows), "elder: it runs release 0.6"));
	buffer_finish(&rows);
}

static void keep_setting(void *context, struct slice name, struct slice value)
{
	buffer_format(context, "%.*s=%.*s", SLICE_ARGS(name), SLICE_ARGS(value));
}

/* No request can log these values any more, but the stored logs of releases up to 0.10 have them. */
static void entries_and_rows_of_removed_settings_still_apply(void **state)
{
	struct node_fixture fixture;
	struct buffer value = BUFFER_EMPTY;
	Log__Entry command = ENTRY_SET_SETTING(.name = BYTES("allow_plaintext_peers"), .value = BYTES("true"));
	(void)state;
	node_fixture_init(&fixture);
	node_propose(fixture.node, &command, true);
	node_fixture_pass(&fixture, 5000);
	const struct machine_settings before = *machine_settings(fixture.node->machine);
	node_fixture_restart(&fixture, false);
	node_fixture_settle(&fixture);
	assert_true(node_leads(fixture.node));
	assert_int_equal(machine_settings(fixture.node->machine)->retention, before.retention);
	assert_int_equal(catalog_settings(fixture.node->catalog, keep_setting, &value), 0);
	assert_string_equal(buffer_string(&value), "allow_plaintext_peers=true");
	buffer_finish(&value);
	node_fixture_finish(&fixture);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, placing_world_setup, placing_world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_leader_raises_an_old_state_although_a_server_is_down),
		TEST(the_newest_version_needs_every_server),
		TEST(an_old_state_takes_no_frames_from_unknown_senders),
		TEST(an_old_server_or_agent_is_refused_and_named),
		TEST(the_leader_lists_whom_another_member_has_refused),
		cmocka_unit_test(entries_and_rows_of_removed_settings_still_apply),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
