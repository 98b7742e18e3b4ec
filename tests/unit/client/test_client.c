#include "fake_node.h"
#include "silent_address.h"

#include "client/client.h"
#include "client/clusterd.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

static struct fake fakes[2];
static struct clusterd_client *client;
static struct clusterd_error error;

/* --- names --------------------------------------------------------------------------------------------------------- */

static msec lookup_ms;              /* so long each of them takes to look up */
static atomic_llong later_ms;       /* by so much is it later than the clock says */
static const struct silent *silent; /* the first address of each; NULL: none is */

int __real_address_resolve(const char *text, bool to_listen, struct address *ret_addresses, size_t *ret_count, struct error *error);
int __wrap_address_resolve(const char *text, bool to_listen, struct address *ret_addresses, size_t *ret_count, struct error *error);
msec __real_timers_now(void);
msec __wrap_timers_now(void);

int __wrap_address_resolve(const char *text, bool to_listen, struct address *ret_addresses, size_t *ret_count, struct error *why)
{
	later_ms += lookup_ms;
	int code = __real_address_resolve(text, to_listen, ret_addresses, ret_count, why);
	if (code == 0 && silent != NULL)
		silent_goes_first(silent, ret_addresses, ret_count);
	return code;
}

msec __wrap_timers_now(void)
{
	return __real_timers_now() + later_ms;
}

/* --- the client ---------------------------------------------------------------------------------------------------- */

struct outcome {
	int calls;
	int code;
	uint64_t version;
	char text[CLUSTERD_ERROR_TEXT];
};

static void done(void *context, struct clusterd_reply *reply, const struct clusterd_error *why)
{
	struct outcome *outcome = context;
	outcome->calls++;
	outcome->code = why != NULL ? why->code : 0;
	outcome->version = reply != NULL ? clusterd_reply_version(reply) : 0;
	snprintf(outcome->text, sizeof outcome->text, "%s", why != NULL ? why->text : "");
	/* What blocks is refused here. */
	assert_int_equal(clusterd_key_put(client, "k", "", 0, 0, CLUSTERD_ALWAYS, NULL, 1000, NULL),
	                 CLUSTERD_ERR_CONFLICT);
}

static void turn(void)
{
	struct pollfd wait = {clusterd_client_descriptor(client), POLLIN, 0};
	int timeout = clusterd_client_timeout_ms(client);
	poll(&wait, 1, timeout < 0 || timeout > 2 ? 2 : timeout);
	clusterd_client_dispatch(client);
	fake_turn(&fakes[0]);
	fake_turn(&fakes[1]);
}

static void begin(enum manner first, enum manner second)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	char addresses[100];
	fake_start(&fakes[0], first);
	fake_start(&fakes[1], second);
	snprintf(addresses, sizeof addresses, "%s,%s", fakes[0].address, fakes[1].address);
	options.addresses = addresses;
	options.silence_ms = 60;
	assert_int_equal(clusterd_client_create(&options, &client, &error), 0);
}

static int teardown(void **state)
{
	(void)state;
	clusterd_client_destroy(client);
	client = NULL;
	fake_stop(&fakes[0]);
	fake_stop(&fakes[1]);
	return 0;
}

static struct outcome put(int timeout_ms)
{
	struct outcome outcome = {0};
	clusterd_key_put_begin(client, "the/key", "value", 5, 0, CLUSTERD_ALWAYS, timeout_ms, done, &outcome);
	assert_int_equal(outcome.calls, 0); /* never from inside */
	while (outcome.calls == 0)
		turn();
	return outcome;
}

/* The second node is asked, and answers. */
static void assert_second_answers(enum manner first)
{
	begin(first, ANSWERS);
	struct outcome outcome = put(20000);
	assert_int_equal(outcome.code, 0);
	assert_int_equal(outcome.version, 4711);
	assert_int_equal(outcome.calls, 1);
	assert_int_equal(fakes[1].asked, 1);
	assert_string_equal(fakes[1].key, "the/key");
}

static void node_that_says_garbage_is_left(void **state)
{
	(void)state;
	assert_second_answers(SAYS_GARBAGE);
}

static void node_that_garbles_is_left(void **state)
{
	(void)state;
	assert_second_answers(GARBLES);
	assert_true(fakes[0].welcomed >= 1);
}

static void nodes_that_only_say_welcome_are_not_asked_without_a_pause(void **state)
{
	(void)state;
	begin(GARBLES, GARBLES);
	put(400);
	assert_in_range(fakes[0].welcomed + fakes[1].welcomed, 2, 10); /* pauses of 50, 100, 200 ms */
}

static void node_that_closes_is_left(void **state)
{
	(void)state;
	assert_second_answers(CLOSES);
}

static void node_that_says_no_welcome_is_left(void **state)
{
	(void)state;
	assert_second_answers(IS_SILENT);
}

static void node_that_says_nothing_more_is_left(void **state)
{
	(void)state;
	assert_second_answers(IS_MUTE);
	assert_int_equal(fakes[0].welcomed, 1);
}

static void name_that_takes_long_to_look_up_is_connected_to(void **state)
{
	(void)state;
	lookup_ms = 5000; /* the first server for names is dead */
	begin(ANSWERS, ANSWERS);
	struct outcome outcome = put(60000);
	lookup_ms = 0;
	assert_int_equal(outcome.code, 0);
	assert_int_equal(fakes[0].asked, 1);
}

static void name_is_tried_at_its_next_address_when_the_first_says_nothing(void **state)
{
	struct silent first;
	struct outcome outcome = {0};
	(void)state;
	silent_begin(&first);
	silent = &first;
	begin(ANSWERS, ANSWERS);
	clusterd_key_put_begin(client, "k", "", 0, 0, CLUSTERD_ALWAYS, 20000, done, &outcome);
	while (outcome.calls == 0) {
		later_ms += 10;
		turn();
	}
	silent = NULL;
	silent_end(&first);
	assert_int_equal(outcome.code, 0);
	assert_int_equal(fakes[0].asked, 1);
}

static void node_without_a_leader_is_left(void **state)
{
	(void)state;
	assert_second_answers(LEADS_NOT);
	assert_int_equal(fakes[0].asked, 1);
}

static void request_is_sent_again_with_its_session_and_sequence(void **state)
{
	(void)state;
	assert_second_answers(CLOSES_ONCE_ASKED);
	assert_int_equal(fakes[0].asked, 1);
	assert_int_equal(fakes[0].session, fakes[1].session);
	assert_int_equal(fakes[0].sequence, fakes[1].sequence);
	assert_int_equal(fakes[1].sessions, 0);
}

static void busy_node_is_asked_again(void **state)
{
	(void)state;
	begin(IS_BUSY, CLOSES);
	assert_int_equal(put(20000).code, 0);
	assert_int_equal(fakes[0].asked, 4);
	assert_int_equal(fakes[0].sequence, 1);
}

static void timeout_during_another_try_names_the_last_refusal(void **state)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct outcome outcome = {0};
	(void)state;
	fake_start(&fakes[0], IS_BUSY_ONCE);
	fake_start(&fakes[1], CLOSES);
	options.addresses = fakes[0].address;
	options.silence_ms = 600000;
	assert_int_equal(clusterd_client_create(&options, &client, &error), 0);
	clusterd_key_put_begin(client, "the/key", "value", 5, 0, CLUSTERD_ALWAYS, 20000, done, &outcome);
	while (fakes[0].asked < 2)
		turn();
	later_ms += 20000;
	while (outcome.calls == 0)
		turn();
	assert_int_equal(outcome.code, CLUSTERD_ERR_TIMEOUT);
	assert_non_null(strstr(outcome.text, "no, it said"));
}

static void request_of_a_session_that_is_gone_goes_into_another(void **state)
{
	(void)state;
	begin(FORGETS_SESSIONS, CLOSES);
	assert_int_equal(put(20000).code, 0);
	assert_int_equal(fakes[0].sessions, 2);
	assert_int_equal(fakes[0].session, 2);
}

/* The session has gone while the client was idle, and its connection was lost. `later`: so long it takes to hear of it. */
static int put_in_a_session_that_is_gone(msec later)
{
	struct outcome outcome = {0};
	begin(CLOSES_ONCE_ASKED, FORGETS_SESSIONS);
	fakes[1].sessions = 1;
	clusterd_key_put_begin(client, "k", "", 0, 0, CLUSTERD_ALWAYS, CLUSTERD_NO_TIMEOUT, done, &outcome);
	while (fakes[0].asked == 0)
		turn();
	later_ms += later;
	while (outcome.calls == 0)
		turn();
	assert_int_equal(fakes[0].session, 1);
	return outcome.code;
}

static void request_sent_twice_in_a_session_that_was_gone_before_goes_into_another(void **state)
{
	(void)state;
	assert_int_equal(put_in_a_session_that_is_gone(0), 0);
	assert_int_equal(fakes[1].session, 2);
}

static void request_that_may_have_been_carried_out_goes_into_no_other_session(void **state)
{
	(void)state;
	assert_int_equal(put_in_a_session_that_is_gone(60000), CLUSTERD_ERR_EXPIRED);
	assert_int_equal(fakes[1].asked, 1);
}

static void time_runs_out(void **state)
{
	(void)state;
	begin(IS_SILENT, IS_SILENT);
	struct outcome outcome = put(50);
	assert_int_equal(outcome.code, CLUSTERD_ERR_TIMEOUT);
	assert_non_null(strstr(outcome.text, "timed out waiting for 127.0.0.1:"));
}

/* It says nothing before it has all of it. */
static void node_that_takes_long_to_be_sent_a_large_value_is_not_left(void **state)
{
	static char large[2 << 20];
	struct outcome outcome = {0};
	int size = 65536;
	(void)state;
	begin(ANSWERS, ANSWERS);
	assert_int_equal(setsockopt(fakes[0].listener, SOL_SOCKET, SO_RCVBUF, &size, sizeof size), 0);
	client->base.silence = 5000;
	fakes[0].takes = 8192;
	clusterd_key_put_begin(client, "k", large, sizeof large, 0, CLUSTERD_ALWAYS, CLUSTERD_NO_TIMEOUT, done, &outcome);
	while (outcome.calls == 0) {
		later_ms += 100;
		turn();
	}
	assert_int_equal(outcome.code, 0);
	assert_int_equal(fakes[0].asked, 1);
	assert_int_equal(fakes[0].welcomed, 1);
}

static void mute_node_is_left_by_many_short_requests(void **state)
{
	(void)state;
	struct outcome outcome = {.code = CLUSTERD_ERR_TIMEOUT};
	begin(IS_MUTE, ANSWERS);
	for (int tries = 0; tries < 200 && outcome.code == CLUSTERD_ERR_TIMEOUT; tries++) {
		outcome = (struct outcome){0};
		clusterd_key_get_begin(client, "the/key", 100, done, &outcome); /* less than twice its silence */
		while (outcome.calls == 0)
			turn();
	}
	assert_int_equal(outcome.code, 0);
}

static void nobody_there_is_said_when_the_time_is_out(void **state)
{
	(void)state;
	begin(CLOSES, CLOSES);
	struct outcome outcome = put(50);
	assert_int_equal(outcome.code, CLUSTERD_ERR_CLOSED);
	assert_non_null(strstr(outcome.text, "cannot connect to a node at 127.0.0.1:"));
}

/* The first node may have carried it out before it went. */
static void change_that_was_sent_may_have_been_carried_out_though_nobody_is_there(void **state)
{
	struct outcome outcome = {0};
	(void)state;
	begin(CLOSES_ONCE_ASKED, CLOSES);
	clusterd_key_put_begin(client, "k", "", 0, 0, CLUSTERD_ALWAYS, 300, done, &outcome);
	while (outcome.calls == 0) {
		turn();
		if (fakes[0].asked != 0)
			fakes[0].manner = CLOSES;
	}
	assert_int_equal(fakes[0].asked, 1);
	assert_int_equal(outcome.code, CLUSTERD_ERR_TIMEOUT);
	assert_non_null(strstr(outcome.text, "cannot connect to a node at 127.0.0.1:"));
}

static void refused_token_ends_it(void **state)
{
	(void)state;
	begin(ANSWERS, ANSWERS);
	fakes[0].knows_no_token = fakes[1].knows_no_token = true;
	assert_int_equal(put(CLUSTERD_NO_TIMEOUT).code, CLUSTERD_ERR_DENIED);
}

static void another_answer_than_was_asked_is_no_answer(void **state)
{
	(void)state;
	begin(ANSWERS_ELSE, CLOSES);
	struct outcome outcome = put(20000);
	assert_int_equal(outcome.code, 0); /* the reply has nothing */
	assert_int_equal(outcome.version, 0);
}

static void request_larger_than_a_frame_is_refused(void **state)
{
	static char large[17 << 20];
	struct outcome outcome = {0};
	(void)state;
	begin(ANSWERS, ANSWERS);
	clusterd_key_put_begin(client, "k", large, sizeof large, 0, CLUSTERD_ALWAYS, 1000, done, &outcome);
	assert_int_equal(outcome.calls, 0);
	assert_int_equal(clusterd_client_timeout_ms(client), 0);
	turn();
	assert_int_equal(outcome.code, CLUSTERD_ERR_LIMIT);
}

/* A node that cannot read it says goodbye, and all else that was asked on the connection would be asked of the next one, with it. */
static void request_that_no_node_can_read_fails_by_itself(void **state)
{
	struct outcome unreadable = {0};
	(void)state;
	begin(ANSWERS, ANSWERS);
	clusterd_key_put_begin(client, "Z\xfcrich", "", 0, 0, CLUSTERD_ALWAYS, 20000, done, &unreadable);
	assert_int_equal(put(20000).code, 0);
	assert_int_equal(unreadable.calls, 1);
	assert_int_equal(unreadable.code, CLUSTERD_ERR_INVALID);
	assert_non_null(strstr(unreadable.text, "is not UTF-8"));
}

static void cancelled_request_is_not_told(void **state)
{
	struct outcome outcome = {0};
	(void)state;
	begin(ANSWERS, ANSWERS);
	struct clusterd_request *request = clusterd_key_put_begin(client, "first", "", 0, 0, CLUSTERD_ALWAYS, 20000,
	                                                          done, &outcome);
	turn();
	clusterd_request_cancel(request);
	assert_int_equal(put(20000).code, 0);
	assert_int_equal(outcome.calls, 0);
}

static void many_are_under_way_at_once(void **state)
{
	static struct outcome outcomes[200];
	(void)state;
	begin(CLOSES_ONCE_ASKED, ANSWERS);
	memset(outcomes, 0, sizeof outcomes);
	for (int i = 0; i < 200; i++)
		clusterd_key_put_begin(client, "k", "", 0, 0, CLUSTERD_ALWAYS, 20000, done, &outcomes[i]);
	for (int finished = 0; finished < 200;) {
		turn();
		finished = 0;
		for (int i = 0; i < 200; i++)
			finished += outcomes[i].calls;
	}
	assert_int_equal(fakes[1].asked, 200);
	assert_int_equal(fakes[1].sequence, 200);
	assert_int_equal(fakes[1].session, 1);
}

static void assert_streams_differ(void)
{
	const struct clusterd_request *request;
	for (request = client->requests.by_stream; request != NULL; request = request->hh.next) {
		const struct clusterd_request *found;
		HASH_FIND(hh, client->requests.by_stream, &request->stream, sizeof request->stream, found);
		assert_ptr_equal(found, request);
	}
}

static void leave_open(struct fake *fake, uint32_t stream, const Clusterd__Wire__Request *request)
{
	(void)fake;
	(void)stream;
	(void)request;
}

static void numbers_of_streams_come_again_but_for_those_in_use(void **state)
{
	struct outcome got = {0};
	(void)state;
	begin(ANSWERS, ANSWERS);
	fakes[0].take = leave_open; /* all but puts */
	clusterd_key_get_begin(client, "k", 20000, done, &got);
	assert_int_equal(put(20000).code, 0);
	client->requests.next_stream = UINT32_MAX - 2;
	for (int i = 0; i < 6; i++) {
		struct outcome outcome = {0};
		clusterd_key_put_begin(client, "k", "", 0, 0, CLUSTERD_ALWAYS, 20000, done, &outcome);
		while (outcome.calls == 0) {
			turn();
			assert_streams_differ();
		}
		assert_int_equal(outcome.code, 0);
	}
	assert_int_equal(got.calls, 0);
	assert_in_range(client->requests.next_stream, 2, 100);
}

static void options_are_checked(void **state)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	(void)state;
	assert_int_equal(clusterd_client_create(&options, &client, &error), CLUSTERD_ERR_INVALID);
	options.addresses = "here";
	assert_int_equal(clusterd_client_create(&options, &client, &error), CLUSTERD_ERR_INVALID);
	options.addresses = ",,";
	assert_int_equal(clusterd_client_create(&options, &client, &error), CLUSTERD_ERR_INVALID);
	options.addresses = "127.0.0.1:1";
	options.consistency = 3;
	assert_int_equal(clusterd_client_create(&options, &client, &error), CLUSTERD_ERR_INVALID);
	/* A program that knew fewer of them. */
	options.size = offsetof(struct clusterd_client_options, consistency);
	assert_int_equal(clusterd_client_create(&options, &client, &error), 0);
	assert_int_equal(clusterd_client_timeout_ms(client), -1);
}

static void what_is_under_way_goes_with_the_client(void **state)
{
	struct outcome outcome = {0};
	(void)state;
	begin(IS_MUTE, IS_MUTE);
	clusterd_key_put_begin(client, "k", "", 0, 0, CLUSTERD_ALWAYS, CLUSTERD_NO_TIMEOUT, done, &outcome);
	while (fakes[0].welcomed == 0)
		turn();
	clusterd_client_destroy(client);
	client = NULL;
	assert_int_equal(outcome.calls, 0);
}

/* --- calls that ask several things --------------------------------------------------------------------------------- */

#define PATIENCE_MS 10000
#define ANSWER_MS 6000

static uint32_t given_ms; /* for the last answer */
static int questions;

static void take_long(struct fake *fake, uint32_t stream, const Clusterd__Wire__Request *request)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__CatalogRows rows = CLUSTERD__WIRE__CATALOG_ROWS__INIT;
	Clusterd__Wire__CatalogRow row = CLUSTERD__WIRE__CATALOG_ROW__INIT;
	Clusterd__Wire__CatalogRow *row_list[] = {&row};
	Clusterd__Wire__Keys keys = CLUSTERD__WIRE__KEYS__INIT;
	Clusterd__Wire__Key key = CLUSTERD__WIRE__KEY__INIT;
	Clusterd__Wire__Key *key_list[] = {&key};
	Clusterd__Wire__Started started = CLUSTERD__WIRE__STARTED__INIT;
	given_ms = request->timeout_ms;
	questions++;
	later_ms += ANSWER_MS;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_CATALOG_LIST) {
		row.id = request->catalog_list->after + 1;
		rows.rows = row_list;
		rows.n_rows = 1;
		rows.truncated = questions == 1;
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_CATALOG_ROWS;
		response.catalog_rows = &rows;
	} else if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_LIST_KEYS) {
		key.key = (char *)(uintptr_t)"election/boss/1";
		key.created = 1;
		keys.keys = key_list;
		keys.n_keys = 1;
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_KEYS;
		response.keys = &keys;
	} else if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_TASK_READY) {
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_STARTED;
		response.started = &started;
	}
	fake_respond(fake, stream, &response, 0);
}

static void *serve(void *context)
{
	atomic_bool *over = context;
	while (!atomic_load(over)) {
		struct pollfd wait = {fakes[0].descriptor, POLLIN, 0};
		poll(&wait, 1, 1);
		fake_turn(&fakes[0]);
	}
	return NULL;
}

static void list_table(void)
{
	char *json;
	if (clusterd_catalog_list(client, "job", &json, PATIENCE_MS, &error) == 0)
		clusterd_free(json);
}

static void resign(void)
{
	clusterd_election_resign(client, "boss", PATIENCE_MS, &error);
}

static void say_ready(void)
{
	clusterd_task_ready(client, 1, PATIENCE_MS, &error);
}

static void time_that_one_answer_took_is_not_there_for_the_next(void **state)
{
	void (*const calls[])(void) = {list_table, resign, say_ready};
	(void)state;
	begin(ANSWERS, ANSWERS);
	client->base.silence = 1000000;
	fakes[0].take = take_long;
	for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++) {
		atomic_bool over = false;
		pthread_t thread;
		questions = 0;
		assert_int_equal(pthread_create(&thread, NULL, serve, &over), 0);
		calls[i]();
		atomic_store(&over, true);
		pthread_join(thread, NULL);
		assert_int_equal(questions, 2);
		assert_in_range(given_ms, 1, PATIENCE_MS - ANSWER_MS);
	}
}

/* --- leases -------------------------------------------------------------------------------------------------------- */

static int granted, lost;
static int kept[2]; /* keep-alives that each node has answered */

static void take_lease(struct fake *fake, uint32_t stream, const Clusterd__Wire__Request *request)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Lease lease = CLUSTERD__WIRE__LEASE__INIT;
	kept[fake - fakes] += request->body_case == CLUSTERD__WIRE__REQUEST__BODY_KEEP_LEASE;
	lease.id = 1;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_LEASE;
	response.lease = &lease;
	fake_respond(fake, stream, &response, 0);
}

static void lease_told(void *context, uint64_t id, const struct clusterd_error *why)
{
	(void)context;
	(void)why;
	granted += id != 0;
	lost += id == 0;
}

/* Their keep-alives run out of time one right after the other: the second one must not lead back to where the first has left. */
static void leases_leave_a_node_that_hangs_together(void **state)
{
	struct clusterd_lease *leases[2];
	(void)state;
	begin(ANSWERS, ANSWERS);
	client->base.silence = 1000000; /* so that nothing else leaves it */
	fakes[0].take = fakes[1].take = take_lease;
	for (int i = 0; i < 2; i++)
		leases[i] = clusterd_lease_create(client, 30000, NULL, lease_told, NULL);
	while (granted < 2)
		turn();
	fakes[0].manner = IS_MUTE;
	while (kept[1] < 2 && lost == 0) {
		later_ms += 50;
		turn();
	}
	for (int i = 0; i < 2; i++)
		clusterd_lease_destroy(leases[i]);
	assert_int_equal(lost, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(node_that_says_garbage_is_left, teardown),
		cmocka_unit_test_teardown(node_that_garbles_is_left, teardown),
		cmocka_unit_test_teardown(nodes_that_only_say_welcome_are_not_asked_without_a_pause, teardown),
		cmocka_unit_test_teardown(node_that_closes_is_left, teardown),
		cmocka_unit_test_teardown(node_that_says_no_welcome_is_left, teardown),
		cmocka_unit_test_teardown(node_that_says_nothing_more_is_left, teardown),
		cmocka_unit_test_teardown(name_that_takes_long_to_look_up_is_connected_to, teardown),
		cmocka_unit_test_teardown(name_is_tried_at_its_next_address_when_the_first_says_nothing, teardown),
		cmocka_unit_test_teardown(node_without_a_leader_is_left, teardown),
		cmocka_unit_test_teardown(request_is_sent_again_with_its_session_and_sequence, teardown),
		cmocka_unit_test_teardown(busy_node_is_asked_again, teardown),
		cmocka_unit_test_teardown(timeout_during_another_try_names_the_last_refusal, teardown),
		cmocka_unit_test_teardown(request_of_a_session_that_is_gone_goes_into_another, teardown),
		cmocka_unit_test_teardown(request_sent_twice_in_a_session_that_was_gone_before_goes_into_another, teardown),
		cmocka_unit_test_teardown(request_that_may_have_been_carried_out_goes_into_no_other_session, teardown),
		cmocka_unit_test_teardown(time_runs_out, teardown),
		cmocka_unit_test_teardown(node_that_takes_long_to_be_sent_a_large_value_is_not_left, teardown),
		cmocka_unit_test_teardown(mute_node_is_left_by_many_short_requests, teardown),
		cmocka_unit_test_teardown(nobody_there_is_said_when_the_time_is_out, teardown),
		cmocka_unit_test_teardown(change_that_was_sent_may_have_been_carried_out_though_nobody_is_there, teardown),
		cmocka_unit_test_teardown(refused_token_ends_it, teardown),
		cmocka_unit_test_teardown(another_answer_than_was_asked_is_no_answer, teardown),
		cmocka_unit_test_teardown(request_larger_than_a_frame_is_refused, teardown),
		cmocka_unit_test_teardown(request_that_no_node_can_read_fails_by_itself, teardown),
		cmocka_unit_test_teardown(cancelled_request_is_not_told, teardown),
		cmocka_unit_test_teardown(many_are_under_way_at_once, teardown),
		cmocka_unit_test_teardown(numbers_of_streams_come_again_but_for_those_in_use, teardown),
		cmocka_unit_test_teardown(options_are_checked, teardown),
		cmocka_unit_test_teardown(what_is_under_way_goes_with_the_client, teardown),
		cmocka_unit_test_teardown(time_that_one_answer_took_is_not_there_for_the_next, teardown),
		cmocka_unit_test_teardown(leases_leave_a_node_that_hangs_together, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
