#include "fake_node.h"

#include "client/clusterd.h"

#include <malloc.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

/* A node where nobody else contends: whoever asks for the lock has it, and hears of the end of its key together with the answer to who
 * ended it, as from a node that leads. */

#define TURNS_MAX 5000 /* of up to 2 ms */
#define LEASE 7
#define TOKEN 4711 /* of each key of the fake */

static struct fake node;
static struct clusterd_client *client;
static struct clusterd_contender *contender;
static struct clusterd_error error;
static uint32_t listed, watched; /* streams that wait for an answer; 0: none */
static bool keeps_the_list;      /* it is answered when the test says so */
static bool ends_leases;         /* who keeps one alive hears that it has ended */
static bool deletes_keys;        /* as soon as somebody watches */
static int held, lost;
static int granted, kept; /* leases */
static int deleted;       /* keys, by who had them */

static void tell_queue(void)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Keys keys = CLUSTERD__WIRE__KEYS__INIT;
	Clusterd__Wire__Key key = CLUSTERD__WIRE__KEY__INIT;
	Clusterd__Wire__Key *list[] = {&key};
	key.key = node.key;
	key.version = key.created = TOKEN;
	keys.keys = list;
	keys.n_keys = 1;
	keys.version = TOKEN;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_KEYS;
	response.keys = &keys;
	fake_respond(&node, listed, &response, 0);
	listed = 0;
}

static void tell_lease(uint32_t stream, int code)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Lease lease = CLUSTERD__WIRE__LEASE__INIT;
	lease.id = LEASE;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_LEASE;
	response.lease = &lease;
	fake_respond(&node, stream, &response, code);
}

static void delete_key(void)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Changes changes = CLUSTERD__WIRE__CHANGES__INIT;
	Clusterd__Wire__Key key = CLUSTERD__WIRE__KEY__INIT;
	Clusterd__Wire__Key *list[] = {&key};
	key.key = node.key;
	key.version = TOKEN + 1;
	key.deleted = true;
	changes.changes = list;
	changes.n_changes = 1;
	changes.next = TOKEN + 2;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_CHANGES;
	response.changes = &changes;
	fake_respond(&node, watched, &response, 0);
	watched = 0;
}

static void end_lease(uint32_t stream)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Written written = CLUSTERD__WIRE__WRITTEN__INIT;
	if (watched != 0)
		delete_key();
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_WRITTEN;
	response.written = &written;
	fake_respond(&node, stream, &response, 0);
}

static void take(struct fake *fake, uint32_t stream, const Clusterd__Wire__Request *request)
{
	(void)fake;
	switch (request->body_case) {
	case CLUSTERD__WIRE__REQUEST__BODY_GRANT_LEASE:
		granted++;
		tell_lease(stream, 0);
		break;
	case CLUSTERD__WIRE__REQUEST__BODY_KEEP_LEASE:
		kept++;
		tell_lease(stream, ends_leases ? ERR_NOT_FOUND : 0);
		break;
	case CLUSTERD__WIRE__REQUEST__BODY_LIST_KEYS:
		listed = stream;
		if (!keeps_the_list)
			tell_queue();
		break;
	case CLUSTERD__WIRE__REQUEST__BODY_WATCH_KEYS:
		watched = stream;
		if (deletes_keys)
			delete_key();
		break;
	case CLUSTERD__WIRE__REQUEST__BODY_DELETE_KEY:
		deleted++;
		fake_respond(fake, stream, &(Clusterd__Wire__Response)CLUSTERD__WIRE__RESPONSE__INIT, ERR_NOT_FOUND);
		break;
	case CLUSTERD__WIRE__REQUEST__BODY_REVOKE_LEASE:
		end_lease(stream);
		break;
	default:
		break;
	}
}

/* --- who contends -------------------------------------------------------------------------------------------------- */

static void changed(void *context, enum clusterd_standing standing, uint64_t token, const struct clusterd_error *why)
{
	(void)context;
	(void)why;
	held += standing == CLUSTERD_HOLDS;
	lost += standing == CLUSTERD_LOST;
	assert_int_equal(token, held > 0 ? TOKEN : 0);
}

static void contend(uint64_t ttl_ms)
{
	struct clusterd_contender_options options = CLUSTERD_CONTENDER_OPTIONS;
	options.name = "the/lock";
	options.ttl_ms = ttl_ms;
	options.changed = changed;
	contender = clusterd_lock_create(client, &options);
}

static int set_up(void **state)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	(void)state;
	held = lost = granted = kept = deleted = 0;
	listed = watched = 0;
	keeps_the_list = ends_leases = deletes_keys = false;
	fake_start(&node, ANSWERS);
	node.take = take;
	options.addresses = node.address;
	return clusterd_client_create(&options, &client, &error);
}

static int tear_down(void **state)
{
	(void)state;
	clusterd_contender_destroy(contender);
	contender = NULL;
	clusterd_client_destroy(client);
	fake_stop(&node);
	return 0;
}

/* Nothing waits in it, and it goes on all the same. */
static void holding_for_no_time_keeps_it_alive(void **state)
{
	(void)state;
	contend(10000);
	for (int turns = 0; clusterd_contender_standing(contender) != CLUSTERD_HOLDS; turns++) {
		struct pollfd wait = {clusterd_client_descriptor(client), POLLIN, 0};
		assert_true(turns < TURNS_MAX);
		assert_int_equal(clusterd_contender_hold(contender, 0, &error), 0);
		fake_turn(&node);
		poll(&wait, 1, 1);
	}
	assert_int_equal(held, 1);
	assert_int_equal(clusterd_contender_wait(contender, NULL, 0, &error), 0);
}

static void turn_until_watched(void)
{
	for (int turns = 0; watched == 0; turns++) {
		assert_true(turns < TURNS_MAX);
		clusterd_client_poll(client, 1);
		fake_turn(&node);
	}
	assert_int_equal(held, 1);
}

static void *serve(void *context)
{
	atomic_bool *over = context;
	while (!atomic_load(over)) {
		struct pollfd wait = {node.descriptor, POLLIN, 0};
		poll(&wait, 1, 1);
		fake_turn(&node);
	}
	return NULL;
}

static void who_leaves_has_not_lost(void **state)
{
	atomic_bool over = false;
	pthread_t thread;
	(void)state;
	contend(10000);
	turn_until_watched();
	assert_int_equal(pthread_create(&thread, NULL, serve, &over), 0);
	int code = clusterd_contender_leave(contender, 20000, &error);
	atomic_store(&over, true);
	pthread_join(thread, NULL);
	assert_int_equal(code, 0);
	assert_int_equal(clusterd_contender_standing(contender), CLUSTERD_LOST);
	assert_int_equal(lost, 0);
}

static void turn(void)
{
	clusterd_client_poll(client, 1);
	fake_turn(&node);
}

/* The process stood still between its question and the answer. */
static void nobody_is_told_to_hold_what_is_over(void **state)
{
	(void)state;
	keeps_the_list = true;
	contend(100);
	while (listed == 0)
		turn();
	int before = granted;
	tell_queue();
	while (clusterd_contender_left_ms(contender) != 0)
		poll(NULL, 0, 1);
	while (granted == before && lost == 0)
		turn();
	assert_int_equal(held, 0);
	assert_int_equal(lost, 0);
}

static void who_only_waits_queues_up_again_when_its_lease_has_ended(void **state)
{
	(void)state;
	keeps_the_list = ends_leases = true;
	contend(100);
	/* Nobody must wait for its old place. On a busy machine, a lease can also end before it has got one. */
	while (deleted == 0 && lost == 0)
		turn();
	keeps_the_list = ends_leases = false;
	while (held == 0 && lost == 0) {
		if (listed != 0)
			tell_queue();
		turn();
	}
	assert_int_equal(lost, 0);
	assert_in_range(deleted, 1, granted - 1);
}

/* A comparison of the key with the token holds as long as nobody else may, and never when that is not known. */
static void key_and_token_are_told_once_it_holds_and_stay(void **state)
{
	(void)state;
	keeps_the_list = true;
	contend(10000);
	while (listed == 0)
		turn();
	assert_null(clusterd_contender_key(contender));
	assert_int_equal(clusterd_contender_token(contender), 0);
	tell_queue();
	turn_until_watched();
	delete_key();
	while (lost == 0)
		turn();
	assert_string_equal(clusterd_contender_key(contender), node.key);
	assert_int_equal(clusterd_contender_token(contender), TOKEN);
}

static void waiting_for_what_it_holds_keeps_it_alive_and_hears_of_its_loss(void **state)
{
	(void)state;
	contend(1000);
	turn_until_watched();
	for (int turns = 0; kept < 2; turns++) {
		assert_true(turns < TURNS_MAX);
		assert_int_equal(clusterd_contender_wait(contender, NULL, 0, &error), 0);
		fake_turn(&node);
		poll(NULL, 0, 1);
	}
	delete_key();
	for (int turns = 0; clusterd_contender_wait(contender, NULL, 0, &error) == 0; turns++)
		assert_true(turns < TURNS_MAX);
	assert_int_equal(error.code, CLUSTERD_ERR_EXPIRED);
}

static void who_has_no_place_in_the_queue_hears_why(void **state)
{
	(void)state;
	fake_stop(&node);
	contend(10000);
	assert_int_equal(clusterd_contender_wait(contender, NULL, 50, &error), CLUSTERD_ERR_TIMEOUT);
	assert_non_null(strstr(error.text, "cannot connect to a node"));
	assert_null(strstr(error.text, "held by another client"));
}

static void destroy_when(void *context, enum clusterd_standing standing, uint64_t token, const struct clusterd_error *why)
{
	(void)token;
	(void)why;
	if (standing != (enum clusterd_standing)(uintptr_t)context)
		return;
	clusterd_contender_destroy(contender);
	contender = NULL;
}

static void contend_and_destroy_when(enum clusterd_standing standing)
{
	struct clusterd_contender_options options = CLUSTERD_CONTENDER_OPTIONS;
	options.name = "the/lock";
	options.changed = destroy_when;
	options.context = (void *)(uintptr_t)standing;
	contender = clusterd_lock_create(client, &options);
}

static void it_may_be_destroyed_in_its_callback_while_a_call_blocks_on_it(void **state)
{
	atomic_bool over = false;
	pthread_t thread;
	(void)state;
	deletes_keys = true;
	assert_int_equal(pthread_create(&thread, NULL, serve, &over), 0);
	contend_and_destroy_when(CLUSTERD_LOST);
	int code_of_hold = clusterd_contender_hold(contender, 20000, &error);
	contend_and_destroy_when(CLUSTERD_HOLDS);
	int code_of_wait = clusterd_contender_wait(contender, NULL, 20000, &error);
	atomic_store(&over, true);
	pthread_join(thread, NULL);
	assert_int_equal(code_of_hold, CLUSTERD_ERR_EXPIRED);
	assert_int_equal(code_of_wait, CLUSTERD_ERR_EXPIRED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(holding_for_no_time_keeps_it_alive, set_up, tear_down),
		cmocka_unit_test_setup_teardown(who_leaves_has_not_lost, set_up, tear_down),
		cmocka_unit_test_setup_teardown(nobody_is_told_to_hold_what_is_over, set_up, tear_down),
		cmocka_unit_test_setup_teardown(who_only_waits_queues_up_again_when_its_lease_has_ended, set_up, tear_down),
		cmocka_unit_test_setup_teardown(key_and_token_are_told_once_it_holds_and_stay, set_up, tear_down),
		cmocka_unit_test_setup_teardown(waiting_for_what_it_holds_keeps_it_alive_and_hears_of_its_loss, set_up, tear_down),
		cmocka_unit_test_setup_teardown(who_has_no_place_in_the_queue_hears_why, set_up, tear_down),
		cmocka_unit_test_setup_teardown(it_may_be_destroyed_in_its_callback_while_a_call_blocks_on_it, set_up, tear_down),
	};
	mallopt(M_PERTURB, 0x5a); /* what is freed is not what it was */
	return cmocka_run_group_tests(tests, NULL, NULL);
}
