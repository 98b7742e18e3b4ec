/* The fields of a request that decide whether a personal token may send it. tests/cluster/security/people.sh tries every
 * type of request on real nodes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

/* cmocka needs the headers above. */
#include "node/api/request_checks.h"
#include "queries/request_builder.h"
#include "wire/actions.h"
#include "wire/crypto/credential.h"

#include <cmocka.h>

#define DENIED (-1)
#define PUBLIC 0

/* Returns the job that must be the person's own, PUBLIC or DENIED. */
static long long decide(Clusterd__Wire__Request *request)
{
	static Clusterd__Wire__Caller caller = CLUSTERD__WIRE__CALLER__INIT;
	struct person_claim claim;
	request->caller = &caller;
	if (person_check_request(request, &claim, NULL) != 0)
		return DENIED;
	return claim.names_job ? (long long)claim.job : PUBLIC;
}

static void a_job_is_named_by_its_id(void **state)
{
	(void)state;
	assert_int_equal(decide(REQUEST(start_job, StartJob, .job = unconst("7"), .retry = true)), 7);
	assert_int_equal(decide(REQUEST(start_job, StartJob, .job = unconst("user-alice"), .retry = true)), DENIED);
	assert_int_equal(decide(REQUEST(start_job, StartJob, .job = unconst("7"))), DENIED);
	assert_int_equal(decide(REQUEST(start_job, StartJob, .job = unconst("7"), .retry = true, .latest = true)),
	                 DENIED);
}

static void an_open_request_has_closed_options(void **state)
{
	(void)state;
	Clusterd__Wire__Request *with_part = REQUEST(stop_job, StopJob, .job = 7);
	assert_int_equal(decide(with_part), 7);
	with_part->n_parts = 1;
	assert_int_equal(decide(with_part), DENIED);
	assert_int_equal(decide(REQUEST(members, Members, .backups = true)), DENIED);
	assert_int_equal(
		decide(REQUEST(control_schedule, ControlSchedule, .job = 7, .action = SCHEDULE_ON_WIRE(PAUSE))), 7);
	assert_int_equal(
		decide(REQUEST(control_schedule, ControlSchedule, .job = 7, .action = SCHEDULE_ON_WIRE(RUN_NOW))),
		DENIED);
}

static void a_watch_names_its_instance(void **state)
{
	(void)state;
	Clusterd__Wire__Request *watch = REQUEST(watch, Watch, .instance = 7);
	watch->namespace_name = unconst("user-alice");
	assert_int_equal(decide(watch), PUBLIC);
	watch->watch->instance = 0;
	assert_int_equal(decide(watch), DENIED);
}

static void the_role_has_a_user_and_no_permission(void **state)
{
	(void)state;
	struct token_scope scope = {0};
	assert_int_equal(token_user_parse(TOKEN_ROLE_SUBMIT, SLICE("1000"), &scope, NULL), ERR_INVALID);
	assert_int_equal(token_user_parse(TOKEN_ROLE_SUBMIT, SLICE("first.last"), &scope, NULL), 0);
	assert_string_equal(scope.user, "first.last");
	for (enum request_permission permission = PERMISSION_NONE; permission <= PERMISSION_NODE; permission++)
		assert_false(token_role_allows(TOKEN_ROLE_SUBMIT, permission));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_job_is_named_by_its_id),
		cmocka_unit_test(an_open_request_has_closed_options),
		cmocka_unit_test(a_watch_names_its_instance),
		cmocka_unit_test(the_role_has_a_user_and_no_permission),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
