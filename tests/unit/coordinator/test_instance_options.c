/* Labels, deadlines, the limits of queues, and the counts behind the charts. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "code_fixture.h"
#include "job_fixture.h"

#include <stdio.h>

#define FLOWS                                       \
	"process Step() -> () { retries = 0 }\n"    \
	"process Release() -> () { retries = 0 }\n" \
	"workflow Plain() -> () { Step() }\n"       \
	"workflow Guarded() -> () { (signal(\"go\") as ()) finally Release() }\n"

#define MINUTE ((msec)60000)
#define LABELS "SELECT instance, name, value FROM instance_label"
#define OUTCOMES "SELECT state, error FROM pi_instance"
#define BEGUN "SELECT group_concat(id, ' ') FROM (SELECT id FROM pi_instance WHERE state = 'running' AND phase IS NULL)"
#define assert_said(fixture, part) assert_non_null(strstr(buffer_string(&(fixture)->text), part))

struct options {
	const char *workflow, *key, *queue, *labels;
	msec at, delay, deadline;
};

static struct slice or_empty(const char *text)
{
	return slice_of(text != NULL ? text : "");
}

static uint64_t starts_with(struct machine_fixture *fixture, struct options options)
{
	asks(fixture,
	     &ENTRY_START(.process = bytes_of(options.workflow != NULL ? options.workflow : "Plain"),
	                  .args = BYTES("{}"), .key = to_bytes(or_empty(options.key)),
	                  .queue = to_bytes(or_empty(options.queue)), .labels = to_bytes(or_empty(options.labels)),
	                  .at_ms = options.at, .delay_ms = options.delay, .deadline_ms = options.deadline));
	assert_int_equal(fixture->answer.code, 0);
	return fixture->answer.number;
}

static struct machine_fixture *with_flows(void **state)
{
	registers(*state, FLOWS);
	return *state;
}

static void breaks(struct machine_fixture *fixture, uint64_t instance)
{
	fails_for_good(fixture, instance, 1, assigns(fixture, instance, 1), "broken");
}

/* --- labels --- */

static void options_go_with_their_instance(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	for (uint64_t id = 1; id <= 3; id++)
		starts_with(fixture, (struct options){.labels = "{\"a\":\"\\u00e9\"}", .deadline = MINUTE});
	cancels(fixture, 1);
	cancels(fixture, 2);
	asks(fixture, &ENTRY_CONTROL(.instance = 1, .action = CONTROL_DELETE));
	assert_tells(fixture, LABELS, "2|a|é,3|a|é");
	sets(fixture, "retention", "1s");
	passes(fixture, 2000);
	expires(fixture);
	assert_tells(fixture, LABELS, "3|a|é");
	assert_tells(fixture, "SELECT instance FROM instance_deadline UNION ALL SELECT instance FROM timer", "3,3");
}

static void a_repeated_start_warns_of_other_labels_and_deadlines(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	starts_with(fixture, (struct options){.key = "k", .labels = "{\"a\":\"1\",\"b\":\"2\"}", .deadline = MINUTE});
	starts_with(fixture, (struct options){.key = "k", .labels = "{\"b\":\"2\"}", .deadline = MINUTE});
	assert_string_equal(buffer_string(&fixture->text), "");
	starts_with(fixture, (struct options){.key = "k", .labels = "{\"b\":\"3\"}"});
	assert_said(fixture, "with a different label");
	starts_with(fixture, (struct options){.key = "k", .deadline = 5});
	assert_said(fixture, "with a different deadline");
}

static void a_function_labels_itself_and_its_children(void **state)
{
	struct machine_fixture *fixture = *state;
	function_starts(fixture);
	function_answers(fixture, "{'op':'label','name':'a','value':'1'},{'op':'label','name':'b','value':'1'},"
	                          "{'op':'label','name':'a','value':''},{'op':'label','name':'a','value':''},"
	                          "{'op':'label','name':'b','value':null},"
	                          "{'op':'start','ref':1,'name':'Child','labels':{'c':'3'},'deadline_ms':50},"
	                          "{'op':'start','ref':2,'name':'Child','labels':{'c':3}}");
	assert_tells(fixture, LABELS, "1|a|,2|c|3");
	assert_tells(fixture, "SELECT count(*) FROM pi_history WHERE kind = 'labeled'", "4");
	assert_gets(fixture, "2=error");
	passes(fixture, 50);
	instance_answers(fixture, 2, "");
	instance_answers(fixture, 2, "{'op':'cancelled'}");
	assert_tells(fixture, "SELECT error FROM pi_call WHERE ref = 1", "deadline exceeded");
}

static void one_label_too_many_fails_the_function(void **state)
{
	struct machine_fixture *fixture = *state;
	struct buffer commands = BUFFER_EMPTY;
	function_starts(fixture);
	for (int i = 0; i < 32; i++)
		buffer_format(&commands, "{'op':'label','name':'n%d','value':'v'},", i);
	buffer_append_string(&commands, "{'op':'label','name':'n0','value':'w'},{'op':'label','name':'x','value':'v'}");
	function_answers(fixture, buffer_string(&commands));
	buffer_finish(&commands);
	assert_tells(fixture, OUTCOMES, "failed|limit: an instance can have at most 32 labels");
	assert_tells(fixture, "SELECT count(*), max(value) FROM instance_label", "32|w");
}

/* --- deadlines --- */

static void a_deadline_cancels_a_paused_instance_and_lets_it_clean_up(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	starts_with(fixture, (struct options){.workflow = "Guarded", .delay = 500, .deadline = 1000});
	passes(fixture, 1400);
	asks(fixture, &ENTRY_CONTROL(.instance = 1, .action = CONTROL_PAUSE));
	assert_tells(fixture, OUTCOMES, "paused|-");
	passes(fixture, 100);
	assert_tells(fixture, "SELECT state, phase FROM pi_instance", "running|cancelling");
	completes(fixture, 1, 2, "null");
	assert_tells(fixture, OUTCOMES, "cancelled|deadline exceeded");
	assert_tells(fixture, "SELECT sum(failed), sum(cancelled) FROM workflow_activity", "1|0");
}

static void a_deadline_counts_the_queue_and_starts_again_with_a_retry(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	starts_with(fixture, (struct options){.queue = "q", .deadline = 1000});
	starts_with(fixture, (struct options){.queue = "q", .deadline = 500});
	passes(fixture, 600);
	breaks(fixture, 1);
	assert_tells(fixture, "SELECT count(*) FROM timer", "0");
	retries(fixture, 1);
	passes(fixture, 900);
	assert_tells(fixture, OUTCOMES, "running|-,cancelled|deadline exceeded");
	passes(fixture, 100);
	assert_tells(fixture, OUTCOMES, "cancelled|deadline exceeded,cancelled|deadline exceeded");
}

static void a_clock_correction_moves_only_the_deadlines_that_were_set_too_late(void **state)
{
	const msec day = 24 * 60 * MINUTE;
	struct machine_fixture *fixture = with_flows(state);
	starts_with(fixture, (struct options){.deadline = 10 * day});
	msec right = fixture->now;
	passes(fixture, 5 * day);
	starts_with(fixture, (struct options){.deadline = day});
	machine_fixture_apply(fixture, &ENTRY_CORRECT_CLOCK(.time_ms = right + 9));
	assert_tells(fixture,
	             "SELECT (t.due_ms - started_ms + 1000) / 86400000, t.due_ms = d.due_ms FROM timer AS t"
	             " JOIN instance_deadline AS d USING (instance) JOIN pi_instance ON id = instance ORDER BY id",
	             "10|1,1|1");
}

static void corrects(struct machine_fixture *fixture, msec time)
{
	machine_fixture_apply(fixture, &ENTRY_CORRECT_CLOCK(.time_ms = time));
}

static void a_clock_correction_keeps_the_date_of_a_start(void **state)
{
	const msec day = 24 * 60 * MINUTE;
	struct machine_fixture *fixture = with_flows(state);
	msec right = fixture->now;
	passes(fixture, 5 * day);
	starts_with(fixture, (struct options){.at = right + 7 * day, .deadline = day});
	starts_with(fixture, (struct options){.delay = 2 * day});
	corrects(fixture, right);
	assert_int_equal(machine_time(fixture->machine), right);
	passes(fixture, 7 * day - MINUTE);
	assert_tells(fixture, BEGUN, "2");
	passes(fixture, 2 * MINUTE);
	assert_tells(fixture, BEGUN, "1 2");
	assert_tells(fixture, "SELECT d.due_ms - i.due_ms FROM instance_deadline AS d, pi_instance AS i WHERE id = 1",
	             "86400000");
	passes(fixture, day);
	assert_tells(fixture, OUTCOMES, "cancelled|deadline exceeded,running|-");
	idles(fixture, 8 * day);
	expires(fixture);
	assert_tells(fixture, "SELECT count(*) FROM instance_date", "0");
}

static void a_clock_correction_keeps_the_date_of_a_sleep(void **state)
{
	const msec day = 24 * 60 * MINUTE;
	struct machine_fixture *fixture = *state;
	char commands[160];
	passes(fixture, day);
	msec right = fixture->now;
	passes(fixture, 5 * day);
	function_starts(fixture);
	snprintf(commands, sizeof commands, "{'op':'sleep','ref':1,'until_ms':%lld},{'op':'sleep','ref':2,'ms':%lld}",
	         (long long)right + 7 * day, 2LL * day);
	function_answers(fixture, commands);
	corrects(fixture, right);
	passes(fixture, 7 * day - MINUTE);
	assert_tells(fixture, "SELECT ref FROM pi_call WHERE kind = 'sleep' AND returned_ms IS NULL", "1");
	passes(fixture, 2 * MINUTE);
	assert_tells(fixture, "SELECT count(*) FROM pi_call WHERE kind = 'sleep' AND returned_ms IS NULL", "0");
}

/* --- queues --- */

static int limits(struct machine_fixture *fixture, const char *pattern, uint32_t concurrency)
{
	asks(fixture, &ENTRY_QUEUE_LIMIT(.pattern = bytes_of(pattern), .concurrency = concurrency));
	return fixture->answer.code;
}

static void fills(struct machine_fixture *fixture, const char *queue, int count)
{
	for (int i = 0; i < count; i++)
		starts_with(fixture, (struct options){.queue = queue});
}

static void a_queue_runs_its_first_instances(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	limits(fixture, "q", 2);
	fills(fixture, "q", 5);
	assert_tells(fixture, BEGUN, "1 2");
	cancels(fixture, 3);
	breaks(fixture, 2);
	retries(fixture, 2);
	passes(fixture, 1);
	assert_tells(fixture, BEGUN, "1 4");
	completes(fixture, 1, 1, "null");
	completes(fixture, 4, 1, "null");
	passes(fixture, 1);
	assert_tells(fixture, BEGUN, "2 5");
}

static void the_name_wins_and_then_the_longest_prefix(void **state)
{
	static const struct {
		const char *queue, *begun;
	} cases[] = {{"a/b", "1"}, {"a/bc", "4"}, {"a/", "2"}, {"a/c", "2"}, {"a/bz", "3"}, {"b", "5"}, {"a", "5"}};
	struct machine_fixture *fixture = with_flows(state);
	char sql[200];
	limits(fixture, "a/b", 1);
	limits(fixture, "a/*", 2);
	limits(fixture, "a/b*", 3);
	limits(fixture, "a/bc*", 4);
	limits(fixture, "*", 5);
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		fills(fixture, cases[i].queue, 6);
		snprintf(sql, sizeof sql, "SELECT count(*) FROM pi_instance WHERE queue = '%s' AND phase IS NULL",
		         cases[i].queue);
		assert_tells(fixture, sql, cases[i].begun);
	}
}

static void a_changed_limit_applies_to_those_that_wait(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	fills(fixture, "a/1", 4);
	fills(fixture, "a/2", 2);
	fills(fixture, "b", 2);
	limits(fixture, "a/*", 4);
	fixture->now++;
	limits(fixture, "a/*", 3); /* Instance 4 loses its turn, and the others get a second timer. */
	passes(fixture, 1);
	assert_tells(fixture, BEGUN, "1 2 3 5 6 7");
	assert_tells(fixture, "SELECT count(*) FROM pi_history WHERE kind = 'begin'", "6");
	assert_int_equal(limits(fixture, "a/*", 0), 0);
	assert_int_equal(limits(fixture, "a/*", 0), ERR_NOT_FOUND);
	cancels(fixture, 1);
	cancels(fixture, 3);
	passes(fixture, 1);
	assert_tells(fixture, BEGUN, "2 5 6 7");
	cancels(fixture, 2);
	passes(fixture, 1);
	assert_tells(fixture, BEGUN, "4 5 6 7");
}

/* --- activity --- */

#define ACTIVITY "SELECT started, retried, completed, failed, longest_ms / 60000 FROM workflow_activity"

static void a_retry_or_a_deletion_does_not_erase_a_failure(void **state)
{
	struct machine_fixture *fixture = with_flows(state);
	fixture->now += MINUTE - fixture->now % MINUTE;
	breaks(fixture, starts_with(fixture, (struct options){0}));
	passes(fixture, 2 * MINUTE);
	retries(fixture, 1);
	completes(fixture, 1, 1, "null");
	asks(fixture, &ENTRY_CONTROL(.instance = 1, .action = CONTROL_DELETE));
	assert_tells(fixture, ACTIVITY, "1|0|0|1|0,0|1|1|0|2");
	passes(fixture, 7 * 24 * 60 * MINUTE - MINUTE);
	starts_with(fixture, (struct options){0});
	assert_tells(fixture, ACTIVITY, "0|1|1|0|2,1|0|0|0|0");
}

static void an_older_version_counts_nothing(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_ACTIVITY - 1;
	registers(fixture, FLOWS);
	breaks(fixture, starts(fixture, "Plain", "{}"));
	assert_tells(fixture, "SELECT count(*) FROM workflow_activity", "0");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(options_go_with_their_instance),
		MACHINE_TEST(a_repeated_start_warns_of_other_labels_and_deadlines),
		MACHINE_TEST(a_function_labels_itself_and_its_children),
		MACHINE_TEST(one_label_too_many_fails_the_function),
		MACHINE_TEST(a_deadline_cancels_a_paused_instance_and_lets_it_clean_up),
		MACHINE_TEST(a_deadline_counts_the_queue_and_starts_again_with_a_retry),
		MACHINE_TEST(a_clock_correction_moves_only_the_deadlines_that_were_set_too_late),
		MACHINE_TEST(a_clock_correction_keeps_the_date_of_a_start),
		MACHINE_TEST(a_clock_correction_keeps_the_date_of_a_sleep),
		MACHINE_TEST(a_queue_runs_its_first_instances),
		MACHINE_TEST(the_name_wins_and_then_the_longest_prefix),
		MACHINE_TEST(a_changed_limit_applies_to_those_that_wait),
		MACHINE_TEST(a_retry_or_a_deletion_does_not_erase_a_failure),
		MACHINE_TEST(an_older_version_counts_nothing),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
