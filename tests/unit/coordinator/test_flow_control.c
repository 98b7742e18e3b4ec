/* A start displaces others only if a worker accepts its arguments, and a displaced instance does not run again. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "catalog/tables/file_references.h"
#include "code_fixture.h"
#include "job_fixture.h"
#include "records/version.h"
#include "workflow/code/declaration.h"

#include <stdio.h>

#define RETURN "{'op':'return'}"
#define FAIL "{'op':'fail','error':'no'}"
#define REJECT "{'op':'fail','error':'invalid','rejected':true}"
#define CANCELLED "{'op':'cancelled'}"
#define STATES "SELECT id, coalesce(phase, state), args ->> 'n' FROM pi_instance WHERE process <> 'Alert' ORDER BY id"
#define HANDLED "SELECT args ->> 'instance' FROM pi_instance WHERE process = 'Alert' ORDER BY id"
#define DISPLACED "SELECT args ->> 'n' FROM displaced_start ORDER BY seq"
#define HASH "1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f1f"
#define DEBOUNCE ",\"flow\":{\"debounce_ms\":100}"
#define REPLACE ",\"flow\":{\"when_busy\":\"replace\"}"
#define BOTH ",\"flow\":{\"debounce_ms\":100,\"when_busy\":\"replace\"}"

static void declares(struct machine_fixture *fixture, const char *list, const char *rules)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_format(&text, "{\"%s\":[{\"name\":\"Alert\"},{\"name\":\"Main\"%s}]}", list, rules);
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES(DECLARATION_PATH), .text = to_bytes(buffer_slice(&text)));
	asks(fixture, &ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = 1));
	assert_int_equal(fixture->answer.code, 0);
	buffer_finish(&text);
}

static uint64_t starts_main(struct machine_fixture *fixture, int n)
{
	char args[32];
	snprintf(args, sizeof args, "{\"n\":%d}", n);
	return starts(fixture, "Main", args);
}

static void debounces(struct machine_fixture *fixture, const char *args)
{
	asks(fixture, &ENTRY_START(.process = BYTES("Main"), .args = bytes_of(args), .key = BYTES("k"),
	                           .debounce_ms = 100, .debounce_max_ms = 1000));
	assert_int_equal(fixture->answer.code, 0);
}

static void task_fails(struct machine_fixture *fixture, const char *metadata, bool final)
{
	Log__Returned returned = LOG_RETURNED(.ref = 1, .attempt = assigns(fixture, 1, 1), .failed = true,
	                                      .final = final, .value = BYTES("no"), .metadata = bytes_of(metadata));
	results(fixture, 1, &returned, 1);
}

static void a_debounce_goes_back_to_the_newest_arguments_that_are_accepted(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", DEBOUNCE ",\"on_failure\":\"Alert\"");
	for (int n = 1; n <= 4; n++)
		assert_int_equal(starts_main(fixture, n), 1);
	starts_main(fixture, 4);
	assert_tells(fixture, DISPLACED, "1,2,3");
	passes(fixture, 100);
	uint32_t ref = activation_of(fixture, 1)->ref;
	function_answers(fixture, REJECT);
	/* A second answer to that activation says nothing about the arguments that the instance has now. */
	returns(fixture, 1, ref, 1,
	        "{\"token\":\"t\",\"commands\":[{\"op\":\"fail\",\"error\":\"\",\"rejected\":true}]}");
	function_answers(fixture, REJECT);
	assert_tells(fixture, STATES, "1|running|2,2|failed|4,4|failed|3");
	assert_tells(fixture, HANDLED, "2,4");
	assert_tells(fixture, "SELECT detail ->> 'instance' FROM pi_history WHERE kind = 'rejected'", "2,4");
	assert_non_null(strstr(function_journal(fixture), "'args':{'n':2}"));
	function_answers(fixture, WAIT(1, "end"));
	assert_tells(fixture, DISPLACED, "");
}

static void a_debounced_instance_fails_if_it_has_no_other_arguments_or_has_accepted_its_own(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", DEBOUNCE);
	for (int n = 1; n <= 4; n++) {
		starts_main(fixture, n);
		if (n % 2 == 0)
			passes(fixture, 100);
	}
	instance_answers(fixture, 1, FAIL);
	passes(fixture, 0);
	instance_answers(fixture, 2, REJECT);
	instance_answers(fixture, 2, REJECT);
	starts_main(fixture, 5);
	cancels(fixture, starts_main(fixture, 6));
	starts_main(fixture, 7);
	starts_main(fixture, 8);
	passes(fixture, 100);
	cancels(fixture, 5);
	instance_answers(fixture, 5, REJECT);
	assert_tells(fixture, STATES, "1|failed|2,2|failed|3,3|failed|4,4|cancelled|6,5|failed|8");
	assert_tells(fixture, DISPLACED, "");
}

static void displaced_arguments_keep_their_version_and_their_types(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", DEBOUNCE);
	asks(fixture, &ENTRY_START(.process = BYTES("Main"), .args = BYTES("{\"n\":1}"), .args_types = BYTES("[1]")));
	declares(fixture, "workflows", DEBOUNCE ",\"on_failure\":\"Alert\"");
	asks(fixture, &ENTRY_START(.process = BYTES("Main"), .args = BYTES("{\"n\":1}"), .args_types = BYTES("[2]")));
	passes(fixture, 100);
	function_answers(fixture, REJECT);
	assert_tells(fixture,
	             "SELECT id, version, types FROM pi_instance JOIN value_types ON instance = id"
	             " WHERE process <> 'Alert' ORDER BY id",
	             "1|1|[1],2|2|[2]");
}

static void note_hash(void *context, const struct file_reference *reference)
{
	buffer_append_slice(context, reference->hash);
}

static void displaced_arguments_keep_their_files(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", DEBOUNCE);
	starts(fixture, "Main", "{\"n\":{\"$encoded\":{\"name\":\"plain\",\"size\":1,\"sha256\":\"" HASH "\"}}}");
	starts_main(fixture, 2);
	assert_tells(fixture, STATES, "1|delayed|2");
	buffer_clear(&fixture->text);
	assert_int_equal(file_search_run(fixture->reader,
	                                 &(struct file_search){.reference = note_hash, .context = &fixture->text}),
	                 0);
	assert_string_equal(buffer_string(&fixture->text), HASH);
}

static void a_rejected_start_gives_way_to_the_first_one_that_was_skipped_for_it(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", ",\"flow\":{\"when_busy\":\"skip\"}");
	for (int n = 1; n <= 4; n++)
		assert_int_equal(starts_main(fixture, n), 1);
	function_answers(fixture, REJECT);
	function_answers(fixture, REJECT);
	function_answers(fixture, WAIT(1, "end"));
	starts_main(fixture, 5);
	assert_tells(fixture, STATES, "1|running|3,2|failed|1,3|failed|2");
	assert_tells(fixture, DISPLACED, "");
}

static void a_task_goes_back_when_its_arguments_are_rejected_for_good(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "tasks", ",\"settings\":{\"retries\":2}");
	debounces(fixture, "{\"n\":1}");
	debounces(fixture, "{\"n\":2}");
	debounces(fixture, "{\"n\":3}");
	passes(fixture, 100);
	task_fails(fixture, "{\"rejected\":true}", false);
	assert_tells(fixture, STATES, "1|running|3");
	passes(fixture, 60000);
	task_fails(fixture, "{\"rejected\":true}", true);
	assert_tells(fixture, STATES, "1|running|2,2|failed|3");
	assert_tells(fixture, "SELECT state, args FROM pi_call WHERE instance = 1", "ready|{\"n\":2}");
	for (int attempt = 0; attempt < 2; attempt++) {
		task_fails(fixture, "{}", false);
		passes(fixture, 60000);
	}
	assert_tells(fixture, DISPLACED, "");
	assert_tells(fixture, STATES, "1|running|2,2|failed|3");
}

static void an_older_cluster_remembers_no_start(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_START_RULES - 1;
	declares(fixture, "tasks", "");
	debounces(fixture, "{\"n\":1}");
	debounces(fixture, "{\"n\":2}");
	passes(fixture, 100);
	assert_tells(fixture, DISPLACED, "");
	task_fails(fixture, "{\"rejected\":true}", true);
	assert_tells(fixture, STATES, "1|failed|2");
}

static void only_an_accepted_start_replaces_an_instance(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", REPLACE);
	starts_main(fixture, 1);
	function_answers(fixture, WAIT(1, "end"));
	for (int n = 2; n <= 6; n++)
		starts_main(fixture, n);
	instance_answers(fixture, 2, REJECT);
	instance_answers(fixture, 3, REJECT);
	assert_tells(fixture, STATES, "1|running|1,2|failed|2,3|failed|3,4|running|4,5|running|5,6|running|6");
	uint32_t ref = activation_of(fixture, 5)->ref;
	instance_answers(fixture, 5, "{'op':'start','ref':1,'name':'Main','detached':true}");
	instance_answers(fixture, 6, REJECT);
	assert_tells(fixture, STATES, "1|cancelling|1,2|failed|2,3|failed|3,4|cancelled|4,5|queued|5,6|failed|6");
	function_answers(fixture, CANCELLED);
	passes(fixture, 0);
	assert_int_not_equal(activation_of(fixture, 5)->ref, ref);
	instance_answers(fixture, 5, RETURN);
	assert_tells(fixture, STATES, "1|cancelled|1,2|failed|2,3|failed|3,4|cancelled|4,5|completed|5,6|failed|6");
}

static void a_debounced_start_replaces_an_instance_with_the_arguments_that_are_accepted(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", BOTH);
	starts_main(fixture, 1);
	passes(fixture, 100);
	starts_main(fixture, 2);
	starts_main(fixture, 3);
	passes(fixture, 100);
	instance_answers(fixture, 2, REJECT);
	assert_tells(fixture, STATES, "1|running|1,2|running|2,3|failed|3");
	function_answers(fixture, RETURN);
	instance_answers(fixture, 2, RETURN);
	assert_tells(fixture, STATES, "1|completed|1,2|running|2,3|failed|3");
	instance_answers(fixture, 2, RETURN);
	assert_tells(fixture, STATES, "1|completed|1,2|completed|2,3|failed|3");
}

static void assert_stale(struct machine_fixture *fixture, uint64_t id, const char *cause)
{
	Log__Entry commands[] = {ENTRY_RETRY(.instance = id, .force = true), ENTRY_FORK(.instance = id, .force = true)};
	for (size_t i = 0; i < 2; i++) {
		asks(fixture, &commands[i]);
		assert_int_equal(fixture->answer.code, ERR_CONFLICT);
		assert_non_null(strstr(buffer_string(&fixture->text), cause));
	}
}

static void an_instance_does_not_run_again_after_a_later_start(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", REPLACE);
	for (int n = 1; n <= 2; n++)
		instance_answers(fixture, starts_main(fixture, n), FAIL);
	starts_main(fixture, 3);
	assert_stale(fixture, 2, "workflow 3 is newer and has not finished");
	instance_answers(fixture, 3, RETURN);
	asks(fixture, &ENTRY_CONTROL(.instance = 3, .action = CONTROL_DELETE));
	assert_stale(fixture, 1, "workflow 2 has replaced it");
	assert_stale(fixture, 2, "workflow 3 has replaced it");
	declares(fixture, "workflows", ",\"flow\":{\"concurrency\":1}");
	assert_stale(fixture, 1, "workflow 2 has replaced it");
	asks(fixture, &ENTRY_CONTROL(.instance = 1, .action = CONTROL_DELETE));
	assert_tells(fixture, "SELECT instance FROM replaced_instance", "2");
}

static void a_rejected_start_leaves_an_instance_the_newest(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", REPLACE);
	instance_answers(fixture, starts_main(fixture, 1), FAIL);
	instance_answers(fixture, starts_main(fixture, 2), REJECT);
	retries(fixture, 1);
	instance_answers(fixture, 1, RETURN);
	retries(fixture, 2);
	instance_answers(fixture, 2, RETURN);
	assert_tells(fixture, STATES, "1|completed|1,2|completed|2");
	asks(fixture, &ENTRY_FORK(.instance = 1));
	assert_int_equal(fixture->answer.code, ERR_CONFLICT);
}

static void a_fork_counts_as_a_later_start(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", REPLACE);
	instance_answers(fixture, starts_main(fixture, 1), FAIL);
	instance_answers(fixture, starts_main(fixture, 2), REJECT);
	instance_answers(fixture, starts_main(fixture, 3), REJECT);
	asks(fixture, &ENTRY_FORK(.instance = 2));
	instance_answers(fixture, 4, FAIL);
	for (uint64_t id = 1; id <= 3; id++)
		assert_stale(fixture, id, "workflow 4 has replaced it");
	asks(fixture, &ENTRY_FORK(.instance = 4));
	instance_answers(fixture, 5, RETURN);
	assert_tells(fixture, STATES, "1|failed|1,2|failed|2,3|failed|3,4|failed|2,5|completed|2");
}

static void an_instance_from_before_the_rules_obeys_them(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", "");
	for (int n = 1; n <= 3; n++)
		instance_answers(fixture, starts_main(fixture, n), FAIL);
	declares(fixture, "workflows", ",\"flow\":{\"limit_by\":\"m\",\"concurrency\":1}");
	asks(fixture, &ENTRY_RETRY(.instance = 1));
	assert_int_equal(fixture->answer.code, ERR_CONFLICT);
	declares(fixture, "workflows", ",\"flow\":{\"concurrency\":1}");
	retries(fixture, 1);
	retries(fixture, 2);
	assert_tells(fixture, STATES, "1|running|1,2|queued|2,3|failed|3");
	assert_tells(fixture, "SELECT count(queue) FROM pi_instance", "2");
	declares(fixture, "workflows", REPLACE);
	assert_stale(fixture, 3, "before Main had its present flow control");
}

static void a_start_that_a_debounce_has_left_behind_does_not_run_later(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", BOTH);
	starts_main(fixture, 1);
	starts_main(fixture, 2);
	passes(fixture, 100);
	starts_main(fixture, 3);
	function_answers(fixture, REJECT);
	function_answers(fixture, FAIL);
	passes(fixture, 100);
	instance_answers(fixture, 2, RETURN);
	assert_tells(fixture, STATES, "1|failed|1,2|completed|3,3|failed|2");
	assert_stale(fixture, 1, "workflow 2 has replaced it");
	assert_stale(fixture, 3, "workflow 1 has replaced it");
}

/* Makes a debounced start in the way that `by_key` selects, and lets its delay pass. */
static void debounced_run(struct machine_fixture *fixture, bool by_key, const char *args)
{
	if (by_key)
		debounces(fixture, args);
	else
		starts(fixture, "Main", args);
	passes(fixture, 100);
}

static void assert_serial(struct machine_fixture *fixture, bool by_key)
{
	declares(fixture, "workflows", by_key ? "" : DEBOUNCE);
	debounced_run(fixture, by_key, "{\"n\":1}");
	asks(fixture, &ENTRY_CONTROL(.instance = 1, .action = CONTROL_PAUSE));
	debounced_run(fixture, by_key, "{\"n\":2}");
	debounced_run(fixture, by_key, "{\"n\":3}");
	assert_tells(fixture, STATES, "1|paused|1,2|queued|3");
	asks(fixture, &ENTRY_CONTROL(.instance = 1, .action = CONTROL_RESUME));
	function_answers(fixture, FAIL);
	passes(fixture, 0);
	assert_stale(fixture, 1, "could overwrite newer work");
	instance_answers(fixture, 2, FAIL);
	retries(fixture, 2);
	instance_answers(fixture, 2, RETURN);
	assert_tells(fixture, STATES, "1|failed|1,2|completed|3");
	asks(fixture, &ENTRY_CONTROL(.instance = 2, .action = CONTROL_DELETE));
	assert_stale(fixture, 1, "workflow 2 has replaced it");
}

static void the_debounce_of_a_workflow_is_serial(void **state)
{
	assert_serial(*state, false);
}

static void the_debounce_of_a_start_is_serial(void **state)
{
	assert_serial(*state, true);
}

static void a_declared_concurrency_lets_debounced_runs_overlap(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", ",\"flow\":{\"debounce_ms\":100,\"concurrency\":2}");
	for (int n = 1; n <= 3; n++)
		debounced_run(fixture, false, "{\"n\":0}");
	assert_tells(fixture, STATES, "1|running|0,2|running|0,3|queued|0");
	function_answers(fixture, FAIL);
	assert_stale(fixture, 1, "is newer and has not finished");
}

static void a_debounced_start_does_not_overtake_a_retry(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", ",\"flow\":{\"debounce_ms\":100,\"rate\":\"1/1s\"}");
	debounced_run(fixture, false, "{\"n\":1}");
	function_answers(fixture, FAIL);
	retries(fixture, 1);
	asks(fixture, &ENTRY_START(.process = BYTES("Main"), .args = BYTES("{\"n\":2}"), .priority = 5));
	passes(fixture, 100);
	passes(fixture, 1000);
	passes(fixture, 0);
	assert_tells(fixture, STATES, "1|running|1,2|queued|2");
}

#define CHILD(ref, members) "{'op':'start','ref':" #ref ",'name':'Main','args':{'n':" #ref "}" members "}"
#define BY_KEY ",'key':'k','options':{'debounce_ms':100}"
#define DETACHED ",'detached':true"
#define REFUSED "SELECT instance, ref FROM pi_call WHERE state = 'failed' ORDER BY 1, 2"

static void a_run_must_detach_the_next_run_of_its_value(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", DEBOUNCE);
	debounced_run(fixture, false, "{\"n\":0}");
	function_answers(fixture, CHILD(1, "") "," CHILD(2, DETACHED));
	passes(fixture, 100);
	assert_tells(fixture, REFUSED, "1|1");
	assert_tells(fixture, STATES, "1|running|0,2|queued|2");
}

static void a_run_and_its_child_must_detach_the_next_run_of_its_key(void **state)
{
	struct machine_fixture *fixture = *state;
	declares(fixture, "workflows", "");
	debounced_run(fixture, true, "{\"n\":0}");
	function_answers(fixture, CHILD(1, "") "," CHILD(2, BY_KEY));
	instance_answers(fixture, 2, CHILD(1, BY_KEY));
	function_answers(fixture, CHILD(3, BY_KEY DETACHED));
	instance_answers(fixture, 2, CHILD(2, BY_KEY) "," CHILD(3, BY_KEY DETACHED));
	passes(fixture, 100);
	assert_tells(fixture, REFUSED, "1|2,2|1,2|2");
	assert_tells(fixture, STATES, "1|running|0,2|running|1,3|queued|3");
	asks(fixture, &ENTRY_CONTROL(.instance = 1, .action = CONTROL_TERMINATE));
	passes(fixture, 0);
	assert_non_null(activation_of(fixture, 3));
}

static void debounced_runs_of_an_older_cluster_go_on(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_START_RULES;
	declares(fixture, "workflows", DEBOUNCE);
	for (int n = 1; n <= 3; n++)
		debounced_run(fixture, false, "{\"n\":0}");
	function_answers(fixture, FAIL);
	instance_answers(fixture, 2, RETURN);
	retries(fixture, 1);
	assert_tells(fixture, STATES, "1|running|0,2|completed|0,3|running|0");
	function_answers(fixture, FAIL);
	instance_answers(fixture, 3, CHILD(1, ""));
	assert_tells(fixture, "SELECT count(*) FROM replaced_instance", "0");
	fixture->version = 0;
	passes(fixture, 100);
	debounced_run(fixture, false, "{\"n\":5}");
	instance_answers(fixture, 4, RETURN);
	passes(fixture, 0);
	assert_tells(fixture, STATES, "1|failed|0,2|completed|0,3|running|0,4|completed|1,5|queued|5");
}

static void a_run_that_an_older_cluster_has_followed_does_not_run_again(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_START_RULES;
	declares(fixture, "workflows", DEBOUNCE);
	for (int n = 1; n <= 2; n++)
		debounced_run(fixture, false, "{}");
	function_answers(fixture, FAIL);
	instance_answers(fixture, 2, RETURN);
	fixture->version = 0;
	assert_stale(fixture, 1, "workflow 2 has replaced it");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_debounce_goes_back_to_the_newest_arguments_that_are_accepted),
		MACHINE_TEST(a_debounced_instance_fails_if_it_has_no_other_arguments_or_has_accepted_its_own),
		MACHINE_TEST(displaced_arguments_keep_their_version_and_their_types),
		MACHINE_TEST(displaced_arguments_keep_their_files),
		MACHINE_TEST(a_rejected_start_gives_way_to_the_first_one_that_was_skipped_for_it),
		MACHINE_TEST(a_task_goes_back_when_its_arguments_are_rejected_for_good),
		MACHINE_TEST(an_older_cluster_remembers_no_start),
		MACHINE_TEST(only_an_accepted_start_replaces_an_instance),
		MACHINE_TEST(a_debounced_start_replaces_an_instance_with_the_arguments_that_are_accepted),
		MACHINE_TEST(an_instance_does_not_run_again_after_a_later_start),
		MACHINE_TEST(a_rejected_start_leaves_an_instance_the_newest),
		MACHINE_TEST(a_fork_counts_as_a_later_start),
		MACHINE_TEST(an_instance_from_before_the_rules_obeys_them),
		MACHINE_TEST(a_start_that_a_debounce_has_left_behind_does_not_run_later),
		MACHINE_TEST(the_debounce_of_a_workflow_is_serial),
		MACHINE_TEST(the_debounce_of_a_start_is_serial),
		MACHINE_TEST(a_declared_concurrency_lets_debounced_runs_overlap),
		MACHINE_TEST(a_debounced_start_does_not_overtake_a_retry),
		MACHINE_TEST(a_run_must_detach_the_next_run_of_its_value),
		MACHINE_TEST(a_run_and_its_child_must_detach_the_next_run_of_its_key),
		MACHINE_TEST(debounced_runs_of_an_older_cluster_go_on),
		MACHINE_TEST(a_run_that_an_older_cluster_has_followed_does_not_run_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
