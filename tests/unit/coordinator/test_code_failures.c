/* What a workflow function learns about failed and interrupted steps. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "code_fixture.h"

#include "records/version.h"

#define RUN "{'op':'run','ref':1,'name':'charge'}"
#define DETAILS "'details':{'code':402},'caused_by':{'type':'OSError','message':'reset'}"

static void reports(struct machine_fixture *fixture, bool final, const char *metadata)
{
	const Log__Returned returned = LOG_RETURNED(.ref = 1, .attempt = assigns(fixture, 1, 1), .failed = true,
	                                            .final = final, .value = BYTES("declined"),
	                                            .metadata = bytes_of(metadata));
	results(fixture, 1, &returned, 1);
}

static void a_run_that_is_lost_during_a_cancellation_is_repeated_first(void **state)
{
	function_starts(*state);
	function_answers(*state, RUN);
	uint64_t attempt = assigns(*state, 1, 1);
	cancels(*state, 1);
	fails(*state, 1, 1, attempt, "the connection to its worker was lost");
	assert_gets(*state, "");
	completes(*state, 1, 1, "5");
	assert_gets(*state, "1=5 cancel");
	assert_non_null(strstr(function_journal(*state), "'type':'cancel','since':3}"));
}

static void a_cancellation_names_the_steps_that_may_have_taken_effect(void **state)
{
	function_starts(*state);
	function_answers(*state, RUN ",{'op':'call','ref':2,'name':'Step'},{'op':'call','ref':3,'name':'Step'}");
	reports(*state, false, "{}");
	assigns(*state, 1, 2);
	cancels(*state, 1);
	assert_gets(*state, "cancel['charge','Step']");
}

static void a_failed_run_brings_its_details_and_cause(void **state)
{
	function_starts(*state);
	function_answers(*state, "{'op':'run','ref':1,'name':'r','error':'no','retry':false," DETAILS "}");
	assert_non_null(strstr(function_journal(*state), DETAILS));
}

static void a_failed_result_brings_its_details(void **state)
{
	function_starts(*state);
	function_answers(*state, RUN);
	reports(*state, true, "{\"details\":[1]}");
	assert_non_null(strstr(function_journal(*state), "'message':'declined','details':[1]"));
}

static void a_failed_child_brings_its_details_and_cause(void **state)
{
	function_starts(*state);
	function_answers(*state, "{'op':'start','ref':1,'name':'Child'}");
	instance_answers(*state, 2, "{'op':'fail','error':'no','type':'Declined'," DETAILS "}");
	assert_non_null(strstr(function_journal(*state), "'message':'no','type':'Declined'," DETAILS));
}

static void a_child_key_with_other_arguments_fails(void **state)
{
	function_starts(*state);
	function_answers(*state, "{'op':'start','ref':1,'name':'Child','key':'k','args':{'cents':1}},"
	                         "{'op':'start','ref':2,'name':'Child','key':'k','args':{'cents':1.0}},"
	                         "{'op':'start','ref':3,'name':'Child','key':'k','args':{'cents':2}}");
	assert_tells(*state, "SELECT ref FROM pi_call WHERE state = 'failed'", "3");
}

#define QUEUE_WARNINGS "SELECT instance FROM pi_history WHERE kind = 'queue_warning'"

/* Instance 2 has the turn in a queue, and instance 3 waits behind it. */
static void two_share_a_queue(struct machine_fixture *fixture)
{
	Log__Entry start = ENTRY_START();
	start.start->process = BYTES("Main");
	start.start->args = BYTES("{}");
	start.start->queue = BYTES("q");
	function_starts(fixture);
	machine_fixture_apply(fixture, &start);
	machine_fixture_apply(fixture, &start);
}

static void a_queue_that_goes_on_beside_a_child_warns(void **state)
{
	two_share_a_queue(*state);
	instance_answers(*state, 2, "{'op':'start','ref':1,'name':'Child'},{'op':'fail','error':'no'}");
	assert_tells(*state, QUEUE_WARNINGS, "2");
}

static void a_queue_that_goes_on_beside_a_killed_step_warns(void **state)
{
	two_share_a_queue(*state);
	instance_answers(*state, 2, "{'op':'call','ref':1,'name':'Step'}");
	assigns(*state, 2, 1);
	machine_fixture_apply(*state, &ENTRY_CONTROL(.instance = 2, .action = CONTROL_TERMINATE));
	assert_tells(*state, QUEUE_WARNINGS, "2");
}

static void a_detached_child_is_no_reason_for_that_warning(void **state)
{
	two_share_a_queue(*state);
	instance_answers(*state, 2, "{'op':'start','ref':1,'name':'Child','detached':true},{'op':'fail','error':'no'}");
	assert_tells(*state, "SELECT state FROM pi_instance WHERE id = 2", "failed");
	assert_tells(*state, QUEUE_WARNINGS, "");
}

static void an_older_cluster_refuses_details_as_it_did(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_ERROR_DETAILS - 1;
	function_starts(fixture);
	function_answers(fixture, "{'op':'fail','error':'no'," DETAILS "}");
	assert_tells(fixture, "SELECT detail ->> 'message' FROM pi_history WHERE kind = 'blocked'",
	             "a worker's answer is invalid: command 1: unknown member \"details\"");
}

static void a_kept_output_is_only_in_the_journal(void **state)
{
	function_starts(*state);
	function_answers(*state, "{'op':'run','ref':1,'name':'a','output':[7],'kept':true},{'op':'run','ref':2,'name':'"
	                         "b','output':[8]}");
	const char *input = activation_of(*state, 1)->args->data;
	assert_non_null(strstr(input, "\"ref\":1,\"kept\":true}"));
	assert_non_null(strstr(input, "\"ref\":2,\"value\":[8]}"));
	assert_non_null(strstr(function_journal(*state), "'ref':1,'value':[7]"));
}

static void an_older_cluster_refuses_a_kept_output(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_KEPT_OUTPUTS - 1;
	function_starts(fixture);
	function_answers(fixture, "{'op':'run','ref':1,'name':'a','output':[7],'kept':true}");
	assert_tells(fixture, "SELECT detail ->> 'message' FROM pi_history WHERE kind = 'blocked'",
	             "a worker's answer is invalid: command 1: unknown member \"kept\"");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_run_that_is_lost_during_a_cancellation_is_repeated_first),
		MACHINE_TEST(a_cancellation_names_the_steps_that_may_have_taken_effect),
		MACHINE_TEST(a_failed_run_brings_its_details_and_cause),
		MACHINE_TEST(a_failed_result_brings_its_details),
		MACHINE_TEST(a_failed_child_brings_its_details_and_cause),
		MACHINE_TEST(a_child_key_with_other_arguments_fails),
		MACHINE_TEST(a_queue_that_goes_on_beside_a_child_warns),
		MACHINE_TEST(a_queue_that_goes_on_beside_a_killed_step_warns),
		MACHINE_TEST(a_detached_child_is_no_reason_for_that_warning),
		MACHINE_TEST(an_older_cluster_refuses_details_as_it_did),
		MACHINE_TEST(a_kept_output_is_only_in_the_journal),
		MACHINE_TEST(an_older_cluster_refuses_a_kept_output),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
