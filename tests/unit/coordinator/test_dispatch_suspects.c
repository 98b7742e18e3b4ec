/* The dispatcher keeps the calls of a crashed worker apart. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "coordinator/dispatcher/dispatch.h"

static struct dispatch *dispatch;
static struct definition step;

static int setup(void **state)
{
	(void)state;
	dispatch = dispatch_create();
	step = (struct definition){.name = SLICE("Step")};
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	dispatch_destroy(dispatch);
	return 0;
}

static struct place *worker(uint32_t credit)
{
	struct place *place = dispatch_place_add(dispatch, PLACE_WORKER, 0, NULL, NULL, NULL);
	dispatch_place_offer(dispatch, place, &(struct offer){step.name, SLICE("")}, 1, credit);
	return place;
}

static struct call_id call(uint64_t instance)
{
	return (struct call_id){instance, 1, 1};
}

static void ready(uint64_t instance, enum company company)
{
	dispatch_ready(dispatch, 0, call(instance), &step, (struct ready_options){.company = company});
}

/* The instances whose calls start now, as the digits of one number. */
static uint64_t started(void)
{
	struct assignment assignment;
	uint64_t digits = 0;
	while (dispatch_next(dispatch, 0, &assignment))
		digits = digits * 10 + assignment.call.instance;
	return digits;
}

static void a_worker_runs_one_suspect_beside_its_other_calls(void **state)
{
	(void)state;
	worker(4);
	for (uint64_t instance = 1; instance <= 3; instance++)
		ready(instance, COMPANY_NO_SUSPECT);
	ready(4, COMPANY_ANY);
	assert_int_equal(started(), 14);
	ready(5, COMPANY_ANY);
	assert_int_equal(started(), 5);
	worker(4);
	assert_int_equal(started(), 2);
	dispatch_close(dispatch, call(1));
	assert_int_equal(started(), 3);
}

static void a_call_that_must_run_alone_reserves_one_worker(void **state)
{
	(void)state;
	const struct place *first = worker(4);
	ready(1, COMPANY_ANY);
	ready(2, COMPANY_NONE);
	ready(3, COMPANY_ANY);
	ready(4, COMPANY_NO_SUSPECT);
	assert_int_equal(started(), 1);
	dispatch_close(dispatch, call(1));
	assert_int_equal(started(), 2);
	worker(4);
	assert_int_equal(started(), 34);
	assert_int_equal(dispatch_place_running(first), 1);
}

static void a_reservation_ends_with_its_call(void **state)
{
	(void)state;
	worker(4);
	ready(1, COMPANY_ANY);
	ready(2, COMPANY_NONE);
	ready(3, COMPANY_ANY);
	assert_int_equal(started(), 1);
	dispatch_withdraw(dispatch, 2, 1);
	assert_int_equal(started(), 3);
}

static void a_suspect_outlasts_its_worker(void **state)
{
	(void)state;
	struct call_id lost;
	struct place *place = worker(4);
	ready(1, COMPANY_ANY);
	ready(2, COMPANY_NONE);
	assert_int_equal(started(), 1);
	while (dispatch_place_remove(dispatch, place, &lost))
		assert_int_equal(lost.instance, 1);
	assert_int_equal(started(), 0);
	assert_true(slice_equal(dispatch_unserved(dispatch), step.name));
	worker(4);
	assert_int_equal(started(), 2);
}

static void limits_apply_to_suspects(void **state)
{
	(void)state;
	step.settings.concurrency = 1;
	worker(4);
	worker(4);
	ready(1, COMPANY_NO_SUSPECT);
	ready(2, COMPANY_NONE);
	assert_int_equal(started(), 1);
	dispatch_close(dispatch, call(1));
	assert_int_equal(started(), 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_worker_runs_one_suspect_beside_its_other_calls),
		TEST(a_call_that_must_run_alone_reserves_one_worker),
		TEST(a_reservation_ends_with_its_call),
		TEST(a_suspect_outlasts_its_worker),
		TEST(limits_apply_to_suspects),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
