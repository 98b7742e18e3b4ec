#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "wire/connection.h"
#include "wire/message.h"

/* Two nodes greet one another; the test is in between. */
static struct connection_node nodes[2]; /* 0 connects to 1 */
static struct connection_config client_config;
static struct connection_config server_config;
static struct connection *client;
static struct connection *server;
static struct buffer to_server;
static struct buffer to_client;
static struct error error;

static int setup(void **state)
{
	(void)state;
	to_server = to_client = BUFFER_EMPTY;
	client = server = NULL;
	error = (struct error){0};
	for (uint64_t i = 0; i < 2; i++)
		nodes[i] = (struct connection_node){
			.id = i + 1, .generation = 10 * (i + 1), .address = i == 0 ? "h1:1" : "h2:2"};
	client_config = (struct connection_config){.side = CONNECTION_CLIENT,
	                                           .version_low = PROTOCOL_VERSION,
	                                           .version_high = PROTOCOL_VERSION,
	                                           .cluster_id = "c1",
	                                           .name = "one",
	                                           .role = CLUSTERD__WIRE__ROLE__ROLE_PEER,
	                                           .node = &nodes[0]};
	server_config = client_config;
	server_config.side = CONNECTION_SERVER;
	server_config.name = "two";
	server_config.node = &nodes[1];
	return 0;
}

static void finish(void)
{
	connection_destroy(client);
	connection_destroy(server);
	client = server = NULL;
	buffer_clear(&to_server);
	buffer_clear(&to_client);
}

static int teardown(void **state)
{
	(void)state;
	finish();
	buffer_finish(&to_server);
	buffer_finish(&to_client);
	return 0;
}

static void begin(void)
{
	finish();
	client = connection_create(&client_config);
	server = connection_create(&server_config);
	connection_aim(client, 2, false);
	connection_begin(client, &to_server);
}

static enum connection_event next(struct connection *connection, struct buffer *input, struct buffer *out)
{
	struct frame frame;
	size_t size;
	enum connection_event event = connection_next(connection, buffer_slice(input), out, &size, &frame, &error);
	buffer_consume(input, size);
	return event;
}

static enum connection_event server_next(void)
{
	return next(server, &to_server, &to_client);
}

static enum connection_event client_next(void)
{
	return next(client, &to_client, &to_server);
}

static void open_both(void)
{
	begin();
	assert_int_equal(server_next(), CONNECTION_GREETED);
	assert_false(connection_is_open(server));
	assert_int_equal(client_next(), CONNECTION_OPENED);
	assert_int_equal(server_next(), CONNECTION_OPENED);
	assert_int_equal(server_next(), CONNECTION_MORE);
	assert_int_equal(client_next(), CONNECTION_MORE);
}

/* The server refuses the hello, and the client hears it. */
static void assert_server_refuses(enum connection_refusal refusal, int code, const char *text)
{
	begin();
	assert_int_equal(server_next(), CONNECTION_FAILED);
	assert_int_equal(connection_refusal(server), refusal);
	assert_int_equal(error.code, code);
	assert_non_null(strstr(error.text, text));
	assert_int_equal(client_next(), CONNECTION_GOODBYE);
	assert_int_equal(connection_refusal(client), REFUSAL_BY_PEER);
	assert_non_null(strstr(error.text, text));
}

/* The client refuses the welcome, and the server hears it. */
static void assert_client_refuses(enum connection_refusal refusal, int code, const char *text)
{
	begin();
	assert_int_equal(server_next(), CONNECTION_GREETED);
	assert_int_equal(client_next(), CONNECTION_FAILED);
	assert_int_equal(connection_refusal(client), refusal);
	assert_int_equal(error.code, code);
	assert_non_null(strstr(error.text, text));
	assert_int_equal(server_next(), CONNECTION_GOODBYE);
	assert_int_equal(connection_refusal(server), REFUSAL_BY_PEER);
	assert_non_null(strstr(error.text, text));
}

/* --- how it goes */

static void two_nodes_come_together(void **state)
{
	(void)state;
	open_both();
	assert_int_equal(connection_peer_id(server), 1);
	assert_int_equal(connection_peer_generation(server), 10);
	assert_string_equal(connection_peer_address(server), "h1:1");
	assert_string_equal(connection_peer(server), "one");
	assert_int_equal(connection_peer_id(client), 2);
	assert_int_equal(connection_peer_generation(client), 20);
	assert_string_equal(connection_peer_address(client), "h2:2");
	assert_int_equal(connection_refusal(client), REFUSAL_NONE);
	assert_int_equal(connection_refusal(server), REFUSAL_NONE);
	assert_false(connection_exchanges(server));
}

static void node_without_a_cluster_comes_together_with_any(void **state)
{
	(void)state;
	client_config.cluster_id = "";
	open_both();
	client_config.cluster_id = "c1";
	server_config.cluster_id = "";
	open_both();
}

/* --- who is refused */

static void other_cluster_is_refused(void **state)
{
	(void)state;
	client_config.cluster_id = "c2";
	assert_server_refuses(REFUSAL_CLUSTER, ERR_CONFLICT, "the connecting side expects cluster c2, but this is cluster c1");
}

static void other_version_is_refused(void **state)
{
	(void)state;
	client_config.version_low = client_config.version_high = PROTOCOL_VERSION + 1;
	assert_server_refuses(REFUSAL_VERSION, ERR_VERSION,
	                      "protocol version mismatch: the connecting side supports 2 to 2, this node 1 to 1");
}

static void node_that_reaches_itself_is_told_apart_from_a_copy(void **state)
{
	(void)state;
	nodes[1].id = 1;
	assert_server_refuses(REFUSAL_SAME_ID, ERR_CONFLICT, "one of them runs on a copy of the other's data directory");
	nodes[1] = nodes[0];
	assert_server_refuses(REFUSAL_ITSELF, ERR_CONFLICT, "node 1 connected to itself");
}

static void other_node_at_the_address_is_refused(void **state)
{
	(void)state;
	nodes[1].id = 3;
	assert_client_refuses(REFUSAL_OTHER_NODE, ERR_CONFLICT, "expected node 2 at h2:2, but found node 3");
}

static void door_without_peers_refuses_them(void **state)
{
	(void)state;
	server_config.node = NULL;
	assert_server_refuses(REFUSAL_ROLE, ERR_DENIED, "this address does not accept connections from other nodes");
}

static void nothing_is_taken_before_the_proof(void **state)
{
	(void)state;
	begin();
	assert_int_equal(server_next(), CONNECTION_GREETED);
	frame_append(&to_server, FRAME_RAFT, 0, SLICE(""), SLICE(""));
	assert_int_equal(server_next(), CONNECTION_FAILED);
	assert_non_null(strstr(error.text, "received a raft frame before the proof"));
	assert_int_equal(connection_refusal(server), REFUSAL_MALFORMED);
	begin();
	assert_int_equal(server_next(), CONNECTION_GREETED);
	connection_begin(client, &to_server);
	assert_int_equal(server_next(), CONNECTION_FAILED);
	assert_non_null(strstr(error.text, "received a hello frame before the proof"));
}

static void assert_malformed(Clusterd__Wire__Hello *hello, const char *text)
{
	begin();
	buffer_clear(&to_server);
	assert_int_equal(message_frame(&to_server, FRAME_HELLO, 0, &hello->base, SLICE("")), 0);
	assert_int_equal(server_next(), CONNECTION_FAILED);
	assert_non_null(strstr(error.text, text));
	assert_int_equal(connection_refusal(server), REFUSAL_MALFORMED);
}

static void introduction_that_is_not_of_its_form_is_refused(void **state)
{
	(void)state;
	Clusterd__Wire__Hello hello = CLUSTERD__WIRE__HELLO__INIT;
	Clusterd__Wire__Introduction peer = CLUSTERD__WIRE__INTRODUCTION__INIT;
	hello.magic = PROTOCOL_MAGIC;
	hello.version_low = hello.version_high = PROTOCOL_VERSION;
	hello.role = CLUSTERD__WIRE__ROLE__ROLE_PEER;
	assert_malformed(&hello, "the peer did not identify itself");
	hello.peer = &peer;
	assert_malformed(&hello, "the peer sent no node id or generation");
	peer.node = 7;
	assert_malformed(&hello, "the peer sent no node id or generation");
	peer.generation = 1;
	peer.address = (char *)(uintptr_t) "two\nlines:1";
	assert_malformed(&hello, "an address with a control character");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(two_nodes_come_together),
		TEST(node_without_a_cluster_comes_together_with_any),
		TEST(other_cluster_is_refused),
		TEST(other_version_is_refused),
		TEST(node_that_reaches_itself_is_told_apart_from_a_copy),
		TEST(other_node_at_the_address_is_refused),
		TEST(door_without_peers_refuses_them),
		TEST(nothing_is_taken_before_the_proof),
		TEST(introduction_that_is_not_of_its_form_is_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
