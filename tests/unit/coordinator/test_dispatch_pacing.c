/* When the dispatcher lets instances of a workflow function begin. The one worker has one slot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "coordinator/dispatcher/dispatch.h"
#include "workflow/code/signature.h"

#define FIRST_ACTIVATION 0x80000001
#define NEW 1000 /* the instance that has not begun */

static struct definition duties[DUTY_COUNT];
static struct dispatch *dispatch;

static void ready(uint64_t instance, uint32_t ref, int32_t priority)
{
	const struct definition *process = &duties[ref >= FIRST_ACTIVATION ? DUTY_ACTIVATION : DUTY_RUN];
	dispatch_ready(dispatch, 0, (struct call_id){instance, ref, 1}, process,
	               (struct ready_options){.priority = priority});
}

/* The instance whose call is handed out next, or 0. */
static uint64_t next(msec now)
{
	struct assignment assignment;
	return dispatch_next(dispatch, now, &assignment) ? assignment.call.instance : 0;
}

/* Instance 1 takes the slot. */
static int setup(void **state)
{
	(void)state;
	for (int duty = 0; duty < DUTY_COUNT; duty++)
		duties[duty] = (struct definition){.name = SLICE("Child"), .duty = (enum duty)duty};
	dispatch = dispatch_create();
	struct place *place = dispatch_place_add(dispatch, PLACE_WORKER, 0, NULL, NULL, NULL);
	dispatch_place_offer(dispatch, place, &(struct offer){SLICE("Child"), SLICE(OFFER_OF_WORKFLOW "}")}, 1, 1);
	ready(1, 1, 0);
	return next(0) == 1 ? 0 : -1;
}

static int teardown(void **state)
{
	(void)state;
	dispatch_destroy(dispatch);
	return 0;
}

static void hold_new_instance(void)
{
	for (uint64_t instance = 2; instance < 2 + 64; instance++)
		ready(instance, 1, 0);
	ready(NEW, FIRST_ACTIVATION, 0);
	assert_int_equal(next(0), 0);
}

static void an_instance_begins_when_the_backlog_shrinks(void **state)
{
	(void)state;
	hold_new_instance();
	dispatch_close(dispatch, (struct call_id){1, 1, 1});
	assert_int_equal(next(1), 2);
	assert_int_equal(next(1), NEW);
}

static void slow_runs_hold_it_back_for_five_seconds(void **state)
{
	(void)state;
	hold_new_instance();
	assert_int_equal(dispatch_next_start(dispatch), 5000);
	assert_int_equal(next(4999), 0);
	assert_int_equal(next(5000), NEW);
	assert_int_equal(dispatch_next_start(dispatch), MSEC_NEVER);
}

static void begun_and_urgent_instances_pass(void **state)
{
	(void)state;
	hold_new_instance();
	ready(500, FIRST_ACTIVATION + 1, 0);
	assert_int_equal(next(0), 500);
	ready(NEW + 1, FIRST_ACTIVATION, 1);
	assert_int_equal(next(0), NEW + 1);
	assert_int_equal(next(0), 0);
}

static uint64_t tenant_of(void *context, uint64_t instance, uint32_t ref)
{
	(void)context;
	(void)ref;
	return instance > NEW ? 2 : 1;
}

static void the_backlog_of_one_tenant_holds_back_only_that_tenant(void **state)
{
	(void)state;
	dispatch_set_source(dispatch, (struct dispatch_source){.tenant = tenant_of});
	hold_new_instance();
	ready(NEW + 1, FIRST_ACTIVATION, 0);
	assert_int_equal(next(0), NEW + 1);
	assert_int_equal(next(0), 0);
	assert_int_equal(next(5000), NEW);
}

static void one_tenant_does_not_fill_a_worker_with_first_activations(void **state)
{
	(void)state;
	dispatch_set_source(dispatch, (struct dispatch_source){.tenant = tenant_of});
	for (uint64_t instance = 101; instance <= 200; instance++)
		ready(instance, FIRST_ACTIVATION, 0);
	for (uint64_t instance = 101; instance <= 116; instance++)
		assert_int_equal(next(0), instance);
	assert_int_equal(next(0), 0);
	ready(NEW + 1, FIRST_ACTIVATION, 0);
	assert_int_equal(next(0), NEW + 1);
	ready(500, FIRST_ACTIVATION + 1, 0);
	assert_int_equal(next(0), 500);
	dispatch_close(dispatch, (struct call_id){101, FIRST_ACTIVATION, 1});
	assert_int_equal(next(0), 117);
	assert_int_equal(next(0), 0);
}

static void many_runs_of_one_instance_hold_nothing_back(void **state)
{
	(void)state;
	for (uint32_t ref = 2; ref < 200; ref++)
		ready(1, ref, 0);
	ready(NEW, FIRST_ACTIVATION, 0);
	assert_int_equal(next(0), NEW);
}

static bool queues_runs(uint64_t instance, int32_t priority, msec now)
{
	struct assignment assignment;
	ready(instance, FIRST_ACTIVATION, priority);
	assert_true(dispatch_next(dispatch, now, &assignment));
	assert_int_equal(assignment.call.instance, instance);
	return assignment.queue_runs;
}

static void free_slots_are_left_to_urgent_and_old_calls(void **state)
{
	(void)state;
	static const struct definition of_other_workers = {.name = {"Other", 5}};
	dispatch_ready(dispatch, 0, (struct call_id){3, 1, 1}, &of_other_workers,
	               (struct ready_options){.priority = 9});
	assert_false(queues_runs(NEW, 0, 0));
	ready(2, 1, 1);
	assert_true(queues_runs(NEW + 1, 0, 0));
	assert_false(queues_runs(NEW + 2, 1, 4999));
	assert_true(queues_runs(NEW + 3, 1, 5000));
	assert_false(queues_runs(NEW + 4, 2, 5000));
	dispatch_withdraw(dispatch, 2, 1);
	assert_true(queues_runs(NEW + 5, 1, 5000)); /* The last activation has not been answered. */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_instance_begins_when_the_backlog_shrinks),
		TEST(slow_runs_hold_it_back_for_five_seconds),
		TEST(begun_and_urgent_instances_pass),
		TEST(free_slots_are_left_to_urgent_and_old_calls),
		TEST(the_backlog_of_one_tenant_holds_back_only_that_tenant),
		TEST(one_tenant_does_not_fill_a_worker_with_first_activations),
		TEST(many_runs_of_one_instance_hold_nothing_back),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
