/* Which finished instances retention deletes: the separate counts, and instances that are kept. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "catalog/tables/retention.h"
#include "code_fixture.h"
#include "job_fixture.h"
#include "records/version.h"

#include <stdio.h>

#define IDS "SELECT id FROM pi_instance ORDER BY id"
#define SIZES "SELECT process, count(*), min(id) FROM pi_instance GROUP BY 1"
#define CHILD(ref) "{'op':'start','ref':" #ref ",'name':'Child'}"
#define assert_said(fixture, part) assert_non_null(strstr(buffer_string(&(fixture)->text), part))

static void prepare(struct machine_fixture *fixture, const char *count)
{
	registers(fixture, "process Work() -> () { retries = 0 }\nworkflow Slow() -> () { Work() }\n"
	                   "workflow Pay() -> Number { 1 }\nworkflow Mail() -> Number { 1 }\n"
	                   "workflow Bulk() -> Number { 1 }\n");
	sets(fixture, "retention_count", count);
	sets(fixture, "retention", "10s");
}

static void finishes(struct machine_fixture *fixture, const char *workflow, int count, bool has_key)
{
	for (int i = 0; i < count; i++) {
		char key[32];
		snprintf(key, sizeof key, "%s-%d", workflow, i);
		starts_with_key(fixture, workflow, "{}", has_key ? key : "");
	}
}

static int controls(struct machine_fixture *fixture, uint64_t instance, enum control_action action)
{
	asks(fixture, &ENTRY_CONTROL(.instance = instance, .action = action));
	return fixture->answer.code;
}

static void expires_after(struct machine_fixture *fixture, msec time)
{
	idles(fixture, time);
	expires(fixture);
	assert_int_equal(machine_has_expired(fixture->machine, fixture->now), 0);
}

static void instances_without_a_key_erase_no_key(void **state)
{
	struct machine_fixture *fixture = *state;
	prepare(fixture, "2");
	finishes(fixture, "Pay", 2, true);
	finishes(fixture, "Pay", 5, false);
	expires_after(fixture, 0);
	assert_tells(fixture, IDS, "1,2,6,7");
	assert_tells(fixture, "SELECT process FROM early_expiry", "");
	assert_int_equal(machine_exceeds_count(fixture->machine, 2), 0); /* A full disk accepts cancellations again. */
	assert_int_equal(machine_exceeds_count(fixture->machine, 1), 1);
}

static void an_older_cluster_has_one_count_and_the_old_error(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_KEPT_INSTANCES - 1;
	prepare(fixture, "2");
	finishes(fixture, "Pay", 2, true);
	finishes(fixture, "Pay", 5, false);
	expires_after(fixture, 0);
	assert_tells(fixture, IDS, "6,7");
	assert_tells(fixture, "SELECT process FROM early_expiry", "");
	controls(fixture, 1, CONTROL_PAUSE);
	assert_string_equal(buffer_string(&fixture->text), "there is no workflow with the id 1");
}

static void keys_go_from_the_workflow_that_has_the_most(void **state)
{
	((struct machine_fixture *)*state)->version = FEATURE_NEWEST_KEPT - 1;
	prepare(*state, "9");
	finishes(*state, "Pay", 2, true);
	finishes(*state, "Mail", 5, true);
	finishes(*state, "Bulk", 9, true);
	expires_after(*state, 0);
	assert_tells(*state, SIZES, "Bulk|3|14,Mail|4|4,Pay|2|1");
	assert_tells(*state, "SELECT process FROM early_expiry", "Bulk,Mail");
}

static void the_newest_stay_and_no_other_workflow_loses_keys_for_them(void **state)
{
	prepare(*state, "9");
	finishes(*state, "Pay", 2, true);
	finishes(*state, "Mail", 5, true);
	finishes(*state, "Bulk", 11, true);
	expires_after(*state, 0);
	assert_tells(*state, SIZES, "Bulk|9|10,Mail|4|4,Pay|2|1");
	finishes(*state, "Bulk", 4, false);
	controls(*state, 22, CONTROL_KEEP);
	expires_after(*state, 0);
	assert_tells(*state, SIZES, "Bulk|10|13,Mail|4|4,Pay|2|1");
	finishes(*state, "Bulk", 20, false);
	expires_after(*state, 0);
	assert_tells(*state, SIZES, "Bulk|13|16,Mail|4|4,Pay|2|1");
}

/* The search goes on from its last result, so it depends on every change since then. */
static void the_oldest_of_the_newest_is_found_after_any_changes(void **state)
{
	static const enum control_action actions[] = {CONTROL_KEEP, CONTROL_UNKEEP, CONTROL_DELETE};
	struct machine_fixture *fixture = *state;
	const struct expiry_group *groups;
	struct expiry_place place;
	uint64_t started = 0;
	char sql[160], id[24];
	prepare(fixture, "12");
	for (uint64_t round = 1, draw = 1; round <= 200; round++) {
		draw = draw * 6364136223846793005u + 1442695040888963407u;
		for (uint64_t i = 0; i < (round == 1 ? 30 : 2 + (draw >> 40) % 3); i++) {
			snprintf(id, sizeof id, "%llu", (unsigned long long)++started);
			starts_with_key(fixture, i % 2 == 0 ? "Pay" : "Mail", "{}", started % 3 != 0 ? id : "");
		}
		controls(fixture, started - (draw >> 44) % 20, actions[(draw >> 52) % 3]);
		if (round == 100) /* The clock is ahead for ten rounds. */
			passes(fixture, 3600000);
		if (round == 110) {
			fixture->now -= 3600000;
			machine_fixture_apply(fixture, &ENTRY_CORRECT_CLOCK(.time_ms = fixture->now));
		}
		if ((draw >> 56) % 2 == 0)
			expires_after(fixture, 1);
		unsigned count = 1 + (unsigned)(draw >> 60) % 8;
		assert_int_equal(catalog_expiry_groups(fixture->catalog, &groups), 0);
		assert_int_equal(catalog_oldest_of_newest(fixture->catalog, count, &place), 0);
		snprintf(id, sizeof id, "%llu", (unsigned long long)place.id);
		snprintf(sql, sizeof sql,
		         "SELECT id FROM pi_instance WHERE" MAY_EXPIRE
		         " ORDER BY finished_ms DESC, id DESC LIMIT 1 OFFSET %u",
		         count - 1);
		assert_tells(fixture, sql, id);
	}
}

static void old_keys_go_before_the_count_takes_any(void **state)
{
	prepare(*state, "3");
	finishes(*state, "Pay", 2, true);
	idles(*state, 11000);
	finishes(*state, "Bulk", 3, true);
	expires_after(*state, 0);
	assert_tells(*state, IDS, "3,4,5");
	assert_tells(*state, "SELECT process FROM early_expiry", "");
}

static void a_kept_instance_neither_expires_nor_counts(void **state)
{
	struct machine_fixture *fixture = *state;
	prepare(fixture, "2");
	finishes(fixture, "Pay", 4, true);
	assert_int_equal(controls(fixture, 1, CONTROL_KEEP), 0);
	expires_after(fixture, 0);
	assert_tells(fixture, IDS, "1,3,4");
	expires_after(fixture, 11000);
	assert_int_equal(controls(fixture, 1, CONTROL_RELEASE_FILES), ERR_CONFLICT);
	assert_int_equal(controls(fixture, 1, CONTROL_DELETE), ERR_CONFLICT);
	assert_said(fixture, "workflow keep 1 --undo");
	assert_tells(fixture, IDS, "1");
	assert_int_equal(controls(fixture, 1, CONTROL_UNKEEP), 0);
	expires_after(fixture, 0);
	assert_int_equal(controls(fixture, 1, CONTROL_KEEP), ERR_NOT_FOUND);
	assert_said(fixture, "retention");
}

static void descendants_are_kept(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	sets(fixture, "retention", "10s");
	function_answers(fixture, CHILD(1) "," CHILD(2));
	controls(fixture, 3, CONTROL_KEEP);
	controls(fixture, 1, CONTROL_KEEP);
	instance_answers(fixture, 2, CHILD(1));
	assert_tells(fixture, "SELECT keep_id FROM pi_instance ORDER BY id", "1,1,3,1");
	assert_int_equal(controls(fixture, 4, CONTROL_UNKEEP), ERR_CONFLICT);
	assert_said(fixture, "workflow keep 1 --undo");
	for (uint64_t id = 4; id > 0; id--)
		controls(fixture, id, CONTROL_TERMINATE);
	expires_after(fixture, 11000);
	assert_tells(fixture, IDS, "1,2,3,4");
	controls(fixture, 1, CONTROL_UNKEEP);
	expires_after(fixture, 0);
	assert_tells(fixture, IDS, "3");
}

static void the_history_before_a_checkpoint_is_kept(void **state)
{
	const char *first_call = "SELECT count(*) FROM pi_call WHERE ref = 1";
	function_starts(*state);
	sets(*state, "retention", "10s");
	controls(*state, 1, CONTROL_KEEP);
	function_answers(*state, WAIT(1, "go"));
	signals(*state, 1, "go", "null", "1");
	function_answers(*state, "{'op':'restart','args':{}}");
	expires_after(*state, 11000);
	assert_tells(*state, first_call, "1");
	controls(*state, 1, CONTROL_UNKEEP);
	expires_after(*state, 0);
	assert_tells(*state, first_call, "0");
}

static uint64_t start_fails(struct machine_fixture *fixture, bool expires)
{
	asks(fixture, &ENTRY_START(.process = BYTES("Slow"), .args = BYTES("{}"), .expires = expires));
	uint64_t id = fixture->answer.number;
	fails_for_good(fixture, id, 1, assigns(fixture, id, 1), "broken");
	return id;
}

static void a_failed_instance_stays_uncounted_until_it_is_retried_or_deleted(void **state)
{
	struct machine_fixture *fixture = *state;
	prepare(fixture, "2");
	finishes(fixture, "Pay", 2, false);
	for (int i = 0; i < 3; i++)
		start_fails(fixture, false);
	expires_after(fixture, 0);
	assert_tells(fixture, IDS, "1,2,3,4,5");
	start_fails(fixture, true);
	expires_after(fixture, 11000);
	assert_tells(fixture, IDS, "3,4,5");
	assert_int_equal(controls(fixture, 3, CONTROL_DELETE), 0);
	retries(fixture, 4);
	cancels(fixture, 4);
	expires_after(fixture, 11000);
	assert_tells(fixture, IDS, "5");
}

static void retention_counts_from_the_fork(void **state)
{
	struct machine_fixture *fixture = *state;
	prepare(fixture, "2");
	start_fails(fixture, false);
	expires_after(fixture, 11000);
	asks(fixture, &ENTRY_FORK(.instance = 1));
	expires_after(fixture, 9000);
	assert_tells(fixture, IDS, "1,2");
	expires_after(fixture, 2000);
	assert_tells(fixture, IDS, "2");
}

static void failures_from_before_the_upgrade_stay(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_HELD_FAILURES - 1;
	prepare(fixture, "9");
	start_fails(fixture, false);
	expires_after(fixture, 11000);
	start_fails(fixture, false);
	start_fails(fixture, false);
	asks(fixture, &ENTRY_FORK(.instance = 3));
	fixture->version = FEATURE_HELD_FAILURES;
	finishes(fixture, "Pay", 1, false);
	expires_after(fixture, 11000);
	assert_tells(fixture, IDS, "2,4");
}

#define FAIL "{'op':'fail','error':'no'}"
#define COMPLETE "{'op':'return'}"

static void children_follow_their_parent(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	sets(fixture, "retention", "10s");
	function_answers(fixture, CHILD(1) "," CHILD(2) ",{'op':'start','ref':3,'name':'Child','detached':true}");
	instance_answers(fixture, 2, FAIL);
	instance_answers(fixture, 4, FAIL);
	expires_after(fixture, 11000);
	assert_tells(fixture, IDS, "1,2,3,4");
	instance_answers(fixture, 3, COMPLETE);
	function_answers(fixture, FAIL);
	expires_after(fixture, 11000);
	assert_tells(fixture, "SELECT held_by FROM pi_instance ORDER BY id", "1,1,1,4");
	controls(fixture, 1, CONTROL_DELETE);
	expires_after(fixture, 0);
	assert_tells(fixture, IDS, "4");
}

static void a_failure_that_the_parent_has_handled_expires(void **state)
{
	function_starts(*state);
	sets(*state, "retention", "10s");
	function_answers(*state, CHILD(1));
	instance_answers(*state, 2, FAIL);
	function_answers(*state, COMPLETE);
	expires_after(*state, 11000);
	assert_tells(*state, IDS, "");
}

static void a_key_outlasts_the_count(void **state)
{
	struct machine_fixture *fixture = *state;
	prepare(fixture, "1");
	registers(fixture, "workflow Charge(n: Number) -> Number { n }");
	starts_with_key(fixture, "Charge", "{\"n\":1}", "first");
	starts_with_key(fixture, "Charge", "{\"n\":1}", "second");
	finishes(fixture, "Pay", 1, true);
	expires_after(fixture, 0);
	assert_tells(fixture, "SELECT id, key, state FROM remembered_key", "1|first|completed,2|second|completed");
	starts_with_key(fixture, "Charge", "{\"n\":1}", "first");
	assert_true(fixture->answer.number == 1 && fixture->answer.existed && fixture->text.size == 0);
	starts_with_key(fixture, "Charge", "{\"n\":2}", "first");
	assert_said(fixture, "different arguments");
	asks(fixture, &ENTRY_START(.process = BYTES("Pay"), .args = BYTES("{}"), .key = BYTES("first")));
	assert_int_equal(fixture->answer.code, ERR_CONFLICT);
	assert_int_equal(controls(fixture, 2, CONTROL_DELETE), 0);
	assert_tells(fixture, "SELECT id FROM remembered_key", "1");
	expires_after(fixture, 11000);
	starts_with_key(fixture, "Charge", "{\"n\":1}", "first");
	assert_int_equal(fixture->answer.number, 4);
}

static void a_purge_deletes_failures_and_keys_but_nothing_kept(void **state)
{
	struct machine_fixture *fixture = *state;
	prepare(fixture, "1");
	finishes(fixture, "Pay", 3, true);
	for (int i = 0; i < 20; i++)
		start_fails(fixture, false);
	controls(fixture, 5, CONTROL_KEEP);
	expires_after(fixture, 0);
	do {
		asks(fixture, &ENTRY_PURGE());
	} while (fixture->answer.number != 0);
	assert_tells(fixture, IDS, "3,5");
	assert_tells(fixture, "SELECT id FROM remembered_key", "");
}

static void assert_sizes_are_current(struct machine_fixture *fixture)
{
	const struct expiry_group *group;
	assert_int_equal(catalog_expiry_groups(fixture->catalog, &group), 0);
	for (; group != NULL; group = group->hh.next) {
		char sql[256];
		snprintf(sql, sizeof sql, "SELECT count(*) = %d" FROM_GROUPS " AND " EXPIRY_GROUP " = '%.*s'",
		         (int)group->size, SLICE_ARGS(group->name));
		assert_tells(fixture, sql, "1");
	}
}

/* A server that has restarted counts anew, and must delete the same instances as the others. */
static void sizes_follow_every_change(void **state)
{
	static const enum control_action actions[] = {CONTROL_TERMINATE, CONTROL_DELETE, CONTROL_KEEP, CONTROL_UNKEEP};
	struct machine_fixture *fixture = *state;
	prepare(fixture, "3");
	for (unsigned turn = 0; turn < 120; turn++) {
		Log__Entry start = ENTRY_START();
		start.start->process = bytes_of(turn % 3 != 0 ? "Slow" : "Pay");
		start.start->args = BYTES("{}");
		start.start->key = to_bytes((struct slice){to_slice(start.start->process).data, turn % 4});
		start.start->reuse_key = turn % 4 != 0;
		asks(fixture, &start);
		uint64_t id = fixture->answer.number;
		machine_fixture_begin(fixture);
		if (turn % 3 != 0)
			fails_for_good(fixture, id, 1, assigns(fixture, id, 1), "broken");
		if (turn % 5 == 1) {
			retries(fixture, id);
			cancels(fixture, id);
		}
		starts(fixture, "Bulk", "{}");
		Log__Entry control = ENTRY_CONTROL(.instance = id > 7 ? id - turn % 7 : id,
		                                   .action = actions[turn % 11 % 4]);
		machine_fixture_apply(fixture, &control);
		if (turn % 13 == 0)
			expires(fixture);
		machine_fixture_commit(fixture);
		assert_sizes_are_current(fixture);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(instances_without_a_key_erase_no_key),
		MACHINE_TEST(an_older_cluster_has_one_count_and_the_old_error),
		MACHINE_TEST(keys_go_from_the_workflow_that_has_the_most),
		MACHINE_TEST(the_newest_stay_and_no_other_workflow_loses_keys_for_them),
		MACHINE_TEST(the_oldest_of_the_newest_is_found_after_any_changes),
		MACHINE_TEST(old_keys_go_before_the_count_takes_any),
		MACHINE_TEST(a_kept_instance_neither_expires_nor_counts),
		MACHINE_TEST(descendants_are_kept),
		MACHINE_TEST(a_failed_instance_stays_uncounted_until_it_is_retried_or_deleted),
		MACHINE_TEST(retention_counts_from_the_fork),
		MACHINE_TEST(failures_from_before_the_upgrade_stay),
		MACHINE_TEST(children_follow_their_parent),
		MACHINE_TEST(a_failure_that_the_parent_has_handled_expires),
		MACHINE_TEST(a_key_outlasts_the_count),
		MACHINE_TEST(a_purge_deletes_failures_and_keys_but_nothing_kept),
		MACHINE_TEST(the_history_before_a_checkpoint_is_kept),
		cmocka_unit_test_setup_teardown(sizes_follow_every_change, machine_setup, machine_teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
