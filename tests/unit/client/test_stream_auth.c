/* Tests which callers a listed service accepts. The fake node gives the service its key. The callers are driven by
 * hand, so that they can present tickets that no node would issue. */
#include "fake_node.h"

#include "client/clusterd_streams.h"
#include "client/streams/stream_auth.h"
#include "client/streams/greeting.h"
#include "net/address.h"
#include "net/tls.h"

#include <endian.h>
#include <sys/socket.h>
#include <unistd.h>

#include "slowness.h"

#define TURNS_MAX (10000 * slowness())
#define KEY "the publication's 32 bytes: here"
#define KEY_ID 7
#define NOW 1000000

struct caller {
	int descriptor;
	struct tls *tls;
	struct outbox out;
	struct buffer input;
	struct greeting greeting;
	struct error error;
};

static const struct greeting_config config = {
	.topic = "s", .kind = CLUSTERD__STREAM__KIND__KIND_SERVICE, .schema = "", .name = ""};
static struct fake node;
static struct clusterd_client *client;
static struct clusterd_service *service;
static struct caller callers[8];
static size_t caller_count;
static uint64_t key_id;
static uint64_t holders[] = {3, 5};
static size_t holder_count;
static uint64_t holders_index;
static uint64_t holder; /* of the next ticket */
static int answers;

static void take(struct fake *fake, uint32_t stream, const Clusterd__Wire__Request *request)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__PublicationKeys keys = CLUSTERD__WIRE__PUBLICATION_KEYS__INIT;
	if (request->body_case != CLUSTERD__WIRE__REQUEST__BODY_GET_PUBLICATION_KEYS)
		return;
	assert_true(request->get_publication_keys->service);
	keys.key_ids = &key_id;
	keys.n_key_ids = 1;
	keys.holders = holders;
	keys.n_holders = holder_count;
	keys.holders_index = holders_index;
	keys.now_ms = NOW;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PUBLICATION_KEYS;
	response.publication_keys = &keys;
	fake->payload = KEY;
	fake_respond(fake, stream, &response, 0);
	fake->payload = NULL;
	answers++;
}

static void caller_turn(struct caller *caller)
{
	char bytes[4096];
	struct buffer out = BUFFER_EMPTY;
	size_t taken = 0;
	if (tls_has_output(caller->tls, &caller->out))
		outbox_write(tls_output(caller->tls, &caller->out), caller->descriptor, true);
	ssize_t got = recv(caller->descriptor, bytes, sizeof bytes, MSG_DONTWAIT);
	if (got == 0)
		error_set(&caller->error, ERR_CLOSED, "closed");
	if (got <= 0)
		return;
	if (caller->tls == NULL)
		buffer_append(&caller->input, bytes, (size_t)got);
	else if (tls_receive(caller->tls, (struct slice){bytes, (size_t)got}, &caller->input, &caller->error) != 0)
		return;
	greeting_take(&caller->greeting, buffer_slice(&caller->input), &taken, &out, &caller->error);
	buffer_consume(&caller->input, taken);
	outbox_append(&caller->out, out.data, out.size);
	buffer_finish(&out);
}

static void turn(void)
{
	clusterd_client_poll(client, 1);
	fake_turn(&node);
	for (size_t i = 0; i < caller_count; i++) {
		if (callers[i].error.code == 0)
			caller_turn(&callers[i]);
	}
}

#define until(condition)                                     \
	do {                                                 \
		for (int turns = 0; !(condition); turns++) { \
			assert_true(turns < TURNS_MAX);      \
			turn();                              \
		}                                            \
	} while (0)

/* 0: the service has let it in. */
static int connect_with(struct tls *take_tls)
{
	struct caller *caller = &callers[caller_count++];
	struct buffer out = BUFFER_EMPTY;
	struct address address;
	size_t before = clusterd_service_callers(service);
	*caller = (struct caller){.descriptor = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), .tls = take_tls};
	assert_true(address_parse(clusterd_service_address(service), &address));
	assert_int_equal(connect(caller->descriptor, &address.any, address.size), 0);
	greeting_begin(&caller->greeting, &config, &out);
	outbox_init(&caller->out);
	outbox_append(&caller->out, out.data, out.size);
	buffer_finish(&out);
	until(caller->error.code != 0 || clusterd_service_callers(service) > before);
	return caller->error.code;
}

/* The key is that of a ticket which expires at `keyed_expiry`. */
static struct tls *ticket(uint64_t id, uint64_t expiry, uint64_t keyed_expiry)
{
	uint64_t words[TICKET_IDENTITY_SIZE / 8] = {htole64(id), htole64(keyed_expiry), 0, 0, htole64(holder)};
	struct slice identity = {(const char *)words, sizeof words};
	unsigned char key[TICKET_KEY_SIZE];
	ticket_key((const unsigned char *)KEY, identity, key);
	words[1] = htole64(expiry);
	return tls_client_create(identity, key);
}

static struct tls *token(const char *text)
{
	struct token_key key;
	stream_auth_token_key(text, &key);
	return tls_client_create((struct slice){(const char *)key.identity, sizeof key.identity}, key.key);
}

static void await_keys(void)
{
	int before = answers;
	until(answers > before);
	for (int i = 0; i < 5; i++)
		turn();
}

static void called(void *context, struct clusterd_service_request *request)
{
	(void)context;
	clusterd_service_refuse(request, "no request is expected");
}

static int set_up(void **state)
{
	struct clusterd_client_options client_options = CLUSTERD_CLIENT_OPTIONS;
	struct clusterd_service_options options = CLUSTERD_SERVICE_OPTIONS;
	(void)state;
	key_id = KEY_ID;
	holder_count = 2;
	holders_index = 10;
	holder = holders[0];
	fake_start(&node, ANSWERS);
	node.take = take;
	client_options.addresses = node.address;
	options.topic = "s";
	options.called = called;
	assert_int_equal(clusterd_client_create(&client_options, &client, NULL), 0);
	assert_int_equal(clusterd_service_announce(client, &options, &service, NULL), 0);
	await_keys();
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	for (; caller_count > 0; caller_count--) {
		struct caller *caller = &callers[caller_count - 1];
		close(caller->descriptor);
		tls_destroy(caller->tls);
		outbox_finish(&caller->out);
		buffer_finish(&caller->input);
	}
	clusterd_service_destroy(service);
	clusterd_client_destroy(client);
	fake_stop(&node);
	return 0;
}

static void only_a_valid_ticket_is_accepted(void **state)
{
	(void)state;
	assert_int_equal(connect_with(ticket(KEY_ID, NOW + 1, NOW + 1)), 0);
	assert_int_equal(connect_with(ticket(KEY_ID, NOW - 1, NOW - 1)), ERR_DENIED);
	assert_int_equal(connect_with(ticket(KEY_ID, NOW + 1, NOW - 1)), ERR_DENIED);
	assert_int_equal(connect_with(token("the token of another client")), ERR_DENIED);
}

static void rotation_changes_the_keys_and_keeps_the_connections(void **state)
{
	(void)state;
	assert_int_equal(connect_with(ticket(KEY_ID, NOW, NOW)), 0);
	assert_int_equal(connect_with(ticket(KEY_ID + 2, NOW, NOW)), ERR_DENIED);
	key_id = KEY_ID + 2;
	await_keys();
	assert_int_equal(connect_with(ticket(KEY_ID + 2, NOW, NOW)), 0);
	assert_int_equal(connect_with(ticket(KEY_ID, NOW, NOW)), ERR_DENIED);
	assert_int_equal(callers[0].error.code, 0);
}

static void a_ticket_ends_with_its_token(void **state)
{
	(void)state;
	assert_int_equal(connect_with(ticket(KEY_ID, NOW, NOW)), 0);
	holder = TICKET_HOLDER_LOCAL;
	assert_int_equal(connect_with(ticket(KEY_ID, NOW, NOW)), 0);
	holder = holders[1];
	assert_int_equal(connect_with(ticket(KEY_ID, NOW, NOW)), 0);
	holder_count = 1;
	assert_int_equal(connect_with(ticket(KEY_ID + 2, NOW, NOW)), ERR_DENIED); /* causes an early refresh */
	until(callers[2].error.code != 0 && clusterd_service_callers(service) == 2);
	holder_count = 0; /* a response without a list changes nothing */
	for (int i = 0; i < 2; i++) {
		assert_int_equal(connect_with(ticket(KEY_ID, NOW, NOW)), ERR_DENIED);
		await_keys();
	}
	assert_int_equal(callers[0].error.code, 0);
	assert_int_equal(callers[1].error.code, 0);
}

static void an_older_list_disconnects_no_caller(void **state)
{
	(void)state;
	holder = holders[1];
	assert_int_equal(connect_with(ticket(KEY_ID, NOW, NOW)), 0);
	holder_count = 1;
	holders_index--;
	assert_int_equal(connect_with(ticket(KEY_ID + 2, NOW, NOW)), ERR_DENIED); /* causes an early refresh */
	await_keys();
	assert_int_equal(connect_with(ticket(KEY_ID, NOW, NOW)), 0);
	assert_int_equal(callers[0].error.code, 0);
}

static void plain_and_anonymous_callers_are_refused(void **state)
{
	(void)state;
	assert_int_not_equal(connect_with(NULL), 0);
	assert_int_equal(connect_with(token("")), ERR_DENIED);
	assert_non_null(strstr(callers[1].error.text, "only clients with a ticket"));
	assert_int_equal(connect_with(ticket(KEY_ID, NOW, NOW)), 0);
}

static void tickets_differ_by_seed_and_by_target(void **state)
{
	const struct ticket_target targets[] = {{true, "s", "h:1", 0},
	                                        {false, "s", "h:1", 0},
	                                        {true, "t", "h:1", 0},
	                                        {true, "s", "h:2", 0},
	                                        {true, "s", "h:1", 1}};
	struct secret *secret = NULL;
	struct ticket first;
	struct ticket other;
	(void)state;
	assert_int_equal(secret_create(SLICE("sixteen bytes or more"), &secret, NULL), 0);
	ticket_issue(secret, &targets[0], holder, SLICE("seed"), NOW, &first);
	for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
		ticket_issue(secret, &targets[i], holder, i == 0 ? SLICE("another seed") : SLICE("seed"), NOW, &other);
		assert_memory_not_equal(first.key, other.key, sizeof first.key);
	}
	secret_destroy(secret);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_a_valid_ticket_is_accepted),
		TEST(rotation_changes_the_keys_and_keeps_the_connections),
		TEST(a_ticket_ends_with_its_token),
		TEST(an_older_list_disconnects_no_caller),
		TEST(plain_and_anonymous_callers_are_refused),
		cmocka_unit_test(tickets_differ_by_seed_and_by_target),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
