#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "coordinator/dispatcher/dispatch.h"

#include "base/memory.h"

#include <stdio.h>

/* Definitions are made by hand: the dispatcher looks at names, signatures and settings only. */

struct fixture {
	struct dispatch *dispatch;
	struct definition alpha, beta, pooled, offered;
	struct command_word word;
	struct place_site one, other; /* of places that outlive a test */
};

static int setup(void **state)
{
	struct fixture *fixture = mem_zero(sizeof *fixture);
	struct definition *const all[] = {&fixture->alpha, &fixture->beta, &fixture->pooled, &fixture->offered};
	static const char *const names[] = {"Alpha", "Beta", "Pooled", "Offered"};
	fixture->dispatch = dispatch_create();
	for (size_t i = 0; i < 4; i++) {
		all[i]->name = slice_of(names[i]);
		all[i]->signature = SLICE("(x: N) -> N");
		all[i]->settings.timeout = 10000;
	}
	fixture->alpha.settings.exec = fixture->beta.settings.exec = &fixture->word;
	fixture->alpha.settings.exec_count = fixture->beta.settings.exec_count = 1;
	fixture->pooled.settings.pool = &fixture->word;
	fixture->pooled.settings.pool_count = 1;
	*state = fixture;
	return 0;
}

static int teardown(void **state)
{
	struct fixture *fixture = *state;
	dispatch_destroy(fixture->dispatch);
	mem_free(fixture);
	return 0;
}

static struct call_id call(uint64_t instance)
{
	return (struct call_id){instance, 1, 65537};
}

static void ready(struct fixture *fixture, msec now, uint64_t instance, const struct definition *process)
{
	dispatch_ready(fixture->dispatch, now, call(instance), process, (struct ready_options){0});
}

/* The instance whose call is handed out next; 0: none. */
static uint64_t next(struct fixture *fixture, msec now)
{
	struct assignment assignment;
	return dispatch_next(fixture->dispatch, now, &assignment) ? assignment.call.instance : 0;
}

static struct place *worker(struct fixture *fixture, const char *process, const char *signature, uint32_t credit)
{
	struct place *place = dispatch_place_add(fixture->dispatch, PLACE_WORKER, 0, NULL, NULL, NULL);
	struct offer offer = {slice_of(process), slice_of(signature)};
	dispatch_place_offer(fixture->dispatch, place, &offer, 1, credit);
	return place;
}

static bool expired(struct fixture *fixture, msec now, uint64_t *ret_instance, enum expiry *ret_expiry)
{
	struct call_id id;
	const struct definition *process;
	if (!dispatch_expired(fixture->dispatch, now, &id, ret_expiry, &process))
		return false;
	*ret_instance = id.instance;
	return true;
}

/* --- who gets what ------------------------------------------------------------------------------------------------- */

static void calls_are_handed_out_in_order_as_far_as_credit_goes(void **state)
{
	struct fixture *fixture = *state;
	struct place *place = dispatch_place_add(fixture->dispatch, PLACE_EXEC, 2, NULL, NULL, NULL);
	for (uint64_t i = 1; i <= 4; i++)
		ready(fixture, 0, i, &fixture->alpha);
	assert_int_equal(next(fixture, 0), 1);
	assert_int_equal(next(fixture, 0), 2);
	assert_int_equal(next(fixture, 0), 0);
	assert_int_equal(dispatch_waiting(fixture->dispatch), 2);
	assert_int_equal(dispatch_running(fixture->dispatch), 2);
	assert_ptr_equal(dispatch_close(fixture->dispatch, call(2)), place);
	assert_int_equal(next(fixture, 0), 3);
	assert_int_equal(next(fixture, 0), 0);
}

static void definitions_take_turns(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 100, NULL, NULL, NULL);
	for (uint64_t i = 1; i <= 3; i++)
		ready(fixture, 0, i, &fixture->alpha);
	for (uint64_t i = 11; i <= 13; i++)
		ready(fixture, 0, i, &fixture->beta);
	static const uint64_t expected[] = {1, 11, 2, 12, 3, 13, 0};
	for (size_t i = 0; i < 7; i++)
		assert_int_equal(next(fixture, 0), expected[i]);
}

static void definition_that_nobody_serves_holds_up_no_other(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 100, NULL, NULL, NULL);
	ready(fixture, 0, 1, &fixture->offered);
	ready(fixture, 0, 2, &fixture->alpha);
	assert_int_equal(next(fixture, 0), 2);
	assert_int_equal(next(fixture, 0), 0);
	assert_true(slice_is(dispatch_unserved(fixture->dispatch), "Offered"));
	worker(fixture, "Offered", "", 1);
	assert_int_equal(dispatch_unserved(fixture->dispatch).size, 0);
	assert_int_equal(next(fixture, 0), 1);
}

static void place_with_the_most_room_is_chosen(void **state)
{
	struct fixture *fixture = *state;
	struct assignment assignment;
	struct place *small = worker(fixture, "Offered", "", 2);
	struct place *large = worker(fixture, "Offered", "", 3);
	for (uint64_t i = 1; i <= 5; i++)
		ready(fixture, 0, i, &fixture->offered);
	while (dispatch_next(fixture->dispatch, 0, &assignment))
		assert_true(assignment.place == (assignment.call.instance == 1 ? large : assignment.place));
	assert_int_equal(dispatch_place_running(small), 2);
	assert_int_equal(dispatch_place_running(large), 3);
}

static void pool_serves_its_own_definition_only(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_POOL, 1, NULL, &fixture->pooled, NULL);
	ready(fixture, 0, 1, &fixture->alpha);
	ready(fixture, 0, 2, &fixture->pooled);
	assert_int_equal(next(fixture, 0), 2);
	assert_int_equal(next(fixture, 0), 0);
}

static void tag_with_an_exclamation_mark_keeps_calls_from_nodes_that_have_it(void **state)
{
	struct fixture *fixture = *state;
	static struct slice tags[] = {{"old", 3}, {"old=1", 5}};
	static struct slice unwanted = {"!old", 4};
	fixture->one.tags = tags;
	fixture->one.tag_count = 2;
	fixture->alpha.settings.on = &unwanted;
	fixture->alpha.settings.on_count = 1;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1, NULL, NULL, &fixture->one);
	ready(fixture, 0, 1, &fixture->alpha);
	assert_int_equal(next(fixture, 0), 0);
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1, NULL, NULL, &fixture->other);
	assert_int_equal(next(fixture, 0), 1);
}

static void sandboxes_and_images_avoid_nodes_that_cannot_run_them(void **state)
{
	struct fixture *fixture = *state;
	const struct slice tags[] = {SLICE(TAG_NO_IMAGES), SLICE(TAG_NO_SANDBOX)};
	fixture->one.tags = fixture->other.tags = tags;
	fixture->one.tag_count = 2;
	fixture->other.tag_count = 1;
	fixture->alpha.settings.isolation.sandbox = fixture->beta.settings.isolation.sandbox = SANDBOX_ON;
	fixture->alpha.settings.isolation.image.name = SLICE("app:1");
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 2, NULL, NULL, &fixture->one);
	ready(fixture, 0, 1, &fixture->alpha);
	ready(fixture, 0, 2, &fixture->beta);
	assert_int_equal(next(fixture, 0), 0);
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 2, NULL, NULL, &fixture->other);
	assert_int_equal(next(fixture, 0), 2);
	assert_int_equal(next(fixture, 0), 0);
	static struct place_site able;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 2, NULL, NULL, &able);
	assert_int_equal(next(fixture, 0), 1);
}

static void worker_serves_by_name_and_by_signature_where_it_gives_one(void **state)
{
	struct fixture *fixture = *state;
	worker(fixture, "Offered", "(x: Other) -> N", 1);
	ready(fixture, 0, 1, &fixture->offered);
	assert_int_equal(next(fixture, 0), 0);
	worker(fixture, "Offered", "(x: N) -> N", 1);
	assert_int_equal(next(fixture, 0), 1);
}

static void worker_gets_no_calls_that_nodes_have_a_command_for(void **state)
{
	struct fixture *fixture = *state;
	worker(fixture, "Alpha", "", 1);
	worker(fixture, "Pooled", "", 1);
	ready(fixture, 0, 1, &fixture->alpha);
	ready(fixture, 0, 2, &fixture->pooled);
	assert_int_equal(next(fixture, 0), 0);
}

static void new_offer_replaces_the_old_one(void **state)
{
	struct fixture *fixture = *state;
	struct place *place = worker(fixture, "Beta", "", 1);
	ready(fixture, 0, 1, &fixture->offered);
	assert_int_equal(next(fixture, 0), 0);
	dispatch_place_offer(fixture->dispatch, place, &(struct offer){SLICE("Offered"), SLICE("")}, 1, 1);
	assert_int_equal(next(fixture, 0), 1);
	ready(fixture, 0, 2, &fixture->beta);
	dispatch_close(fixture->dispatch, call(1));
	assert_int_equal(next(fixture, 0), 0);
}

static void larger_credit_lets_more_run_and_a_smaller_one_takes_nothing_back(void **state)
{
	struct fixture *fixture = *state;
	struct place *place = worker(fixture, "Offered", "", 1);
	struct offer offer = {SLICE("Offered"), SLICE("")};
	for (uint64_t i = 1; i <= 4; i++)
		ready(fixture, 0, i, &fixture->offered);
	assert_int_equal(next(fixture, 0), 1);
	dispatch_place_offer(fixture->dispatch, place, &offer, 1, 3);
	assert_int_equal(next(fixture, 0), 2);
	assert_int_equal(next(fixture, 0), 3);
	dispatch_place_offer(fixture->dispatch, place, &offer, 1, 1);
	dispatch_close(fixture->dispatch, call(1));
	assert_int_equal(next(fixture, 0), 0);
	dispatch_close(fixture->dispatch, call(2));
	dispatch_close(fixture->dispatch, call(3));
	assert_int_equal(next(fixture, 0), 4);
}

static struct place *place_of_next(struct fixture *fixture)
{
	struct assignment assignment;
	return dispatch_next(fixture->dispatch, 0, &assignment) ? assignment.place : NULL;
}

static void call_that_has_failed_goes_to_another_node_also_when_that_has_more_to_do(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 9, NULL, NULL, &fixture->one);
	struct place *place = dispatch_place_add(fixture->dispatch, PLACE_EXEC, 2, NULL, NULL, &fixture->other);
	dispatch_adopt(fixture->dispatch, 0, call(1), &fixture->alpha, place, 0);
	dispatch_ready(fixture->dispatch, 0, call(2), &fixture->alpha, (struct ready_options){.before = &fixture->one});
	assert_ptr_equal(place_of_next(fixture), place);
}

static void call_that_has_failed_once_waits_for_no_other_node(void **state)
{
	struct fixture *fixture = *state;
	struct place *here = dispatch_place_add(fixture->dispatch, PLACE_EXEC, 9, NULL, NULL, &fixture->one);
	struct place *place = dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1, NULL, NULL, &fixture->other);
	dispatch_adopt(fixture->dispatch, 0, call(1), &fixture->alpha, place, 0);
	dispatch_ready(fixture->dispatch, 0, call(2), &fixture->alpha, (struct ready_options){.before = &fixture->one});
	assert_ptr_equal(place_of_next(fixture), here);
}

static void node_where_calls_fail_one_after_another_comes_last(void **state)
{
	struct fixture *fixture = *state;
	struct place *here = dispatch_place_add(fixture->dispatch, PLACE_EXEC, 9, NULL, NULL, &fixture->one);
	for (uint64_t i = 1; i <= 3; i++) {
		dispatch_adopt(fixture->dispatch, 0, call(i), &fixture->alpha, here, 0);
		dispatch_reported(fixture->dispatch, call(i), true);
		dispatch_close(fixture->dispatch, call(i));
	}
	struct place *place = dispatch_place_add(fixture->dispatch, PLACE_EXEC, 3, NULL, NULL, &fixture->other);
	for (uint64_t i = 11; i <= 15; i++)
		ready(fixture, 0, i, &fixture->alpha);
	for (int i = 0; i < 3; i++)
		assert_ptr_equal(place_of_next(fixture), place);
	assert_ptr_equal(place_of_next(fixture), here);
	dispatch_reported(fixture->dispatch, call(14), false);
	assert_int_equal(fixture->one.failures, 0);
}

static void call_that_has_failed_waits_for_another_node_and_holds_up_no_other(void **state)
{
	struct fixture *fixture = *state;
	fixture->one.failures = 3;
	struct place *here = dispatch_place_add(fixture->dispatch, PLACE_EXEC, 9, NULL, NULL, &fixture->one);
	struct place *place = dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1, NULL, NULL, &fixture->other);
	dispatch_adopt(fixture->dispatch, 0, call(1), &fixture->alpha, place, 0);
	dispatch_ready(fixture->dispatch, 0, call(2), &fixture->alpha, (struct ready_options){.before = &fixture->one});
	ready(fixture, 0, 3, &fixture->alpha);
	assert_int_equal(next(fixture, 0), 3);
	assert_int_equal(next(fixture, 0), 0);
	dispatch_close(fixture->dispatch, call(1));
	assert_ptr_equal(place_of_next(fixture), place);
	dispatch_ready(fixture->dispatch, 0, call(4), &fixture->alpha, (struct ready_options){.before = &fixture->one});
	assert_int_equal(next(fixture, 0), 0);
	dispatch_place_credit(fixture->dispatch, place, 0); /* it will take none */
	assert_ptr_equal(place_of_next(fixture), here);
}

/* --- coming and going ---------------------------------------------------------------------------------------------- */

static void call_that_is_known_is_not_taken_twice(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 10, NULL, NULL, NULL);
	ready(fixture, 0, 1, &fixture->alpha);
	ready(fixture, 0, 1, &fixture->alpha);
	assert_int_equal(next(fixture, 0), 1);
	ready(fixture, 0, 1, &fixture->alpha);
	assert_int_equal(next(fixture, 0), 0);
}

static void calls_of_a_place_that_is_gone_are_given_one_by_one(void **state)
{
	struct fixture *fixture = *state;
	struct place *place = worker(fixture, "Offered", "", 2);
	struct call_id id;
	for (uint64_t i = 1; i <= 3; i++)
		ready(fixture, 0, i, &fixture->offered);
	assert_int_equal(next(fixture, 0), 1);
	assert_int_equal(next(fixture, 0), 2);
	uint64_t seen = 0;
	while (dispatch_place_remove(fixture->dispatch, place, &id))
		seen += id.instance;
	assert_int_equal(seen, 3);
	assert_int_equal(dispatch_running(fixture->dispatch), 0);
	assert_int_equal(next(fixture, 0), 0);
	assert_true(slice_is(dispatch_unserved(fixture->dispatch), "Offered"));
	worker(fixture, "Offered", "", 1);
	assert_int_equal(next(fixture, 0), 3);
}

static void close_of_another_attempt_does_nothing(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1, NULL, NULL, NULL);
	ready(fixture, 0, 1, &fixture->alpha);
	assert_int_equal(next(fixture, 0), 1);
	struct call_id other = {1, 1, 65536};
	assert_null(dispatch_close(fixture->dispatch, other));
	assert_null(dispatch_where(fixture->dispatch, other));
	assert_non_null(dispatch_where(fixture->dispatch, call(1)));
	assert_int_equal(dispatch_running(fixture->dispatch), 1);
}

static void withdrawn_call_is_not_handed_out(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1, NULL, NULL, NULL);
	ready(fixture, 0, 1, &fixture->alpha);
	ready(fixture, 0, 2, &fixture->alpha);
	dispatch_withdraw(fixture->dispatch, 1, 1);
	assert_int_equal(next(fixture, 0), 2);
	dispatch_withdraw(fixture->dispatch, 2, 1); /* it runs: that is for dispatch_close */
	assert_int_equal(dispatch_running(fixture->dispatch), 1);
	dispatch_withdraw(fixture->dispatch, 9, 1);
}

static void last_call_withdrawn_leaves_an_order_that_still_works(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1, NULL, NULL, NULL);
	ready(fixture, 0, 1, &fixture->alpha);
	ready(fixture, 0, 2, &fixture->beta);
	dispatch_withdraw(fixture->dispatch, 1, 1);
	assert_int_equal(next(fixture, 0), 2);
	ready(fixture, 0, 3, &fixture->alpha);
	assert_int_equal(next(fixture, 0), 0); /* blocked for want of credit */
	dispatch_withdraw(fixture->dispatch, 3, 1);
	dispatch_close(fixture->dispatch, call(2));
	assert_int_equal(next(fixture, 0), 0);
	ready(fixture, 0, 4, &fixture->alpha);
	assert_int_equal(next(fixture, 0), 4);
}

/* --- deadlines ----------------------------------------------------------------------------------------------------- */

static void call_that_is_not_started_in_time_expires_while_it_waits(void **state)
{
	struct fixture *fixture = *state;
	uint64_t instance;
	enum expiry expiry;
	fixture->offered.settings.start_timeout = 500;
	assert_true(dispatch_deadline(fixture->dispatch) == MSEC_NEVER);
	ready(fixture, 100, 1, &fixture->offered);
	assert_int_equal(dispatch_deadline(fixture->dispatch), 600);
	assert_false(expired(fixture, 599, &instance, &expiry));
	assert_true(expired(fixture, 600, &instance, &expiry));
	assert_int_equal(expiry, EXPIRY_START);
	assert_false(expired(fixture, 600, &instance, &expiry)); /* said once */
}

static void started_call_expires_at_its_timeout(void **state)
{
	struct fixture *fixture = *state;
	uint64_t instance;
	enum expiry expiry;
	fixture->alpha.settings.start_timeout = 500;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1, NULL, NULL, NULL);
	ready(fixture, 0, 1, &fixture->alpha);
	assert_int_equal(next(fixture, 400), 1);
	assert_int_equal(dispatch_deadline(fixture->dispatch), 10400);
	assert_true(expired(fixture, 10400, &instance, &expiry));
	assert_int_equal(instance, 1);
	assert_int_equal(expiry, EXPIRY_FINISH);
	assert_non_null(dispatch_where(fixture->dispatch, call(1))); /* it keeps its place until it is closed */
}

static void heartbeats_put_off_one_deadline_and_not_the_other(void **state)
{
	struct fixture *fixture = *state;
	uint64_t instance;
	enum expiry expiry;
	fixture->pooled.settings.heartbeat = 4000;
	dispatch_place_add(fixture->dispatch, PLACE_POOL, 2, NULL, &fixture->pooled, NULL);
	ready(fixture, 0, 1, &fixture->pooled);
	ready(fixture, 0, 2, &fixture->pooled);
	next(fixture, 0);
	next(fixture, 0);
	dispatch_heartbeat(fixture->dispatch, 3000, call(1));
	assert_true(expired(fixture, 4000, &instance, &expiry));
	assert_int_equal(instance, 2);
	assert_int_equal(expiry, EXPIRY_HEARTBEAT);
	dispatch_heartbeat(fixture->dispatch, 4500, call(2)); /* too late */
	assert_int_equal(dispatch_deadline(fixture->dispatch), 7000);
	dispatch_heartbeat(fixture->dispatch, 6999, call(1));
	assert_int_equal(dispatch_deadline(fixture->dispatch), 10000);
	assert_true(expired(fixture, 10000, &instance, &expiry));
	assert_int_equal(expiry, EXPIRY_FINISH);
}

static void heartbeat_is_not_expected_of_a_child_that_cannot_send_one(void **state)
{
	struct fixture *fixture = *state;
	fixture->alpha.settings.heartbeat = 4000;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1, NULL, NULL, NULL);
	ready(fixture, 0, 1, &fixture->alpha);
	next(fixture, 0);
	assert_int_equal(dispatch_deadline(fixture->dispatch), 10000);
}

static void call_that_has_reported_has_no_deadline(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1, NULL, NULL, NULL);
	ready(fixture, 0, 1, &fixture->alpha);
	next(fixture, 0);
	dispatch_reported(fixture->dispatch, call(1), false);
	assert_true(dispatch_deadline(fixture->dispatch) == MSEC_NEVER);
	assert_int_equal(dispatch_running(fixture->dispatch), 1);
}

static void deadlines_come_in_order_whatever_the_order_they_were_made_in(void **state)
{
	struct fixture *fixture = *state;
	uint64_t instance = 0;
	enum expiry expiry;
	msec last = 0;
	fixture->offered.settings.start_timeout = 1;
	for (uint64_t i = 0; i < 200; i++)
		ready(fixture, (msec)(i * 7919 % 200), i + 1, &fixture->offered);
	for (uint64_t i = 0; i < 200; i += 3)
		dispatch_withdraw(fixture->dispatch, i + 1, 1);
	while (dispatch_deadline(fixture->dispatch) != MSEC_NEVER) {
		msec deadline = dispatch_deadline(fixture->dispatch);
		assert_true(deadline >= last);
		assert_true(expired(fixture, deadline, &instance, &expiry));
		assert_int_equal((msec)((instance - 1) * 7919 % 200) + 1, deadline);
		last = deadline;
	}
	assert_int_equal(dispatch_waiting(fixture->dispatch), 200 - 67);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

/* --- fairness, priorities and limits ------------------------------------------------------------------------------- */

static void ready_many(struct fixture *fixture, uint64_t instance, uint32_t count, const struct definition *process,
                       int32_t priority)
{
	for (uint32_t ref = 1; ref <= count; ref++)
		dispatch_ready(fixture->dispatch, 0, (struct call_id){instance, ref, 65537}, process,
		               (struct ready_options){.priority = priority});
}

/* The instances, each a digit, of all calls that can be dispatched now. */
static void assert_order(struct fixture *fixture, msec now, const char *expected)
{
	char order[32] = "";
	uint64_t instance;
	for (size_t i = 0; i + 1 < sizeof order && (instance = next(fixture, now)) != 0; i++)
		order[i] = (char)('0' + instance);
	assert_string_equal(order, expected);
}

static void instances_take_turns(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 100, NULL, NULL, NULL);
	ready_many(fixture, 1, 5, &fixture->alpha, 0);
	ready_many(fixture, 2, 2, &fixture->alpha, 0);
	ready_many(fixture, 3, 1, &fixture->alpha, 0);
	assert_order(fixture, 0, "12312111");
}

static void higher_priority_goes_first_across_processes(void **state)
{
	struct fixture *fixture = *state;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 100, NULL, NULL, NULL);
	ready_many(fixture, 1, 2, &fixture->alpha, -1);
	ready_many(fixture, 2, 2, &fixture->alpha, 0);
	ready_many(fixture, 3, 3, &fixture->beta, 5);
	ready_many(fixture, 4, 1, &fixture->alpha, 9);
	assert_order(fixture, 0, "43332211");
}

static void concurrency_covers_all_places_and_versions(void **state)
{
	struct fixture *fixture = *state;
	fixture->alpha.settings.concurrency = 2;
	fixture->beta = fixture->alpha; /* another version */
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 100, NULL, NULL, &fixture->one);
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 100, NULL, NULL, &fixture->other);
	ready_many(fixture, 1, 1, &fixture->alpha, 0);
	ready_many(fixture, 2, 3, &fixture->beta, 0);
	assert_order(fixture, 0, "12");
	assert_int_equal(dispatch_obstacle(fixture->dispatch, 0, 2, 2), OBSTACLE_CONCURRENCY);
	assert_int_equal(dispatch_next_start(fixture->dispatch), MSEC_NEVER);
	dispatch_close(fixture->dispatch, call(1));
	assert_order(fixture, 0, "2");
}

static void rate_is_a_sliding_window(void **state)
{
	struct fixture *fixture = *state;
	fixture->alpha.settings.rate_count = 3;
	fixture->alpha.settings.rate_period = 1000;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 1000, NULL, NULL, NULL);
	ready_many(fixture, 1, 1, &fixture->alpha, 0);
	assert_order(fixture, 0, "1");
	ready_many(fixture, 2, 100, &fixture->alpha, 0);
	for (msec second = 0; second < 20000; second += 1000) {
		assert_order(fixture, second + 600, "22");
		assert_order(fixture, second + 999, "");
		assert_int_equal(dispatch_obstacle(fixture->dispatch, second + 999, 2, 100), OBSTACLE_RATE);
		assert_int_equal(dispatch_next_start(fixture->dispatch), second + 1000);
		assert_order(fixture, second + 1000, "2");
	}
}

static void limited_process_waits_until_the_leader_has_recovered(void **state)
{
	struct fixture *fixture = *state;
	fixture->alpha.settings.concurrency = 2;
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 100, NULL, NULL, NULL);
	dispatch_set_recovering(fixture->dispatch, true);
	ready_many(fixture, 1, 3, &fixture->alpha, 0);
	ready_many(fixture, 2, 1, &fixture->beta, 0);
	assert_order(fixture, 0, "2");
	struct dispatch_share *share = dispatch_reserve(fixture->dispatch, call(9), &fixture->alpha);
	dispatch_set_recovering(fixture->dispatch, false);
	assert_order(fixture, 0, "1");
	dispatch_unreserve(fixture->dispatch, share);
	assert_order(fixture, 0, "1");
}

/* `beta` is the newest version of Alpha. Instances 1 to 3 have one tenant, and every later instance its own. */
static const struct definition *newest(void *context, const struct definition *process)
{
	struct fixture *fixture = context;
	return slice_equal(fixture->beta.name, process->name) ? &fixture->beta : process;
}

static struct slice tenant_of(void *context, uint64_t instance, uint32_t ref)
{
	static char text[40];
	(void)context;
	(void)ref;
	snprintf(text, sizeof text, "{\"tenant\":%s%u}", instance == 2 ? "0.1e" : "",
	         instance <= 3 ? 1 : (unsigned)instance);
	return slice_of(text);
}

static struct fixture *with_tenants(void **state, uint32_t credit)
{
	struct fixture *fixture = *state;
	dispatch_set_source(fixture->dispatch,
	                    (struct dispatch_source){.limits = newest, .arguments = tenant_of, .context = fixture});
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, credit, NULL, NULL, NULL);
	return fixture;
}

static void values_take_turns_whatever_their_number_of_instances(void **state)
{
	struct fixture *fixture = with_tenants(state, 100);
	fixture->alpha.settings.limit_by = SLICE("tenant");
	for (uint64_t instance = 1; instance <= 4; instance++)
		ready_many(fixture, instance, 2, &fixture->alpha, 0);
	assert_order(fixture, 0, "14243123");
}

static void add_calls(void *total, const void *group, size_t calls)
{
	(void)group;
	*(size_t *)total += calls;
}

static void scaling_counts_what_each_value_may_start(void **state)
{
	struct fixture *fixture = with_tenants(state, 100);
	size_t total = 0;
	fixture->alpha.settings.limit_by = SLICE("tenant");
	fixture->alpha.settings.concurrency = 1;
	for (uint64_t instance = 1; instance <= 5; instance++)
		dispatch_ready(fixture->dispatch, 0, call(instance), &fixture->alpha, (struct ready_options){.group = fixture});
	dispatch_backlogs(fixture->dispatch, add_calls, &total);
	assert_int_equal(total, 3);
}

static void each_value_has_its_own_limits(void **state)
{
	struct fixture *fixture = with_tenants(state, 100);
	fixture->alpha.settings.limit_by = SLICE("tenant");
	fixture->alpha.settings.concurrency = 1;
	fixture->alpha.settings.rate_count = 1;
	fixture->alpha.settings.rate_period = 1000;
	for (uint64_t instance = 1; instance <= 5; instance++)
		ready(fixture, 0, instance, &fixture->alpha);
	assert_order(fixture, 0, "145");
	assert_int_equal(dispatch_obstacle(fixture->dispatch, 0, 2, 1), OBSTACLE_CONCURRENCY);
	dispatch_close(fixture->dispatch, call(1));
	dispatch_close(fixture->dispatch, call(4));
	ready(fixture, 0, 4, &fixture->alpha); /* its value was idle in between */
	assert_order(fixture, 999, "");
	assert_int_equal(dispatch_next_start(fixture->dispatch), 1000);
	assert_order(fixture, 1000, "24");
}

static void new_limits_apply_to_calls_of_the_old_version(void **state)
{
	struct fixture *fixture = with_tenants(state, 100);
	fixture->alpha.settings.concurrency = 1;
	for (uint64_t instance = 1; instance <= 5; instance++)
		ready(fixture, 0, instance, &fixture->alpha);
	assert_order(fixture, 0, "1");
	fixture->beta = fixture->alpha;
	fixture->beta.settings.limit_by = SLICE("tenant");
	dispatch_review_limits(fixture->dispatch);
	assert_order(fixture, 0, "45");
	dispatch_close(fixture->dispatch, call(1));
	assert_order(fixture, 0, "2");
}

static void paused_call_neither_starts_nor_times_out(void **state)
{
	struct fixture *fixture = *state;
	fixture->alpha.settings.start_timeout = 50;
	ready(fixture, 0, 1, &fixture->alpha);
	dispatch_pause(fixture->dispatch, 10, 1, 1, true);
	dispatch_place_add(fixture->dispatch, PLACE_EXEC, 100, NULL, NULL, NULL);
	assert_order(fixture, 100, "");
	assert_int_equal(dispatch_deadline(fixture->dispatch), MSEC_NEVER);
	dispatch_pause(fixture->dispatch, 200, 1, 1, false);
	assert_int_equal(dispatch_deadline(fixture->dispatch), 250);
	assert_order(fixture, 200, "1");
}

static void retry_goes_to_a_worker_on_another_node_while_that_has_room(void **state)
{
	struct fixture *fixture = *state;
	struct place *near = worker(fixture, "Offered", "", 9);
	struct place *far = worker(fixture, "Offered", "", 1);
	dispatch_place_locate(near, &fixture->one);
	dispatch_place_locate(far, &fixture->other);
	for (uint64_t instance = 1; instance <= 2; instance++) {
		dispatch_ready(fixture->dispatch, 0, call(instance), &fixture->offered,
		               (struct ready_options){.before = &fixture->one});
		assert_int_equal(next(fixture, 0), instance);
		assert_ptr_equal(dispatch_where(fixture->dispatch, call(instance)), instance == 1 ? far : near);
	}
}

static void drained_node_gets_only_what_no_other_accepts(void **state)
{
	struct fixture *fixture = *state;
	struct dispatch *dispatch = fixture->dispatch;
	fixture->one.drained = true;
	struct place *drained = dispatch_place_add(dispatch, PLACE_POOL, 9, NULL, &fixture->pooled, &fixture->one);
	struct place *other = dispatch_place_add(dispatch, PLACE_POOL, 1, NULL, &fixture->pooled, &fixture->other);
	ready(fixture, 0, 1, &fixture->pooled);
	ready(fixture, 0, 2, &fixture->pooled);
	assert_int_equal(next(fixture, 0), 1);
	assert_ptr_equal(dispatch_where(dispatch, call(1)), other);
	assert_int_equal(next(fixture, 0), 0); /* a busy node is waited for */
	fixture->other.drained = true;
	dispatch_place_review(dispatch, other);
	assert_int_equal(next(fixture, 0), 2);
	assert_ptr_equal(dispatch_where(dispatch, call(2)), drained);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(drained_node_gets_only_what_no_other_accepts, setup, teardown),
		TEST(retry_goes_to_a_worker_on_another_node_while_that_has_room),
		TEST(calls_are_handed_out_in_order_as_far_as_credit_goes),
		TEST(definitions_take_turns),
		TEST(instances_take_turns),
		TEST(higher_priority_goes_first_across_processes),
		TEST(concurrency_covers_all_places_and_versions),
		TEST(rate_is_a_sliding_window),
		TEST(limited_process_waits_until_the_leader_has_recovered),
		TEST(values_take_turns_whatever_their_number_of_instances),
		TEST(scaling_counts_what_each_value_may_start),
		TEST(each_value_has_its_own_limits),
		TEST(new_limits_apply_to_calls_of_the_old_version),
		TEST(paused_call_neither_starts_nor_times_out),
		TEST(definition_that_nobody_serves_holds_up_no_other),
		TEST(place_with_the_most_room_is_chosen),
		TEST(pool_serves_its_own_definition_only),
		TEST(tag_with_an_exclamation_mark_keeps_calls_from_nodes_that_have_it),
		TEST(sandboxes_and_images_avoid_nodes_that_cannot_run_them),
		TEST(worker_serves_by_name_and_by_signature_where_it_gives_one),
		TEST(worker_gets_no_calls_that_nodes_have_a_command_for),
		TEST(new_offer_replaces_the_old_one),
		TEST(larger_credit_lets_more_run_and_a_smaller_one_takes_nothing_back),
		TEST(call_that_has_failed_goes_to_another_node_also_when_that_has_more_to_do),
		TEST(call_that_has_failed_once_waits_for_no_other_node),
		TEST(node_where_calls_fail_one_after_another_comes_last),
		TEST(call_that_has_failed_waits_for_another_node_and_holds_up_no_other),
		TEST(call_that_is_known_is_not_taken_twice),
		TEST(calls_of_a_place_that_is_gone_are_given_one_by_one),
		TEST(close_of_another_attempt_does_nothing),
		TEST(withdrawn_call_is_not_handed_out),
		TEST(last_call_withdrawn_leaves_an_order_that_still_works),
		TEST(call_that_is_not_started_in_time_expires_while_it_waits),
		TEST(started_call_expires_at_its_timeout),
		TEST(heartbeats_put_off_one_deadline_and_not_the_other),
		TEST(heartbeat_is_not_expected_of_a_child_that_cannot_send_one),
		TEST(call_that_has_reported_has_no_deadline),
		TEST(deadlines_come_in_order_whatever_the_order_they_were_made_in),
	};
	return cmocka_run_group_tests_name("dispatch", tests, NULL, NULL);
}
