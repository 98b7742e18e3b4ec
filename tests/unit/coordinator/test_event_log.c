/* The log of events: what counts as had, earlier releases, retention and cost. test_event_model.c has the order of events. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "catalog/statement.h"
#include "catalog/tables/file_references.h"
#include "code_fixture.h"
#include "job_fixture.h"
#include "os/clock.h"
#include "records/version.h"
#include "workflow/code/declaration.h"

#include <stdio.h>
#include <stdlib.h>

#define AWAIT(ref, more) "{'op':'signal','ref':" #ref ",'name':'clusterd:event:e'" more "}"
#define NEW(ref) AWAIT(ref, ",'since_ms':0")
#define OLD(ref) AWAIT(ref, "")
#define FAIL "{'op':'fail','error':'no'}"
#define STATES "SELECT state, value FROM event ORDER BY id"
#define RECEIPTS "SELECT event, instance, ref, role FROM event_receipt ORDER BY 1, 2, 3"
#define HASH "1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f"

constexpr msec HOUR = 3600000;

static const char *emits(struct machine_fixture *fixture, const char *value)
{
	asks(fixture, &ENTRY_EMIT(.name = BYTES("e"), .key = BYTES("null"), .value = bytes_of(value)));
	assert_int_equal(fixture->answer.code, 0);
	return buffer_string(&fixture->text);
}

static void declares(struct machine_fixture *fixture, const char *text)
{
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES(DECLARATION_PATH), .text = bytes_of(text));
	asks(fixture, &ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = 1));
	assert_int_equal(fixture->answer.code, 0);
}

static uint64_t forks(struct machine_fixture *fixture, uint64_t instance, uint32_t from)
{
	asks(fixture, &ENTRY_FORK(.instance = instance, .from_ref = from));
	assert_int_equal(fixture->answer.code, 0);
	return fixture->answer.number;
}

static void ages(struct machine_fixture *fixture)
{
	sets(fixture, "retention", "1h");
	idles(fixture, HOUR + 1);
	for (int i = 0; machine_has_expired(fixture->machine, fixture->now) == 1; i++) {
		assert_in_range(i, 0, 20);
		expires(fixture);
	}
}

static void a_wait_without_a_beginning_counts_from_the_first_one(void **state)
{
	function_starts(*state);
	emits(*state, "1");
	function_answers(*state, OLD(1));
	assert_string_equal(emits(*state, "2"), "{\"started\":0,\"woken\":1}");
	assert_string_equal(emits(*state, "3"), "{\"started\":0,\"woken\":0}");
	assert_gets(*state, "1=2");
	function_answers(*state, NEW(2));
	assert_gets(*state, "2=3");
	assert_tells(*state, "SELECT count(*) FROM signal", "0");
}

static void starting_and_merged_events_count_as_had_but_skipped_ones_do_not(void **state)
{
	declares(*state, "{\"workflows\":[{\"name\":\"Main\",\"on\":[\"e\"],"
	                 "\"flow\":{\"debounce_ms\":100,\"when_busy\":\"skip\"}}]}");
	emits(*state, "1");
	emits(*state, "2");
	passes(*state, 100);
	emits(*state, "3");
	function_answers(*state, NEW(1));
	assert_gets(*state, "1=3");
	assert_tells(*state, RECEIPTS, "1|1|0|started,2|1|0|merged,3|1|0|skipped,3|1|1|received");
}

static void waits_count_from_the_last_merged_start_also_in_a_fork(void **state)
{
	declares(*state, "{\"workflows\":[{\"name\":\"Main\",\"flow\":{\"debounce_ms\":100}}]}");
	starts(*state, "Main", "{}");
	emits(*state, "1");
	starts(*state, "Main", "{}");
	emits(*state, "2");
	passes(*state, 100);
	function_answers(*state, NEW(1));
	assert_gets(*state, "1=2");
	function_answers(*state, "{'op':'return','value':0}");
	uint64_t fork = forks(*state, 1, 0);
	passes(*state, 0);
	instance_answers(*state, fork, NEW(1));
	assert_tells(*state, RECEIPTS, "2|1|1|received,2|2|1|received");
}

static void an_event_keeps_its_place_among_signals_timers_and_the_cancellation(void **state)
{
	function_starts(*state);
	signals(*state, 1, "s", "null", "1");
	emits(*state, "2");
	signals(*state, 1, "s", "null", "3");
	function_answers(*state, NEW(1) "," WAIT(2, "s") ",{'op':'sleep','ref':3,'ms':50}");
	passes(*state, 50);
	emits(*state, "4");
	cancels(*state, 1);
	emits(*state, "5");
	assert_gets(*state, "2=1");
	function_answers(*state, WAIT(4, "s"));
	assert_gets(*state, "1=2");
	function_answers(*state, NEW(5));
	assert_gets(*state, "4=3");
	function_answers(*state, "");
	assert_gets(*state, "3=null 5=4");
	function_answers(*state, NEW(6));
	assert_gets(*state, "cancel");
	function_answers(*state, "{'op':'cancelled'}");
	assert_tells(*state, RECEIPTS, "1|1|1|received,2|1|5|received");
}

static void an_unread_event_returns_once(void **state)
{
	function_starts(*state);
	emits(*state, "1");
	emits(*state, "2");
	function_answers(*state, NEW(1));
	function_answers(*state, NEW(2) ",{'op':'unread','ref':1}");
	assert_gets(*state, "2=1");
	function_answers(*state, "{'op':'unread','ref':1},{'op':'unread','ref':2}," NEW(3));
	assert_gets(*state, "3=2");
	assert_tells(*state, "SELECT count(*) FROM pi_history WHERE kind = 'signal_unhandled'", "1");
}

static void a_fork_of_a_completed_instance_gets_its_events_again(void **state)
{
	function_starts(*state);
	emits(*state, "1");
	function_answers(*state, OLD(1));
	emits(*state, "2");
	emits(*state, "3");
	function_answers(*state, OLD(2));
	function_answers(*state, "{'op':'return'}");
	instance_answers(*state, forks(*state, 1, 0), OLD(1));
	instance_answers(*state, forks(*state, 1, 2), OLD(2));
	assert_tells(*state, "SELECT instance, ref, result FROM pi_call WHERE instance > 1", "2|1|2,3|1|2,3|2|3");
}

static void an_upgrade_loses_no_kept_event_and_changes_no_function_that_has_begun(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_EVENT_LOG - 1;
	function_starts(fixture);
	function_answers(fixture, OLD(1));
	emits(fixture, "1");
	emits(fixture, "2");
	assert_int_equal(starts(fixture, "Main", "{}"), 2);
	assert_tells(fixture, "SELECT (SELECT count(*) FROM event), value FROM signal", "0|2");
	fixture->version = 0;
	passes(fixture, 10);
	emits(fixture, "3");
	instance_answers(fixture, 2, NEW(1));
	assert_null(activation_of(fixture, 2));
	ages(fixture);
	function_answers(fixture, OLD(2));
	assert_gets(fixture, "2=2");
	function_answers(fixture, OLD(3));
	assert_gets(fixture, "3=3");
}

static void an_older_cluster_refuses_a_beginning(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_EVENT_LOG - 1;
	function_starts(fixture);
	function_answers(fixture, NEW(1));
	assert_tells(fixture, "SELECT count(*) FROM pi_call", "0");
}

static void an_expired_event_fails_the_wait_that_would_have_got_it(void **state)
{
	emits(*state, "0");
	function_starts(*state);
	emits(*state, "1");
	emits(*state, "2");
	ages(*state);
	emits(*state, "3");
	assert_tells(*state, STATES, "expired|-,expired|-,stored|3");
	function_answers(*state, AWAIT(1, ",'since_ms':0,'timeout_ms':5"));
	assert_gets(*state, "1=limit");
	assert_non_null(strstr(function_journal(*state), "`since`"));
	assert_tells(*state, "SELECT count(*) FROM timer", "0");
	function_answers(*state, NEW(2));
	assert_gets(*state, "2=3");
	function_answers(*state, FAIL);
	ages(*state);
	assert_tells(*state, STATES, "expired|-,expired|-,expired|-");
	instance_answers(*state, forks(*state, 1, 0), "{'op':'return'}");
	ages(*state);
	ages(*state);
	assert_tells(*state, "SELECT (SELECT count(*) FROM event), count(*) FROM event_receipt", "0|0");
}

static void only_a_running_instance_holds_events_and_only_within_its_limits(void **state)
{
	struct machine_fixture *fixture = *state;
	static char large[1000000];
	memset(large, '1', sizeof large - 1);
	large[0] = large[sizeof large - 2] = '"';
	function_starts(fixture);
	function_answers(fixture, NEW(1));
	emits(fixture, "0");
	for (int i = 0; i < 9; i++)
		emits(fixture, large);
	emits(fixture, "0");
	sets(fixture, "retention_count", "1");
	expires(fixture);
	assert_tells(fixture, "SELECT state, count(*), min(id) FROM event GROUP BY 1",
	             "expired|2|1,held|8|2,stored|1|11");
	function_answers(fixture, FAIL);
	ages(fixture);
	assert_tells(fixture, "SELECT DISTINCT state FROM event", "expired");
	retries(fixture, 1);
	emits(fixture, "1");
	emits(fixture, "2");
	expires(fixture);
	assert_tells(fixture, "SELECT id FROM event WHERE state = 'held'", "12");
}

static void an_event_is_emitted_again_with_its_types(void **state)
{
	struct machine_fixture *fixture = *state;
	asks(fixture, &ENTRY_EMIT(.name = BYTES("e"), .key = BYTES("null"), .value = BYTES("5"),
	                          .types = BYTES("\"duration\"")));
	function_starts(fixture);
	function_answers(fixture, NEW(1));
	asks(fixture, &ENTRY_EMIT(.name = BYTES("other"), .again = 1));
	assert_int_equal(fixture->answer.code, ERR_NOT_FOUND);
	asks(fixture, &ENTRY_EMIT(.name = BYTES("e"), .again = 1));
	assert_non_null(strstr(function_journal(fixture), "'value':5,'types':'duration'"));
}

static void count_reference(void *count, const struct file_reference *reference)
{
	*(int *)count += slice_is(reference->hash, HASH);
}

static int references(struct machine_fixture *fixture)
{
	int count = 0;
	const struct file_search search = {.reference = count_reference, .context = &count};
	assert_int_equal(catalog_file_references(fixture->path, &search, &(struct error){}), 0);
	return count;
}

static void an_event_keeps_its_files_until_it_expires(void **state)
{
	function_starts(*state);
	emits(*state, "{\"name\":\"a\",\"size\":1,\"sha256\":\"" HASH "\"}");
	assert_int_equal(references(*state), 1);
	ages(*state);
	assert_int_equal(references(*state), 0);
}

static void a_failure_handler_gets_the_types_of_the_arguments(void **state)
{
	declares(*state, "{\"workflows\":[{\"name\":\"Alert\"},{\"name\":\"Main\",\"on_failure\":\"Alert\"}]}");
	asks(*state, &ENTRY_START(.process = BYTES("Main"), .args = BYTES("{\"d\":5}"),
	                          .args_types = BYTES("[{\"is\":\"dict\",\"members\":{\"d\":\"duration\"}}]")));
	function_answers(*state, FAIL);
	assert_tells(*state, "SELECT types FROM value_types WHERE instance = 2",
	             "[{\"is\":\"dict\",\"members\":{\"d\":\"duration\"}},{\"is\":\"dict\",\"members\":{\"args\":0}}]");
}

static int count_step(void *count)
{
	++*(uint64_t *)count;
	return 0;
}

/* Returns the steps of SQLite in which a new instance finds one event, and is woken by another. */
static uint64_t cost_of_events(struct machine_fixture *fixture)
{
	uint64_t steps = 0, id = starts(fixture, "Main", "{}");
	int64_t began = clock_us(CLOCK_THREAD_CPUTIME_ID);
	sqlite3_progress_handler(fixture->catalog->database, 1, count_step, &steps);
	emits(fixture, "1");
	instance_answers(fixture, id, AWAIT(1, ",'since_ms':1"));
	instance_answers(fixture, id, NEW(2));
	assert_string_equal(emits(fixture, "2"), "{\"started\":0,\"woken\":1}");
	sqlite3_progress_handler(fixture->catalog->database, 0, nullptr, nullptr);
	print_message("%llu steps, %lld us\n", (unsigned long long)steps,
	              (long long)(clock_us(CLOCK_THREAD_CPUTIME_ID) - began));
	instance_answers(fixture, id, FAIL);
	return steps;
}

/* The copies of a row get the ids that follow `after`. */
static void multiply(struct machine_fixture *fixture, const char *table, const char *id, int after, int count)
{
	char *sql = sqlite3_mprintf(
		"CREATE TEMP TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)"
		" SELECT r.* FROM n, (SELECT * FROM %s ORDER BY %s DESC LIMIT 1) AS r;"
		"UPDATE t SET %s = rowid + %d; INSERT INTO %s SELECT * FROM t; DROP TABLE t",
		count, table, id, id, after, table);
	assert_int_equal(sqlite3_exec(fixture->catalog->database, sql, nullptr, nullptr, nullptr), SQLITE_OK);
	sqlite3_free(sql);
}

/* EVENTS=1000000 measures the same at full size. All events and waits have one name and key. */
static void the_cost_does_not_depend_on_stored_events_and_failed_instances(void **state)
{
	struct machine_fixture *fixture = *state;
	int events = getenv("EVENTS") != nullptr ? (int)strtol(getenv("EVENTS"), nullptr, 10) : 2000;
	function_starts(fixture);
	cost_of_events(fixture);
	machine_fixture_reload(fixture);
	uint64_t alone = cost_of_events(fixture);
	machine_fixture_begin(fixture);
	assert_int_equal(catalog_meta_set_number(fixture->catalog, "last_event", 4 + (uint64_t)events), 0);
	multiply(fixture, "event", "id", 4, events);
	multiply(fixture, "pi_instance", "id", 100, events / 10);
	multiply(fixture, "pi_call_row", "instance", 100, events / 10);
	multiply(fixture, "event_listener", "instance", 100, events / 10);
	multiply(fixture, "event_receipt", "instance", 100, events / 10);
	machine_fixture_commit(fixture);
	machine_fixture_reload(fixture);
	cost_of_events(fixture); /* This prepares the statements again. */
	machine_fixture_reload(fixture);
	assert_in_range(cost_of_events(fixture), 1, alone + alone / 20);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_wait_without_a_beginning_counts_from_the_first_one),
		MACHINE_TEST(starting_and_merged_events_count_as_had_but_skipped_ones_do_not),
		MACHINE_TEST(waits_count_from_the_last_merged_start_also_in_a_fork),
		MACHINE_TEST(an_event_keeps_its_place_among_signals_timers_and_the_cancellation),
		MACHINE_TEST(an_unread_event_returns_once),
		MACHINE_TEST(a_fork_of_a_completed_instance_gets_its_events_again),
		MACHINE_TEST(an_upgrade_loses_no_kept_event_and_changes_no_function_that_has_begun),
		MACHINE_TEST(an_older_cluster_refuses_a_beginning),
		MACHINE_TEST(an_expired_event_fails_the_wait_that_would_have_got_it),
		MACHINE_TEST(only_a_running_instance_holds_events_and_only_within_its_limits),
		MACHINE_TEST(an_event_is_emitted_again_with_its_types),
		MACHINE_TEST(an_event_keeps_its_files_until_it_expires),
		MACHINE_TEST(a_failure_handler_gets_the_types_of_the_arguments),
		cmocka_unit_test_setup_teardown(the_cost_does_not_depend_on_stored_events_and_failed_instances,
	                                        machine_setup, machine_teardown),
	};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
