/* Which requests leave a node that says that it cannot serve. */
#include "fake_node.h"

#include "client/client.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define NODES 3
#define UNTIL(condition)                                   \
	for (int turns = 0; !(condition); turn(), turns++) \
	assert_true(turns < 20000)

static struct fake nodes[NODES];
static struct clusterd_client *client;
static struct received {
	int gets, statuses, transfers;
	uint32_t status_stream;
} received[NODES];

static void take(struct fake *node, uint32_t stream, const Clusterd__Wire__Request *request)
{
	struct received *at = &received[node - nodes];
	at->gets += request->body_case == BODY(GET);
	at->transfers += request->body_case == BODY(TRANSFER);
	if (request->body_case == BODY(STATUS)) {
		at->statuses++;
		at->status_stream = stream;
	}
}

static void turn(void)
{
	clusterd_client_poll(client, 1);
	for (int i = 0; i < NODES; i++)
		fake_turn(&nodes[i]);
}

/* The second node is frozen, and must delay nothing. */
static int setup(void **state)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct buffer addresses = BUFFER_EMPTY;
	(void)state;
	for (int i = 0; i < NODES; i++) {
		fake_start(&nodes[i], i == 1 ? IS_SILENT : ANSWERS);
		nodes[i].take = take;
		received[i] = (struct received){0};
		buffer_format(&addresses, "%s,", nodes[i].address);
	}
	options.addresses = buffer_string(&addresses);
	options.silence_ms = 600000;
	int code = clusterd_client_create(&options, &client, NULL);
	buffer_finish(&addresses);
	return code;
}

static int teardown(void **state)
{
	(void)state;
	clusterd_client_destroy(client);
	for (int i = 0; i < NODES; i++)
		fake_stop(&nodes[i]);
	return 0;
}

static void get(void)
{
	clusterd_key_get_begin(client, "k", CLUSTERD_NO_TIMEOUT, NULL, NULL);
}

static void transfer(void)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Transfer body = CLUSTERD__WIRE__TRANSFER__INIT;
	request.body_case = BODY(TRANSFER);
	request.transfer = &body;
	request_begin(client, &request, SLICE(""), CLUSTERD_NO_TIMEOUT, NULL, NULL);
}

static void client_stays_until_another_node_can_serve(void **state)
{
	(void)state;
	nodes[0].unavailable = nodes[2].unavailable = true;
	get();
	UNTIL(nodes[2].probes >= 2);
	assert_int_equal(nodes[0].welcomed, 1);
	assert_int_equal(received[2].gets, 0);
	assert_int_equal(clusterd_client_check(client, NULL), CLUSTERD_ERR_NOT_LEADER);
	nodes[2].unavailable = false;
	UNTIL(received[2].gets == 1 && clusterd_client_check(client, NULL) == 0);
	UNTIL(nodes[0].descriptor < 0);
}

static void request_without_deduplication_is_not_repeated(void **state)
{
	(void)state;
	transfer();
	UNTIL(received[0].transfers == 1);
	nodes[0].unavailable = true;
	get();
	UNTIL(received[2].gets == 1);
	assert_int_equal(received[2].transfers, 0);
}

static void such_a_request_is_sent_although_no_node_can_serve(void **state)
{
	(void)state;
	nodes[0].unavailable = nodes[2].unavailable = true;
	transfer();
	UNTIL(received[0].transfers == 1);
	assert_true(nodes[0].probes > 0);
}

static void note_state(void *context, const struct clusterd_lead *lead, const struct clusterd_error *error)
{
	assert_null(error);
	buffer_format(context, "%s %s;", lead->node, lead->state);
}

static void watch_of_a_node_stays_until_it_is_lost(void **state)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Text text = CLUSTERD__WIRE__TEXT__INIT;
	struct buffer states = BUFFER_EMPTY;
	(void)state;
	struct clusterd_lead_watch *watch = clusterd_lead_watch_create(client, note_state, &states);
	nodes[0].unavailable = true;
	get();
	UNTIL(received[2].gets == 1);
	text.seen = 1;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
	response.text = &text;
	nodes[0].payload = "{\"node\":\"a\",\"state\":\"secondary\"}";
	fake_respond(&nodes[0], received[0].status_stream, &response, 0);
	UNTIL(received[0].statuses == 2);
	assert_int_equal(received[2].statuses, 0);
	fake_stop(&nodes[0]);
	UNTIL(received[2].statuses == 1);
	assert_string_equal(buffer_string(&states), "a secondary;a inactive;");
	clusterd_lead_watch_destroy(watch);
	buffer_finish(&states);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(client_stays_until_another_node_can_serve, setup, teardown),
		cmocka_unit_test_setup_teardown(request_without_deduplication_is_not_repeated, setup, teardown),
		cmocka_unit_test_setup_teardown(such_a_request_is_sent_although_no_node_can_serve, setup, teardown),
		cmocka_unit_test_setup_teardown(watch_of_a_node_stays_until_it_is_lost, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
